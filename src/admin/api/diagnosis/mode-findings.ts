import { truncateList } from '../../../../machines/lib/truncate-list.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { isDirectOf } from '../../../../machines/model/transient-state.ts';
import type { Context, Draft } from './finding.ts';

/** Finds the members that stop with Headgate, although they or others have the Java library. */
export function modeFindings({ group, transient, names }: Context): readonly Draft[] {
  let hasDirectMember = false;
  const misdirected: Member[] = [];
  const others: Member[] = [];
  transient.members.forEach((memberId, state) => {
    const member = group.members.get(memberId);
    if (member === undefined || isDirectOf(state) === null) return;
    if (state.libraryRoute === 'direct') hasDirectMember = true;
    else (state.libraryRoute === 'gateway' ? misdirected : others).push(member);
  });
  const runThroughGateway = (members: readonly Member[]): string => {
    const listed = truncateList(members.map(({ memberId }) => names.nameOf(memberId)).sort());
    return `${listed} ${members.length === 1 ? 'runs' : 'run'} through the gateway`;
  };
  const findings: Draft[] = [];
  if (misdirected.length > 0) {
    findings.push({
      kind: 'directThroughGateway',
      severity: 'warning',
      text: `${runThroughGateway(misdirected)} despite the library for direct mode`,
      advice:
        'These instances stop while Headgate is down, because their bootstrap.servers leads to it. Set it to the brokers, and name Headgate only in headgate.bootstrap.servers.',
      members: misdirected,
    });
  }
  if (hasDirectMember && others.length > 0) {
    findings.push({
      kind: 'mixedModes',
      severity: 'info',
      text: `${runThroughGateway(others)}, although other members use direct mode`,
      advice:
        'This is normal during a rolling restart between the modes. Otherwise, add the library and its properties to these instances, because they stop while Headgate is down.',
      members: others,
    });
  }
  return findings;
}
