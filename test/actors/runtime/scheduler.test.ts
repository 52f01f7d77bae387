import { expect } from 'chai';
import { Mailbox, type MessageCost } from '../../../actors/runtime/mailbox.ts';
import {
  BACKLOG,
  type Schedulable,
  Scheduler,
  TICK_BUDGET_MS,
} from '../../../actors/runtime/scheduler.ts';
import { fc } from '../../support/fast-check.ts';

/** A simulated message with its processing time, arrival time and observed timings. */
type Work = {
  readonly group: string;
  readonly cost: MessageCost;
  readonly costMs: number;
  readonly atMs: number;
  startedAtMs?: number;
  respondedAtMs?: number;
};

type Arrival = Work & { readonly shard: number };
type Shard = { readonly mailbox: Mailbox<Work>; readonly actor: Schedulable };

/** Runs the scheduler over fake shards whose messages only advance the clock. */
class SimulatedEventLoop {
  nowMs = 0;
  readonly #soon: (() => void)[] = [];
  readonly #scheduler = new Scheduler(
    { monotonicMs: () => this.nowMs, soon: (callback) => this.#soon.push(callback) },
    { processed: (ms) => this.tickDurationsMs.push(ms) },
  );
  readonly #shards: readonly Shard[];
  readonly tickDurationsMs: number[] = [];
  /** The processed messages of each tick. */
  readonly processed: Work[][] = [[]];

  constructor(shardCount: number) {
    this.#shards = Array.from({ length: shardCount }, () => this.#createShard());
  }

  #createShard(): Shard {
    const mailbox = new Mailbox<Work>({
      limit: 1000,
      queueKeyOf: ({ group }) => group,
      costOf: ({ cost }) => cost,
    });
    const actor: Schedulable = {
      get queuedMessages() {
        return mailbox.size;
      },
      canProcess: (cost) => mailbox.has(cost),
      processNext: (cost) => {
        const work = mailbox.take(cost) as Work;
        work.startedAtMs = this.nowMs;
        this.nowMs += work.costMs;
        this.processed.at(-1)?.push(work);
      },
      endTick: () => {},
    };
    return { mailbox, actor };
  }

  post(shard: number, work: Work): void {
    const { mailbox, actor } = this.#shards[shard] as Shard;
    mailbox.push(work);
    this.#scheduler.schedule(actor);
  }

  /** Runs until all messages are processed. Messages are delivered only between ticks. */
  run(arrivals: readonly Arrival[]): void {
    const rest = arrivals.toSorted((a, b) => a.atMs - b.atMs);
    while (rest.length > 0 || this.#soon.length > 0) {
      if (this.#soon.length === 0) this.nowMs = Math.max(this.nowMs, rest[0]?.atMs ?? 0);
      while (rest[0] !== undefined && rest[0].atMs <= this.nowMs) {
        const next = rest.shift() as Arrival;
        this.post(next.shard, next);
      }
      this.processed.push([]);
      for (const callback of this.#soon.splice(0)) {
        callback();
        for (const work of this.processed.at(-1) ?? []) work.respondedAtMs ??= this.nowMs;
      }
    }
  }
}

const groups = fc.constantFrom('a', 'b', 'c', 'd', 'e');
const long = fc.record({
  group: groups,
  cost: fc.constant<MessageCost>('long'),
  // Sixteenths add up without floating-point error.
  costMs: fc.integer({ min: 1, max: 80 }).map((sixteenths) => sixteenths / 16),
  atMs: fc.nat({ max: 20 }),
});
const short = fc.record({
  group: fc.constantFrom('p', 'q', 'r'),
  cost: fc.constant<MessageCost>('short'),
  costMs: fc.constantFrom(1 / 64, 3 / 64),
  atMs: fc.nat({ max: 20 }),
});

function shardOf(group: string): number {
  return group.charCodeAt(0) % 3;
}

function budgetMs(cost: MessageCost, messages: number): number {
  return cost === 'long' && messages > BACKLOG.messagesMin
    ? BACKLOG.budgetMs
    : TICK_BUDGET_MS[cost];
}

describe('Scheduler', () => {
  it('makes larger batches of long messages only while a shard has a backlog', () => {
    const loop = new SimulatedEventLoop(1);
    const join = { group: 'a', cost: 'long', costMs: 0.25, atMs: 0, shard: 0 } as const;
    loop.run(Array.from({ length: 32 }, () => ({ ...join })));
    const sizes = loop.processed.map(({ length }) => length).filter((size) => size > 0);
    expect(sizes).to.deep.equal([8, 8, 2, 2, 2, 2, 2, 2, 2, 2]);
  });

  it('delays a short message only by the current tick and other short messages', async () => {
    await fc.assert(
      fc.property(
        fc.array(long, { maxLength: 40 }),
        fc.array(short, { minLength: 1, maxLength: 15 }),
        (longs, shorts) => {
          const messages: Arrival[] = [...longs, ...shorts].map((work) => ({
            ...work,
            shard: shardOf(work.group),
          }));
          const loop = new SimulatedEventLoop(3);
          loop.run(messages);
          // The long phase can overrun by one message. All the short messages fit in one tick.
          const longMs =
            budgetMs('long', messages.length) + Math.max(0, ...longs.map(({ costMs }) => costMs));
          const shortMs = shorts.reduce((sum, { costMs }) => sum + costMs, 0);
          for (const { cost, atMs, respondedAtMs } of messages) {
            if (cost === 'long') continue;
            expect(respondedAtMs).to.be.within(atMs, atMs + longMs + shortMs);
          }
        },
      ),
    );
  });

  it('processes short messages first and starts none after the budget of its phase is spent', async () => {
    await fc.assert(
      fc.property(fc.array(fc.oneof(long, short), { minLength: 1, maxLength: 60 }), (generated) => {
        const loop = new SimulatedEventLoop(3);
        loop.run(generated.map((work) => ({ ...work, shard: shardOf(work.group) })));
        const messages = loop.processed.flat();
        expect(messages).to.have.lengthOf(generated.length);
        for (const tick of loop.processed) {
          for (const cost of ['short', 'long'] as const) {
            const startsMs = tick
              .filter((work) => work.cost === cost)
              .map(({ startedAtMs }) => startedAtMs ?? Infinity);
            const [first = 0] = startsMs;
            for (const ms of startsMs)
              expect(ms).to.be.below(first + budgetMs(cost, messages.length));
          }
          expect(tick.map(({ cost }) => cost).join()).to.match(/^(short,?)*(long,?)*$/);
        }
      }),
    );
  });

  it('does not starve long messages when short ones use their whole budget', () => {
    const loop = new SimulatedEventLoop(2);
    const shorts = Array.from({ length: 50 }, (_, atMs) => ({
      ...({ group: 'p', cost: 'short', costMs: TICK_BUDGET_MS.short, atMs, shard: 0 } as const),
    }));
    const longs = Array.from({ length: 5 }, () => ({
      ...({ group: 'a', cost: 'long', costMs: 1, atMs: 0, shard: 1 } as const),
    }));
    loop.run([...shorts, ...longs]);
    const firstTicks = loop.processed.filter((tick) => tick.length > 0).slice(0, 5);
    expect(firstTicks.map((tick) => tick.map(({ cost }) => cost))).to.deep.equal(
      Array.from({ length: 5 }, () => ['short', 'long']),
    );
  });

  it('serves shards round-robin, so a busy shard does not block another', () => {
    const loop = new SimulatedEventLoop(2);
    const many = Array.from({ length: 6 }, (_, nth) => ({
      ...({ group: `a${nth}`, cost: 'long', costMs: 1, atMs: 0, shard: 0 } as const),
    }));
    const single = { group: 'b', cost: 'long', costMs: 1, atMs: 0, shard: 1 } as const;
    loop.run([...many, single]);
    const order = loop.processed.flat().map(({ group }) => group);
    expect(order).to.deep.equal(['a0', 'b', 'a1', 'a2', 'a3', 'a4', 'a5']);
  });

  it('reports the duration of each tick', () => {
    const loop = new SimulatedEventLoop(1);
    const work = { group: 'a', cost: 'long', atMs: 0, shard: 0 } as const;
    loop.run([0.25, 0.75, 3].map((costMs) => ({ ...work, costMs })));
    expect(loop.tickDurationsMs).to.deep.equal([1, 3]);
  });
});
