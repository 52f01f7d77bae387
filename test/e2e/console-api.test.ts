import { setTimeout as sleep } from 'node:timers/promises';
import { Validator } from '@seriousme/openapi-schema-validator';
import { expect } from 'chai';
import { LONG_SESSIONS } from '../../bench/lib/server-process.ts';
import type * as api from '../../src/admin/api/types.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import type { Timeline } from '../../src/history/timeline/types.ts';
import type { LagResponse } from '../../src/lag/types.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { extendedSuite } from '../support/extended.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { freePorts } from '../support/oracle.ts';
import { withDefaultCoordinator } from '../support/server/default-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const GROUP = '../<b>"a" & b?#\u001b';
/** Enough for a task list that is sent in several chunks. */
const PARTITIONS = 1_000;

function clientOf(admin: string, group: string) {
  const send = (name: string, query = {}, init?: RequestInit) =>
    fetch(`http://${admin}/api/${name}?${new URLSearchParams({ group, ...query })}`, init);
  return {
    send,
    whatIf: (body: object, type = 'application/json') =>
      send(
        'what-if',
        {},
        { method: 'POST', headers: { 'content-type': type }, body: JSON.stringify(body) },
      ),
    async get<T>(name: string, query = {}): Promise<T> {
      const response = await send(name, query);
      expect(response.status, name).to.equal(200);
      return (await response.json()) as T;
    },
  };
}

async function expectRejections({ send, whatIf }: ReturnType<typeof clientOf>): Promise<void> {
  const cases: [Promise<Response>, number, string][] = [
    [send('group', { group: '' }), 400, 'Missing query parameter'],
    [send('tasks', { group: 'other' }), 404, 'Cannot find'],
    [send('rebalances', { group: 'other' }), 404, 'Cannot find'],
    [send('assignment', { epoch: '1e3' }), 400, 'Invalid epoch'],
    [send('assignment', { epoch: '99' }), 404, 'epoch 99'],
    [send('lag', { limit: '0' }), 400, 'Invalid limit'],
    [send('lag', { group: 'other' }), 404, 'Cannot find'],
    [send('what-if'), 405, 'use POST'],
    [whatIf({ assignor: 'x'.repeat(20_000) }), 413, 'too large: the limit is 16384 bytes'],
    [whatIf({}, 'text/plain'), 415, 'Media Type'],
    [whatIf({ addInstances: 101 }), 400, 'addInstances'],
    [whatIf({ standby: 1 }), 400, 'additional properties'],
  ];
  for (const [pending, status, text] of cases) await expectError(await pending, status, text);
  await expectError(await whatIf({ addInstances: 100, threads: 64 }), 422, '6401 members');
  await expectError(await whatIf({ removeProcesses: ['p'] }), 422, 'without members');
  await expectError(await whatIf({ removeProcesses: ['q'] }), 422, 'not in the group');
  await expectError(await whatIf({ assignor: 'custom' }), 422, 'expected one of sticky');
}

async function expectError(response: Response, status: number, text: string): Promise<void> {
  expect(await response.text()).to.contain(text);
  expect(response.status, text).to.equal(status);
}

describe("the console's API", () => {
  it('says that Kafka Streams needs a gateway if a standalone server lacks a topic', () =>
    withDefaultCoordinator({}, async ({ connection, groups }) => {
      const advice = /--upstream\s+HOST:PORT\s+--data-dir/;
      const member = new ScriptedMember(connection, { groupId: GROUP, topics: ['in'] });
      expectAccepted(await member.join(), 'join');
      expect(await groups('describe', GROUP)).to.match(advice);
      expectAccepted(await member.leave(), 'leave');
      expect(await groups('describe', GROUP)).to.match(advice);
    }));

  it('follows a group from a missing topic to its first assignment, with default settings', () =>
    withDefaultCoordinator({}, async ({ admin, connection, groups, log }) => {
      const client = clientOf(admin, GROUP);
      const { get, send, whatIf } = client;
      const events = (await send('events')).body?.pipeThrough(new TextDecoderStream()).getReader();
      expect((await events?.read())?.value).to.match(/^event: changed\ndata: {"nowMs":\d+}\n\n/);
      const member = new ScriptedMember(connection, {
        groupId: GROUP,
        memberId: 'm',
        processId: 'p',
        topics: ['in'],
      });
      expectAccepted(await member.join(), 'join');
      expect((await events?.read())?.value).to.match(/^event: changed\n/);
      await events?.cancel();
      expect(await groups('describe', GROUP)).to.contain(
        '\nFailing: source topics are missing: in.\n  Create the topics',
      );
      expect((await get<api.TopologyResponse>('topology')).missingTopics).to.deep.equal(['in']);
      await expectError(await whatIf({}), 409, 'not ready');

      await connection.request('CreateTopics', {
        topics: [{ name: 'in', numPartitions: PARTITIONS, replicationFactor: 1 }],
      });
      const { epoch } = await waitFor('the first rebalance', async () => {
        await member.acknowledge();
        const { rebalances, epochs } = await get<api.RebalancesResponse>('rebalances');
        return rebalances.at(-1)?.outcome === 'completed' ? epochs.at(-1) : undefined;
      });
      expect(JSON.parse(await groups('describe', GROUP, '--json')).diagnosis.headline).to.equal(
        'Stable: 1 member runs 1,000 tasks.',
      );
      expect((await get<api.TasksResponse>('tasks')).tasks).to.have.length(PARTITIONS);
      expect(
        (await get<api.AssignmentResponse>('assignment', { epoch })).members[0]?.active,
      ).to.have.length(PARTITIONS);
      expect(
        (await get<api.TaskHistoryResponse>('task-history', { task: '0_999' })).events.at(-1)?.kind,
      ).to.equal('assigned');
      expect((await get<api.TopologyResponse>('topology')).subtopologies[0]?.owners).to.deep.equal([
        { processId: 'p', name: 'm', tasks: PARTITIONS },
      ]);
      await member.acknowledge();
      const { machines } = await get<api.MachinesResponse>('machines');
      expect(
        machines.map(({ current, transitions }) => [current[0]?.state, transitions.at(-1)?.to]),
      ).to.deep.equal([
        ['Stable', 'Stable'],
        ['stable', undefined],
        ['active', 'active'],
        ['Native', undefined],
        ['running', undefined],
      ]);

      const snapshot = () =>
        Promise.all(
          ['state', 'journal'].map(async (name) =>
            (await fetch(`http://${admin}/groups/${encodeURIComponent(GROUP)}/${name}`)).json(),
          ),
        );
      const before = await snapshot();
      expect(await (await whatIf({ addInstances: 1 })).json()).to.include({
        activeMoves: PARTITIONS / 2,
      });
      await expectRejections(client);
      const { total } = await client.get<LagResponse>('lag');
      expect(total.records).to.equal(null);
      expect(total.unknownReason).to.contain('standalone');
      expect(await snapshot()).to.deep.equal(before);
      expect(log.texts('error')).to.deep.equal([]);

      const description = await (await fetch(`http://${admin}/openapi.json`)).text();
      expect(description).to.contain('/api/what-if');
      expect(await new Validator().validate(JSON.parse(description))).to.deep.equal({
        valid: true,
      });
    }));

  it('reports the lag of the topics that a group reads in gateway mode', async () => {
    const cluster = await FakeCluster.open(systemClock);
    const broker = cluster.broker(1);
    for (const name of ['in', 'retired']) {
      cluster.setTopic(name, 4);
      for (const [index, offset] of [40n, 90n, 120n].entries())
        cluster.group(GROUP).offsets.set(offsetKey(name, index), offset);
      for (const partition of cluster.topics.get(name)?.partitions ?? [])
        Object.assign(partition, { startOffset: 25n, endOffset: 100n });
    }
    await withDefaultCoordinator(
      { 'upstream.bootstrap.servers': `127.0.0.1:${broker.port}` },
      async ({ admin, connection }) => {
        const member = new ScriptedMember(connection, { groupId: GROUP, topics: ['in'] });
        expectAccepted(await member.join(), 'join');
        const client = clientOf(admin, GROUP);
        const lag = await waitFor('a sample and an owner', async () => {
          expectAccepted(await member.heartbeat(), 'heartbeat');
          const response = await client.get<LagResponse>('lag', { limit: '3' });
          return response.total.records !== null && response.members.length > 0 && response;
        });
        expect(lag).to.include({ taskCount: 4, uncommittedPartitions: 1 });
        expect(lag.tasks.map(({ task, records }) => `${task} ${records}`)).to.deep.equal([
          '0_3 75',
          '0_0 60',
          '0_1 10',
        ]);
        const { groups } = await client.get<api.GroupListResponse>('groups');
        const totals = [lag.total, lag.members[0], lag.subtopologies[0], groups[0]?.lag];
        expect(totals.map((total) => total?.records)).to.deep.equal([145, 145, 145, 145]);
        const filters = [{ task: '0_1' }, { member: lag.members[0]?.name }, { subtopology: '9' }];
        const selected = await Promise.all(
          filters.map((each) => client.get<LagResponse>('lag', each)),
        );
        const latest = selected.map(({ history }) => history.at(-1)?.records);
        expect(latest).to.deep.equal([10, 145, undefined]);
        expect(selected.map(({ total }) => total.records)).to.deep.equal([10, 145, null]);
      },
    ).finally(() => cluster.stop());
  });
});

extendedSuite("the console's API with a heap of 512 MiB", () => {
  it('survives 32 abandoned requests for a timeline of 100,000 tasks, and answers the next', () =>
    inTemporaryFolder(async (folder) => {
      const port = await freePorts(1);
      const args = ['serve', '--data-dir', folder, '--port', '0', '--admin-port', `${port}`];
      const server = new HeadgateProcess(
        [...args, ...LONG_SESSIONS.flatMap((each) => ['--set', each])],
        ['--max-old-space-size=512'],
      );
      try {
        const connection = await ClientConnection.open(await server.ready(), { clientId: 'test' });
        const topics = Array.from({ length: 100 }, (_, index) => `in-${index}`);
        await connection.request('CreateTopics', {
          topics: topics.map((name) => ({ name, numPartitions: PARTITIONS, replicationFactor: 1 })),
        });
        const subtopologies = topics.map((name, index) => ({
          subtopologyId: `${index}`,
          sourceTopics: [name],
        }));
        const member = new ScriptedMember(connection, {
          groupId: GROUP,
          topology: { epoch: 0, subtopologies },
        });
        expectAccepted(await member.join(), 'join');
        const isAssigned = async () => {
          await member.acknowledge();
          return member.owned.activeTasks.length > 0 || undefined;
        };
        await waitFor('the assignment', isAssigned, { timeoutMs: 60_000, pause: () => sleep(500) });
        connection.close();
        const { get, send } = clientOf(`127.0.0.1:${port}`, GROUP);
        const signal = AbortSignal.timeout(1_000);
        await Promise.allSettled(
          Array.from({ length: 32 }, (_, page) => send('timeline', { page: page + 1 }, { signal })),
        );
        await sleep(500);
        expect(await get<Timeline>('timeline')).to.include({ taskCount: 100 * PARTITIONS });
      } finally {
        await server.kill('SIGKILL');
      }
    }));
});
