import { expect } from 'chai';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';
import { refineOrThrow, refinerInput } from '../../support/warmup/refiner.ts';

const CHANGELOGS = ['left', 'right'];
const CLIENT = { clientId: 'client-B', clientHost: '/127.0.0.1', apiVersion: 1 };
type Size = bigint | 'unknown';

describe('moves of measured tasks', () => {
  let fixture: GroupFixture;

  function join(name: string) {
    const stateChangelogTopics = CHANGELOGS.map((topic) => topicInfo(topic));
    const twoStores = topology(subtopology('0', { sourceTopics: ['in'], stateChangelogTopics }));
    return fixture.join(name, { with: { topology: twoStores } });
  }

  /** Completes the pending measurement. */
  function measure(sizeOf: (partition: number, topic: string) => Size, ageMs = 0): void {
    const { coordinator } = fixture;
    expect(coordinator.changelogQuery).to.not.equal(undefined);
    const byTopic = new Map(CHANGELOGS.map((topic) => [topic, new Map<number, Size>()]));
    for (const { topic, partition } of coordinator.changelogQuery?.partitions ?? []) {
      byTopic.get(topic)?.set(partition, sizeOf(partition, topic));
    }
    coordinator.changelogSizes = { measuredAtMs: coordinator.nowMs - ageMs, byTopic };
    coordinator.changelogQuery = undefined;
  }

  function tasksOf(name: string) {
    const { active, warmup } = fixture.member(name).assigned;
    return { active: writeTasks(active), warmup: writeTasks(warmup) };
  }

  function settledTasksOfB() {
    fixture.settle('A', 'B');
    return tasksOf('B');
  }

  beforeEach(() => {
    fixture = new GroupFixture({ in: 4 });
    const { coordinator } = fixture;
    for (const topic of CHANGELOGS) coordinator.setTopic(topic, 4);
    coordinator.settings = { ...coordinator.settings, numWarmupReplicas: 1 };
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      handoverHeartbeatIntervalMs: 300,
    };
    coordinator.changelogSizes = NOT_MEASURED;
    join('A');
    fixture.settle('A');
  });

  it('measures only moving tasks, and starts no warm-up in the meantime', () => {
    expect(fixture.coordinator.changelogQuery).to.equal(undefined);
    expect(join('B')?.heartbeatIntervalMs).to.equal(300);
    expect(settledTasksOfB()).to.deep.equal({ active: '[]', warmup: '[]' });
    expect(fixture.coordinator.changelogQuery?.partitions).to.deep.equal(
      [2, 3].flatMap((partition) => CHANGELOGS.map((topic) => ({ topic, partition }))),
    );
  });

  it("revokes all small tasks in the holder's first heartbeat, and journals why", () => {
    join('B');
    measure(() => 0n);
    const { because } = fixture.coordinator.heartbeat(fixture.member('B').request('told'), CLIENT);
    expect(because.join('\n')).to.include(
      'move from A to B: warm-up skipped, because the changelog size is within the acceptable lag of 10000',
    );
    fixture.heartbeat('A');
    expect(tasksOf('A').active).to.equal('0:[0-1]');
    expect(settledTasksOfB()).to.deep.equal({ active: '0:[2-3]', warmup: '[]' });
  });

  it("compares the sum of a task's changelogs with the acceptable lag", () => {
    join('B');
    measure((partition, topic) => (partition === 2 && topic === 'left' ? 5001n : 5000n));
    expect(settledTasksOfB()).to.deep.equal({ active: '0:[3]', warmup: '0:[2]' });
    expect(fixture.coordinator.changelogQuery).to.equal(undefined);
  });

  it('warms up a task with an unknown size until a later measurement finds it small', () => {
    join('B');
    measure((_, topic) => (topic === 'right' ? 'unknown' : 0n));
    expect(settledTasksOfB()).to.deep.equal({ active: '[]', warmup: '0:[2]' });
    fixture.coordinator.changelogSizes = NOT_MEASURED;
    expect(settledTasksOfB()).to.deep.equal({ active: '[]', warmup: '0:[2]' });
    measure(() => 0n);
    expect(settledTasksOfB()).to.deep.equal({ active: '0:[2-3]', warmup: '[]' });
  });

  for (const ageMs of [8001, -1]) {
    it(`measures again instead of acting on a size that is ${ageMs} ms old`, () => {
      join('B');
      measure(() => 0n, ageMs);
      expect(settledTasksOfB()).to.deep.equal({ active: '[]', warmup: '[]' });
      measure(() => 20_000n);
      expect(settledTasksOfB()).to.deep.equal({ active: '[]', warmup: '0:[2]' });
    });
  }

  it('measures again after a coordinator restart', () => {
    join('B');
    fixture.coordinator.failOver();
    fixture.coordinator.changelogQuery = undefined;
    fixture.settle('A', 'B');
    measure(() => 0n);
    expect(settledTasksOfB()).to.deep.equal({ active: '0:[2-3]', warmup: '[]' });
  });

  it('starts the next warm-up when its slot is free, without waiting for other members', () => {
    for (const name of ['B', 'C', 'D']) join(name);
    measure(() => 20_000n);
    fixture.settle('A', 'B', 'C', 'D');
    const warming = () => ['B', 'C', 'D'].filter((name) => tasksOf(name).warmup !== '[]');
    expect(warming()).to.deep.equal(['B']);
    fixture.heartbeat('B', 'told', { with: fixture.member('B').offsetReport(0) });
    expect(fixture.heartbeat('C')?.heartbeatIntervalMs).to.equal(300);
    expect(warming()).to.deep.equal(['B']);
    for (const name of ['A', 'A', 'B']) fixture.heartbeat(name, 'told');
    expect(fixture.heartbeat('C')?.heartbeatIntervalMs).to.equal(1000);
    expect(warming()).to.deep.equal(['C']);
  });
});

describe('a small task whose target owner is on the regular heartbeat interval', () => {
  const subtopologies = [{ subtopologyId: '0', taskCount: 1, stateful: true }];
  const running = { has: '0:[0]||' };
  const standby = { has: '|0:[0]|', reports: '0_0:10/10' };

  function refineAt(nowMs: number, A: object, size: 'small' | 'unmeasured', options = {}) {
    const { isAttentive = false, ...previous }: { isAttentive?: boolean } = options;
    const members = { A, B: { target: '0:[0]|', isAttentive } };
    const input = {
      subtopologies,
      usesPlacementRules: true,
      nowMs,
      flooredIntervalMs: 5_000,
      sizeOf: () => size,
    };
    const { slices, waits } = refineOrThrow(refinerInput(members, { ...input, ...previous }));
    return { runner: slices.get('A')?.active.length === 1 ? 'A' : 'B', waits };
  }

  for (const [place, A] of [
    ['its holder', running],
    ['a caught-up standby', standby],
  ] as const) {
    it(`runs on ${place} until the owner is on the handover interval`, () => {
      expect(refineAt(0, A, 'small').runner).to.equal('A');
      expect(refineAt(0, A, 'small', { isAttentive: true }).runner).to.equal('B');
    });
  }

  it('moves after two heartbeat intervals, even if it is measured again meanwhile', () => {
    const first = refineAt(0, running, 'small');
    const { waits } = refineAt(8_000, running, 'unmeasured', { waits: first.waits });
    expect(refineAt(9_999, running, 'small', { waits }).runner).to.equal('A');
    expect(refineAt(10_000, running, 'small', { waits }).runner).to.equal('B');
  });
});
