import { formatCount } from '../../../lib/format.ts';
import { type Context, type Draft, who } from './finding.ts';
import type { Judgement } from './task-verdicts.ts';

/** Reports the active tasks that process nothing until their state is restored. */
export function restorationFinding(
  restoring: Judgement['restoring'],
  context: Context,
): Draft | undefined {
  if (restoring.size === 0) return undefined;
  const [tasks, reports] = [[...restoring.keys()], [...restoring.values()]];
  const ownerIds = new Set(reports.map(({ memberId }) => memberId));
  const members = Array.from(ownerIds, (memberId) => ({ memberId }));
  const owners = who(members, context);
  const pause =
    tasks.length === 1
      ? `${tasks[0]} on ${owners} is paused while its`
      : `${formatCount(tasks.length, 'task')} on ${owners} are paused while their`;
  const known = reports.reduce((sum, { records = 0 }) => sum + records, 0);
  const atLeast = reports.some(({ records }) => records === undefined) ? 'at least ' : '';
  const toGo =
    known === 0 ? '' : `, with ${atLeast}${formatCount(known, 'changelog record')} to go`;
  return {
    kind: 'restoringTask',
    severity: 'info',
    text: `${pause} state is being restored${toGo}`,
    advice:
      'Let the restoration finish, because a restart can make it begin again. To avoid the next pause, keep a standby, and let each instance finish its drain before it stops.',
    members,
    tasks,
  };
}
