import type { Clock, Log, TopicCreatorPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import type { CreatableTopic } from '../../machines/model/topology.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { WireErrorName } from '../wire/errors.ts';

/** What became of one topic; `message` null: the error's name is all there is to say. */
export type CreateOutcome = {
  readonly name: string;
  readonly error: WireErrorName;
  readonly message: string | null;
};

/** Asks whoever keeps the topics to make these, and gives one outcome for each. */
export type CreateTopics = (topics: readonly CreatableTopic[]) => Promise<readonly CreateOutcome[]>;

type Failure = { readonly reason: string; readonly expiresAtMs: number };

const FAILURES_MAX = 1000;
const IN_FLIGHT_MAX = 10_000;
const REASON_LENGTH_MAX = 200;

/**
 * Creates internal topics for all groups together. A topic that is being made, or was made since the group looked, is not
 * asked for; one that failed is left alone until its failure expires, which is the whole back-off.
 *
 * Source: topology-and-admin 10, rules C-4 to C-10.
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
   * @param options.isThere whether a topic is known to exist now: a heartbeat that was decided while the topic was being
   *   made still asks for it.
   * @param options.timeoutMs how long an answer is waited for; Kafka's `request.timeout.ms` (C-5).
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

  create(topics: readonly CreatableTopic[], failureTtlMs: number): void {
    const candidates = topics
      .filter(({ name }) => !this.#inFlight.has(name) && !this.#exists(name))
      .filter(({ name }) => this.#cachedFailure(name) === undefined)
      .slice(0, IN_FLIGHT_MAX - this.#inFlight.size);
    if (candidates.length === 0) return;
    for (const { name } of candidates) this.#inFlight.add(name);
    this.#log.info({ topics: candidates.map(({ name }) => name) }, 'Creating internal topics');
    void this.#run(candidates, failureTtlMs);
  }

  failures(topics: readonly CreatableTopic[]): string | undefined {
    const descriptions = topics.flatMap(({ name }) => {
      const failure = this.#cachedFailure(name);
      return failure === undefined ? [] : [`${name} (${failure.reason})`];
    });
    return descriptions.length === 0 ? undefined : `creation failed: ${truncateList(descriptions)}`;
  }

  /** Never rejects. */
  async #run(topics: readonly CreatableTopic[], failureTtlMs: number): Promise<void> {
    const reasons = await this.#tryCreate(topics);
    for (const { name } of topics) this.#inFlight.delete(name);
    if (reasons.size === 0) return;
    this.#log.warn({ failures: Object.fromEntries(reasons) }, 'Internal topics were not created');
    const expiresAtMs = this.#clock.monotonicMs() + failureTtlMs;
    for (const [name, reason] of reasons) this.#cacheFailure(name, { reason, expiresAtMs });
  }

  /** Per topic that was not made, why. One that somebody else has made meanwhile is as good as made (C-6). */
  async #tryCreate(topics: readonly CreatableTopic[]): Promise<ReadonlyMap<string, string>> {
    try {
      const outcomes = await withTimeout(this.#clock, this.#timeoutMs, this.#createTopics(topics));
      if (outcomes === undefined) throw new Error(`No answer within ${this.#timeoutMs} ms`);
      const byName = new Map(outcomes.map((outcome) => [outcome.name, outcome]));
      const reasons = new Map<string, string>();
      for (const { name } of topics) {
        const outcome = byName.get(name);
        if (outcome === undefined) reasons.set(name, 'no answer for this topic');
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

  #cachedFailure(name: string): Failure | undefined {
    const failure = this.#failures.get(name);
    if (failure === undefined || failure.expiresAtMs > this.#clock.monotonicMs()) return failure;
    this.#failures.delete(name);
    return undefined;
  }

  /** Makes room by giving up the failure that would expire first (C-7). */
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
