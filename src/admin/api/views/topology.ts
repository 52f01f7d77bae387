import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { Group } from '../../../../machines/model/group.ts';
import { mapInSteps, type RequestSlicer, type Work } from '../../../lib/time-slicer.ts';
import { svgRenderer } from '../../../topology-view/render/render-topology.ts';
import { LayoutError, type LayoutInput } from '../../../topology-view/render/svg.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import type { TopologyOutline } from '../../render-jobs.ts';
import { currentTopology, renderThread } from '../../render-thread.ts';
import { RecentCache } from '../recent-cache.ts';
import type { TopologyResponse } from '../types.ts';
import { membersView } from './members.ts';

const DRAWINGS_MAX = 8;
/** A failed layout is retried after this time, because high load may have caused the failure. */
const RETRY_AFTER_MS = 30_000;

type Drawing = Pick<TopologyResponse, 'svg' | 'svgError'> & { readonly retryAtMs?: number };

/** Keyed by the layout's input, so a graph is laid out again only if it has changed. */
const drawings = new RecentCache<Drawing>(DRAWINGS_MAX);

/** Builds the console's topology diagram and lists the processes that run each subtopology. */
export async function topologyView(
  view: GroupView,
  { descriptions, topics }: AdminDependencies,
  slicer: RequestSlicer,
): Promise<TopologyResponse> {
  // If the description store is down, the heartbeat's topology still shows owners and topics.
  const history = await descriptions?.history(view.group.groupId).catch(() => undefined);
  const stored = history?.versions.find(({ version }) => version === history.current);
  const source = await currentTopology(view, stored, topics, slicer.signal);
  const { layout, missingTopics, nodeIds } = await renderThread.run(
    'outlineTopology',
    source,
    slicer.signal,
  );
  const { svg, svgError } = await drawings.update(JSON.stringify(layout), async (cached) => {
    const drawing = await cached;
    const isUsable =
      drawing !== undefined && performance.now() < (drawing.retryAtMs ?? Number.POSITIVE_INFINITY);
    return isUsable ? drawing : draw(layout);
  });
  return {
    topologyEpoch: source.topologyEpoch,
    isDescribed: stored !== undefined,
    svg,
    svgError,
    missingTopics,
    subtopologies: await slicer.run(subtopologyRows(view, nodeIds)),
  };
}

async function draw(layout: LayoutInput): Promise<Drawing> {
  try {
    return { svg: await svgRenderer.render(layout), svgError: null };
  } catch (error) {
    if (!(error instanceof LayoutError)) throw error;
    return {
      svg: null,
      svgError: error.message,
      retryAtMs: performance.now() + (error.isRetriable ? 0 : RETRY_AFTER_MS),
    };
  }
}

function* subtopologyRows(
  { group, transient }: GroupView,
  nodeIds: TopologyOutline['nodeIds'],
): Work<TopologyResponse['subtopologies']> {
  const { processes } = yield* membersView(group);
  const counts = yield* countActiveTasks(group);
  return yield* mapInSteps(
    group.topology?.subtopologies ?? [],
    ({ subtopologyId, stateChangelogTopics }) => {
      const isSame = (other: { subtopologyId: string }) => other.subtopologyId === subtopologyId;
      return {
        subtopologyId,
        nodeIds: nodeIds.get(subtopologyId) ?? [],
        tasks: transient.configured?.subtopologies.find(isSame)?.taskCount ?? null,
        stateful: stateChangelogTopics.length > 0,
        owners: processes.flatMap(({ processId, name }) => {
          const tasks = counts.get(subtopologyId)?.get(processId);
          return tasks === undefined ? [] : [{ processId, name, tasks }];
        }),
      };
    },
  );
}

/** Counts by subtopology id, and then by process id. */
function* countActiveTasks({ members }: Group): Work<Map<string, Map<string, number>>> {
  const counts = new Map<string, Map<string, number>>();
  for (const { processId, assigned, pendingRevocation } of members.values()) {
    for (const { subtopologyId, partitions } of [...assigned.active, ...pendingRevocation.active]) {
      const byProcess = counts.getOrInsertComputed(subtopologyId, () => new Map());
      byProcess.set(processId, (byProcess.get(processId) ?? 0) + partitions.length);
    }
    yield;
  }
  return counts;
}
