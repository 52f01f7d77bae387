import { isDeepStrictEqual } from 'node:util';
import type { Clock, Log } from '../../actors/ports.ts';
import { backOffMs } from '../../machines/lib/back-off.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { findSecurityError, isLoginFailure } from '../security/client/errors.ts';
import type { ClusterMap } from './cluster-map.ts';
import type { KnownCluster, UpstreamPool } from './pool.ts';
import { UpstreamError } from './upstream-error.ts';

/** Persists the broker list, so that a restart does not depend on the bootstrap brokers. */
export interface ClusterStore {
  load(): Promise<KnownCluster | undefined>;
  /** Rejects if the store belongs to another cluster. */
  save(cluster: KnownCluster): Promise<void>;
}

/** Why no broker has a listener. Only a change of settings corrects a permanent failure. */
export type ListenFailure = { readonly error: UpstreamError; readonly isPermanent: boolean };

/** A gateway's listeners, which follow the cluster's brokers. */
export interface GatewayListeners {
  openAll(nodeIds: readonly number[]): Promise<void>;
  retryFailed(): Promise<void>;
  findStartupFailure(): Promise<ListenFailure | undefined>;
}

/** The latest period in which no broker answered this instance. */
export type Outage = {
  /** If it is unknown, every fault counts as more recent. */
  readonly beganMsAgo?: number;
  /** 0 while it lasts, and infinite if there has been none. */
  readonly endedMsAgo: number;
  /** Whether a broker responded, but Headgate's own login failed. */
  readonly isLockedOut: boolean;
};

export type ClusterMonitorDependencies = {
  readonly pool: UpstreamPool;
  readonly clusterMap: ClusterMap;
  readonly store?: ClusterStore | undefined;
  readonly listeners?: GatewayListeners | undefined;
  readonly clock: Clock;
  readonly log: Log;
};

const BACK_OFF = { firstMs: 200, maxMs: 5_000 };
/** A poll fails only after every broker has timed out, which can take longer than a member's session. */
const UNANSWERED_POLL_MS_MAX = 10_000;

/** Makes first contact with the upstream cluster, then tracks its brokers and its reachability. */
export class ClusterMonitor {
  readonly #deps: ClusterMonitorDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  #stored: KnownCluster | undefined;
  #isReachable = false;
  /** Whether the last poll of the latest outage failed at the login. */
  #isLockedOut = false;
  #reachableSinceMs = 0;
  /** When the latest outage was noticed. An unanswered poll sets this only when the poll ends. */
  #outageStartMs: number;
  #outageEndMs = Number.NEGATIVE_INFINITY;
  /** Undefined unless a poll is waiting for a broker. */
  #pollStartMs: number | undefined;
  #isClosed = false;
  #interruptSleep = (): void => undefined;

  constructor(deps: ClusterMonitorDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
    // The cluster counts as unreachable until the first contact.
    this.#outageStartMs = deps.clock.monotonicMs();
  }

  /** Whether any broker of the cluster responded to the latest poll. */
  get isReachable(): boolean {
    return this.#isReachable;
  }

  /** Whether the latest poll failed although a broker responded, because the login failed. */
  get isLockedOut(): boolean {
    return this.#isLockedOut && !this.#isReachable;
  }

  /** How long the cluster has been reachable without interruption. */
  get reachableForMs(): number {
    return this.#isReachable ? this.#deps.clock.monotonicMs() - this.#reachableSinceMs : 0;
  }

  /**
   * Unlike {@link reachableForMs}, this takes an unanswered poll for an outage, but not the start
   * of the process.
   */
  get msSinceAllBrokersDown(): number {
    const isDown = !this.#isReachable || this.#unansweredOutageStartMs() !== undefined;
    return isDown ? 0 : this.#deps.clock.monotonicMs() - this.#outageEndMs;
  }

  /** Says when and why the latest outage began, so that older faults are not blamed on it. */
  get latestOutage(): Outage {
    const unansweredStartMs = this.#unansweredOutageStartMs();
    return {
      beganMsAgo: this.#deps.clock.monotonicMs() - (unansweredStartMs ?? this.#outageStartMs),
      endedMsAgo: this.msSinceAllBrokersDown,
      isLockedOut: unansweredStartMs === undefined && this.#isLockedOut,
    };
  }

  /**
   * Waits until the cluster responds. Returns false if the monitor was closed first.
   *
   * @throws If the store belongs to another cluster, if the settings give no broker a valid port,
   *   or on any failure if `failFast` is set.
   */
  async connect(failFast: boolean): Promise<boolean> {
    const { pool, store, listeners } = this.#deps;
    this.#stored = await store?.load();
    pool.useStoredBrokers(this.#stored);
    for (let attempt = 0; !this.#isClosed; attempt++) {
      let listenFailure: ListenFailure | undefined;
      try {
        await pool.refresh();
        listenFailure = await listeners?.findStartupFailure();
        if (listenFailure !== undefined) throw listenFailure.error;
        await pool.connectAll();
        await this.#saveBrokers();
        if (attempt > 0) this.#outageEndMs = this.#deps.clock.monotonicMs();
        else this.#outageStartMs = Number.NEGATIVE_INFINITY;
        this.#markReachable();
        break;
      } catch (error) {
        if (this.#isClosed) break;
        if (!(error instanceof UpstreamError)) throw error;
        const needsAdvice = error.fault === 'unreachable' && findSecurityError(error) === undefined;
        const advice = needsAdvice ? '. Check upstream.bootstrap.servers.' : '';
        const failure = new UpstreamError(error.fault, error.message + advice, { cause: error });
        if (failFast || listenFailure?.isPermanent) throw failure;
        this.#warn(
          failure,
          listenFailure ? 'No broker has a gateway port yet' : 'Upstream cannot be reached yet',
        );
        await this.#sleep(backOffMs(BACK_OFF, attempt));
      }
    }
    return !this.#isClosed;
  }

  /** Polls until the monitor is closed. `afterPoll` also runs after a failed poll. */
  async run(intervalMs: number, afterPoll: () => unknown): Promise<void> {
    while (await this.#sleep(intervalMs)) {
      await this.#poll();
      if (!this.#isClosed) await afterPoll();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#interruptSleep();
  }

  async #poll(): Promise<void> {
    const { pool, listeners, clock } = this.#deps;
    this.#pollStartMs = clock.monotonicMs();
    try {
      await pool.refresh();
      const unansweredStartMs = this.#unansweredOutageStartMs();
      if (unansweredStartMs !== undefined) {
        this.#outageStartMs = unansweredStartMs;
        this.#isLockedOut = false;
      }
      if (this.msSinceAllBrokersDown === 0) this.#outageEndMs = clock.monotonicMs();
    } catch (error) {
      if (this.#isReachable)
        this.#outageStartMs = this.#unansweredOutageStartMs() ?? clock.monotonicMs();
      this.#isReachable = false;
      this.#isLockedOut = isLoginFailure(error);
      this.#warn(error, 'Upstream cannot be reached');
      return;
    } finally {
      this.#pollStartMs = undefined;
    }
    this.#markReachable();
    void listeners?.retryFailed();
    await pool.probeAll();
    await this.#saveBrokers().catch((error: unknown) => {
      this.#warn(error, 'Cannot store the upstream broker addresses');
    });
  }

  /** Returns when the pending poll began a new outage by going unanswered, if it has done so. */
  #unansweredOutageStartMs(): number | undefined {
    if (!this.#isReachable || this.#pollStartMs === undefined) return undefined;
    const startMs = this.#pollStartMs + UNANSWERED_POLL_MS_MAX;
    return this.#deps.clock.monotonicMs() > startMs ? startMs : undefined;
  }

  async #saveBrokers(): Promise<void> {
    const { pool, clusterMap, store } = this.#deps;
    const { clusterId, aliveIds } = clusterMap;
    if (clusterId === null || this.#isClosed) return;
    const nodes = aliveIds.flatMap((nodeId) => clusterMap.node(nodeId) ?? []);
    const cluster = { clusterId, brokers: nodes.map(({ host, port }) => ({ host, port })) };
    if (isDeepStrictEqual(cluster, this.#stored)) return;
    await store?.save(cluster);
    this.#stored = cluster;
    pool.useStoredBrokers(cluster);
  }

  #markReachable(): void {
    if (this.#isReachable) return;
    this.#isReachable = true;
    this.#reachableSinceMs = this.#deps.clock.monotonicMs();
    this.#deps.log.info({ brokers: this.#deps.clusterMap.aliveIds }, 'Upstream is reachable');
  }

  #warn(error: unknown, message: string): void {
    if (!this.#isClosed) this.#warnings.warn({ reason: errorMessage(error) }, message);
  }

  /** Resolves to false as soon as the monitor is closed. */
  async #sleep(delayMs: number): Promise<boolean> {
    if (this.#isClosed) return false;
    return new Promise((resolve) => {
      const cancelTimer = this.#deps.clock.after(delayMs, () => resolve(true));
      this.#interruptSleep = () => {
        cancelTimer();
        resolve(false);
      };
    });
  }
}
