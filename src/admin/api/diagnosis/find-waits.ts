/** Finds the waits of a rebalance for the journal, in the findings that the live diagnosis shows. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { metHolds } from '../../../../machines/handover/holds.ts';
import type { WaitSource } from '../../../history/wait-tracker.ts';
import { type AdminDependencies, shardFor } from '../../dependencies.ts';
import type { Context } from './finding.ts';
import { causesFirst } from './finding-order.ts';
import { assignmentFinding } from './group-findings.ts';
import { memberFindings } from './member-findings.ts';
import { placementFindings } from './placement-findings.ts';
import { warmupFinding } from './warmup-finding.ts';

type Dependencies = Pick<
  AdminDependencies,
  'shards' | 'settings' | 'behaviour' | 'topics' | 'topicCreator' | 'clock'
> & { readonly coordinator: { view(groupId: string): GroupView | undefined } };

/** Without drains, the findings of holds and warm-ups also cover the tasks of a draining process. */
const NO_DRAINS = { kind: 'progress', isSafe: true, processes: [], warnings: [] } as const;

export function waitSource(dependencies: Dependencies): WaitSource {
  const { coordinator, shards, settings, behaviour, topics, topicCreator, clock } = dependencies;
  return {
    clock,
    // While another group's write is in flight, the coordinator's view lacks holds that the journal has.
    view(groupId) {
      const entry = shardFor(groupId, shards).committedEntry(groupId);
      return entry?.group && { group: entry.group, transient: entry.transient };
    },
    *find({ group, transient }, names, nowMs) {
      const { timers, limits } = shardFor(group.groupId, shards);
      const live = coordinator.view(group.groupId);
      const context: Context = {
        group,
        transient,
        ownDelayMs: live?.ownDelayMs,
        grantObstacle: live?.grantObstacle,
        settings: settings.group(group.groupId),
        // A wait has no deadline, and the timer of a revocation may have ended since the decision.
        timers: { elapsedMs: (key) => timers.elapsedMs(key), remainingMs: () => 0 },
        topics,
        limits,
        topicCreator,
        departedRequester: undefined,
        drains: NO_DRAINS,
        drainExpiryMs: 0,
        behaviour,
        nowMs,
        names,
      };
      const drafts = [
        assignmentFinding(context),
        ...(yield* memberFindings(context, metHolds)),
        yield* warmupFinding(context),
        ...placementFindings(context),
      ];
      // A severity rises with time, which must not reorder waits that are the same.
      const waits = drafts
        .flatMap((draft) => (draft?.waits ? { ...draft, severity: 'info' as const } : []))
        .sort(causesFirst)
        .flatMap(({ waits = [] }) => waits);
      // A member waits to receive tasks only because of the other waits.
      return waits.sort((a, b) => Number(a.reason === 'release') - Number(b.reason === 'release'));
    },
  };
}
