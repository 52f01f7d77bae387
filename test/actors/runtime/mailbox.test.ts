import { expect } from 'chai';
import { Mailbox, type MessageCost } from '../../../actors/runtime/mailbox.ts';
import { fc } from '../../support/fast-check.ts';

type Item = { readonly group: string; readonly cost: MessageCost; readonly nth: number };

function mailbox(limit = 1000): Mailbox<Item> {
  return new Mailbox<Item>({
    limit,
    queueKeyOf: ({ group }) => group,
    costOf: ({ cost }) => cost,
  });
}

function item(group: string, nth: number, cost: MessageCost = 'short'): Item {
  return { group, cost, nth };
}

/** Takes all available messages of one cost and returns labels such as "a1". */
function takeAll(box: Mailbox<Item>, cost: MessageCost): string[] {
  const labels: string[] = [];
  for (let next = box.take(cost); next !== undefined; next = box.take(cost)) {
    labels.push(`${next.group}${next.nth}`);
  }
  return labels;
}

describe('Mailbox', () => {
  it('rejects client requests when full but always accepts internal messages', () => {
    const box = mailbox(2);
    const offered = [item('a', 1), item('b', 1), item('a', 2)].map((message) => box.offer(message));
    expect(offered).to.deep.equal([true, true, false]);
    box.push(item('a', 3));
    expect(box.size).to.equal(3);
    expect(takeAll(box, 'short')).to.deep.equal(['a1', 'b1', 'a3']);
  });

  it('serves groups round-robin regardless of their backlog', () => {
    const box = mailbox();
    for (let nth = 1; nth <= 4; nth++) box.push(item('a', nth));
    box.push(item('c', 1));
    box.push(item('b', 1));
    box.push(item('b', 2));
    expect(takeAll(box, 'short')).to.deep.equal(['a1', 'c1', 'b1', 'a2', 'b2', 'a3', 'a4']);
  });

  it('makes a short message wait only for long messages of its own group', () => {
    const box = mailbox();
    box.push(item('a', 1, 'long'));
    box.push(item('a', 2));
    box.push(item('b', 1));
    expect(takeAll(box, 'short')).to.deep.equal(['b1']);
    expect([box.has('short'), box.has('long')]).to.deep.equal([false, true]);
    expect(takeAll(box, 'long')).to.deep.equal(['a1']);
    expect(takeAll(box, 'short')).to.deep.equal(['a2']);
    expect(box.size).to.equal(0);
  });

  it('preserves the order within each group for any sequence of pushes and takes', async () => {
    const groups = fc.constantFrom('a', 'b', 'c', 'd');
    const costs = fc.constantFrom<MessageCost>('short', 'long');
    const put = fc.record({ group: groups, cost: costs });
    await fc.assert(
      fc.property(fc.array(fc.oneof(put, costs), { maxLength: 200 }), (steps) => {
        const box = mailbox();
        const model = new Map<string, Item[]>();
        let nth = 0;
        for (const step of steps) {
          if (typeof step !== 'string') {
            const message = { ...step, nth: nth++ };
            box.push(message);
            model.set(step.group, [...(model.get(step.group) ?? []), message]);
            continue;
          }
          const ready = [...model.values()].filter(([first]) => first?.cost === step);
          expect(box.has(step)).to.equal(ready.length > 0);
          const taken = box.take(step);
          if (taken === undefined) expect(ready).to.deep.equal([]);
          else expect(model.get(taken.group)?.shift()).to.equal(taken);
        }
        const rest = [...model.values()].flat();
        expect(box.size).to.equal(rest.length);
        expect(box.drain()).to.have.members(rest);
        expect([box.size, box.has('short'), box.has('long')]).to.deep.equal([0, false, false]);
      }),
    );
  });
});
