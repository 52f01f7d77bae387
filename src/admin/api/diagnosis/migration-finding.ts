import { formatCount } from '../../../lib/format.ts';
import type { Context, Draft } from './finding.ts';

/** Reports a migration that is in progress, and the first thing that blocks it. */
export function migrationFinding({ group, migrationBlockers = [] }: Context): Draft | undefined {
  if (group.migration === undefined) return undefined;
  const members = [...group.members.values()].filter(({ classic }) => classic !== undefined);
  if (members.length === 0) return undefined;
  const { phase } = group.migration;
  // Other findings explain a rebalance.
  const blockers = migrationBlockers.filter(({ kind }) => kind !== 'rebalancing');
  if (blockers[0] === undefined) {
    const text = `a migration is in phase ${phase}, with ${formatCount(members.length, 'classic member')}`;
    return {
      kind: 'migration',
      severity: 'info',
      text,
      members,
      advice: '"headgate groups migration" shows the next step.',
    };
  }
  return {
    kind: 'migration',
    severity: 'warning',
    text: `the ${phase === 'TakingOver' ? 'takeover' : 'hand-back'} is blocked. ${blockers[0].text.replace(/\.$/, '')}`,
    advice: blockers[0].remedy ?? undefined,
    members: blockers.flatMap(({ memberId }) => (memberId === null ? [] : [{ memberId }])),
  };
}
