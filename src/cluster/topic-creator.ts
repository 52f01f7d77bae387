import type { Clock, Log, TopicCreatorPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import type { CreatableTopic } from '../../machines/model/topology.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { WireErrorName } from '../wire/errors.ts';

/** How long to wait for the controller to create topics. */
export const CREATE_TOPICS_TIMEOUT_MS = 30_000;

/** The result of creating one topic. */
export type CreateOutcome = {
  readonly name: string;
  readonly error: WireErrorName;
  readonly message: string | null;
};

/** Creates topics in the catalogue or the upstream cluster, and returns one outcome per topic. */
export type CreateTopics = (topics: readonly CreatableTopic[]) => Promise<readonly CreateOutcome[]>;

type Failure = { readonly reason: string; readonly expiresAtMs: number };

const FAILURES_MAX = 1000;
const IN_FLIGHT_MAX = 10_000;
const REASON_LENGTH_MAX = 200;

/**
 * Creates internal topics for all groups, skipping those that exist or are being created. Failures
 * are kept until the next result, and a topic is not retried until its failure expires.
 */
export class TopicCreator implements TopicCreatorPort {
  readonly #createTopics: CreateTopics;
  readonly #exists: (name: string) => boolean;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly #log: Log;
  readonly #timeoutMs: number;
  readonly #inFlight = new Set<string>();
  readonly #failures = new Map<string, Failure>();

  /**
   * @param options.exists Checks the current metadata. A heartbeat that was processed during a
   *   topic's creation may still request it afterwards.
   * @param options.timeoutMs How long to wait for a response, like Kafka's `request.timeout.ms`.
   */
  constructor(options: {
    readonly createTopics: CreateTopics;
    readonly exists: (name: string) => boolean;
    readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
    readonly log: Log;
    readonly timeoutMs: number;
  }) {
    this.#createTopics = options.createTopics;
    this.#exists = options.exists;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#timeoutMs = options.timeoutMs;
  }

  /** Returns the topics that {@link create} would not skip. */
  candidates(topics: readonly CreatableTopic[]): readonly CreatableTopic[] {
    return topics
      .filter(({ name }) => !this.#inFlight.has(name) && !this.#exists(name))
      .filter(({ name }) => this.#unexpiredFailure(name) === undefined)
      .slice(0, IN_FLIGHT_MAX - this.#inFlight.size);
  }

  create(
    topics: readonly CreatableTopic[],
    failureTtlMs: number,
    send: CreateTopics = this.#createTopics,
  ): void {
    const candidates = this.candidates(topics);
    if (candidates.length === 0) return;
    for (const { name } of candidates) this.#inFlight.add(name);
    this.#log.info({ topics: candidates.map(({ name }) => name) }, 'Creating internal topics');
    void this.#run(candidates, failureTtlMs, send);
  }

  failures(topics: readonly CreatableTopic[], scope?: 'unexpired'): string | undefined {
    const descriptions = topics.flatMap(({ name }) => {
      const failure =
        scope === 'unexpired' ? this.#unexpiredFailure(name) : this.#failures.get(name);
      return failure === undefined ? [] : [`${name} (${failure.reason})`];
    });
    return descriptions.length === 0 ? undefined : `creation failed: ${truncateList(descriptions)}`;
  }

  /** Creates the topics, then logs and caches any failures. Never rejects. */
  async #run(
    topics: readonly CreatableTopic[],
    failureTtlMs: number,
    send: CreateTopics,
  ): Promise<void> {
    const reasons = await this.#tryCreate(topics, send);
    for (const { name } of topics) {
      this.#inFlight.delete(name);
      this.#failures.delete(name);
    }
    if (reasons.size === 0) return;
    this.#log.warn({ failures: Object.fromEntries(reasons) }, 'Failed to create internal topics');
    const expiresAtMs = this.#clock.monotonicMs() + failureTtlMs;
    for (const [name, reason] of reasons) this.#cacheFailure(name, { reason, expiresAtMs });
  }

  /** Returns the failure reasons by topic. TOPIC_ALREADY_EXISTS counts as success. */
  async #tryCreate(
    topics: readonly CreatableTopic[],
    send: CreateTopics,
  ): Promise<ReadonlyMap<string, string>> {
    try {
      const outcomes = await withTimeout(this.#clock, this.#timeoutMs, send(topics));
      if (outcomes === undefined) throw new Error(`No response within ${this.#timeoutMs} ms`);
      const byName = new Map(outcomes.map((outcome) => [outcome.name, outcome]));
      const reasons = new Map<string, string>();
      for (const { name } of topics) {
        const outcome = byName.get(name);
        if (outcome === undefined) reasons.set(name, 'missing from the response');
        else if (outcome.error !== 'NONE' && outcome.error !== 'TOPIC_ALREADY_EXISTS') {
          reasons.set(name, truncate(outcome.message ?? outcome.error));
        }
      }
      return reasons;
    } catch (error) {
      const reason = truncate(errorMessage(error));
      return new Map(topics.map(({ name }) => [name, reason]));
    }
  }

  #unexpiredFailure(name: string): Failure | undefined {
    const failure = this.#failures.get(name);
    return failure && failure.expiresAtMs > this.#clock.monotonicMs() ? failure : undefined;
  }

  /** If the cache is full, evicts the failure that expires first. */
  #cacheFailure(name: string, failure: Failure): void {
    this.#failures.set(name, failure);
    if (this.#failures.size <= FAILURES_MAX) return;
    let earliest = name;
    let earliestMs = failure.expiresAtMs;
    for (const [other, { expiresAtMs }] of this.#failures) {
      if (expiresAtMs < earliestMs) [earliest, earliestMs] = [other, expiresAtMs];
    }
    this.#failures.delete(earliest);
  }
}

function truncate(reason: string): string {
  return reason.length <= REASON_LENGTH_MAX ? reason : `${reason.slice(0, REASON_LENGTH_MAX - 1)}…`;
}
