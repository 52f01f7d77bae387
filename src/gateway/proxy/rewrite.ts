import type { HostPort } from '../../lib/host-port.ts';
import type { ClusterMap } from '../../upstream/cluster-map.ts';
import { decodeUpstreamResponse } from '../../upstream/decode-response.ts';
import type { ApiName, ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import type { BrokerListeners } from '../broker-listeners.ts';

export type NodeEndpoint = HostPort & { readonly nodeId: number };
type MetadataPartition = ResponseOf<'Metadata'>['topics'][number]['partitions'][number];

/** The APIs whose responses contain broker addresses. */
export type RewrittenApi =
  | 'Metadata'
  | 'FindCoordinator'
  | 'DescribeCluster'
  | 'Produce'
  | 'ShareFetch'
  | 'ShareAcknowledge';

/** The map learns the brokers in a response, and waits until their listeners are open. */
export type KnownBrokers = { readonly clusterMap: ClusterMap; readonly listeners: BrokerListeners };

type Rewriters = {
  readonly [N in RewrittenApi]: (
    body: ResponseOf<N>,
    known: KnownBrokers,
    version: number,
    fallbackCoordinator: NodeEndpoint | undefined,
  ) => Promise<ResponseOf<N>>;
};

/** The first Produce version whose response contains broker addresses (KIP-951). */
const PRODUCE_ENDPOINTS_SINCE = 10;
/** Metadata version 0 has no racks or controller id, so it must not overwrite the known ones. */
const METADATA_RACKS_SINCE = 1;
const NO_NODE: NodeEndpoint = { nodeId: -1, host: '', port: -1 };

/**
 * Replaces the broker addresses in a response with gateway addresses. Node ids are unchanged.
 *
 * A listener is opened first for any new broker. A broker without a gateway address is presented
 * as offline, so that clients retry what depends on it and never bypass the gateway.
 *
 * Fetch responses need no rewriting, because the gateway advertises Fetch only up to version 15,
 * which has no broker addresses. Produce cannot be limited in the same way, because transactions V2
 * (KIP-890) requires recent Produce versions. Produce responses are cheap to decode.
 *
 * @param response The frame without its length prefix.
 * @param fallbackCoordinator Replaces a coordinator that has no gateway address.
 * @returns The new frame with its length prefix, or undefined if nothing needs rewriting.
 * @throws UpstreamError if the response is malformed or comes from another cluster.
 */
export async function rewriteResponse<N extends RewrittenApi>(
  name: N,
  version: number,
  response: Buffer,
  known: KnownBrokers,
  fallbackCoordinator?: NodeEndpoint,
): Promise<Buffer | undefined> {
  if (name === 'Produce' && version < PRODUCE_ENDPOINTS_SINCE) return undefined;
  const body = decodeUpstreamResponse(name, version, response);
  const rewriter: Rewriters[N] = rewriters[name];
  const rewritten = await rewriter(body, known, version, fallbackCoordinator);
  if (rewritten === body) return undefined;
  const correlationId = response.readInt32BE(0);
  return encodeResponseFrame<ApiName>(name, version, correlationId, rewritten);
}

const rewriters: Rewriters = {
  async Metadata(body, { clusterMap, listeners }, version) {
    const { brokers: nodes, controllerId, clusterId } = body;
    if (version < METADATA_RACKS_SINCE) await registerNodes(nodes, clusterMap);
    else await clusterMap.update({ nodes, controllerId, clusterId });
    const { omittedIds, ...advertised } = advertiseBrokers(nodes, controllerId, listeners);
    if (omittedIds.length === 0) return { ...body, ...advertised };
    const topics = body.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) => withOfflineBrokers(partition, omittedIds)),
    }));
    return { ...body, ...advertised, topics };
  },

  async FindCoordinator(body, { clusterMap, listeners }, _version, fallbackCoordinator) {
    const { coordinators } = body;
    await registerNodes([body, ...coordinators], clusterMap);
    const rewrite = <T extends NodeEndpoint>(node: T): T =>
      withGatewayAddress(node, listeners) ?? {
        ...node,
        ...(fallbackCoordinator ?? coordinatorNotAvailable(node.nodeId)),
      };
    return { ...rewrite(body), coordinators: coordinators.map(rewrite) };
  },

  async DescribeCluster(body, { clusterMap, listeners }) {
    const nodes = body.brokers.map((broker) => ({ ...broker, nodeId: broker.brokerId }));
    await registerNodes(nodes, clusterMap);
    const { brokers, controllerId } = advertiseBrokers(nodes, body.controllerId, listeners);
    return { ...body, brokers, controllerId };
  },

  Produce: rewriteNodeEndpoints,
  ShareFetch: rewriteNodeEndpoints,
  ShareAcknowledge: rewriteNodeEndpoints,
};

async function rewriteNodeEndpoints<T extends { readonly nodeEndpoints: readonly NodeEndpoint[] }>(
  body: T,
  { clusterMap, listeners }: KnownBrokers,
): Promise<T> {
  const { nodeEndpoints } = body;
  if (nodeEndpoints.length === 0) return body;
  await registerNodes(nodeEndpoints, clusterMap);
  // A client ignores a new leader whose endpoint is missing, and refreshes its metadata.
  return { ...body, nodeEndpoints: withGatewayAddresses(nodeEndpoints, listeners) };
}

/**
 * Another broker stands in for an omitted controller. With KRaft, every broker forwards requests to
 * the controller. With ZooKeeper, it returns the retriable NOT_CONTROLLER.
 */
function advertiseBrokers<T extends NodeEndpoint>(
  nodes: readonly T[],
  controllerId: number,
  listeners: BrokerListeners,
): { brokers: readonly T[]; controllerId: number; omittedIds: readonly number[] } {
  const brokers = withGatewayAddresses(nodes, listeners);
  const advertisedIds = new Set(brokers.map(({ nodeId }) => nodeId));
  const omittedIds = nodes.map(({ nodeId }) => nodeId).filter((id) => !advertisedIds.has(id));
  if (!omittedIds.includes(controllerId)) return { brokers, controllerId, omittedIds };
  return { brokers, controllerId: listeners.firstAdvertisedId ?? NO_NODE.nodeId, omittedIds };
}

function withOfflineBrokers(
  partition: MetadataPartition,
  nodeIds: readonly number[],
): MetadataPartition {
  const offlineReplicas = partition.replicaNodes.filter(
    (nodeId) => nodeIds.includes(nodeId) || partition.offlineReplicas.includes(nodeId),
  );
  if (!nodeIds.includes(partition.leaderId)) return { ...partition, offlineReplicas };
  const errorCode = ERROR_CODES.LEADER_NOT_AVAILABLE;
  return { ...partition, offlineReplicas, errorCode, leaderId: NO_NODE.nodeId };
}

function coordinatorNotAvailable(nodeId: number) {
  return {
    ...NO_NODE,
    errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
    errorMessage: `The gateway has no port for the coordinator, broker ${nodeId}`,
  };
}

async function registerNodes(
  nodes: readonly NodeEndpoint[],
  clusterMap: ClusterMap,
): Promise<void> {
  await clusterMap.addNodes(nodes.filter(isRealNode));
}

/** Excludes "no coordinator" (id -1) and the unused top-level fields of FindCoordinator v4+. */
function isRealNode(node: NodeEndpoint): boolean {
  return node.nodeId >= 0 && node.host !== '';
}

function withGatewayAddresses<T extends NodeEndpoint>(
  nodes: readonly T[],
  listeners: BrokerListeners,
): readonly T[] {
  return nodes.flatMap((node) => withGatewayAddress(node, listeners) ?? []);
}

function withGatewayAddress<T extends NodeEndpoint>(
  node: T,
  listeners: BrokerListeners,
): T | undefined {
  if (!isRealNode(node)) return node;
  const address = listeners.gatewayAddress(node.nodeId);
  return address && { ...node, host: address.host, port: address.port };
}
