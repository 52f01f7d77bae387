import { expect } from 'chai';
import {
  describeCase,
  isFaulty,
  isOneOf,
  LOSSES,
  type VerdictCase,
} from '../../lag/verdict-cases.ts';
import type { Scenario } from './scenarios.ts';
import { playVerdictCase } from './verdicts/play.ts';
import type { Specifics } from './verdicts/verdict-run.ts';

type DirectedCase = Omit<VerdictCase, 'seed' | 'threads'> & Specifics;

const CASES: readonly DirectedCase[] = [
  { event: 'quietInput', mode: 'classic', isExactlyOnce: false, shape: 'join' },
  {
    event: 'slow',
    mode: 'streams',
    isExactlyOnce: false,
    shape: 'stateless',
    fedPartitions: 1,
    // The task processes half of its input.
    slowMs: 100,
    async duringFault(app) {
      expect((await app.warns('fallingBehind')).tasks).to.deep.equal(['0_0']);
    },
    afterRepair: (app) => app.recovers(),
  },
  { event: 'longTransaction', mode: 'direct', isExactlyOnce: true, shape: 'stateless' },
  { event: 'stop', mode: 'classic', isExactlyOnce: true, shape: 'count' },
  {
    event: 'stop',
    mode: 'streams',
    isExactlyOnce: true,
    shape: 'stateless',
    async duringFault(app) {
      expect((await app.warns('emptyGroup')).text).to.match(new RegExp(`${app.id}-a.* left`));
    },
    afterRepair: (app) => app.recovers(),
  },
  {
    event: 'hang',
    mode: 'streams',
    isExactlyOnce: true,
    shape: 'stateless',
    // The thread's other task has no input, and so must not be named.
    fedPartitions: 1,
    async duringFault(app) {
      const { groupEpoch } = await app.running();
      const { tasks, members } = await app.warns('stalledTask');
      expect(tasks).to.deep.equal(['0_0']);
      expect(members.map(({ name }) => name)).to.deep.equal([`${app.id}-a-t1`]);
      expect(await app.running()).to.include({ groupEpoch });
    },
    afterRepair: (app) => app.recovers(),
  },
  { event: 'deletedWhileStopped', mode: 'streams', isExactlyOnce: true, shape: 'stateless' },
  { event: 'hangOnFirstRecord', mode: 'streams', isExactlyOnce: false, shape: 'keyed' },
  {
    event: 'poison',
    mode: 'streams',
    isExactlyOnce: false,
    shape: 'stateless',
    // The task fails on its first record, and so has no committed offset.
    fedPartitions: 0,
    async duringFault(app) {
      expect((await app.warns('stalledTask')).tasks).to.deep.equal(['0_1']);
      await app.keepsWarning('stalledTask');
    },
    async afterRepair(app) {
      await app.lag('the commit', ({ total }) => total.records === 0);
      await app.recovers();
    },
  },
];

/** The verdict cases that need no cluster, broker setting or clock of their own. The longest come first. */
export const VERDICT_SCENARIOS: readonly Scenario[] = CASES.map((directed, seed) => {
  const verdictCase = { ...directed, seed, threads: 1 };
  const warns = isOneOf(directed.event, LOSSES)
    ? 'warns beyond the repair'
    : 'warns until the repair';
  const outcome = isFaulty(verdictCase) ? warns : 'does not warn';
  return {
    id: `verdict${seed}`,
    title: `${outcome} of ${describeCase(verdictCase)}`,
    run: (app) => playVerdictCase(verdictCase, app),
  };
});
