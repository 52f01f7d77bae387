import { expect } from 'chai';
import { taskHistory } from '../../../src/history/task-history.ts';
import { decodeAssignment } from '../../../src/wire/classic-streams/assignment.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { readVectors } from '../../wire/vectors.ts';
import { searchJournal } from '../search-journal.ts';
import { type Part, PlayedGroup } from './played-group.ts';

const { REBALANCE_IN_PROGRESS } = ERROR_CODES;
const UNCHANGED = { a: { owned: [0] }, b: { owned: [1] } };
const ONLY_A = { a: { owned: [0], active: [0, 1] } };

/** Starts a group in which `a` runs task 0_0 and `b` runs 0_1. */
async function started({ a, b }: { a?: Part; b?: Part } = {}): Promise<PlayedGroup> {
  const group = new PlayedGroup();
  await group.round({ a: { active: [0], ...a }, b: { active: [1], ...b } });
  return group;
}

describe('the history of a classic group', () => {
  describe('moves', () => {
    it('follows a task through both rounds of a cooperative rebalance', async () => {
      const group = await started();
      const startedAtMs = group.clock.nowMs();
      await group.round({
        a: { owned: [0], reason: 'group is already rebalancing' },
        b: { owned: [1], active: [] },
        c: {},
      });
      expect(group.rebalances.at(-1)?.outcome).to.equal('inProgress');
      await group.clock.advance(2_900);
      await group.round({
        a: { owned: [0] },
        b: { reason: 'need to revoke partitions and re-join' },
        c: { active: [1] },
      });
      expect(group.rebalances.slice(1)).to.deep.equal([
        {
          firstEpoch: 2,
          lastEpoch: 3,
          startedAtMs,
          durationMs: 3_100,
          assignmentMs: 100,
          revocationMs: 3_000,
          warmupMs: 0,
          outcome: 'completed',
          triggers: [{ kind: 'joined', memberId: 'c', text: 'c joined the group' }],
          triggerCount: 1,
          movedTasks: 1,
          moves: [
            'Task 0_1 moved from b to c; the new owner reported no stored data; no owner for 3 s',
          ],
          moveCount: 1,
          longestUnowned: { ms: 3_000, isInferred: false },
        },
      ]);
      expect(taskHistory(group.entries, '0_1').map(({ text }) => text)).to.deep.equal([
        'b was assigned task 0_1',
        'b released task 0_1',
        'Task 0_1 moved from b to c because c joined the group; the new owner reported no stored data; no owner for 3 s',
      ]);
      const generationsOf = (member: string) =>
        searchJournal(group.entries, { member }, undefined).map(({ groupEpoch }) => groupEpoch);
      expect(['other', 'c', '192.0.2.1'].map(generationsOf)).to.deep.equal([[], [2, 3], [1, 2, 3]]);
      expect(group.describes).to.equal(0);
    });

    it('distinguishes a standby, state on disk and no state', async () => {
      const group = await started({ a: { standby: [1] }, b: { active: [1, 2, 3] } });
      await group.leave('a', null, ERROR_CODES.UNKNOWN_MEMBER_ID);
      await group.leave('b', 'the consumer is being closed');
      await group.clock.advance(400);
      await group.round({ a: { owned: [0], stored: [1, 2], active: [0, 1, 2, 3] } });
      expect(group.triggers).to.deep.equal([
        'left: b left the group, stating "the consumer is being closed"',
      ]);
      expect(group.moves).to.deep.equal([
        'Task 0_1 moved from b to a; the new owner had a standby or warm-up; no owner for 500 ms',
        'Task 0_2 moved from b to a; the new owner had local state; no owner for 500 ms',
        'Task 0_3 moved from b to a; the new owner reported no stored data; no owner for 500 ms',
      ]);
    });

    it('reports the pause of an eager rebalance', async () => {
      const group = await started();
      await group.round({ a: { active: [0] }, b: {}, c: { active: [1] } });
      expect(group.moves).to.deep.equal([
        'Task 0_0 returned to a; no owner for 100 ms',
        'Task 0_1 moved from b to c; the new owner reported no stored data; no owner for 100 ms',
      ]);
      expect(taskHistory(group.entries, '0_0').at(-1)?.text).to.equal(group.moves?.[0]);
    });

    it('counts the restart of a static member as neither a rebalance nor a move', async () => {
      const group = await started({ b: { instanceId: 'pod' } });
      group.join('b2', { instanceId: 'pod' });
      await group.heartbeat('b2');
      expect([group.lines[0], group.rebalances.length]).to.deep.equal(['Member pod restarted', 1]);
      await group.leave('b2');
      expect(group.lines[0]).to.equal('Member pod left the group');
    });

    it('splits a large generation into several entries of one rebalance', async () => {
      const group = new PlayedGroup();
      await group.round(
        Object.fromEntries(
          Array.from({ length: 60 }, (_, index) => [`m${index}`, { active: [index] }]),
        ),
      );
      expect(group.entries).to.have.length(3);
      expect(group.rebalances.map(({ triggerCount }) => triggerCount)).to.deep.equal([60]);
    });
  });

  describe('triggers', () => {
    for (const [reason, expected] of Object.entries({
      'cached metadata has changed':
        'requested: b requested a rebalance, stating "cached metadata has changed"',
      'triggered followup rebalance scheduled for 1700000000000':
        'probing: b started a probing rebalance to check on warm-ups',
      'triggered followup rebalance scheduled for 0': 'followUp: b started a follow-up rebalance',
      'group is already rebalancing':
        'unknown: something changed that the gateway did not see (inferred)',
      'offset commit failed since group is already rebalancing':
        'unknown: something changed that the gateway did not see (inferred)',
      'Scheduled probing rebalance': 'followUp: b started a follow-up rebalance',
      '': 'requested: b requested a rebalance without stating a reason (inferred)',
    })) {
      it(`explains a rejoin with the reason "${reason}"`, async () => {
        const group = await started();
        await group.heartbeat('a', REBALANCE_IN_PROGRESS);
        await group.round({ ...UNCHANGED, b: { owned: [1], reason } });
        expect(group.triggers).to.deep.equal([expected]);
      });
    }

    it("infers a probing rebalance from the leader's schedule", async () => {
      const group = await started({ a: { nextRebalanceMs: 1_010_000n } });
      expect(group.lines).to.include(
        'The leader scheduled a probing rebalance for 1970-01-01T00:16:50.000Z',
      );
      await group.clock.advance(10_000);
      await group.round(UNCHANGED);
      expect(group.triggers).to.deep.equal(['probing: a probing rebalance was due (inferred)']);
    });

    it('does not take the probing rebalances of Kafka Streams 3.2 for a storm', async () => {
      const scheduled = { nextRebalanceMs: 1_010_000n };
      const group = await started({ a: scheduled });
      const a = { owned: [0], reason: 'Scheduled probing rebalance', ...scheduled };
      for (let round = 0; round < 5; round++) await group.round({ ...UNCHANGED, a });
      expect(group.triggers).to.deep.equal([
        'probing: a started a probing rebalance to check on warm-ups',
      ]);
      expect(group.history.group('g')?.recorder.storms.size).to.equal(0);
    });

    it('notices the expiry of a group, however many others have stopped', async () => {
      const group = new PlayedGroup();
      for (let index = 0; index < 70; index++) {
        group.groupId = `old-${index}`;
        await group.round({ a: { active: [0] } });
        await group.leave('a');
      }
      group.groupId = 'g';
      await group.round({ a: { active: [0] } });
      Object.assign(group, { members: [], groupState: 'Empty' });
      await group.clock.advance(50_000);
      expect(group.history.subject('g')?.state).to.equal('Empty');
      group.groupState = 'Dead';
      await group.clock.advance(65_000);
      expect(group.history.groupIds()).to.deep.equal([]);
    });

    it('infers a session expiry, and measures from the last request', async () => {
      const group = await started();
      await group.clock.advance(3_000);
      await group.heartbeat('b');
      await group.clock.advance(45_900);
      await group.round(ONLY_A);
      expect(group.rebalances.at(-1)).to.deep.include({
        triggers: [
          {
            kind: 'sessionTimeout',
            memberId: 'b',
            text: 'b missed its session timeout of 45 s (inferred)',
            isInferred: true,
          },
        ],
        longestUnowned: { ms: 46_000, isInferred: true },
      });
    });

    for (const [waitMs, expected] of [
      [
        60_000,
        'rebalanceTimeout: b did not rejoin within its rebalance timeout of 60 s (inferred)',
      ],
      [1_000, 'left: b was removed by a request that bypassed the gateway (inferred)'],
    ] as const) {
      it(`does not blame the session of a member that sent heartbeats for ${waitMs} ms of a rebalance`, async () => {
        const group = await started();
        await group.heartbeat('b', REBALANCE_IN_PROGRESS);
        await group.clock.advance(waitMs);
        await group.heartbeat('b', REBALANCE_IN_PROGRESS);
        await group.round(ONLY_A);
        expect(group.triggers).to.deep.equal([expected]);
      });
    }

    it('notices that the last members have expired, and measures the outage', async () => {
      const group = await started();
      group.members = [];
      await group.clock.advance(59_900);
      expect(group.entries.at(-1)).to.deep.include({
        state: 'Empty',
        because: ['Member b missed its session timeout of 45 s (inferred)'],
      });
      // The group has been deleted, so its generations start again.
      group.generationId = 0;
      await group.round({ c: { active: [0, 1] } });
      expect(group.rebalances.at(-1)).to.deep.include({
        movedTasks: 2,
        triggerCount: 1,
        longestUnowned: { ms: 60_000, isInferred: true },
      });
    });
  });

  describe('gaps', () => {
    it('says what is unknown about a member that bypasses the gateway', async () => {
      const group = await started({ b: { bypasses: true } });
      await group.round(ONLY_A);
      expect(group.triggers).to.deep.equal([
        'left: b left or timed out, unseen by the gateway (inferred)',
      ]);
      expect(group.moves).to.deep.equal([
        'Task 0_1 moved from b to a; the new owner reported no stored data; the time without an owner is unknown',
      ]);
    });

    it('does not blame a rebalance on an earlier, unseen restart of a static member', async () => {
      const pod = { instanceId: 'pod', bypasses: true };
      const group = await started({ b: pod });
      await group.round({ a: { owned: [0] }, b2: { ...pod, owned: [1] }, c: {} });
      expect([group.triggers, group.moves]).to.deep.equal([['joined: c joined the group'], []]);
    });

    it('describes the group if its leader bypasses the gateway', async () => {
      const group = await started({ a: { bypasses: true, active: [0, 2, 3] }, b: { active: [1] } });
      await group.heartbeat('b');
      await group.round({
        a: { bypasses: true, owned: [0, 2, 3], active: [0, 3] },
        b: { owned: [1], active: [] },
        c: {},
      });
      await group.clock.advance(900);
      await group.round({ a: { bypasses: true, owned: [0, 3] }, b: {}, c: { active: [1, 2] } });
      await group.clock.advance(3_000);
      await group.heartbeat('b');
      expect(group.lines).to.include('No assignment was observed for the previous generation');
      expect(group.moves).to.deep.equal([
        'Task 0_1 moved from b to c; the new owner reported no stored data; no owner for 1 s (inferred)',
        'Task 0_2 moved from a to c; the new owner reported no stored data; no owner for 1 s (inferred)',
      ]);
    });

    it('resumes after a restart without reporting joins', async () => {
      const group = await started();
      group.history.forget('g');
      await group.heartbeat('a');
      await group.heartbeat('b');
      expect(group.lines.slice(1)).to.deep.equal([
        'Member a holds active 0_0',
        'Member b holds active 0_1',
      ]);
      await group.clock.advance(45_000);
      await group.round(ONLY_A);
      expect(group.triggers).to.deep.equal([
        'sessionTimeout: b missed its session timeout (inferred)',
      ]);
    });

    it('reports no rebalance when a static member is the first to move to the gateway', async () => {
      const group = await started({
        a: { bypasses: true },
        b: { bypasses: true, instanceId: 'pod' },
      });
      group.join('b', { instanceId: 'pod' });
      await group.heartbeat('b');
      expect(group.entries.map(({ cause }) => cause)).to.deep.equal(['observation started']);
    });

    it('marks a rebalance that a restart interrupts', async () => {
      const group = await started();
      await group.round({ a: { owned: [0] }, b: { owned: [1], active: [] } });
      group.history.forget('g');
      await group.round(ONLY_A);
      expect(group.rebalances.map(({ outcome }) => outcome)).to.deep.equal([
        'completed',
        'interrupted',
        'completed',
      ]);
      expect(group.lines).to.include('Member a was assigned active 0_1');
    });

    it('does not repeat a denied DescribeGroups with every heartbeat', async () => {
      const group = await started({ a: { bypasses: true } });
      group.describeError = ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
      await group.heartbeat('b');
      await group.clock.advance(30_000);
      await group.heartbeat('b');
      expect([group.describes, group.entries]).to.deep.equal([1, []]);
      expect(group.log.texts('warn').join()).to.include('grant DESCRIBE');
    });
  });

  describe('skipping', () => {
    it('skips a plain consumer group, and describes it only once after a restart', async () => {
      const group = new PlayedGroup();
      group.protocolName = 'range';
      await group.round(UNCHANGED);
      await group.heartbeat('a');
      group.history.forget('g');
      await group.heartbeat('a');
      await group.clock.advance(10_000);
      await group.heartbeat('a');
      expect([group.describes, group.entries, group.log.lines]).to.deep.equal([1, [], []]);
    });

    for (const [name, part] of Object.entries({
      'an undecodable subscription': { subscription: Buffer.from('junk') },
      'an undecodable assignment': { assignment: Buffer.from('junk') },
      'oversized metadata': { active: Array.from({ length: 40_000 }, (_, index) => index) },
    })) {
      it(`skips a generation with ${name}, and records the next`, async () => {
        const group = await started({ b: part });
        await group.round(UNCHANGED);
        expect(group.entries.map(({ groupEpoch }) => groupEpoch)).to.deep.equal([2]);
        expect(group.log.texts('warn')).to.have.length(1);
      });
    }

    for (const limit of ['memoryBytes', 'queueBytes']) {
      it(`skips a group that exceeds ${limit}, and frees what it used`, async () => {
        const group = new PlayedGroup({ [limit]: 20_000 });
        await group.round({ a: { stored: Array.from({ length: 2_000 }, (_, index) => index) } });
        expect([group.entries, group.log.texts('warn').length]).to.deep.equal([[], 1]);
        for (let count = 0; count < 20; count++)
          await group.round({ [`m${count}`]: { active: [0] } });
        expect(group.rebalances).to.have.length(20);
      });
    }

    it('forgets a group after an hour without requests', async () => {
      const group = await started();
      await group.clock.advance(3_610_000);
      expect(group.history.groupIds()).to.deep.equal([]);
    });

    it('defers its work, and drops it if the group is forgotten first', async () => {
      const group = await started({ b: { instanceId: 'pod' } });
      group.join('b2', { instanceId: 'pod' });
      group.history.forget('g');
      await group.clock.settle();
      expect(group.entries).to.have.length(1);
    });
  });

  describe('metadata recorded from Kafka Streams', () => {
    const vectors = readVectors('classic-streams.jsonl') as unknown as {
      kind: string;
      note: string;
      hex: string;
    }[];
    const bytes = (kind: string, note: string) =>
      Buffer.from(
        vectors.find((vector) => vector.kind === kind && vector.note.startsWith(note))?.hex ?? '',
        'hex',
      );

    it('records a generation from every vector', async () => {
      const group = new PlayedGroup();
      for (const { kind, hex } of vectors)
        await group.round({ a: { [kind]: Buffer.from(hex, 'hex') } });
      expect([group.entries.length, group.log.lines]).to.deep.equal([vectors.length, []]);
      expect(group.entries.flatMap(({ because }) => because)).to.include(
        'A member requested the shutdown of the application',
      );
    });

    it('finds the input topics of the active tasks in every assignment', async () => {
      const versions = new Set<number>();
      for (const { hex } of vectors.filter(({ kind }) => kind === 'assignment')) {
        const assignment = Buffer.from(hex, 'hex');
        const { version, activeTasks, assignedPartitions } = decodeAssignment(assignment);
        const group = new PlayedGroup();
        await group.round({ a: { assignment } });
        const inputs = group.history.group('g')?.inputs ?? expect.fail();
        expect(new Set(inputs.keys())).to.deep.equal(
          new Set(activeTasks.map((task) => task.subtopologyId)),
        );
        expect([...group.watched]).to.have.members(assignedPartitions.map(({ topic }) => topic));
        if (inputs.size > 0) versions.add(version);
      }
      // Kafka Streams 2.8 uses version 9.
      expect([...versions]).to.include.members([9, 11]);
    });

    it('tells stateless tasks from tasks with state on disk', async () => {
      const group = new PlayedGroup();
      const assignment = bytes('assignment', 'Active tasks');
      await group.round({
        a: { assignment, subscription: bytes('subscription', 'Running active tasks') },
      });
      await group.leave('a');
      await group.round({
        b: { assignment, subscription: bytes('subscription', 'Restart: state on disk') },
      });
      expect(group.moves).to.deep.equal([
        'Tasks 0_0, 0_2 moved from a to b; there is no state to restore (inferred); no owner for 100 ms',
        'Task 1_0 moved from a to b; the new owner had local state; no owner for 100 ms',
      ]);
    });
  });
});
