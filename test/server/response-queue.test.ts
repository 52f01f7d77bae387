import { expect } from 'chai';
import type { Slot } from '../../src/server/response-queue.ts';
import { ResponseQueue } from '../../src/server/response-queue.ts';
import { fc } from '../support/fast-check.ts';

/** Either appends a pending or completed request, or completes a pending one. */
const step = fc.oneof(
  fc.constant({ kind: 'append' } as const),
  fc.record({ kind: fc.constant('appendReady' as const), bytes: fc.nat({ max: 9 }) }),
  fc.record({
    kind: fc.constant('settle' as const),
    which: fc.nat({ max: 20 }),
    bytes: fc.nat({ max: 9 }),
  }),
);

describe('ResponseQueue', () => {
  it('releases each response once, in request order, for any completion order', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const queue = new ResponseQueue();
        const pending: { slot: Slot; id: number }[] = [];
        const ready = new Map<number, Buffer>();
        let requested = 0;
        let taken = 0;
        for (const action of steps) {
          if (action.kind === 'append') {
            pending.push({ slot: queue.append(), id: requested });
            requested += 1;
          } else if (action.kind === 'appendReady') {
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
          // The queue only stops at a request that has not completed.
          expect(ready.has(taken)).to.equal(false);
          expect(queue.size).to.equal(requested - taken);
          const buffered = [...ready.values()].reduce((sum, { length }) => sum + length, 0);
          expect(queue.bufferedBytes).to.equal(buffered);
        }
      }),
    );
  });

  it('counts the bytes of multi-buffer responses and ignores empty results', () => {
    const queue = new ResponseQueue();
    queue.append();
    queue.append([Buffer.alloc(2), Buffer.alloc(3)]);
    queue.append('none');
    expect(queue.bufferedBytes).to.equal(5);
  });
});
