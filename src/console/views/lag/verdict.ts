import type { LagResponse, Progress } from '../../../lag/types.ts';
import { formatAge, formatCount, formatNumber } from '../../lib/format.ts';

type Verdict = { readonly tone: string; readonly text: string };

/** Says in one sentence whether the application keeps up. Its worst task decides. */
export function verdictOf(lag: LagResponse, members: number): Verdict {
  const { total, tasks, taskCount } = lag;
  const count = (progress: Progress) => lag.progress[progress] ?? 0;
  const subject = (progress: Progress, singular = 'is', plural = 'are') => {
    const number = count(progress);
    const named = number === 1 && tasks.find((task) => task.progress === progress);
    if (named) return `task ${named.task} ${singular}`;
    return `${formatNumber(number)} of ${formatCount(taskCount, 'task')} ${number === 1 ? singular : plural}`;
  };
  if (members === 0 && total.records) {
    const text = `Not running: the group has no members and a lag of ${formatCount(total.records, 'record')}.`;
    return { tone: 'warning', text };
  }
  if (count('stalled') > 0) {
    const others =
      count('fallingBehind') > 0 ? `, and ${subject('fallingBehind')} falling behind` : '';
    return { tone: 'warning', text: `Not keeping up: ${subject('stalled')} stalled${others}.` };
  }
  if (count('fallingBehind') > 0)
    return { tone: 'warning', text: `Not keeping up: ${subject('fallingBehind')} falling behind.` };
  if (total.records === null)
    return {
      tone: 'neutral',
      text: `Lag is unknown: ${total.unknownReason ?? 'it has not been measured'}.`,
    };
  if (count('stopped') > 0)
    return { tone: 'info', text: 'Starting: the group had no members at the latest sample.' };
  if (count('unknown') > 0)
    return {
      tone: 'neutral',
      text: `Too early to tell: ${subject('unknown', 'needs', 'need')} more samples.`,
    };
  if (count('catchingUp') > 0) {
    const estimate = total.catchUpMs ? `, with about ${formatAge(total.catchUpMs)} to go` : '';
    return { tone: 'info', text: `Catching up: ${subject('catchingUp')} behind${estimate}.` };
  }
  if (count('neverCommitted') > 0)
    return {
      tone: 'info',
      text: `No commit yet: ${subject('neverCommitted', 'has', 'have')} old records and no committed offset.`,
    };
  return count('keepingUp') > 0
    ? { tone: 'ok', text: 'Keeping up: no task is stalled or falling behind.' }
    : { tone: 'ok', text: 'Idle: no records are waiting.' };
}
