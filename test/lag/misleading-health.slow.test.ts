import { expect } from 'chai';
import { NO_COMMIT, noLeader } from '../../src/lag/ports.ts';
import { Application, batches, type Load } from './days/application.ts';
import { MonitoredCluster } from './days/monitored-cluster.ts';
import { classicGroup, Simulation } from './simulation.ts';

/** Starts group `g`. By default, it has processed 100 records in each partition, and is idle. */
async function start(load: Load = { input: (second) => (second === 20 ? 100 : 0), capacity: 50 }) {
  const cluster = await new MonitoredCluster().start();
  const app = new Application(cluster, 'g', load);
  await cluster.run(120);
  const findings = () =>
    cluster.overview('g').diagnosis.findings.map(({ severity, kind }) => `${severity} ${kind}`);
  return { cluster, app, findings };
}

describe('an old backlog', () => {
  it('is never healthy, and the headline says how old it is', async () => {
    const { cluster } = await start({ input: batches(2), capacity: 6.6 });
    await cluster.run(480);
    for (let sample = 0; sample < 40; sample++) {
      await cluster.run(15);
      const { verdict, headline } = cluster.overview('g');
      expect(verdict).to.be.oneOf(['Waiting', 'Catching up']);
      expect(headline).to.match(/2 tasks, [\d,]+ records and (at least|about) \d+ (s|min) behind/);
      const lag = cluster.lag('g');
      expect(lag.verdict?.text).to.match(/^g is behind/);
      const { inputRate, processingRate, catchUpMs } = lag.total;
      if ((inputRate ?? 0) > (processingRate ?? 0)) expect(catchUpMs).to.equal(null);
    }
  });

  it('does not arise from a long commit interval', async () => {
    const simulation = new Simulation();
    const step = simulation.application(() => 10, { commitEvery: 300 });
    await simulation.run(1_200, step);
    for (const task of await simulation.run(900, step))
      expect(task).to.include({ progress: 'keepingUp' }).and.not.to.have.property('hasOldBacklog');
  });
});

describe('a committed offset beyond the end', () => {
  it('comes first in the advice for whatever stopped the application', async () => {
    const { cluster, app, findings } = await start();
    await app.stop([1], { shutdownApplication: true });
    await cluster.run(15);
    await app.stop([2]);
    Object.assign(app.partition(), { committed: 1_000, end: 600 });
    await cluster.run(35);
    expect(findings()).to.include.ordered.members(['error shutdown', 'warning invalidOffset']);
    expect(cluster.overview('g').diagnosis.findings[0]?.advice).to.match(/^First correct/);
  });

  it('warns with both numbers until it is reset, even once the log has passed it', async () => {
    const { cluster, app, findings } = await start();
    await app.stop([1, 2]);
    Object.assign(app.partition(), { committed: 1_000, end: 600 });
    for (const seconds of [35, 30]) {
      await cluster.run(seconds);
      expect(findings()[0]).to.equal('warning invalidOffset');
      expect(cluster.overview('g').headline).to.equal(
        'Empty: in partition 0 of g-in, the committed offset 1000 lay beyond the end offset 600.',
      );
      expect(cluster.lag('g').verdict?.text).to.match(/^Cannot tell/);
      app.partition().end = 1_100;
    }
    await cluster.run(90);
    expect(findings()).to.deep.equal(['warning invalidOffset', 'warning emptyGroup']);
    expect(cluster.overview('g').diagnosis.findings[1]?.advice).to.match(/^First correct/);
    app.partition().committed = 100;
    await cluster.run(15);
    expect(cluster.lag('g').total.records).to.equal(1_000);
    app.start(1);
    await cluster.run(120);
    expect(cluster.overview('g').verdict).to.equal('Healthy');
  });

  it('is normal if a commit overtakes the read of the end', async () => {
    const simulation = new Simulation();
    const seen = await simulation.run(120, (second) => {
      Object.assign(simulation.partition(), { end: 10 * second, committed: 10 * second + 5 });
    });
    expect(new Set(seen.map(({ progress }) => progress))).to.have.keys('idle');
  });

  it('is forgotten in a running group once the end has reached it', async () => {
    const { cluster, app, findings } = await start();
    app.partition().committed = 105;
    await cluster.run(35);
    expect(findings()).to.deep.equal(['warning invalidOffset']);
    expect(cluster.lag('g').total).to.include({ records: 0, behindMs: 0 });
    app.partition().end = 105;
    await cluster.run(15);
    expect(findings()).to.deep.equal([]);
  });
});

describe('an input partition without a leader', () => {
  it('is a warning after a minute, unless the application has stopped', async () => {
    const { cluster, app, findings } = await start();
    app.partition().failure = noLeader('g-in');
    await cluster.run(45);
    expect(findings()).to.deep.equal([]);
    await cluster.run(35);
    expect(findings()).to.deep.equal(['warning lagUnknown']);
    await app.stop([1, 2]);
    expect(findings()).to.deep.equal(['info lagUnknown']);
  });
});

describe('a stalled task', () => {
  it('may be writing to a partition without a leader', async () => {
    const { cluster } = await start({ input: () => 1, capacity: 0 });
    const [finding] = cluster.overview('g').diagnosis.findings;
    expect(finding?.advice).to.include('partition without a leader');
  });
});

describe('the offsets of a stopped application', () => {
  it('are named in the advice, however it stopped', async () => {
    for (const leaves of [true, false]) {
      const { cluster, app } = await start({ input: () => 1, capacity: 5 });
      await app.stop([1, 2], { leaves });
      await cluster.run(180);
      const [finding] = cluster.overview('g').diagnosis.findings;
      expect(finding?.advice).to.match(/offsets\.retention\.minutes.*--export/);
    }
  });

  async function stopped(waiting: number, isClassic = false) {
    const simulation = new Simulation(2);
    simulation.changeGroup({ state: 'Empty' });
    if (isClassic)
      simulation.classicGroups.set('g', { ...classicGroup('g', ['in']), state: 'Empty' });
    Object.assign(simulation.partition(0), { committed: 70, end: 70 + waiting });
    Object.assign(simulation.partition(1), { committed: 30, end: 30 });
    simulation.partition(1).appendNonRecords(1);
    await simulation.run(90);
    const expire = () => {
      for (const index of [0, 1]) simulation.partition(index).committed = NO_COMMIT;
    };
    const logged = async () => {
      await simulation.run(330);
      return simulation.log.nonDebugLines.map(({ fields }) => fields);
    };
    return { simulation, expire, logged };
  }
  const WARNING = { groupId: 'g', offsets: 'in,0,70 in,1,30' };

  for (const isClassic of [false, true]) {
    it(`are logged once if a ${isClassic ? 'classic' : 'streams'} group loses them while records wait`, async () => {
      const { simulation, expire, logged } = await stopped(928, isClassic);
      expire();
      expect(await logged()).to.deep.equal([WARNING]);
      simulation.groups.clear();
      simulation.classicGroups.clear();
      expect(await logged()).to.deep.equal([WARNING]);
    });
  }

  it('are logged if the group vanishes between two samples', async () => {
    const { simulation, logged } = await stopped(928);
    simulation.groups.clear();
    expect(await logged()).to.deep.equal([WARNING]);
  });

  it('expire silently if no record waits', async () => {
    const { expire, logged } = await stopped(0);
    expire();
    expect(await logged()).to.deep.equal([]);
  });
});
