import type { MemberIdentity } from '../../../machines/explain/events.ts';

/** Returns the values by which a search finds a member. */
export function searchTerms(member: MemberIdentity): readonly (string | null)[] {
  const { name, memberId, instanceId, clientId, clientHost, processId } = member;
  return [name, memberId, instanceId, clientId, clientHost, processId];
}
