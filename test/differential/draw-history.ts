import { Chance } from './chance.ts';
import { ADMIN_KINDS } from './draw-admin.ts';
import { drawHead } from './draw-head.ts';
import { HEARTBEAT_KINDS, type StepKind } from './draw-heartbeats.ts';
import type { HistoryHead, Step } from './history.ts';
import { Picture } from './picture.ts';

/** The maximum number of attempts to pick a step kind that applies in the current state. */
const TRIES_MAX = 200;

const JOINS = HEARTBEAT_KINDS.filter(({ name }) => name === 'join');

/**
 * Generates a random history one step at a time. The result depends only on the seed, the responses
 * so far and the supported APIs.
 */
export class HistoryDrawer {
  /** The names of all step kinds. */
  static readonly kinds: readonly string[] = [...HEARTBEAT_KINDS, ...ADMIN_KINDS].map(
    ({ name }) => name,
  );

  readonly head: HistoryHead;
  readonly #chance: Chance;
  readonly #picture: Picture;
  readonly #kinds: readonly StepKind[];

  /** @param supportsApi Takes a name from Kafka's `ApiKeys`, such as `OFFSET_COMMIT`. */
  constructor(seed: number, serves: (api: string) => boolean) {
    this.#chance = new Chance(seed);
    this.head = drawHead(this.#chance);
    this.#picture = new Picture(this.head);
    this.#kinds = [...HEARTBEAT_KINDS, ...ADMIN_KINDS.filter(({ api }) => serves(api))];
  }

  next(): { readonly kind: string; readonly step: Step } {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      // Favour joins while the group is too small to exercise rebalancing.
      const isLonely = this.#picture.joined.length < 2 && this.#chance.percent(40);
      const kind = this.#chance.weighted(isLonely ? JOINS : this.#kinds);
      const step = kind.draw(this.#chance, this.#picture);
      if (step !== undefined) return { kind: kind.name, step };
    }
    throw new Error(`No applicable step was found in ${TRIES_MAX} attempts`);
  }

  /** Records the response to the latest step. */
  learn(step: Step, answer: unknown): void {
    this.#picture.learn(step, answer);
  }
}
