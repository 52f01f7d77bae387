import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import { type GroupViewDependencies, GroupViews } from '../../../src/admin/api/views/groups.ts';
import type { AdminDependencies } from '../../../src/admin/dependencies.ts';
import { requireGroup } from '../../../src/admin/route.ts';
import type { RecordedGroup } from '../../history/recorded-group.ts';
import { noLag } from '../../lag/no-lag.ts';

export function dependenciesOf({
  harness,
  recorder,
  entries,
}: RecordedGroup): GroupViewDependencies & Pick<AdminDependencies, 'journal' | 'pool'> {
  return {
    coordinator: harness.router,
    shards: harness.shards.all,
    settings: harness.routerOptions.settings,
    behaviour: harness.routerOptions.behaviour,
    drainExpiryMs: harness.routerOptions.coordinator.drainExpiryMs,
    history: recorder,
    journal: {
      read: async (_, { after = -1 }) =>
        entries.map((entry, sequence) => ({ ...entry, sequence })).slice(after + 1),
      pruned: async () => undefined,
    },
    topics: harness.topics,
    topicCreator: { failures: () => undefined },
    lag: noLag(),
    pool: harness.assignor,
    clock: harness.clock,
    log: harness.log,
  };
}

export function overviewOf(
  group: RecordedGroup,
  views = new GroupViews(dependenciesOf(group)),
): OverviewResponse {
  return runToCompletion(views.overview(requireGroup('g', dependenciesOf(group))));
}
