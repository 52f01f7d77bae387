import { expect } from 'chai';
import fc from 'fast-check';
import type { Slot } from '../../src/server/response-queue.ts';
import { ResponseQueue } from '../../src/server/response-queue.ts';

/** A step of a history: a request comes, with an answer at once or later; or one of those owed is answered. */
const step = fc.oneof(
  fc.constant({ kind: 'ask' } as const),
  fc.record({ kind: fc.constant('askReady' as const), bytes: fc.nat({ max: 9 }) }),
  fc.record({
    kind: fc.constant('settle' as const),
    which: fc.nat({ max: 20 }),
    bytes: fc.nat({ max: 9 }),
  }),
);

describe('AnswerQueue', () => {
  it('gives answers in the order of the requests, each once, whatever order they come in', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const queue = new ResponseQueue();
        const pending: { slot: Slot; id: number }[] = [];
        const ready = new Map<number, Buffer>();
        let requested = 0;
        let taken = 0;
        for (const action of steps) {
          if (action.kind === 'ask') {
            pending.push({ slot: queue.append(), id: requested });
            requested += 1;
          } else if (action.kind === 'askReady') {
            const response = Buffer.alloc(action.bytes);
            queue.append(response);
            ready.set(requested, response);
            requested += 1;
          } else {
            const [chosen] = pending.splice(action.which % Math.max(1, pending.length), 1);
            if (chosen === undefined) continue;
            const response = Buffer.alloc(action.bytes);
            queue.settle(chosen.slot, response);
            ready.set(chosen.id, response);
          }
          for (let next = queue.take(); next !== undefined; next = queue.take()) {
            expect(next).to.equal(ready.get(taken));
            ready.delete(taken);
            taken += 1;
          }
          // What is left cannot go: the first request is still owed its answer.
          expect(ready.has(taken)).to.equal(false);
          expect(queue.size).to.equal(requested - taken);
          const buffered = [...ready.values()].reduce((sum, { length }) => sum + length, 0);
          expect(queue.bufferedBytes).to.equal(buffered);
        }
      }),
    );
  });

  it('counts the bytes of answers in pieces, and none for one without bytes', () => {
    const queue = new ResponseQueue();
    queue.append();
    queue.append([Buffer.alloc(2), Buffer.alloc(3)]);
    queue.append('none');
    expect(queue.bufferedBytes).to.equal(5);
  });
});
