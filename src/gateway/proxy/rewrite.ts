import type { ClusterMap } from '../../upstream/cluster-map.ts';
import type { Address } from '../../upstream/connection.ts';
import { decodeResponseFrame } from '../../upstream/decode-response.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import type { ApiName, ResponseOf } from '../../wire/apis.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';

type NodeEndpoint = Address & { readonly nodeId: number };

/** The APIs whose responses contain broker addresses. */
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
    version: number,
  ) => Promise<ResponseOf<N>>;
};

/** The first Produce version whose response contains broker addresses (KIP-951). */
const PRODUCE_ENDPOINTS_SINCE = 10;
/** Metadata version 0 has no racks or controller id, so it must not overwrite the known ones. */
const METADATA_RACKS_SINCE = 1;

/**
 * Replaces the broker addresses in a response with gateway addresses. Node ids are unchanged.
 *
 * A listener is opened first for any new broker. If that fails, the response is dropped, so that
 * clients never bypass the gateway.
 *
 * Fetch responses need no rewriting, because the gateway advertises Fetch only up to version 15,
 * which has no broker addresses. Produce cannot be limited in the same way, because transactions V2
 * (KIP-890) requires recent Produce versions. Produce responses are cheap to decode.
 *
 * @param response The frame without its length prefix.
 * @returns The new frame with its length prefix, or undefined if nothing needs rewriting.
 * @throws UpstreamError if a listener cannot be opened or the response is malformed.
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
  const rewritten = await rewriter(body, clusterMap, version);
  if (rewritten === body) return undefined;
  return encodeResponseFrame<ApiName>(name, version, correlationId, rewritten);
}

const rewriters: Rewriters = {
  async Metadata(body, clusterMap, version) {
    const { brokers: nodes, controllerId, clusterId } = body;
    if (version < METADATA_RACKS_SINCE) await registerNodes(nodes, clusterMap);
    else await clusterMap.update({ nodes, controllerId, clusterId });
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
  return {
    ...body,
    nodeEndpoints: nodeEndpoints.map((node) => withGatewayAddress(node, clusterMap)),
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

function withGatewayAddress<T extends NodeEndpoint>(node: T, clusterMap: ClusterMap): T {
  if (!isRealNode(node)) return node;
  const address = clusterMap.gatewayAddress(node.nodeId);
  if (address === undefined) {
    throw new UpstreamError('rejected', `Upstream broker ${node.nodeId} has no gateway address`);
  }
  return { ...node, host: address.host, port: address.port };
}
