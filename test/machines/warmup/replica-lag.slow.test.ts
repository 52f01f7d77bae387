import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import { NOT_STARTED } from '../../../machines/model/lag.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { tasksWithoutStandby } from '../../../machines/takeover/standby-lag.ts';
import { latestRefinement } from '../../../machines/warmup/cached-refinement.ts';
import { drainProgress } from '../../support/machines/drain-progress.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';
import { readReports } from '../../support/warmup/refiner.ts';

type Logs = Record<string, readonly [start: number, end: number]>;

/** A runs task 0_0 and has a standby of 0_1, and B the other way round. A gateway measures `logs`. */
class TwoProcesses extends PlacementFixture {
  logs: Logs;
  isFailing = false;

  constructor(logs: Logs, { isGateway = true } = {}) {
    super();
    this.logs = logs;
    const stateChangelogTopics = Object.keys(logs).map((name) => topicInfo(name));
    const stores = topology(subtopology('0', { sourceTopics: ['in'], stateChangelogTopics }));
    Object.assign(this, { topology: stores });
    for (const name of Object.keys(logs)) this.coordinator.setTopic(name, 2);
    this.start({ A: '0:[0]|0:[1]', B: '0:[1]|0:[0]' });
    if (isGateway) this.enableMeasurements();
  }

  get ownerOfFirstTask(): string | undefined {
    return this.names.find((name) => this.member(name).assigned.active[0]?.partitions.includes(0));
  }

  get lagOfFirstTask(): bigint | undefined {
    const { group, transient } = this.coordinator.entry;
    return group && latestRefinement(group, transient).moves.find((m) => m.partition === 0)?.lag;
  }

  get obstacle(): string | undefined {
    const { group = expect.fail(), transient } = this.coordinator.entry;
    const { processes } = drainProgress({ group, transient }, {}, this.coordinator.context());
    return processes[0]?.tasks.find(({ task }) => task === '0_0')?.obstacle;
  }

  drainA(): this {
    const { coordinator } = this;
    this.targets = { B: '0:[0,1]' };
    const request = { groupId: GROUP_ID, selectors: [{ kind: 'processId', value: 'pA' } as const] };
    coordinator.execute(decideDrain(coordinator.entry, request, coordinator.context()));
    return this;
  }

  answerQuery(): void {
    const { coordinator, logs, isFailing } = this;
    const partitions = coordinator.changelogQuery?.partitions;
    if (partitions === undefined) return;
    const byTopic = <T>(pick: (start: bigint, end: bigint) => T) =>
      new Map(
        Object.entries(logs).map(([name, [start, end]]) => [
          name,
          new Map(partitions.map(({ partition }) => [partition, pick(BigInt(start), BigInt(end))])),
        ]),
      );
    coordinator.changelogQuery = undefined;
    coordinator.changelogSizes = {
      measuredAtMs: coordinator.nowMs,
      byTopic: byTopic((start, end) => (isFailing ? 'unknown' : end - start)),
      endOffsets: isFailing ? new Map() : byTopic((_, end) => end),
    };
  }

  /** B sends the given report every second. Returns the second in which it got task 0_0, if any. */
  run(seconds: number, reportOfB: (second: number) => string): number | undefined {
    for (let second = 0; second < seconds; second++) {
      this.report('B', reportOfB(second));
      if (this.ownerOfFirstTask === 'B') return second;
      this.answerQuery();
      this.coordinator.advance(1000);
    }
    return undefined;
  }

  /** Whether B could take over from A after a crash, once the changelogs have been measured. */
  protects(reportOfB: string): boolean {
    this.heartbeat('B', 'told', { with: readReports(reportOfB) });
    const check = () => {
      const { coordinator } = this;
      const builder = new DecisionBuilder(coordinator.entry, coordinator.context());
      const { configured } = builder.transient;
      const tasks =
        configured &&
        tasksWithoutStandby(builder, configured, readTasks('0:[0]'), (id) => id !== 'pA');
      coordinator.execute(builder.build({ kind: 'response', value: undefined }));
      return writeTasks(tasks ?? []) === '[]';
    };
    check();
    this.answerQuery();
    return check();
  }
}

const noEnd = (offset: number) => `0_0:${offset}/${NOT_STARTED}`;

describe('the lag of a replica', () => {
  describe('if retention has emptied a changelog', () => {
    const LOGS = { totals: [0, 500_000], alarms: [40_000, 40_000] } as const;

    it('lets a drain finish with a new replica, which omits that changelog', () => {
      expect(new TwoProcesses(LOGS).drainA().run(60, () => noEnd(500_000))).to.be.below(15);
    });

    it('lets a drain finish with a copy from disk, which includes it', () => {
      expect(new TwoProcesses(LOGS).drainA().run(60, () => noEnd(540_000))).to.be.below(3);
    });

    it('follows a changelog that grows quickly', () => {
      const group = new TwoProcesses({ ...LOGS, alarms: [4_000_000, 4_000_000] }).drainA();
      const second = group.run(60, (elapsed) => {
        const end = 5_000_000 + 20_000 * elapsed;
        group.logs = { ...group.logs, totals: [0, end] };
        return noEnd(end - 700);
      });
      expect(second).to.be.below(20);
    });

    it('allows for a transaction marker that is all that is left', () => {
      const logs = { ...LOGS, alarms: [39_999, 40_000] } as const;
      expect(new TwoProcesses(logs).drainA().run(60, () => noEnd(499_999))).to.be.below(15);
    });

    it('finds which of several emptied changelogs a copy omits', () => {
      const logs = { ...LOGS, sessions: [70_000, 70_000] } as const;
      expect(new TwoProcesses(logs).drainA().run(60, () => noEnd(570_000))).to.be.below(15);
    });

    it('waits for a copy from disk that passes the offset of a complete new replica', () => {
      const offsetAt = (second: number) => Math.min(540_000, 490_000 + 500 * second);
      const second = new TwoProcesses(LOGS).drainA().run(200, (at) => noEnd(offsetAt(at)));
      expect(540_000 - offsetAt(second ?? 0)).to.be.within(0, 10_000);
    });

    it('does not time out a replica whose lag grows when its offset passes that changelog', () => {
      const group = new TwoProcesses({ totals: [0, 9_000_000], alarms: [4_000_000, 4_000_000] });
      group.targets = { A: '[]|0:[0,1]', B: '0:[0,1]' };
      group.add('C');
      expect(group.run(700, (second) => noEnd(3_950_000 + 5_000 * second))).to.equal(undefined);
    });

    it('waits for a replica that rests before the end, and counts only records that exist', () => {
      const group = new TwoProcesses(LOGS).drainA();
      expect(group.run(100, () => noEnd(20_000))).to.equal(undefined);
      expect(group.lagOfFirstTask).to.equal(480_000n);
    });

    it('is not inflated by the end that a client reports for an emptied source topic', () => {
      const group = new TwoProcesses({ totals: [0, 500_000], in: [40_000, 40_000] }).drainA();
      expect(group.run(60, () => '0_0:500000/539999')).to.be.below(15);
    });

    it('lets a standby protect a crashed process, unless it lacks records', () => {
      const protects = (offset: number) => new TwoProcesses(LOGS).protects(noEnd(offset));
      expect([500_000, 540_000, 480_000, 515_000].map(protects)).to.deep.equal([
        true,
        true,
        false,
        false,
      ]);
      expect(new TwoProcesses({ alarms: LOGS.alarms }).protects(noEnd(0))).to.equal(true);
    });

    it('does not take a task from a member that is merely opening it', () => {
      const group = new TwoProcesses(LOGS);
      group.report('A', '0_0:500000/540000');
      expect(group.run(10, () => noEnd(540_000))).to.equal(undefined);
    });
  });

  describe('if its reported end offset is out of date', () => {
    const LOGS = { totals: [0, 1_500_000] } as const;
    const STALE = '0_0:500000/499999';
    const PAUSED = `${STALE},0_1:0/900000`;

    it('keeps a running task from a standby that a restoration has paused', () => {
      for (const isGateway of [true, false]) {
        const group = new TwoProcesses(LOGS, { isGateway });
        group.report('B', PAUSED);
        expect(group.drainA().run(100, () => PAUSED)).to.equal(undefined);
        expect(group.obstacle).to.equal('restoring');
        expect(group.run(10, () => '0_0:1500000/1499999')).to.be.below(3);
      }
    });

    it('keeps it from a standby that hangs, and reports the measured lag', () => {
      const group = new TwoProcesses(LOGS).drainA();
      expect(group.run(100, () => STALE)).to.equal(undefined);
      expect([group.lagOfFirstTask, group.obstacle]).to.deep.equal([1_000_000n, undefined]);
      group.advance(10_000, 'told', 'A');
      expect(group.obstacle).to.equal('silent');
    });

    it('does not count such a standby as protection against a crash', () => {
      expect(new TwoProcesses(LOGS).protects(STALE)).to.equal(false);
      expect(new TwoProcesses(LOGS, { isGateway: false }).protects(PAUSED)).to.equal(false);
      expect(new TwoProcesses(LOGS, { isGateway: false }).protects(STALE)).to.equal(true);
    });
  });

  it('is known at a high write rate if another changelog never had a record', () => {
    const group = new TwoProcesses({ totals: [0, 0], unused: [0, 0] }).drainA();
    const second = group.run(60, (elapsed) => {
      const end = 5_000_000 + 50_000 * elapsed;
      group.logs = { ...group.logs, totals: [0, end] };
      return noEnd(end - 9_000);
    });
    expect(second).to.be.below(20);
  });

  it('stays unknown while a broker outage hides the changelog from the replica and the gateway', () => {
    const group = new TwoProcesses({ totals: [0, 500_000] }).drainA();
    group.isFailing = true;
    expect(group.run(200, () => noEnd(0))).to.equal(undefined);
    expect(group.obstacle).to.equal('unmeasurable');
    group.isFailing = false;
    expect(group.run(10, () => '0_0:500000/499999')).to.be.below(3);
  });

  it('has a source topic that serves as a changelog measured as such', () => {
    const group = new TwoProcesses({ in: [0, 50_000], totals: [0, 0] }).drainA();
    group.report('B', noEnd(50_000));
    expect(
      group.coordinator.changelogQuery?.partitions.filter((p) => p.partition === 0),
    ).to.deep.equal([
      { topic: 'in', partition: 0, isSource: true },
      { topic: 'totals', partition: 0 },
    ]);
  });
});
