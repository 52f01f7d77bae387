/** The processor graphs that the demo's applications describe to the coordinator (KIP-1331). */

import type { ClientConnection } from '../../client/connection.ts';
import type { TopologyNode } from '../../description/plugin-api.d.ts';
import { toWire } from '../../description/wire-format.ts';

/** A subtopology whose processors form a chain. */
export type Pipeline = {
  readonly from: string;
  /** The stores of each processor, by its name. */
  readonly processors: Readonly<Record<string, readonly string[]>>;
  readonly to?: string;
};

/**
 * Describes a group's topology. The coordinator asks for that after the first join, and again when the
 * member that sent the description has gone. It also asks again after an error, so errors are ignored.
 */
export async function describeTopology(
  connection: ClientConnection,
  member: { readonly groupId: string; readonly memberId: string },
  pipelines: readonly Pipeline[],
): Promise<void> {
  const subtopologies = pipelines.map((pipeline, index) => ({
    id: String(index),
    nodes: nodesOf(pipeline),
  }));
  await connection.request('StreamsGroupTopologyDescriptionUpdate', {
    ...member,
    topologyEpoch: 0,
    topologyDescription: toWire({ subtopologies, globalStores: [] }),
  });
}

function nodesOf({ from, processors, to }: Pipeline): TopologyNode[] {
  const nodes: TopologyNode[] = [
    { type: 'source', name: `read-${from}`, topics: [from], successors: [] },
  ];
  for (const [name, stores] of Object.entries(processors))
    nodes.push({ type: 'processor', name, stores, successors: [] });
  if (to) nodes.push({ type: 'sink', name: `write-${to}`, topic: to, successors: [] });
  return nodes.map((node, index) => ({
    ...node,
    successors: nodes.slice(index + 1, index + 2).map(({ name }) => name),
  }));
}
