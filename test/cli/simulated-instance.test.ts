import { expect } from 'chai';
import { SimulatedInstance, TICK_MS } from '../../src/cli/demo/simulated-instance.ts';
import type { ClientConnection } from '../../src/client/connection.ts';
import type { MemberTasks, OffsetReport } from '../../src/client/member.ts';
import { sleep } from '../../src/lib/clock.ts';
import { ManualClock } from '../support/manual-clock.ts';

const TASK = [{ subtopologyId: '0', partitions: [0] }];
const OTHER_TASK = [{ subtopologyId: '0', partitions: [1] }];
const RESTORATION_TICKS = 12;

describe('SimulatedInstance', () => {
  let instance: SimulatedInstance;
  let assignment: MemberTasks | undefined;
  /** What the coordinator remembers: a heartbeat omits a list that has not changed. */
  let reported: Record<keyof OffsetReport, Record<number, bigint | undefined>>;
  let isDescriptionRequired: boolean;
  let describedBy: string[];
  let clock: ManualClock;
  let heartbeatIntervalMs: number;
  let heartbeatsAtMs: number[];

  function start(...startedTasks: string[]): void {
    isDescriptionRequired = false;
    describedBy = [];
    clock = new ManualClock(0);
    heartbeatIntervalMs = TICK_MS;
    heartbeatsAtMs = [];
    reported = { taskOffsets: {}, taskEndOffsets: {} };
    const request = async (api: string, report: OffsetReport & { memberId: string }) => {
      if (api === 'StreamsGroupTopologyDescriptionUpdate') {
        describedBy.push(report.memberId);
        isDescriptionRequired = false;
        return { errorCode: 0 };
      }
      heartbeatsAtMs.push(clock.nowMs());
      for (const list of ['taskOffsets', 'taskEndOffsets'] as const) {
        const entries = report[list]?.map(({ partition, offset }) => [partition, offset]);
        if (entries) reported[list] = Object.fromEntries(entries);
      }
      const tasks = assignment ?? { activeTasks: null };
      assignment = undefined;
      const pace = {
        heartbeatIntervalMs,
        taskOffsetIntervalMs: 500,
        acceptableRecoveryLag: 10_000n,
      };
      const asked = { topologyDescriptionRequired: isDescriptionRequired };
      return { errorCode: 0, memberEpoch: 1, ...pace, ...tasks, ...asked };
    };
    const subtopology = { subtopologyId: '0', stateChangelogTopics: [{ name: 'changelog' }] };
    instance = new SimulatedInstance(
      { request } as unknown as ClientConnection,
      'a',
      {
        groupId: 'g',
        topology: { epoch: 0, subtopologies: [subtopology] },
        pipelines: [{ from: 'input', processors: {} }],
        threads: 1,
        startedTasks: new Set(startedTasks),
      },
      (delayMs) => sleep(clock, delayMs),
    );
  }

  async function tick(count: number): Promise<void> {
    for (let ticks = 0; ticks < count; ticks++) {
      await clock.advance(TICK_MS);
      instance.tick();
      await instance.poll();
    }
  }

  async function assign(tasks: Partial<MemberTasks>): Promise<void> {
    assignment = { activeTasks: [], standbyTasks: [], warmupTasks: [], ...tasks };
    await tick(1);
  }

  it('sends each heartbeat after the interval in the last response, and an acknowledgement at once', async () => {
    start();
    heartbeatIntervalMs = 1_000;
    await instance.join();
    for (let elapsedMs = 0; elapsedMs < 3_200; elapsedMs += 50) {
      if (elapsedMs === 1_500) heartbeatIntervalMs = 50;
      if (elapsedMs === 2_100) {
        heartbeatIntervalMs = 1_000;
        assignment = { activeTasks: TASK, standbyTasks: [], warmupTasks: [] };
      }
      await clock.advance(50);
      await instance.poll();
    }
    expect(heartbeatsAtMs).to.deep.equal([0, 1_000, 2_000, 2_050, 2_100, 2_150, 2_150, 3_150]);
  });

  it('describes its topology whenever a response asks for that', async () => {
    start();
    isDescriptionRequired = true;
    await instance.join();
    expect(describedBy).to.deep.equal(['a-t1']);
    await tick(2);
    isDescriptionRequired = true;
    await tick(2);
    expect(describedBy).to.deep.equal(['a-t1', 'a-t1']);
  });

  it('runs a task at once as its first owner', async () => {
    start();
    await assign({ activeTasks: TASK });
    expect(instance.runningTasks).to.deep.equal(['0_0']);
  });

  it('reports an active task without a copy until it is restored, while its standbys wait', async () => {
    start('0_0');
    await assign({ activeTasks: TASK, standbyTasks: OTHER_TASK });
    await tick(RESTORATION_TICKS - 1);
    expect(instance.runningTasks).to.deep.equal([]);
    expect(reported).to.deep.equal({
      taskOffsets: { 0: 1_100_000n, 1: 0n },
      taskEndOffsets: { 0: 1_200_000n, 1: 1_200_000n },
    });
    await tick(1);
    expect(instance.runningTasks).to.deep.equal(['0_0']);
    expect(reported).to.deep.equal({ taskOffsets: { 1: 0n }, taskEndOffsets: { 1: 1_200_000n } });
  });

  it('runs a warmed-up task at once', async () => {
    start('0_0');
    await assign({ warmupTasks: TASK });
    await tick(RESTORATION_TICKS);
    await assign({ activeTasks: TASK });
    expect(instance.runningTasks).to.deep.equal(['0_0']);
  });

  it('reports the state of a revoked task without an end offset until it is cleaned up', async () => {
    start();
    await assign({ activeTasks: TASK });
    await assign({});
    await tick(3);
    expect(instance.runningTasks).to.deep.equal([]);
    expect(reported).to.deep.equal({ taskOffsets: { 0: 1_200_000n }, taskEndOffsets: {} });
    await tick(11);
    expect(reported).to.deep.equal({ taskOffsets: {}, taskEndOffsets: {} });
  });
});
