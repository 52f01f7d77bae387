import { expect } from 'chai';
import { SerialQueue } from '../../src/store/serial-queue.ts';
import { StoreError } from '../../src/store/store-error.ts';
import { rejectionOf } from '../support/rejection-of.ts';

describe('SerialQueue', () => {
  it('runs operations one at a time, in order, and continues after a failure', async () => {
    const serial = new SerialQueue();
    const events: string[] = [];
    const work = (name: string) => async () => {
      events.push(`${name} begins`);
      await Promise.resolve();
      events.push(`${name} ends`);
      if (name === 'b') throw new Error('b fails');
      return name;
    };
    const [a, b, c] = [serial.run(work('a')), serial.run(work('b')), serial.run(work('c'))];
    expect(await rejectionOf(b)).to.have.property('message', 'b fails');
    expect(await Promise.all([a, c])).to.deep.equal(['a', 'c']);
    expect(events).to.deep.equal(
      ['a', 'b', 'c'].flatMap((name) => [`${name} begins`, `${name} ends`]),
    );
  });

  it('rejects operations while the queue is full and accepts them once it drains', async () => {
    const serial = new SerialQueue(2);
    const waiting = [serial.run(async () => 1), serial.run(async () => 2)];
    const error = await rejectionOf(serial.run(async () => 3));
    expect(error).to.be.instanceOf(StoreError).with.property('fault', 'busy');
    await Promise.all(waiting);
    expect(await serial.run(async () => 4)).to.equal(4);
  });
});
