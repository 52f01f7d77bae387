import { expect } from 'chai';
import { describeGroup } from '../../../machines/admin/describe.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { stickyAssignor } from '../../support/assignors/sticky-assignor.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

const MAX = 2n ** 63n - 1n;

/** Creates a group with four stateful tasks and the given number of warm-up slots. */
function stageWith(warmups: number, assignor?: 'sticky'): GroupFixture {
  const stage = new GroupFixture({ in: 4, topology: 'T' });
  const { coordinator } = stage;
  coordinator.settings = { ...coordinator.settings, numWarmupReplicas: warmups };
  if (assignor === 'sticky') coordinator.assignor = stickyAssignor;
  return stage;
}

/** Builds the heartbeat fields that report one task's offsets. */
function report(
  partition: number,
  offset: bigint,
  end: bigint,
): { readonly with: Partial<HeartbeatRequest> } {
  const list = (at: bigint): TaskOffset[] => [{ subtopologyId: '0', partition, offset: at }];
  return { with: { taskOffsets: list(offset), taskEndOffsets: list(end) } };
}

const groupOf = (stage: GroupFixture) => stage.coordinator.slot.group;
const warmupsOf = (stage: GroupFixture, name: string) => writeTasks(stage.member(name).told.warmup);
const activeOf = (stage: GroupFixture, name: string) => writeTasks(stage.member(name).told.active);

/** Counts the target records written so far. Advancing warm-ups must not add any. */
const targetsWritten = (stage: GroupFixture) =>
  stage.coordinator.log.filter(({ type }) => type === 'targetMember').length;

describe('warm-up scenarios', () => {
  it('S15 keeps a started warm-up when a new target is computed', () => {
    const stage = stageWith(1, 'sticky');
    stage.join('A');
    stage.settle('A');
    stage.join('B');
    stage.settle('A', 'B');
    const underWay = warmupsOf(stage, 'B');
    expect(stage.member('B').told.warmup.length).to.equal(1);
    const partition = stage.member('B').told.warmup[0]?.partitions[0] ?? -1;
    stage.beat('B', 'silent', report(partition, 10_000n, 20_001n));
    stage.join('C');
    stage.settle('A', 'B', 'C');
    expect(groupOf(stage)?.targets.get('B')?.active).to.deep.equal(readTasks(underWay));
    expect(warmupsOf(stage, 'B')).to.equal(underWay);
    expect(activeOf(stage, 'A')).to.equal('0:[0-3]');
  });

  it('S17 handles offsets as exact 64-bit integers', () => {
    const stage = stageWith(1);
    const { coordinator } = stage;
    coordinator.settings = { ...coordinator.settings, acceptableRecoveryLag: 500n };
    stage.join('A');
    stage.settle('A');
    stage.join('B');
    stage.settle('A', 'B');
    expect(warmupsOf(stage, 'B')).to.equal('0:[2]');
    const staged = groupOf(stage)?.groupEpoch ?? 0;
    const hears = (offset: bigint, end: bigint) => {
      stage.beat('B', 'silent', report(2, offset, end));
      const { members } = describeGroup(coordinator.slot, {
        behaviour: coordinator.behaviour,
        settings: { assignorName: 'sticky', assignorSelected: true },
      });
      const said = members.find(({ memberId }) => memberId === 'B');
      expect([said?.taskOffsets[0]?.offset, said?.taskEndOffsets[0]?.offset]).to.deep.equal([
        offset,
        end,
      ]);
      return groupOf(stage)?.groupEpoch;
    };
    expect(hears(9_223_372_036_854_775_000n, MAX - 1n), 'a lag of 806').to.equal(staged);
    expect(hears(MAX, MAX), 'not started').to.equal(staged);
    expect(hears(9_007_199_254_740_992n, 9_007_199_254_741_493n), '501').to.equal(staged);
    expect(hears(9_007_199_254_740_992n, 9_007_199_254_741_492n), '500').to.equal(staged + 1);
  });

  it('S18 bumps the epoch only for a report that shows a caught-up replica', () => {
    const stage = stageWith(1);
    stage.join('A');
    stage.settle('A');
    stage.join('B');
    stage.settle('A', 'B');
    const epoch = groupOf(stage)?.groupEpoch ?? 0;
    const half = report(2, 50n, 20_000n).with;
    const reports: Partial<HeartbeatRequest>[] = [
      half,
      { taskOffsets: null, taskEndOffsets: half.taskEndOffsets ?? null },
      {},
      { taskOffsets: [] },
    ];
    for (const each of reports) stage.beat('B', 'silent', { with: each });
    expect(groupOf(stage)?.groupEpoch).to.equal(epoch);
    // The lists are updated independently, so the previous end offset still applies.
    stage.beat('B', 'silent', {
      with: { taskOffsets: report(2, 10_000n, 0n).with.taskOffsets ?? null },
    });
    expect(groupOf(stage)?.groupEpoch).to.equal(epoch + 1);
  });

  it('S19 bumps the epoch once for a caught-up warm-up, however often it is reported', () => {
    const stage = stageWith(1);
    let runs = 0;
    const { assignor } = stage.coordinator;
    stage.coordinator.assignor = (problem) => {
      runs++;
      return assignor(problem);
    };
    stage.join('A');
    stage.settle('A');
    stage.join('B');
    stage.settle('A', 'B');
    expect(warmupsOf(stage, 'B')).to.equal('0:[2]');
    const epoch = groupOf(stage)?.groupEpoch ?? 0;
    const [runsBefore, targetsBefore] = [runs, targetsWritten(stage)];
    for (let beat = 0; beat < 6; beat++) stage.beat('B', 'silent', report(2, 20_000n, 20_000n));
    expect(stage.describe()).to.deep.equal([
      `Reconciling ${epoch + 1}/${epoch + 1}`,
      `A ${epoch} 0:[0-3]|[]`,
      `B ${epoch + 1} []|[]`,
    ]);
    // A revokes the task and confirms. B's warm-up is promoted, and the next one starts.
    stage.beat('A');
    stage.beat('A', 'told');
    stage.beat('B', 'silent', report(2, 20_000n, 20_000n));
    expect([activeOf(stage, 'B'), warmupsOf(stage, 'B')]).to.deep.equal(['0:[2]', '[]']);
    stage.settle('A', 'B');
    expect([activeOf(stage, 'B'), warmupsOf(stage, 'B')]).to.deep.equal(['0:[2]', '0:[3]']);
    stage.beat('B', 'silent', report(3, 20_000n, 20_000n));
    stage.settle('A', 'B');
    expect(stage.describe().slice(1)).to.deep.equal([
      `A ${epoch + 3} 0:[0-1]|[]`,
      `B ${epoch + 3} 0:[2-3]|[]`,
    ]);
    expect([runs, targetsWritten(stage)]).to.deep.equal([runsBefore, targetsBefore]);
  });

  it('S20 grants tasks to version 0 members without warm-ups', () => {
    const stage = stageWith(2);
    const warmups: (HeartbeatResponse['warmupTasks'] | undefined)[] = [];
    stage.join('B');
    stage.settle('B');
    warmups.push(stage.join('A', { version: 0 })?.warmupTasks);
    const { intermediate } = stage.coordinator.slot.transient;
    expect([...(intermediate?.refinement.slices ?? ['none'])]).to.deep.equal([]);
    stage.beat('B');
    stage.beat('B', 'told');
    warmups.push(stage.beat('A', 'told', { version: 0 })?.warmupTasks);
    expect(warmups).to.deep.equal([[], []]);
    expect([activeOf(stage, 'A'), activeOf(stage, 'B')]).to.deep.equal(['0:[2-3]', '0:[0-1]']);
  });

  it('S39 lists warm-ups and standbys as standby partitions', () => {
    const stage = stageWith(1);
    const { coordinator } = stage;
    coordinator.settings = { ...coordinator.settings, numStandbyReplicas: 1 };
    coordinator.assignor = ({ members }) => ({
      members: members.map(({ memberId }) => {
        const owner = members.some((each) => each.memberId === 'B') ? 'B' : 'A';
        return {
          active: memberId === owner ? readTasks('0:[0-3]') : [],
          standby: memberId === 'C' ? readTasks('0:[1]') : [],
        };
      }),
      unassigned: [],
    });
    const at = (host: string) => ({ with: { userEndpoint: { host, port: 1 } } });
    stage.join('A', at('a'));
    stage.settle('A');
    stage.join('C', at('c'));
    stage.settle('A', 'C');
    stage.join('B', at('b'));
    stage.settle('A', 'B', 'C');
    const places = () => {
      const seen = stage.beat('C', 'silent', { with: { endpointInformationEpoch: -1 } });
      const map = seen?.partitionsByUserEndpoint ?? [];
      const text = (list: (typeof map)[number]['activePartitions']) =>
        list.map(({ topic, partitions }) => `${topic}:${partitions}`).join(' ');
      return map.map(
        ({ userEndpoint, activePartitions, standbyPartitions }) =>
          `${userEndpoint.host} ${text(activePartitions)}|${text(standbyPartitions)}`,
      );
    };
    const promote = (partition: number) => {
      stage.beat('B', 'silent', report(partition, 9n, 9n));
      stage.settle('A', 'B', 'C');
    };
    promote(0);
    expect(warmupsOf(stage, 'B')).to.equal('0:[1]');
    expect(places()).to.deep.equal(['a in:1,2,3|', 'b in:0|in:1', 'c |in:1']);
    const before = coordinator.slot.transient.endpointEpoch;
    promote(1);
    expect(places()).to.deep.equal(['a in:2,3|', 'b in:0,1|in:2', 'c |in:1']);
    expect(coordinator.slot.transient.endpointEpoch).to.be.above(before);
  });
});
