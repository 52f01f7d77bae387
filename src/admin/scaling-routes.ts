/** The route from which an autoscaler reads a group's load. See docs/monitoring.md. */

import type { GroupView } from '../../actors/group-coordinator.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import type { ObservedGroup } from '../history/classic/observed-group.ts';
import type { LagSample } from '../lag/types.ts';
import { workOf } from '../lag/verdict.ts';
import { mapInSteps, requestSlicer, type Work } from '../lib/time-slicer.ts';
import { restoringTasks } from './api/diagnosis/restoring-tasks.ts';
import { standbyGaps } from './api/diagnosis/standbys.ts';
import { settingsInEffect } from './dependencies.ts';
import { BOOLEAN, INTEGER, objectOf, orNull, STRING } from './json-schema.ts';
import { GROUP_ERRORS, json, type Route, requireSubject } from './route.ts';
import { GROUP_OWNER } from './scope.ts';

/** An unknown value is null, which KEDA treats as an error. Zero would make it scale in. */
export type ScalingResponse = {
  readonly groupId: string;
  readonly lag: number | null;
  readonly tasksWithLag: number | null;
  readonly unknownReason: string | null;
  readonly processes: number;
  /** With more processes, some would have no active task. */
  readonly usefulProcessesMax: number | null;
  readonly settled: boolean;
};

export const scalingRoutes: readonly Route[] = [
  {
    path: ['groups', ':groupId', 'scaling'],
    description: 'lag and limits of a group, for an autoscaler',
    acceptsReadToken: true,
    scope: GROUP_OWNER,
    acceptsGroupToken: true,
    response: objectOf<ScalingResponse>({
      groupId: STRING,
      lag: orNull(INTEGER),
      tasksWithLag: orNull(INTEGER),
      unknownReason: orNull(STRING),
      processes: INTEGER,
      usefulProcessesMax: orNull(INTEGER),
      settled: BOOLEAN,
    }),
    errors: GROUP_ERRORS,
    handle: async ({ groupId }, dependencies) => {
      const { lag, classic, settings } = dependencies;
      const subject = requireSubject(groupId, dependencies);
      const sample = lag.sample(groupId);
      const placement =
        'inputs' in subject
          ? classicPlacementOf(classic?.group(groupId))
          : await requestSlicer.run(
              placementOf(subject, settingsInEffect(subject.group, { settings })),
            );
      const load = sample
        ? loadOf(sample, placement.processes > 0)
        : unknownLoad(lag.unsampledReason());
      return json({ groupId, ...load, ...placement } satisfies ScalingResponse);
    },
  },
];

type Load = Pick<ScalingResponse, 'lag' | 'tasksWithLag' | 'unknownReason'>;
type Placement = Pick<ScalingResponse, 'processes' | 'usefulProcessesMax' | 'settled'>;

/** A group token opens this route, so the reason omits its details, such as a broker's address. */
function unknownLoad(reason: string | null): Load {
  return { lag: null, tasksWithLag: null, unknownReason: reason?.split(/ \(|: /)[0] ?? null };
}

function loadOf(sample: LagSample, hasMembers: boolean): Load {
  if (sample.records === null) return unknownLoad(sample.unknownReason);
  const work = workOf(sample.tasks, hasMembers);
  if ('reason' in work) return unknownLoad(work.reason);
  return { lag: work.records, tasksWithLag: work.tasks, unknownReason: null };
}

function usefulProcessesMax(tasks: number, processes: number, members: number): number | null {
  return members === 0 || tasks === 0 ? null : Math.ceil((tasks * processes) / members);
}

/** A probing rebalance is scheduled for as long as a warm-up is unfinished. */
function classicPlacementOf(group: ObservedGroup | undefined): Placement {
  if (group === undefined) return { processes: 0, usefulProcessesMax: null, settled: false };
  const { recorder, isRebalancing } = group;
  const members = [...recorder.members.values()];
  const processes = new Set(members.map(({ processId }) => processId)).size;
  const owned = members.reduce((sum, { active }) => sum + active.length, 0);
  const tasks = owned + recorder.handovers.unownedTasks.length;
  return {
    processes,
    usefulProcessesMax: usefulProcessesMax(tasks, processes, members.length),
    settled: members.length > 0 && !isRebalancing && recorder.generation?.probingAtMs === null,
  };
}

function* placementOf(view: GroupView, settings: GroupSettings): Work<Placement> {
  const { members, state, offTarget, targetTaskCount } = view.group;
  const processes = new Set(yield* mapInSteps(members.values(), ({ processId }) => processId)).size;
  return {
    processes,
    usefulProcessesMax: usefulProcessesMax(targetTaskCount, processes, members.size),
    settled:
      state === 'Stable' &&
      offTarget.size === 0 &&
      (yield* restoringTasks(view)).size === 0 &&
      (yield* standbyGaps(view, settings)).size === 0,
  };
}
