import type { Clock, Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import {
  OPERATIONS_BY_RESOURCE_TYPE,
  type Operation,
  type ResourceType,
  type Right,
} from '../../security/authorize.ts';
import type { SecurityRecorder } from '../../security/security-recorder.ts';
import type { IncomingConnection, IncomingRequest } from '../../server/dispatch.ts';
import type { Authorizer, Requester } from '../../server/security/authorizer.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import type { RequestOf } from '../../wire/apis.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { type ProbeResult, Probes } from './probes.ts';
import { type Verdict, VerdictCache } from './verdict-cache.ts';

export type ClusterAuthorizerDependencies = {
  readonly forwarder: Pick<Forwarder, 'link'>;
  /** `gateway.authorization.cache.ms`. */
  readonly cacheMs: number;
  /** `gateway.upstream.is.apache.kafka`. */
  readonly isApacheKafka: boolean;
  /**
   * True on an instance with neither SASL nor client keys, whose own clients have Headgate's
   * identity. It checks only relayed clients that have another identity.
   */
  readonly trustsOwnClients?: boolean;
  readonly recorder: Pick<SecurityRecorder, 'denied'>;
  readonly clock: Clock;
  readonly log: Log;
};

/** Whether the cluster gave a verdict on every right, or why it did not. */
export type FetchOutcome = 'decided' | 'misdirected' | 'unknown' | 'unanswered';

/** How long a request waits for its probes before it gets a retriable error. */
const PROBE_TIMEOUT_MS = 5_000;
const NAMES_PER_BATCH = 500;
/** A destructive operation is probed for every request. */
const NEVER_REUSED: readonly Operation[] = ['DELETE', 'ALTER_CONFIGS'];

export const UNDECIDED_REASONS: Readonly<Record<Exclude<FetchOutcome, 'decided'>, string>> = {
  misdirected:
    "Only the group's coordinator can authorize this request, unless the gateway sets gateway.upstream.is.apache.kafka=true",
  unknown: 'The upstream broker neither allowed nor denied the authorization probe',
  unanswered: 'The upstream broker did not respond to the authorization probe',
};

/**
 * Authorizes requests by the upstream cluster's ACLs. `fetch` sends {@link Probes} and caches each
 * result, called a verdict, for the client's connection. `allows` only reads that cache, so callers
 * must fetch the verdicts first.
 */
export class ClusterAuthorizer implements Authorizer {
  readonly #deps: ClusterAuthorizerDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #caches = new WeakMap<Requester, VerdictCache>();
  /** The state of each verdict's background refresh. A successful refresh replaces the verdict. */
  readonly #refreshes = new WeakMap<Verdict, 'pending' | 'finished'>();
  #isDormant: boolean;

  constructor(deps: ClusterAuthorizerDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
    this.#isDormant = deps.trustsOwnClients === true;
  }

  get isDormant(): boolean {
    return this.#isDormant;
  }

  checks(requester: Requester): boolean {
    return !this.#deps.trustsOwnClients || requester.hasOtherIdentity === true;
  }

  /**
   * A right without a verdict is denied. The exception is CREATE on a topic, which the cluster
   * checks by itself when the topic is created on the client's connection.
   */
  allows(
    requester: Requester,
    operation: Operation,
    type: ResourceType,
    name: string,
    purpose?: 'filter',
  ): boolean {
    if (!this.checks(requester)) return true;
    const verdict = this.#caches.get(requester)?.get(operation, type, name);
    const isAllowed = verdict?.isAllowed ?? (operation === 'CREATE' && type === 'TOPIC');
    if (!isAllowed && purpose !== 'filter') {
      const { clientHost: client, principal } = requester;
      this.#deps.recorder.denied({
        client,
        principal,
        operation,
        resourceType: type,
        resourceName: name,
      });
    }
    return isAllowed;
  }

  readonly prepare = async (
    request: IncomingRequest,
    rights: readonly Right[],
  ): Promise<boolean> => {
    if (!this.checks(request.connection)) return true;
    if ((await this.fetch(request, rights)) !== 'decided') return false;
    // Other requests on this connection may have run during the fetch and cleared the cache.
    const cache = this.cacheOf(request.connection);
    return rights.every(
      ({ operation, type, name }) => cache.get(operation, type, name) !== undefined,
    );
  };

  /** Probes the rights that were not allowed recently. A denial is never reused. */
  async fetch(request: IncomingRequest, rights: readonly Right[]): Promise<FetchOutcome> {
    if (!this.checks(request.connection)) return 'decided';
    this.#isDormant = false;
    const missing = rights.filter((right) => !this.#isReusable(request.connection, right));
    if (missing.length === 0) return 'decided';
    const probing = this.#probe(request, missing);
    const outcome =
      (await withTimeout(this.#deps.clock, PROBE_TIMEOUT_MS, probing)) ?? 'unanswered';
    if (outcome === 'unknown' || outcome === 'unanswered') {
      const { principal, listener } = request.connection;
      const fields = { principal, nodeId: listener.nodeId, reason: UNDECIDED_REASONS[outcome] };
      this.#warnings.warn(fields, 'Cannot authorize a request');
    }
    return outcome;
  }

  /**
   * Whether an existing member may heartbeat without waiting for a probe. An expired verdict is
   * refreshed in the background, and stays valid while the broker does not respond. If no refresh
   * has started within twice the cache time, the member must wait for a new verdict.
   */
  admits(request: IncomingRequest, rights: readonly Right[]): boolean {
    const { clock, cacheMs } = this.#deps;
    let expired: Map<Verdict, Right> | undefined;
    for (const right of rights) {
      const verdict = this.#grant(request.connection, right.operation, right.type, right.name);
      if (verdict === undefined) return false;
      const ageMs = clock.monotonicMs() - verdict.atMs;
      if (ageMs < cacheMs || this.#refreshes.get(verdict) === 'pending') continue;
      if (this.#refreshes.has(verdict) || ageMs >= 2 * cacheMs) return false;
      expired = (expired ?? new Map()).set(verdict, right);
    }
    if (expired !== undefined) void this.#refresh(request, expired);
    return true;
  }

  admitsMember(request: IncomingRequest, groupId: string): boolean {
    return this.admits(request, [{ operation: 'READ', type: 'GROUP', name: groupId }]);
  }

  async #refresh(request: IncomingRequest, expired: ReadonlyMap<Verdict, Right>): Promise<void> {
    for (const verdict of expired.keys()) this.#refreshes.set(verdict, 'pending');
    await this.#probe(request, [...expired.values()]).catch((error: unknown) =>
      this.#deps.log.error({ err: error }, 'Authorization probe failed'),
    );
    for (const verdict of expired.keys()) this.#refreshes.set(verdict, 'finished');
  }

  /**
   * Fetches the verdicts for the groups' AuthorizedOperations fields. A group's coordinator reports
   * them without logging a denial, so single probes are only the fallback.
   */
  async fetchOperations(
    request: IncomingRequest,
    groupIds: readonly string[],
  ): Promise<FetchOutcome> {
    if (groupIds.length === 0) return 'decided';
    const { forwarder, clock, isApacheKafka } = this.#deps;
    const { connection, clientId } = request;
    const sent = { atMs: clock.monotonicMs(), generation: connection.session.generation };
    const probes = new Probes(forwarder.link(connection), clientId, isApacheKafka);
    const reporting = probes.groupOperations(groupIds).catch((error: unknown) => {
      if (!(error instanceof UpstreamError)) throw error;
    });
    const reported = await withTimeout(clock, PROBE_TIMEOUT_MS, reporting);
    if (!reported) return 'unanswered';
    const missing: Right[] = [];
    for (const operation of OPERATIONS_BY_RESOURCE_TYPE.GROUP) {
      if (operation === 'DESCRIBE') continue;
      for (const name of groupIds) {
        const right: Right = { operation, type: 'GROUP', name };
        const isAllowed = reported(name, operation);
        if (isAllowed === undefined) missing.push(right);
        else this.cacheOf(connection).set(right, { isAllowed, ...sent });
      }
    }
    return this.fetch(request, missing);
  }

  /** Whether the cluster denies WRITE on a commit's transactional id. It is false without a response. */
  async deniesTransactionalId(
    { connection, clientId }: IncomingRequest,
    { transactionalId, groupId }: RequestOf<'TxnOffsetCommit'>,
  ): Promise<boolean> {
    const { forwarder, clock, isApacheKafka } = this.#deps;
    const probes = new Probes(forwarder.link(connection), clientId, isApacheKafka);
    const probing = probes
      .deniesTransactionalId(transactionalId, groupId)
      .catch((error: unknown) => {
        if (!(error instanceof UpstreamError)) throw error;
      });
    return (await withTimeout(clock, PROBE_TIMEOUT_MS, probing)) === true;
  }

  /** Whether the client was allowed to read or describe the group in its current session. */
  knowsGroup(connection: IncomingConnection, groupId: string): boolean {
    if (!this.checks(connection)) return true;
    const verdict =
      this.#grant(connection, 'READ', 'GROUP', groupId) ??
      this.#grant(connection, 'DESCRIBE', 'GROUP', groupId);
    return verdict !== undefined;
  }

  cacheOf(connection: IncomingConnection): VerdictCache {
    const cache = this.#caches.get(connection) ?? new VerdictCache();
    this.#caches.set(connection, cache);
    return cache;
  }

  /** Returns the verdict if it allows the operation and belongs to the current SASL session. */
  #grant(
    connection: IncomingConnection,
    operation: Operation,
    type: ResourceType,
    name: string,
  ): Verdict | undefined {
    const verdict = this.#caches.get(connection)?.get(operation, type, name);
    return verdict?.isAllowed && verdict.generation === connection.session.generation
      ? verdict
      : undefined;
  }

  #isReusable(connection: IncomingConnection, { operation, type, name }: Right): boolean {
    const { clock, cacheMs } = this.#deps;
    const verdict = this.#grant(connection, operation, type, name);
    if (verdict === undefined || NEVER_REUSED.includes(operation)) return false;
    return clock.monotonicMs() - verdict.atMs < cacheMs;
  }

  async #probe(
    { connection, clientId }: IncomingRequest,
    rights: readonly Right[],
  ): Promise<FetchOutcome> {
    const { forwarder, clock, isApacheKafka } = this.#deps;
    const probes = new Probes(forwarder.link(connection), clientId, isApacheKafka);
    const cache = this.cacheOf(connection);
    const sent = { atMs: clock.monotonicMs(), generation: connection.session.generation };
    for (const { operation, type, names } of inBatches(rights)) {
      if (clock.monotonicMs() - sent.atMs >= PROBE_TIMEOUT_MS) return 'unanswered';
      let results: readonly ProbeResult[];
      try {
        results = await probes.run(operation, type, names);
      } catch (error) {
        if (error instanceof UpstreamError) return 'unanswered';
        throw error;
      }
      for (const [index, name] of names.entries()) {
        const result = results[index] ?? 'unknown';
        if (result !== 'allowed' && result !== 'denied') return result;
        cache.set({ operation, type, name }, { isAllowed: result === 'allowed', ...sent });
      }
    }
    return 'decided';
  }
}

type Batch = Omit<Right, 'name'> & { readonly names: string[] };

/** Combines consecutive rights that differ only in the resource name. */
function inBatches(rights: readonly Right[]): readonly Batch[] {
  const batches: Batch[] = [];
  for (const { operation, type, name } of rights) {
    const last = batches.at(-1);
    const fits =
      last?.operation === operation && last.type === type && last.names.length < NAMES_PER_BATCH;
    if (fits) last.names.push(name);
    else batches.push({ operation, type, names: [name] });
  }
  return batches;
}
