import { expect } from 'chai';
import type { Observation } from '../../../bench/availability/random/observation.ts';
import { summarizeBatch } from '../../../bench/availability/random/overlapping/summary.ts';
import { Tally } from '../../search/tally.ts';
import { fault, group, on, spec, verdictOf } from './overlapping-fixture.ts';

const failed = (message: string, lengthMs: number): Observation => ({
  type: 'drainFailed',
  message,
  lengthMs,
  ...on('a', 300),
});
const state = (name: string, seconds: number, to: string): Observation => ({
  type: 'membership',
  state: to,
  memberId: `m-${name}`,
  ...on(name, seconds),
});
const cutOf = (name: string, from: number, to: number): Observation => ({
  type: 'cut',
  from: 'headgate',
  lengthMs: (to - from) * 1000,
  ...on(name, from),
});
const slow = (name: string, from: number, to: number): Observation[] =>
  Array.from({ length: to - from }, (_, index) => ({
    type: 'slowRecord',
    lengthMs: 600,
    ...on(name, from + index),
  }));

/** Returns the cause that the summary counts, and checks that the judge fails exactly the drains without one. */
function causeOf(...observations: Observation[]): string | undefined {
  const tally = new Tally();
  summarizeBatch([{ spec, observations: [...group, ...observations] }], tally);
  const cause = /^failed drains: (.+): 1$/m.exec(tally.format())?.[1];
  const violations = verdictOf(observations).violations.join();
  expect(violations.includes('The drain of a failed without a cause')).to.equal(
    cause === 'no cause',
  );
  return cause;
}

describe('the cause of a failed drain among overlapping faults', () => {
  describe('after a timeout from 210 s to 300 s', () => {
    const timeout = failed('The timeout has passed.', 90_000);

    it('is not any fault that happens meanwhile', () => {
      expect(causeOf(timeout)).to.equal('no cause');
      for (const kind of ['broker kill any', 'headgate kill one', 'jvm hold brokers'])
        expect(causeOf(timeout, ...fault(kind, 200, 300))).to.equal('no cause');
    });

    it('is a backlog only while it keeps a thread from applying its assignment', () => {
      const records = slow('b', 200, 300);
      const told = state('b', 215, 'RECONCILING');
      expect(causeOf(timeout, told, ...records)).to.equal('backlog');
      expect(causeOf(timeout, ...records)).to.equal('no cause');
      expect(causeOf(timeout, told)).to.equal('no cause');
      expect(causeOf(timeout, told, ...slow('a', 200, 300))).to.equal('no cause');
      expect(causeOf(timeout, told, ...records, state('b', 250, 'STABLE'))).to.equal('no cause');
    });

    it('is a failed instance until its cut ends, or its member is removed or replaced', () => {
      expect(causeOf(timeout, cutOf('b', 200, 270))).to.equal('failedInstance');
      expect(causeOf(timeout, cutOf('b', 200, 269))).to.equal('no cause');
      const kill: Observation = { type: 'kill', ...on('b', 205) };
      const removalAt = (seconds: number): Observation => ({
        type: 'removal',
        memberId: 'm-b',
        exception: 'sessionTimeout',
        ...on('b', seconds),
      });
      expect(causeOf(timeout, kill, removalAt(280))).to.equal('failedInstance');
      expect(causeOf(timeout, kill, removalAt(250), state('b', 290, 'STABLE'))).to.equal(
        'no cause',
      );
      expect(causeOf(timeout, kill, state('b', 290, 'STABLE'))).to.equal('failedInstance');
      expect(causeOf(timeout, { ...kill, type: 'stopped' }, state('b', 290, 'STABLE'))).to.equal(
        'no cause',
      );
    });

    it("is a fault of all of Headgate, or of the group's coordinator until its shard has moved", () => {
      expect(causeOf(timeout, ...fault('headgate cut all', 220, 290))).to.equal('noCoordinator');
      const struck = fault('headgate freeze one', 220, 300);
      const movedAt = (at: number): Observation => ({ type: 'shardMoved', faultAt: 220_000, at });
      expect(causeOf(timeout, ...struck, movedAt(290_000))).to.equal('noCoordinator');
      expect(causeOf(timeout, ...struck, movedAt(235_000))).to.equal('no cause');
    });

    it('is the longest of several that add up', () => {
      const outage = fault('headgate kill all', 210, 235);
      expect(causeOf(timeout, ...outage, cutOf('a', 250, 290))).to.equal('failedInstance');
      expect(causeOf(timeout, ...outage, cutOf('a', 210, 250))).to.equal('no cause');
    });
  });

  it('is a thread outside its group, if the library found no member', () => {
    const noMember = failed('No stream thread in this JVM is a member of that group.', 0);
    expect(causeOf(noMember, { type: 'start', isDirect: true, ...on('a', 299) })).to.equal(
      'notMember',
    );
    for (const outside of ['JOINING', 'FENCED', 'UNSUBSCRIBED'])
      expect(causeOf(noMember, state('a', 270, outside))).to.equal('notMember');
    expect(causeOf(noMember, state('a', 270, 'JOINING'), state('a', 299, 'STABLE'))).to.equal(
      'no cause',
    );
  });

  it("is the instance's own cut, if the library gave up on a stuck thread during it", () => {
    const stuck = failed('Thread a-1 has neither polled nor committed for 58978 ms.', 45_000);
    expect(causeOf(stuck, cutOf('a', 280, 310))).to.equal('stuckInCut');
    for (const other of [cutOf('b', 280, 310), cutOf('a', 260, 290)])
      expect(causeOf(stuck, other)).to.equal('no cause');
  });

  it('is a frozen broker, if its freeze has lasted for nearly as long as the thread was stuck', () => {
    const stuck = failed('Thread a-1 has neither polled nor committed for 40046 ms.', 45_000);
    expect(causeOf(stuck, ...fault('broker freeze any', 261, 310))).to.equal('stuckOnBroker');
    for (const other of [
      fault('broker freeze any', 280, 310),
      fault('broker freeze any', 250, 290),
      fault('broker restart any', 261, 310),
    ])
      expect(causeOf(stuck, ...other)).to.equal('no cause');
    const earlier = failed('Thread a-1 has neither polled nor committed for 100000 ms.', 45_000);
    expect(causeOf(earlier, ...fault('broker freeze any', 261, 310))).to.equal('no cause');
  });

  it('is the lack of a receiver, if each other instance has failed or may be draining', () => {
    const refused = failed('Cannot drain: no other process can take the tasks.', 1000);
    const aimed = (from: number) =>
      fault('broker kill any', from, 400).map((step) => ({ ...step, isAimed: true }));
    expect(causeOf(refused, { type: 'kill', ...on('b', 100) })).to.equal('noReceiver');
    expect(causeOf(refused, cutOf('b', 290, 310))).to.equal('noReceiver');
    expect(causeOf(refused, ...aimed(320))).to.equal('noReceiver');
    for (const others of [[], [cutOf('a', 290, 310)], [cutOf('b', 200, 290)], aimed(340)])
      expect(causeOf(refused, ...others)).to.equal('no cause');
  });

  it('is never found for another refusal', () => {
    const refused = failed('Cannot drain a process of group "g": it has lost a topic.', 1000);
    expect(causeOf(refused, cutOf('b', 200, 310))).to.equal('no cause');
  });
});
