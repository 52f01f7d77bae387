import { expect } from 'chai';
import type { ApplicationCase } from '../../../bench/availability/random/application-case.ts';
import type { Cut, Observation } from '../../../bench/availability/random/observation.ts';
import { fault, on, removal, verdictOf } from './overlapping-fixture.ts';

const DEFAULT_TIMEOUT: Partial<ApplicationCase> = {
  hasTakeoverTimeout: false,
  exactlyOnce: true,
  mode: 'direct',
  standbys: 1,
  isStatic: false,
};
const removed: Observation = { ...removal, ...on('a', 40) };

function frozen(from: number, to: number, name = 'a'): Observation {
  return { type: 'freeze', lengthMs: (to - from) * 1000, ...on(name, from) };
}

function cutOff(peer: Cut['from'], from: number, to: number): Observation {
  return { type: 'cut', from: peer, lengthMs: (to - from) * 1000, ...on('a', from) };
}

describe('the judge of a removal at the default takeover timeout, at 40 s', () => {
  const explained: Record<string, readonly Observation[]> = {
    'a freeze of 14 s': [frozen(26, 50)],
    'a freeze that has just ended': [frozen(20, 38.5)],
    'a cut from Headgate': [cutOff('headgate', 25, 50)],
    'a cut from Headgate and the brokers': [cutOff('both', 25, 50)],
    'a kill': [{ type: 'kill', ...on('a', 25) }],
    'a cut that ends with an exit': [cutOff('both', 25, 35), { type: 'stopped', ...on('a', 34) }],
  };
  for (const [cause, events] of Object.entries(explained)) {
    it(`excuses it after ${cause}`, () => {
      expect(verdictOf([...events, removed], DEFAULT_TIMEOUT)).to.deep.include({
        violations: [],
        excused: { takeoverTimeout: 1 },
      });
    });
  }

  const unexplained: Record<string, readonly Observation[]> = {
    'no fault': [],
    'a freeze of 12 s': [frozen(27, 39)],
    'the first 13 s of a long freeze': [frozen(27, 60)],
    'a freeze that ended 2 s ago': [frozen(10, 38)],
    'two freezes with time for a heartbeat between them': [frozen(15, 30), frozen(33, 50)],
    'a freeze of another instance': [frozen(20, 50, 'b')],
    'a cut from the brokers alone': [cutOff('brokers', 10, 50)],
    'a recent kill': [{ type: 'kill', ...on('a', 30) }],
    'the kill of an earlier run': [{ type: 'kill', ...on('a', -5) }],
    'a fault of Headgate': fault('headgate restart all', 10, 39),
  };
  for (const [cause, events] of Object.entries(unexplained)) {
    it(`rejects it after ${cause}`, () => {
      const { violations } = verdictOf([...events, removed], DEFAULT_TIMEOUT);
      expect(violations.join('\n')).to.match(/^\S+ Promise 1: a was removed for a silence that.*$/);
    });
  }

  const others: Record<string, Partial<ApplicationCase>> = {
    'at-least-once': { exactlyOnce: false },
    'the gateway': { mode: 'gateway' },
    'no standby': { standbys: 0 },
    'static members': { isStatic: true },
  };
  for (const [difference, changes] of Object.entries(others)) {
    it(`rejects it in a group with ${difference}`, () => {
      const verdict = verdictOf([frozen(20, 50), removed], { ...DEFAULT_TIMEOUT, ...changes });
      expect(verdict.violations.join('\n')).to.contain('which its group does not have');
      expect(verdict.excused).to.deep.equal({});
    });
  }
});
