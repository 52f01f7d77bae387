import { ADMIN_KINDS } from './admin-steps.ts';
import { Chance } from './chance.ts';
import { ClientView } from './client-view.ts';
import { HEARTBEAT_KINDS, type StepKind } from './heartbeat-steps.ts';
import type { HistoryHeader, Step } from './history.ts';
import { randomHeader } from './random-header.ts';

/** The maximum number of attempts to pick a step kind that applies in the current state. */
const TRIES_MAX = 200;

const JOINS = HEARTBEAT_KINDS.filter(({ name }) => name === 'join');

/**
 * Generates a random history one step at a time. The result depends only on the seed, the responses
 * so far and the supported APIs.
 */
export class HistoryGenerator {
  /** The names of all step kinds. */
  static readonly kinds: readonly string[] = [...HEARTBEAT_KINDS, ...ADMIN_KINDS].map(
    ({ name }) => name,
  );

  readonly header: HistoryHeader;
  readonly #chance: Chance;
  readonly #view: ClientView;
  readonly #kinds: readonly StepKind[];

  /** @param supportsApi Takes a name from Kafka's `ApiKeys`, such as `OFFSET_COMMIT`. */
  constructor(seed: number, supportsApi: (api: string) => boolean) {
    this.#chance = new Chance(seed);
    this.header = randomHeader(this.#chance);
    this.#view = new ClientView(this.header);
    this.#kinds = [...HEARTBEAT_KINDS, ...ADMIN_KINDS.filter(({ api }) => supportsApi(api))];
  }

  next(): { readonly kind: string; readonly step: Step } {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      // Favour joins while the group is too small to exercise rebalancing.
      const forceJoin = this.#view.joined.length < 2 && this.#chance.percent(40);
      const kind = this.#chance.weighted(forceJoin ? JOINS : this.#kinds);
      const step = kind.generate(this.#chance, this.#view);
      if (step !== undefined) return { kind: kind.name, step };
    }
    throw new Error(`No applicable step was found in ${TRIES_MAX} attempts`);
  }

  /** Records the response to the latest step. */
  observe(step: Step, response: unknown): void {
    this.#view.observe(step, response);
  }
}
