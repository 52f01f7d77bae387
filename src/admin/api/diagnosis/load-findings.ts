/** Suggests balancing by load for a skewed group, and reports when it is on but cannot work. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import {
  findObstacle,
  isAtRest,
  type Obstacle,
} from '../../../../machines/balancing/eligibility.ts';
import { findSwap, type Swap, type Thresholds } from '../../../../machines/balancing/find-swap.ts';
import { skewText } from '../../../../machines/balancing/install-swap.ts';
import { LOAD_WINDOW } from '../../../../machines/config/streams-group-configs.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import type { Context, Draft } from './finding.ts';

/** Stricter than the balancer's, because a suggestion rests on two samples and asks for attention. */
const THRESHOLDS: Thresholds = { skew: 1.4, gain: 0.2, rate: 10 };
const CHECK_INTERVAL_MS = 60_000;

/** The latest check of a group that is not balanced by load, or why one that should be is not. */
export type LoadCheck =
  | { readonly obstacle: Obstacle }
  | {
      readonly measuredAtMs: number;
      readonly groupEpoch: number;
      readonly swap: Swap | undefined;
      /** Whether the previous check also found a swap. */
      readonly isConfirmed: boolean;
    };

export function* checkLoad(
  view: GroupView,
  previous: LoadCheck | undefined,
  dependencies: Pick<AdminDependencies, 'settings' | 'behaviour' | 'lag'>,
): Work<LoadCheck | undefined> {
  const { group } = view;
  const { groupId, groupEpoch } = group;
  const { behaviour, lag } = dependencies;
  const settings = dependencies.settings.group(groupId);
  if (settings.loadWindowMs > 0) {
    const obstacle = findObstacle(view, { settings, behaviour });
    if (obstacle !== undefined) return { obstacle };
    if (lag.total(groupId) !== undefined || group.state !== 'Stable') return undefined;
    const remedy = 'Balancing by load needs a gateway that samples lag.';
    return { obstacle: { text: lag.unsampledReason(), remedy } };
  }
  const { measuredAtMs = 0, inputRate } = lag.total(groupId) ?? {};
  if ((inputRate ?? 0) < THRESHOLDS.rate || group.members.size < 2) return undefined;
  const last =
    previous && 'swap' in previous && previous.groupEpoch === groupEpoch ? previous : undefined;
  if (last && Math.abs(measuredAtMs - last.measuredAtMs) < CHECK_INTERVAL_MS) return last;
  if (!isAtRest(view) || findObstacle(view, { settings, behaviour })) return undefined;
  const rates = new Map(lag.sample(groupId)?.tasks.map((task) => [task.task, task.inputRate]));
  if ([...rates.values()].includes(null)) return undefined;
  const swap = yield* findSwap({
    group,
    ratesOf: (task) => [rates.get(task) ?? 0],
    thresholds: THRESHOLDS,
    tags: settings.rackAwareAssignmentTags,
    reports: view.transient.members,
  });
  const isConfirmed = last?.swap !== undefined;
  return { measuredAtMs, groupEpoch, swap, isConfirmed };
}

export function loadFinding(
  { group, settings, names }: Context,
  check: LoadCheck | undefined,
): Draft | undefined {
  if (check === undefined) return undefined;
  const isOn = settings.loadWindowMs > 0;
  if ('obstacle' in check) {
    if (!isOn) return undefined;
    const text = `${LOAD_WINDOW} has no effect, because ${check.obstacle.text}`;
    return { kind: 'loadBalancingBlocked', severity: 'info', text, advice: check.obstacle.remedy };
  }
  const { swap, isConfirmed, groupEpoch } = check;
  if (isOn || swap === undefined || !isConfirmed || groupEpoch !== group.groupEpoch)
    return undefined;
  return {
    kind: 'skewedLoad',
    severity: 'info',
    text: `the load is uneven: ${skewText(swap, (memberId) => names.labelOf(memberId))}`,
    advice: `Swapping tasks would even it out. If records cost about the same to process, set the group config ${LOAD_WINDOW} to 600000.`,
    members: [swap.busy, swap.idle],
    tasks: [swap.busy, swap.idle].map(({ partition }) => taskKey(swap.subtopologyId, partition)),
  };
}
