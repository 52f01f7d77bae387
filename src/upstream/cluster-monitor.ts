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

export type ClusterMonitorDependencies = {
  readonly pool: UpstreamPool;
  readonly clusterMap: ClusterMap;
  readonly store: ClusterStore;
  readonly clock: Clock;
  readonly log: Log;
};

const BACK_OFF = { firstMs: 200, maxMs: 5_000 };

/** Makes first contact with the upstream cluster, then tracks its brokers and its reachability. */
export class ClusterMonitor {
  readonly #deps: ClusterMonitorDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  #stored: KnownCluster | undefined;
  #isReachable = false;
  #isLockedOut = false;
  #reachableSinceMs = 0;
  #isClosed = false;
  #interruptSleep = (): void => undefined;

  constructor(deps: ClusterMonitorDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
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
   * Waits until the cluster responds. Returns false if the monitor was closed first.
   *
   * @throws If the store belongs to another cluster, if the settings give no broker a valid port,
   *   or on any failure if `failFast` is set.
   */
  async connect(failFast: boolean): Promise<boolean> {
    const { pool, store } = this.#deps;
    this.#stored = await store.load();
    pool.useStoredBrokers(this.#stored);
    for (let attempt = 0; !this.#isClosed; attempt++) {
      let lacksPort = false;
      try {
        await pool.refresh();
        const listenError = await this.#findListenError();
        lacksPort = listenError !== undefined;
        if (lacksPort) throw listenError;
        await pool.connectAll();
        await this.#saveBrokers();
        this.#markReachable();
        break;
      } catch (error) {
        if (this.#isClosed) break;
        if (!(error instanceof UpstreamError)) throw error;
        const needsAdvice = error.fault === 'unreachable' && findSecurityError(error) === undefined;
        const advice = needsAdvice ? '. Check upstream.bootstrap.servers.' : '';
        const failure = new UpstreamError(error.fault, error.message + advice, { cause: error });
        if (failFast || isPortOutOfRange(error)) throw failure;
        this.#warn(
          failure,
          lacksPort ? 'No broker has a gateway port yet' : 'Upstream cannot be reached yet',
        );
        await this.#sleep(backOffMs(BACK_OFF, attempt));
      }
    }
    return !this.#isClosed;
  }

  /** Polls until the monitor is closed. `afterPoll` also runs after a failed poll. */
  async run(intervalMs: number, afterPoll: () => void): Promise<void> {
    while (await this.#sleep(intervalMs)) {
      await this.#poll();
      if (!this.#isClosed) afterPoll();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#interruptSleep();
  }

  /** An instance without a listener for any broker could serve no client, so it must not start. */
  async #findListenError(): Promise<UpstreamError | undefined> {
    const { clusterMap } = this.#deps;
    await clusterMap.retryListeners();
    const errors = clusterMap.aliveIds.map((nodeId) => clusterMap.listenError(nodeId));
    if (errors.length === 0 || !errors.every((error) => error !== undefined)) return undefined;
    return errors.find((error) => !isPortOutOfRange(error)) ?? errors[0];
  }

  async #poll(): Promise<void> {
    const { pool, clusterMap } = this.#deps;
    try {
      await pool.refresh();
    } catch (error) {
      this.#isReachable = false;
      this.#isLockedOut = isLoginFailure(error);
      this.#warn(error, 'Upstream cannot be reached');
      return;
    }
    this.#markReachable();
    void clusterMap.retryListeners();
    await pool.probeAll();
    await this.#saveBrokers().catch((error: unknown) => {
      this.#warn(error, 'Cannot store the upstream broker addresses');
    });
  }

  async #saveBrokers(): Promise<void> {
    const { pool, clusterMap, store } = this.#deps;
    const { clusterId, aliveIds } = clusterMap;
    if (clusterId === null || this.#isClosed) return;
    const nodes = aliveIds.flatMap((nodeId) => clusterMap.node(nodeId) ?? []);
    const cluster = { clusterId, brokers: nodes.map(({ host, port }) => ({ host, port })) };
    if (isDeepStrictEqual(cluster, this.#stored)) return;
    await store.save(cluster);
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

/** A port that is in use can become free, but only a change of settings corrects an invalid one. */
function isPortOutOfRange({ cause }: UpstreamError): boolean {
  return cause instanceof Error && 'code' in cause && cause.code === 'ERANGE';
}
