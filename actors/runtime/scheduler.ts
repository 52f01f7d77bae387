import type { Clock, RuntimeMetrics } from '../ports.ts';
import type { MessageCost } from './mailbox.ts';

/** What takes turns. */
export interface Schedulable {
  /** Whether it could take a message of this length now. */
  canProcess(cost: MessageCost): boolean;
  /** Takes one message of this length, if there is one. Never throws. */
  processNext(cost: MessageCost): void;
  /** The turn in which it took messages is over. */
  endTick(): void;
}

/** So long messages of each length are taken in one turn, ms; the one at hand then is the last. */
export const TICK_BUDGET_MS: Readonly<Record<MessageCost, number>> = { short: 1, long: 0.5 };

/**
 * Shares the event loop among all shards. A turn takes short messages first, one of each shard in turn, then long ones
 * likewise, until the time of each is over; but one of each at least, so that every turn brings both kinds further. Answers
 * to the short ones leave before a long one is begun. Between two turns sockets are read.
 *
 * So a short message that comes between turns waits for the short ones that came before it and for nothing else; one that
 * comes during a turn waits for the rest of that turn too, which is one long message at most once its time is over. How
 * many long ones wait, of which groups and shards, makes no difference to it.
 *
 * Source: style 7, coordination ORD-1 (order within a group), records-and-configs BA-10.
 */
export class Scheduler {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'soon'>;
  readonly #metrics: Pick<RuntimeMetrics, 'processed'>;
  /** Who may have a message of that length, the one that waits for its turn the longest first. */
  readonly #ready: Readonly<Record<MessageCost, Set<Schedulable>>> = {
    short: new Set(),
    long: new Set(),
  };
  #isTickScheduled = false;

  constructor(
    clock: Pick<Clock, 'monotonicMs' | 'soon'>,
    metrics: Pick<RuntimeMetrics, 'processed'>,
  ) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  /** Asks for turns: to be called whenever something makes `waits` true. */
  schedule(actor: Schedulable): void {
    this.#enqueue(actor);
    this.#scheduleTick();
  }

  #enqueue(actor: Schedulable): void {
    if (actor.canProcess('short')) this.#ready.short.add(actor);
    if (actor.canProcess('long')) this.#ready.long.add(actor);
  }

  #scheduleTick(): void {
    if (this.#isTickScheduled || this.#ready.short.size + this.#ready.long.size === 0) return;
    this.#isTickScheduled = true;
    const tick: Tick = { actors: new Set(), elapsedMs: 0 };
    // Two calls: what is answered in one leaves when it is over.
    this.#clock.soon(() => this.#runPhase('short', tick));
    this.#clock.soon(() => {
      try {
        this.#runPhase('long', tick);
      } finally {
        this.#endTick(tick);
      }
    });
  }

  /** Has everybody take one message, again and again until the time is over; at least one is taken. */
  #runPhase(cost: MessageCost, tick: Tick): void {
    const ready = this.#ready[cost];
    if (ready.size === 0) return;
    const startedMs = this.#clock.monotonicMs();
    let elapsedMs = 0;
    // Who is put back comes last, and is come to again.
    for (const actor of ready) {
      ready.delete(actor);
      if (!actor.canProcess(cost)) continue;
      tick.actors.add(actor);
      actor.processNext(cost);
      this.#enqueue(actor);
      elapsedMs = this.#clock.monotonicMs() - startedMs;
      if (elapsedMs >= TICK_BUDGET_MS[cost]) break;
    }
    tick.elapsedMs += elapsedMs;
  }

  #endTick({ actors, elapsedMs }: Tick): void {
    this.#isTickScheduled = false;
    for (const actor of actors) actor.endTick();
    this.#metrics.processed(elapsedMs);
    this.#scheduleTick();
  }
}

/** Who took messages in a turn, and how long that took. */
type Tick = { readonly actors: Set<Schedulable>; elapsedMs: number };
