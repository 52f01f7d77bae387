import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { NOT_STARTED } from '../../../machines/model/lag.ts';
import {
  countDelayedByRestoration,
  lagView,
  troubledTasks,
} from '../../../src/admin/api/views/lag.ts';
import { lagTable } from '../../../src/cli/output/lag.ts';
import { noLag } from '../../lag/no-lag.ts';
import { readReports } from '../../support/warmup/refiner.ts';
import { overviewOf } from './api-fixture.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

const QUERY = { member: undefined, subtopology: undefined, task: undefined, limit: 10 };
const HEALTHY = {
  verdict: 'Healthy',
  lag: 'g is keeping up.',
  rows: ['keeping up'],
  restoring: undefined,
  delayed: 0,
};
const RESTORING = {
  verdict: 'Waiting',
  lag: 'g is waiting: 0_1 is being restored.',
  rows: ['restoring'],
  restoring: ['0_1'],
  delayed: 0,
};

/** Starts a group whose only member has just been assigned its tasks, and sends this report. */
async function reporting(report: string, settings = { numWarmupReplicas: 2 }) {
  const observed = await ObservedGroup.start([{}], settings);
  observed.setLag({ 1: ['keepingUp', 10] });
  await observed.group.send(1, readReports(report));
  return observed;
}

/** What the overview, `groups lag`, the Tasks view and the metrics show. */
function shown({ group, views, dependencies }: ObservedGroup, task?: string) {
  const lag = runToCompletion(lagView('g', { ...QUERY, task }, dependencies));
  return {
    verdict: overviewOf(group, views).verdict,
    lag: lag.verdict?.text,
    rows: lagTable(lag, 'task').rows.map(([, , progress]) => progress),
    restoring: runToCompletion(troubledTasks('g', dependencies)).restoring,
    delayed: runToCompletion(countDelayedByRestoration('g', dependencies)),
  };
}

describe('an active task that is being restored', () => {
  it('is shown from the first report to the last, without a new lag sample', async () => {
    const observed = await reporting('0_1:100/50100');
    expect(shown(observed)).to.deep.equal(RESTORING);
    expect(observed.headline).to.equal(
      '[info] Stable: 0_1 on orders-1-t1 is paused while its state is being restored, with 50,000 changelog records to go.',
    );
    await observed.group.send(1, readReports());
    expect(shown(observed)).to.deep.equal(HEALTHY);
  });

  for (const [progress, delayed] of [
    ['idle', 0],
    ['catchingUp', 1],
    ['fallingBehind', 1],
    ['stalled', 1],
    ['neverCommitted', 1],
  ] as const) {
    it(`is shown with the progress ${progress}, and ${delayed ? 'counts' : 'does not count'} for the alert`, async () => {
      const observed = await reporting('0_1:100/50100');
      observed.setLag({ 1: [progress, 10] });
      expect(shown(observed)).to.deep.equal({ ...RESTORING, delayed });
    });
  }

  it('keeps its sampled progress in the API, and processes no records', async () => {
    const { dependencies } = await reporting('0_1:100/50100');
    const [task] = runToCompletion(lagView('g', QUERY, dependencies)).tasks;
    expect(task).to.include({ progress: 'keepingUp', cause: 'restoring', processingRate: 0 });
  });

  it('is shown where the lag is not sampled', async () => {
    const observed = await reporting('0_1:100/50100');
    Object.assign(observed.lag, noLag());
    expect(shown(observed)).to.deep.equal({ ...RESTORING, rows: [], delayed: null });
  });

  it('stays the headline while sampling fails', async () => {
    const observed = await reporting('0_1:100/50100');
    observed.setLag({ 1: ['unknown', 0] }, { records: null, unknownReason: 'a broker is down' });
    await pass(observed, 65);
    expect(shown(observed)).to.deep.equal({ ...RESTORING, verdict: 'Unknown', delayed: null });
    expect(observed.headline).to.include('is being restored');
  });

  it('neither hides nor counts the stall of another task, and respects a selection', async () => {
    const observed = await reporting('0_1:100/50100');
    await pass(observed, 70);
    observed.setLag({ 0: ['keepingUp', 1], 1: ['idle', 0], 2: ['stalled', 10] });
    expect(shown(observed)).to.include({
      verdict: 'Stalled',
      lag: 'g is not keeping up: 0_2 is stalled; 0_1 is being restored.',
      delayed: 0,
    });
    expect(shown(observed, '0_0').lag).to.equal('g (task 0_0) is keeping up.');
  });

  it('is reported only as blocked once it is stuck', async () => {
    const observed = await reporting('0_1:100/50100');
    observed.setLag({ 1: ['stalled', 10] });
    await pass(observed, 110);
    expect(shown(observed)).to.include({ verdict: 'Stalled', restoring: undefined, delayed: 0 });
  });

  it('is reported as blocked if it is stuck while its thread catches up with other tasks', async () => {
    const observed = await reporting('0_1:100/50100');
    // A thread with a backlog may report a whole poll interval late.
    await pass(observed, 420);
    const { clock } = observed.group.harness;
    observed.setLag({ 0: ['catchingUp', 900], 1: ['catchingUp', 10] }, {}, clock.nowMs());
    expect(shown(observed)).to.include({
      lag: 'g is not keeping up: 0_1 is stuck in restoration.',
      verdict: 'Stalled',
      restoring: undefined,
      delayed: 0,
    });
  });

  it('does not count for the alert if it has only old records, and that cause is silenced', async () => {
    const observed = await ObservedGroup.start([{}], { silencedCauses: ['noFirstCommit'] });
    await observed.group.send(1, readReports('0_1:100/50100'));
    observed.setLag({ 1: ['neverCommitted', 10] });
    expect(shown(observed)).to.deep.equal(RESTORING);
    observed.setLag({ 1: ['stalled', 10] });
    expect(shown(observed).delayed).to.equal(1);
  });

  it('is no longer shown once its static owner has stopped', async () => {
    const observed = await ObservedGroup.start([{ instanceId: 'a' }]);
    observed.setLag({ 1: ['stalled', 10] });
    await observed.group.send(1, { ...readReports('0_1:100/50100'), instanceId: 'a' });
    expect(shown(observed).delayed).to.equal(1);
    await observed.group.stop(1, { memberEpoch: -2, instanceId: 'a' });
    expect(observed.headline).to.include('to return');
    expect(shown(observed)).to.include({ restoring: undefined, delayed: 0 });
  });

  it('is summed up with the others, of which one has no known end', async () => {
    const observed = await reporting(`0_0:0/${NOT_STARTED},0_1:100/50100,0_2:0/7`);
    await pass(observed, 15);
    expect(observed.findings).to.deep.equal([
      'info restoringTask: 3 tasks on orders-1-t1 are paused while their state is being restored, with at least 50,007 changelog records to go',
    ]);
  });

  for (const [numWarmupReplicas, dueSeconds] of [
    [2, 15],
    [0, 75],
  ] as const) {
    it(`may be a promoted standby for ${dueSeconds} s if its lag is small, with ${numWarmupReplicas} warm-ups`, async () => {
      const observed = await reporting('0_1:950/1000', { numWarmupReplicas });
      await pass(observed, dueSeconds - 10);
      expect(shown(observed)).to.deep.equal(HEALTHY);
      await pass(observed, 10);
      expect(shown(observed)).to.deep.equal(RESTORING);
    });
  }

  it('is not inferred from one list of offsets alone, or from an end that is reached', async () => {
    const observed = await reporting('0_1:1000/1000');
    await pass(observed, 20);
    expect(shown(observed)).to.deep.equal(HEALTHY);
    for (const list of ['taskOffsets', 'taskEndOffsets']) {
      await observed.group.send(1, { ...readReports('0_1:100/50100'), [list]: [] });
      await pass(observed, 20);
      expect(shown(observed), list).to.deep.equal(HEALTHY);
    }
  });
});
