import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ClusterMap } from '../upstream/cluster-map.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import type { UpstreamError } from '../upstream/upstream-error.ts';
import type { BrokerListeners } from './broker-listeners.ts';
import { unsupportedBrokerError } from './broker-support.ts';

export type BrokerProblem = {
  readonly nodeId: number;
  readonly reason: 'no_port' | 'unsupported' | 'unreachable';
};

type Dependencies = {
  readonly pool: UpstreamPool;
  readonly clusterMap: ClusterMap;
  readonly listeners: BrokerListeners;
  readonly clock: Clock;
  readonly log: Log;
};

/** A broker that restarts or is briefly slow needs no operator. */
const UNREACHABLE_POLLS_BEFORE_WARNING = 3;
const POLLS_BETWEEN_WARNINGS = 60;

/** Names the live brokers that this instance cannot use fully, for metrics and the log. */
export class BrokerProblems {
  readonly #deps: Dependencies;
  /** How many consecutive polls have found each problem. */
  #pollCounts: ReadonlyMap<string, number> = new Map();
  #lastUnreachableMs = Number.NEGATIVE_INFINITY;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  list(): readonly BrokerProblem[] {
    const { pool, clusterMap, listeners } = this.#deps;
    return clusterMap.aliveIds.flatMap((nodeId) => {
      const problems: BrokerProblem[] = [];
      if (listeners.listenError(nodeId)) problems.push({ nodeId, reason: 'no_port' });
      if (this.#versionError(nodeId)) problems.push({ nodeId, reason: 'unsupported' });
      if (pool.isSuspect(nodeId)) problems.push({ nodeId, reason: 'unreachable' });
      return problems;
    });
  }

  /** Returns the time since a live broker was last found unreachable, which is 0 while one is. */
  msSinceAnyBrokerDown(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.list().some(({ reason }) => reason === 'unreachable')) this.#lastUnreachableMs = nowMs;
    return nowMs - this.#lastUnreachableMs;
  }

  /** @throws UpstreamError (`unsupported`) if every live broker is too old. */
  requireSupportedBroker(): void {
    const errors = this.#deps.clusterMap.aliveIds.map((nodeId) => this.#versionError(nodeId));
    if (errors[0] !== undefined && !errors.includes(undefined)) throw errors[0];
  }

  /** Warns of new problems, and occasionally of lasting ones. Call it after each poll. */
  report(): void {
    const pollCounts = new Map<string, number>();
    for (const problem of this.list()) {
      if (problem.reason === 'unreachable')
        this.#lastUnreachableMs = this.#deps.clock.monotonicMs();
      const key = `${problem.nodeId} ${problem.reason}`;
      const count = (this.#pollCounts.get(key) ?? 0) + 1;
      pollCounts.set(key, count);
      const first = problem.reason === 'unreachable' ? UNREACHABLE_POLLS_BEFORE_WARNING : 1;
      if (count % POLLS_BETWEEN_WARNINGS === first) void this.#warn(problem);
    }
    this.#pollCounts = pollCounts;
  }

  async #warn({ nodeId, reason }: BrokerProblem): Promise<void> {
    const { pool, clusterMap, listeners, log } = this.#deps;
    if (reason !== 'unreachable') {
      const error =
        reason === 'no_port' ? listeners.listenError(nodeId) : this.#versionError(nodeId);
      log.warn({ nodeId }, errorMessage(error));
      return;
    }
    const { host, port } = clusterMap.node(nodeId) ?? {};
    const cause = await pool.open(nodeId).then((connection) => {
      connection.close();
      return 'It does not respond in time';
    }, errorMessage);
    log.warn(
      { nodeId, host, port, reason: cause },
      `Upstream broker ${nodeId} is slow or unreachable. Check the broker, its advertised.listeners and its certificate.`,
    );
  }

  #versionError(nodeId: number): UpstreamError | undefined {
    const versions = this.#deps.pool.versionsOf(nodeId);
    return versions && unsupportedBrokerError(nodeId, versions);
  }
}
