import { UpstreamError } from '../../upstream/upstream-error.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';

/**
 * The destination of a request. A broker handles the requests of a connection one at a time, so
 * requests that must not wait for each other use different channels.
 */
export type Destination =
  'any' | 'controller' | { readonly nodeId: number; readonly channel: string };

/** The Kafka store's access to the cluster. */
export interface Brokers {
  /**
   * Sends a request and returns the response with its error codes.
   *
   * @throws UpstreamError if there is no response. With fault `unreachable`, nothing was sent.
   */
  request<N extends ApiName>(
    destination: Destination,
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>>;
}

/** Every supported broker has this version. */
export const FIND_COORDINATOR_VERSION = 3;

/**
 * The highest versions that {@link Brokers} may use. Later versions identify topics by id, batch
 * their keys, or change the producer epoch with every transaction (KIP-890).
 */
export const VERSION_CAPS: Readonly<Partial<Record<ApiName, number>>> = {
  FindCoordinator: FIND_COORDINATOR_VERSION,
  InitProducerId: 4,
  AddPartitionsToTxn: 3,
  EndTxn: 3,
  Produce: 9,
  Fetch: 12,
  DescribeGroups: 5,
};

/** Whether a request that failed with this error may nevertheless have reached the broker. */
export function mayHaveBeenExecuted(error: unknown): boolean {
  return error instanceof UpstreamError && error.fault !== 'unreachable' && error.fault !== 'full';
}
