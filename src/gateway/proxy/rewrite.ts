import type { ClusterMap } from '../../upstream/cluster-map.ts';
import type { Address } from '../../upstream/connection.ts';
import { decodeResponseFrame } from '../../upstream/decode-response.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import type { ApiName, ResponseOf } from '../../wire/apis.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';

/** Where a broker stands in an answer. Id -1 means none. */
type NodeEndpoint = Address & { readonly nodeId: number };

/** The APIs whose answers carry addresses of brokers (wire.md 4.2). */
export type RewrittenApi =
  | 'Metadata'
  | 'FindCoordinator'
  | 'DescribeCluster'
  | 'Produce'
  | 'ShareFetch'
  | 'ShareAcknowledge';

type Rewriters = {
  readonly [N in RewrittenApi]: (
    body: ResponseOf<N>,
    clusterMap: ClusterMap,
  ) => Promise<ResponseOf<N>>;
};

/** Produce answers name brokers from this version on (KIP-951). */
const PRODUCE_ENDPOINTS_SINCE = 10;

/**
 * Puts the gateway's addresses in the place of the cluster's.
 *
 * Fails closed: an id without an address of ours gets one first, and an answer for which that cannot be done is not
 * passed on. Fetch is not here: its versions end at 15, before its answers name brokers, so that they pass without
 * a look inside. Produce has to go up to 13 for transactions V2 (wire.md 4.6), and its answers are small.
 *
 * @param response the frame without its length.
 * @returns the whole frame, or undefined when the answer holds no address: pass it on as it is.
 * @throws UpstreamError when an address cannot be opened or the answer does not decode.
 *
 * Source: wire.md 4.2, 4.3: ids stay as they are.
 */
export async function rewriteResponse<N extends RewrittenApi>(
  name: N,
  version: number,
  response: Buffer,
  clusterMap: ClusterMap,
): Promise<Buffer | undefined> {
  if (name === 'Produce' && version < PRODUCE_ENDPOINTS_SINCE) return undefined;
  const { correlationId, body } = decodeResponseFrame(name, version, response);
  const rewriter: Rewriters[N] = rewriters[name];
  const rewritten = await rewriter(body, clusterMap);
  if (rewritten === body) return undefined;
  return encodeResponseFrame<ApiName>(name, version, correlationId, rewritten);
}

const rewriters: Rewriters = {
  async Metadata(body, clusterMap) {
    const { brokers: nodes, controllerId, clusterId } = body;
    await clusterMap.update({ nodes, controllerId, clusterId });
    return { ...body, brokers: body.brokers.map((node) => withGatewayAddress(node, clusterMap)) };
  },

  async FindCoordinator(body, clusterMap) {
    const { coordinators } = body;
    await registerNodes([body, ...coordinators], clusterMap);
    return {
      ...withGatewayAddress(body, clusterMap),
      coordinators: coordinators.map((node) => withGatewayAddress(node, clusterMap)),
    };
  },

  async DescribeCluster(body, clusterMap) {
    const nodes = body.brokers.map((broker) => ({ ...broker, nodeId: broker.brokerId }));
    await registerNodes(nodes, clusterMap);
    return { ...body, brokers: nodes.map((node) => withGatewayAddress(node, clusterMap)) };
  },

  Produce: rewriteNodeEndpoints,
  ShareFetch: rewriteNodeEndpoints,
  ShareAcknowledge: rewriteNodeEndpoints,
};

async function rewriteNodeEndpoints<T extends { readonly nodeEndpoints: readonly NodeEndpoint[] }>(
  body: T,
  clusterMap: ClusterMap,
): Promise<T> {
  const { nodeEndpoints } = body;
  if (nodeEndpoints.length === 0) return body;
  await registerNodes(nodeEndpoints, clusterMap);
  return { ...body, nodeEndpoints: nodeEndpoints.map((node) => withGatewayAddress(node, clusterMap)) };
}

async function registerNodes(nodes: readonly NodeEndpoint[], clusterMap: ClusterMap): Promise<void> {
  await clusterMap.addNodes(nodes.filter(isRealNode));
}

/** "No coordinator" is id -1; version 0 to 3 of FindCoordinator leave a list empty and 4 on the top-level fields. */
function isRealNode(node: NodeEndpoint): boolean {
  return node.nodeId >= 0 && node.host !== '';
}

function withGatewayAddress<T extends NodeEndpoint>(node: T, clusterMap: ClusterMap): T {
  if (!isRealNode(node)) return node;
  const address = clusterMap.gatewayAddress(node.nodeId);
  if (address === undefined) {
    throw new UpstreamError('refused', `Upstream broker ${node.nodeId} has no address here`);
  }
  return { ...node, host: address.host, port: address.port };
}
