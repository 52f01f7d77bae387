import type { JournalEntry } from '../../../../actors/ports.ts';
import { type Chart, charts } from '../../../../machines/charts/index.ts';
import { phaseOf } from '../../../../machines/membership/migration-phase.ts';
import type { Group } from '../../../../machines/model/group.ts';
import { definitionOf } from '../../../charts/chart-definition.ts';
import { type ChartModel, readChartModel } from '../../../charts/chart-model.ts';
import { recentTransitions } from '../../../history/transitions.ts';
import { formatCount } from '../../../lib/format.ts';
import type { InspectedShard } from '../../dependencies.ts';
import { renderThread } from '../../render-thread.ts';
import { RecentCache } from '../recent-cache.ts';
import type { LiveMachine, MachinesResponse } from '../types.ts';

const TRANSITIONS_MAX = 20;

/** Caches each state machine's SVG, which does not depend on the machine's current state. */
const drawings = new RecentCache<string>(charts.length);

/** Returns the diagram, state and recent transitions of each machine that the console shows. */
export async function machinesView(
  group: Group,
  shard: InspectedShard,
  entries: readonly JournalEntry[],
  handoverMarks: ChartModel['marks'],
): Promise<MachinesResponse> {
  const recent = recentTransitions(entries, TRANSITIONS_MAX);
  const transitionsOf = (name: LiveMachine['name']) =>
    recent.flatMap(({ machine, ...transition }) => (machine === name ? [transition] : []));
  return {
    machines: [
      {
        ...(await draw('group')),
        current: [{ state: group.state, label: group.groupId }],
        transitions: transitionsOf('group'),
      },
      {
        ...(await draw('member')),
        current: memberStates(group),
        transitions: transitionsOf('member'),
      },
      {
        ...(await draw('shard')),
        current: [{ state: shard.state, label: `shard ${shard.shard}` }],
        transitions: shard.transitions.map((transition) => ({ ...transition, member: null })),
      },
      {
        ...(await draw('migration')),
        current: [{ state: phaseOf(group), label: group.groupId }],
        transitions: transitionsOf('migration'),
      },
      // Each task has its own handover state, which is derived on demand and not recorded.
      {
        ...(await draw('handover')),
        current: Object.entries(handoverMarks).map(([state, label]) => ({ state, label })),
        transitions: [],
      },
    ],
  };
}

async function draw(
  name: LiveMachine['name'],
): Promise<Pick<LiveMachine, 'name' | 'title' | 'svg' | 'definition'>> {
  const chart = charts.find((candidate) => candidate.name === name) as Chart;
  const model = readChartModel(chart);
  const svg = await drawings.get(name, () => renderThread.run('chartSvg', model));
  return { name, title: chart.title, svg, definition: definitionOf(model) };
}

function memberStates({ members }: Group): LiveMachine['current'] {
  const counts = new Map<string, number>();
  for (const { state } of members.values()) counts.set(state, (counts.get(state) ?? 0) + 1);
  return Array.from(counts, ([state, count]) => ({ state, label: formatCount(count, 'member') }));
}
