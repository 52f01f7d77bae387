import { expect } from 'chai';
import { describeGroup } from '../../../machines/admin/describe.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { stickyAssignor } from '../../support/assignors/sticky-assignor.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

const MAX = 2n ** 63n - 1n;

/** Creates a group with four stateful tasks and the given number of warm-up slots. */
function createFixture(warmups: number, assignor?: 'sticky'): GroupFixture {
  const fixture = new GroupFixture({ in: 4, topology: 'T' });
  const { coordinator } = fixture;
  coordinator.settings = { ...coordinator.settings, numWarmupReplicas: warmups };
  if (assignor === 'sticky') coordinator.assignor = stickyAssignor;
  return fixture;
}

/** Makes a task move as soon as its lag is acceptable, without a handover step. */
function withoutPlacementRules(fixture: GroupFixture): GroupFixture {
  const { coordinator } = fixture;
  coordinator.behaviour = { ...coordinator.behaviour, usesPlacementRules: false };
  return fixture;
}

/** Builds the heartbeat fields that report one task's offsets. */
function report(
  partition: number,
  offset: bigint,
  end: bigint,
): { readonly with: Partial<HeartbeatRequest> } {
  const list = (value: bigint): TaskOffset[] => [{ subtopologyId: '0', partition, offset: value }];
  return { with: { taskOffsets: list(offset), taskEndOffsets: list(end) } };
}

const groupOf = (fixture: GroupFixture) => fixture.coordinator.entry.group;
const warmupsOf = (fixture: GroupFixture, name: string) =>
  writeTasks(fixture.member(name).assigned.warmup);
const activeOf = (fixture: GroupFixture, name: string) =>
  writeTasks(fixture.member(name).assigned.active);

/** Counts the target records written so far. Advancing warm-ups must not add any. */
const targetsWritten = (fixture: GroupFixture) =>
  fixture.coordinator.log.filter(({ type }) => type === 'targetMember').length;

describe('warm-up scenarios', () => {
  it('S15 keeps a started warm-up when a new target is computed', () => {
    const fixture = createFixture(1, 'sticky');
    fixture.join('A');
    fixture.settle('A');
    fixture.join('B');
    fixture.settle('A', 'B');
    const started = warmupsOf(fixture, 'B');
    expect(fixture.member('B').assigned.warmup.length).to.equal(1);
    const partition = fixture.member('B').assigned.warmup[0]?.partitions[0] ?? -1;
    fixture.heartbeat('B', 'silent', report(partition, 10_000n, 20_001n));
    fixture.join('C');
    fixture.settle('A', 'B', 'C');
    expect(groupOf(fixture)?.targets.get('B')?.active).to.deep.equal(readTasks(started));
    expect(warmupsOf(fixture, 'B')).to.equal(started);
    expect(activeOf(fixture, 'A')).to.equal('0:[0-3]');
  });

  it('S17 handles offsets as exact 64-bit integers', () => {
    const fixture = withoutPlacementRules(createFixture(1));
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, acceptableRecoveryLag: 500n };
    fixture.join('A');
    fixture.settle('A');
    fixture.join('B');
    fixture.settle('A', 'B');
    expect(warmupsOf(fixture, 'B')).to.equal('0:[2]');
    const staged = groupOf(fixture)?.groupEpoch ?? 0;
    const epochAfterReport = (offset: bigint, end: bigint) => {
      fixture.heartbeat('B', 'silent', report(2, offset, end));
      const { members } = describeGroup(coordinator.entry, {
        behaviour: coordinator.behaviour,
        settings: { assignorName: 'sticky', assignorSelected: true },
      });
      const described = members.find(({ memberId }) => memberId === 'B');
      expect([
        described?.taskOffsets[0]?.offset,
        described?.taskEndOffsets[0]?.offset,
      ]).to.deep.equal([offset, end]);
      return groupOf(fixture)?.groupEpoch;
    };
    expect(epochAfterReport(9_223_372_036_854_775_000n, MAX - 1n), 'a lag of 806').to.equal(staged);
    expect(epochAfterReport(MAX, MAX), 'not started').to.equal(staged);
    expect(epochAfterReport(9_007_199_254_740_992n, 9_007_199_254_741_493n), '501').to.equal(
      staged,
    );
    expect(epochAfterReport(9_007_199_254_740_992n, 9_007_199_254_741_492n), '500').to.equal(
      staged + 1,
    );
  });

  it('S18 bumps the epoch only for a report that shows a caught-up replica', () => {
    const fixture = withoutPlacementRules(createFixture(1));
    fixture.join('A');
    fixture.settle('A');
    fixture.join('B');
    fixture.settle('A', 'B');
    const epoch = groupOf(fixture)?.groupEpoch ?? 0;
    const half = report(2, 50n, 20_000n).with;
    const reports: Partial<HeartbeatRequest>[] = [
      half,
      { taskOffsets: null, taskEndOffsets: half.taskEndOffsets ?? null },
      {},
      { taskOffsets: [] },
    ];
    for (const fields of reports) fixture.heartbeat('B', 'silent', { with: fields });
    expect(groupOf(fixture)?.groupEpoch).to.equal(epoch);
    // The lists are updated independently, so the previous end offset still applies.
    fixture.heartbeat('B', 'silent', {
      with: { taskOffsets: report(2, 10_000n, 0n).with.taskOffsets ?? null },
    });
    expect(groupOf(fixture)?.groupEpoch).to.equal(epoch + 1);
  });

  it('S19 bumps the epoch once for a caught-up warm-up, however often it is reported', () => {
    const fixture = createFixture(1);
    let runs = 0;
    const { assignor } = fixture.coordinator;
    fixture.coordinator.assignor = (problem) => {
      runs++;
      return assignor(problem);
    };
    fixture.join('A');
    fixture.settle('A');
    fixture.join('B');
    fixture.settle('A', 'B');
    expect(warmupsOf(fixture, 'B')).to.equal('0:[2]');
    const epoch = groupOf(fixture)?.groupEpoch ?? 0;
    const [runsBefore, targetsBefore] = [runs, targetsWritten(fixture)];
    for (let i = 0; i < 6; i++) fixture.heartbeat('B', 'silent', report(2, 20_000n, 20_000n));
    expect(fixture.describe()).to.deep.equal([
      `Reconciling ${epoch + 1}/${epoch + 1}`,
      `A ${epoch} 0:[0-3]|[]`,
      `B ${epoch + 1} []|[]`,
    ]);
    // A revokes the task and confirms. B's warm-up is promoted, and the next one starts.
    fixture.heartbeat('A');
    fixture.heartbeat('A', 'told');
    fixture.heartbeat('B', 'silent', report(2, 20_000n, 20_000n));
    expect([activeOf(fixture, 'B'), warmupsOf(fixture, 'B')]).to.deep.equal(['0:[2]', '[]']);
    fixture.settle('A', 'B');
    expect([activeOf(fixture, 'B'), warmupsOf(fixture, 'B')]).to.deep.equal(['0:[2]', '0:[3]']);
    fixture.heartbeat('B', 'silent', report(3, 20_000n, 20_000n));
    fixture.settle('A', 'B');
    expect(fixture.describe().slice(1)).to.deep.equal([
      `A ${epoch + 3} 0:[0-1]|[]`,
      `B ${epoch + 3} 0:[2-3]|[]`,
    ]);
    expect([runs, targetsWritten(fixture)]).to.deep.equal([runsBefore, targetsBefore]);
  });

  it('S20 grants tasks to version 0 members without warm-ups', () => {
    const fixture = createFixture(2);
    const warmups: (HeartbeatResponse['warmupTasks'] | undefined)[] = [];
    fixture.join('B');
    fixture.settle('B');
    warmups.push(fixture.join('A', { version: 0 })?.warmupTasks);
    const { intermediate } = fixture.coordinator.entry.transient;
    expect([...(intermediate?.refinement.slices ?? ['none'])]).to.deep.equal([]);
    fixture.heartbeat('B');
    fixture.heartbeat('B', 'told');
    warmups.push(fixture.heartbeat('A', 'told', { version: 0 })?.warmupTasks);
    expect(warmups).to.deep.equal([[], []]);
    expect([activeOf(fixture, 'A'), activeOf(fixture, 'B')]).to.deep.equal(['0:[2-3]', '0:[0-1]']);
  });

  it('S39 lists warm-ups and standbys as standby partitions', () => {
    const fixture = createFixture(1);
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, numStandbyReplicas: 1 };
    coordinator.assignor = ({ members }) => ({
      members: members.map(({ memberId }) => {
        const owner = members.some((member) => member.memberId === 'B') ? 'B' : 'A';
        return {
          active: memberId === owner ? readTasks('0:[0-3]') : [],
          standby: memberId === 'C' ? readTasks('0:[1]') : [],
        };
      }),
      unassigned: [],
    });
    const endpoint = (host: string) => ({ with: { userEndpoint: { host, port: 1 } } });
    fixture.join('A', endpoint('a'));
    fixture.settle('A');
    fixture.join('C', endpoint('c'));
    fixture.settle('A', 'C');
    fixture.join('B', endpoint('b'));
    fixture.settle('A', 'B', 'C');
    const endpointPartitions = () => {
      const response = fixture.heartbeat('C', 'silent', { with: { endpointInformationEpoch: -1 } });
      const map = response?.partitionsByUserEndpoint ?? [];
      const text = (list: (typeof map)[number]['activePartitions']) =>
        list.map(({ topic, partitions }) => `${topic}:${partitions}`).join(' ');
      return map.map(
        ({ userEndpoint, activePartitions, standbyPartitions }) =>
          `${userEndpoint.host} ${text(activePartitions)}|${text(standbyPartitions)}`,
      );
    };
    const promote = (partition: number) => {
      fixture.heartbeat('B', 'silent', report(partition, 9n, 9n));
      fixture.settle('A', 'B', 'C');
    };
    promote(0);
    expect(warmupsOf(fixture, 'B')).to.equal('0:[1]');
    expect(endpointPartitions()).to.deep.equal(['a in:1,2,3|', 'b in:0|in:1', 'c |in:1']);
    const before = coordinator.entry.transient.endpointEpoch;
    promote(1);
    // A keeps a standby, because C has not reported one that has caught up.
    expect(endpointPartitions()).to.deep.equal(['a in:2,3|in:1', 'b in:0,1|in:2', 'c |in:1']);
    expect(coordinator.entry.transient.endpointEpoch).to.be.above(before);
  });
});
