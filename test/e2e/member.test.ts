import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { toWire } from '../../src/description/wire-format.ts';
import { parseHostPort } from '../../src/lib/host-port.ts';
import { startCoordinator } from '../../src/library/embedded.ts';
import type { Coordinator } from '../../src/library/embedded-api.js';
import type { RequestInput } from '../../src/wire/apis.ts';
import { runStandbyScenario, runStaticScenario, TestGroup } from '../support/member-scenarios.ts';
import { freePorts } from '../support/oracle.ts';
import { rejectionOf } from '../support/rejection-of.ts';

const FAST = {
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.streams.assignment.interval.ms': 0,
  'group.streams.min.heartbeat.interval.ms': 100,
  'group.streams.heartbeat.interval.ms': 100,
};
const END = 1_000_000n;

describe('the Node member with a standalone coordinator', function () {
  this.timeout(120_000);
  const coordinators: Coordinator[] = [];
  let folder: string;
  let shared: Coordinator;
  let patterns: Promise<void>;

  async function start(name: string, settings: object): Promise<Coordinator> {
    const coordinator = await startCoordinator({
      settings: { port: 0, 'admin.port': 0, 'data.dir': join(folder, name), ...settings },
    });
    coordinators.push(coordinator);
    return coordinator;
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-member-'));
    shared = await start('shared', FAST);
    // This mostly waits for the interval between searches, so it runs beside the other tests.
    patterns = runPatternScenario(shared.bootstrap);
    patterns.catch(() => {});
  });

  after(async () => {
    await Promise.allSettled([patterns]);
    for (const coordinator of coordinators) await coordinator.close();
    rmSync(folder, { recursive: true });
  });

  const progress = (offset: bigint) =>
    [0, 1].map((partition) => ({ subtopologyId: '0', partition, offset, endOffset: END }));

  it('restarts a static member without a rebalance', () =>
    runStaticScenario(shared.bootstrap, 'static'));

  it('promotes a standby without releasing its state', async () => {
    const { bootstrap } = await start('standby', {
      ...FAST,
      'group.streams.num.standby.replicas': 1,
    });
    await runStandbyScenario(bootstrap, 'standby');
  });

  it('reports unchanged offsets to a restarted coordinator, and moves a task when it is warm', async () => {
    const settings = { ...FAST, port: await freePorts(1) };
    const first = await start('restart', settings);
    await TestGroup.run(
      { bootstrap: first.bootstrap, name: 'warm', partitions: 2 },
      async (group) => {
        let offset = 5n;
        const owner = await group.joinStateful('a', () => progress(END));
        await group.until('the owner', () => owner.tasks.length === 2);
        const next = await group.joinStateful('b', () => progress(offset));
        const isReported = async () => {
          const described = (await group.describe()).members.find(
            ({ clientId }) => clientId === 'b',
          );
          return described?.taskOffsets.length === 2 && described.taskEndOffsets[0]?.offset === END;
        };
        await group.until('the report', isReported);
        await first.close();
        await start('restart', settings);
        await group.until('the report after the restart', isReported);
        const id = next.replicas[0]?.id;
        expect(group.events).to.deep.equal(['a assigned 0_0,0_1', `b warmup ${id}`]);
        offset = END;
        await group.until('the promotion', () => next.tasks.length === 1);
        expect(group.events.slice(2)).to.deep.equal([
          `a revoked ${id}`,
          `a released ${id}`,
          `b stopped ${id}`,
          `b assigned ${id}`,
        ]);
      },
    );
  });

  it('gets a task without a warm-up if it has the state on disk', () =>
    TestGroup.run({ bootstrap: shared.bootstrap, name: 'disk', partitions: 2 }, async (group) => {
      const restoring = await group.joinStateful('a', () => progress(0n));
      await group.until(
        'the restoration',
        async () => (await group.describe()).members[0]?.taskEndOffsets.length === 2,
      );
      const returning = await group.joinStateful('b', () => progress(END));
      await group.until(
        'the move',
        () => returning.tasks.length === 2 && restoring.tasks.length === 0,
      );
      expect(group.eventsOf('b').filter((event) => !event.startsWith('assigned'))).to.deep.equal(
        [],
      );
    }));

  it('releases its state and rejoins when it is fenced', () =>
    TestGroup.run({ bootstrap: shared.bootstrap, name: 'fenced', partitions: 1 }, async (group) => {
      const { memberId } = await group.joinStateful('a', () => []);
      await group.until('the task', () => group.events.length === 1);
      await sendHeartbeat(shared, { groupId: 'fenced', memberId, memberEpoch: 99 });
      await group.until('the rejoin', () => group.events.length === 4);
      expect(group.eventsOf('a')).to.deep.equal([
        'assigned 0_0',
        'lost 0_0',
        'released 0_0',
        'assigned 0_0',
      ]);
    }));

  it('stops when another member has its instance id, and leaves that member alone', async () => {
    const settings = { ...FAST, port: await freePorts(1) };
    const first = await start('replaced', settings);
    await TestGroup.run(
      { bootstrap: first.bootstrap, name: 'replaced', partitions: 1 },
      async (group) => {
        const instance = { groupId: 'replaced', instanceId: 'one' };
        const member = await group.join('a', instance);
        await group.until('the task', () => member.tasks.length === 1);
        // The member cannot reach the coordinator while it is replaced.
        await first.close();
        const elsewhere = await start('replaced', FAST);
        await sendHeartbeat(elsewhere, { ...instance, memberId: member.memberId, memberEpoch: -2 });
        await sendHeartbeat(elsewhere, {
          ...instance,
          memberId: 'successor',
          memberEpoch: 0,
          processId: 'other',
          rebalanceTimeoutMs: 60_000,
          topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: ['replaced'] }] },
          activeTasks: [],
          standbyTasks: [],
          warmupTasks: [],
        });
        await elsewhere.close();
        await start('replaced', settings);
        expect(await rejectionOf(member.closed)).to.include({ error: 'FENCED_INSTANCE_ID' });
        expect(group.eventsOf('a')).to.deep.equal(['assigned 0_0', 'lost 0_0']);
        expect((await group.describe()).members.map(({ memberId }) => memberId)).to.deep.equal([
          'successor',
        ]);
      },
    );
  });

  it('creates repartition topics and sends its description', () =>
    TestGroup.run({ bootstrap: shared.bootstrap, name: 'graph', partitions: 2 }, async (group) => {
      const nodes = [
        { type: 'source', name: 'read', topics: ['graph'], successors: ['write'] },
        { type: 'sink', name: 'write', topic: 'graph-by-key', successors: [] },
      ] as const;
      const description = { subtopologies: [{ id: '0', nodes }], globalStores: [] };
      const member = await group.join('a', {
        description,
        subtopologies: [
          { subtopologyId: '0', sourceTopics: ['graph'], repartitionSinkTopics: ['graph-by-key'] },
          {
            subtopologyId: '1',
            sourceTopics: [],
            repartitionSourceTopics: [{ name: 'graph-by-key', partitions: 1 }],
            copartitioned: true,
          },
        ],
      });
      await group.until('the tasks', () => member.tasks.length === 3);
      expect(member.tasks.map(({ id, topics }) => `${id} ${topics}`)).to.have.members([
        '0_0 graph',
        '0_1 graph',
        '1_0 graph-by-key',
      ]);
      await member.commit([{ topic: 'graph-by-key', partition: 0, offset: 1n }]);
      await group.until(
        'the description',
        async () => (await group.describe()).topologyDescription !== null,
      );
      expect((await group.describe()).topologyDescription).to.deep.equal(toWire(description));
    }));

  it('restarts a task when its pattern matches another topic', () => patterns);
});

async function sendHeartbeat(
  { bootstrap }: Coordinator,
  request: RequestInput<'StreamsGroupHeartbeat'>,
): Promise<void> {
  const connection = await ClientConnection.open(parseHostPort(bootstrap) ?? expect.fail(), {
    clientId: 'test',
  });
  await connection.request('StreamsGroupHeartbeat', request);
  connection.close();
}

function runPatternScenario(bootstrap: string): Promise<void> {
  return TestGroup.run({ bootstrap, name: 'logs-a', partitions: 1 }, async (group, admin) => {
    const subtopologies = (pattern: string) => [
      { subtopologyId: '0', sourceTopics: [], sourcePatterns: [pattern] },
    ];
    expect(
      await rejectionOf(group.join('a', { subtopologies: subtopologies('logs-(') })),
    ).to.include({ error: 'INVALID_REGULAR_EXPRESSION' });
    const member = await group.join('a', { subtopologies: subtopologies('logs-.*') });
    await group.until('the task', () => member.tasks.length === 1);
    expect(member.tasks[0]?.topics).to.deep.equal(['logs-a']);
    const offsets = [{ topic: 'logs-b', partition: 0, offset: 1n }];
    expect(String(await rejectionOf(member.commit(offsets)))).to.contain('does not own');
    await admin.createTopic('logs-b', { partitions: 1 });
    await group.until('the new match', () => member.tasks[0]?.topics.join() === 'logs-a,logs-b');
    await member.commit(offsets);
    expect(group.eventsOf('a')).to.deep.equal(['assigned 0_0', 'revoked 0_0', 'assigned 0_0']);
  });
}
