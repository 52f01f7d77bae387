import { truncateList } from '../../../../machines/lib/truncate-list.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { isDirectOf } from '../../../../machines/model/transient-state.ts';
import type { Context, Draft } from './finding.ts';

/** Finds the members that lack the Java library in a group whose other members have it. */
export function modeFinding({ group, transient, names }: Context): Draft | undefined {
  let hasDirectMember = false;
  const others: Member[] = [];
  transient.members.forEach((memberId, state) => {
    const member = group.members.get(memberId);
    const isDirect = member && isDirectOf(state);
    hasDirectMember ||= isDirect === true;
    if (member !== undefined && isDirect === false) others.push(member);
  });
  if (!hasDirectMember || others.length === 0) return undefined;
  const listed = truncateList(others.map(({ memberId }) => names.nameOf(memberId)).sort());
  return {
    kind: 'mixedModes',
    severity: 'info',
    text: `${listed} ${others.length === 1 ? 'runs' : 'run'} through the gateway, although other members use direct mode`,
    advice:
      'This is normal during a rolling restart between the modes. Otherwise, add the library and its properties to these instances, because they stop while Headgate is down.',
    members: others,
  };
}
