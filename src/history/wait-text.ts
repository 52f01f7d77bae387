/** Words the waits of a rebalance, for the live diagnosis and for a replay. */

import type { Wait } from '../../machines/explain/events.ts';
import { describeHold } from '../../machines/handover/describe-hold.ts';
import { DEFERRAL_CAUSE } from '../../machines/model/refinement.ts';
import { formatCount } from '../lib/format.ts';

/** Why a staged task does not warm up. Each follows "waiting for". */
export const WARMUP_OBSTACLES = {
  handover: 'the handover to a replica that has caught up',
  replanning: 'a new target',
  sameThread: 'another process, because a move between threads could discard in-memory state',
  noRoom: 'a warm-up slot',
  measuring: 'a changelog measurement',
  unheard: 'a heartbeat from the next owner',
  ownerGone: 'a new target, because the next owner has left',
} as const;

/** Returns "a", "a and b" or "a and 2 other members". */
export function whoText({ names = [], others }: Pick<Wait, 'names' | 'others'>): string {
  return [...names, ...(others ? [formatCount(others, 'other member')] : [])].join(' and ');
}

/** Returns a clause without times or lags, which change while the wait stays the same. */
export function waitText(wait: Wait): string {
  const { reason, names = [], others = 0, tasks = 0, cause } = wait;
  const who = whoText(wait);
  const isOne = names.length + others === 1;
  const count = formatCount(tasks, 'task');
  const tasksAre = `${count} ${tasks === 1 ? 'is' : 'are'}`;
  const active = formatCount(tasks, 'active task');
  const held = (why: string) => `${tasksAre} held, ${others > 0 ? 'the first ' : ''}because ${why}`;
  switch (reason) {
    case 'initialDelay':
      return 'waiting for more members to join';
    case 'interval':
      return 'waiting for the assignment interval';
    case 'drainingReceiver':
      return 'waiting for a draining member to finish taking over a task';
    case 'target':
      return 'waiting for the next target assignment';
    case 'assignorFailed':
      return 'waiting for another run of the assignor, which has failed';
    case 'members':
      return 'waiting for heartbeats of the members that have yet to reach the new epoch';
    case 'plan':
      return 'waiting for the next step towards the target assignment';
    case 'disconnected':
      return `${who} has closed its connections and holds ${active}`;
    case 'silent':
      return `${who} ${isOne ? 'has missed a heartbeat and holds' : 'have missed a heartbeat and hold'} ${active}`;
    case 'away':
      return `waiting for ${who} to return to ${active}`;
    case 'drained':
      return `${who} shut down after a drain`;
    case 'revocation':
      return `waiting for ${who} to revoke ${count}`;
    case 'overdue':
      return `${who} ${isOne ? 'has not acknowledged its' : 'have not acknowledged their'} assignment, which holds up ${count}`;
    case 'release':
      return `${who} ${isOne ? 'waits' : 'wait'} to receive ${count}`;
    case 'heartbeat':
      return `waiting for the next heartbeat of ${who} to deliver the assignment`;
    case 'warmup':
      return `${tasksAre} warming up on ${who}`;
    case 'deferred':
      return `${count} ${tasks === 1 ? 'gets' : 'get'} no new standby or warm-up for now, because ${DEFERRAL_CAUSE}`;
    case 'keptStandby':
      return `${formatCount(tasks, 'standby')} ${tasks === 1 ? 'is' : 'are'} kept on ${who} until ${tasks === 1 ? 'its replacement has' : 'their replacements have'} caught up`;
    case 'handover':
    case 'replanning':
    case 'sameThread':
    case 'noRoom':
    case 'measuring':
    case 'unheard':
    case 'ownerGone':
      return `${tasksAre} waiting for ${WARMUP_OBSTACLES[reason]}`;
    case 'epochUnconfirmed':
      return `waiting for ${who} to confirm ${isOne ? 'its epoch' : 'their epochs'}`;
    case 'transactionOpen':
      return held(cause ?? '');
    default:
      // A later release may have stored a reason that this one cannot describe.
      return held(describeHold({ reason, memberId: names[0] }) ?? `of "${reason}"`);
  }
}
