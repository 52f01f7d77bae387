import {
  expectAccepted,
  type HeartbeatResponse,
  type OffsetReport,
  type ScriptedMember,
} from '../../client/member.ts';
import { errorName } from '../../wire/errors.ts';

/** Errors after which a member has lost its tasks and must rejoin. */
const REJOIN_ERRORS: ReadonlySet<string> = new Set([
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
]);

/**
 * Sends one heartbeat, and rejoins if the member was removed, for example while the machine slept.
 * Returns the last response.
 */
export async function heartbeatOrRejoin(
  member: ScriptedMember,
  report?: OffsetReport,
): Promise<HeartbeatResponse & { readonly hasRejoined: boolean }> {
  const response = await repeatIfAsked(() => member.heartbeat(report));
  const mustRejoin = REJOIN_ERRORS.has(errorName(response.errorCode));
  const last = mustRejoin ? await member.join() : response;
  expectAccepted(last, `send a heartbeat for ${member.memberId}`);
  return { ...last, hasRejoined: mustRejoin };
}

/** The coordinator asks a known Java member to repeat its first request on a new connection. */
export async function repeatIfAsked(
  send: () => Promise<HeartbeatResponse>,
): Promise<HeartbeatResponse> {
  const response = await send();
  return errorName(response.errorCode) === 'COORDINATOR_LOAD_IN_PROGRESS' ? send() : response;
}
