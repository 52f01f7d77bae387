import { randomUUID } from 'node:crypto';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { RequestInput } from '../../src/wire/apis.ts';
import { errorName } from '../../src/wire/errors.ts';
import { extended } from '../support/extended.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { startMeasuredServer } from '../support/measured-server.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

type Heartbeat = RequestInput<'StreamsGroupHeartbeat'>;
type Result = { readonly errorCode: number; readonly errorMessage?: string | null };
type Send = (connection: ClientConnection, index: number) => Promise<Result>;

const times = <T>(length: number, create: (index: number) => T) =>
  Array.from({ length }, (_, index) => create(index));
const largeTags = (character: string) =>
  times(4, (index) => ({
    key: `k${index}`,
    value: character.repeat(32_000 / Buffer.byteLength(character)),
  }));

function join(connection: ClientConnection, groupId: string, fields: Partial<Heartbeat> = {}) {
  return connection.request('StreamsGroupHeartbeat', {
    groupId,
    memberId: randomUUID(),
    processId: randomUUID(),
    rebalanceTimeoutMs: 300_000,
    topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: ['narrow'] }] },
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    ...fields,
  });
}

/** Repeats a request, several at a time, until one is refused. */
async function fill(send: (index: number) => Promise<Result>, concurrency = 16) {
  let accepted = 0;
  for (let sent = 0; sent < 100_000; sent += concurrency) {
    const results = await Promise.all(times(concurrency, (index) => send(sent + index)));
    accepted += results.filter(({ errorCode }) => errorCode === 0).length;
    const refused = results.find(({ errorCode }) => errorCode !== 0);
    if (refused !== undefined) return { accepted, refused };
  }
  throw new Error('No request was refused');
}

describe('the memory budget', function () {
  this.timeout(120_000);
  afterEach(() => HeadgateProcess.killAll());

  it('keeps a 512 MB heap from being exhausted, and everything loads again, with a warning in a smaller heap', () =>
    inTemporaryFolder(async (folder) => {
      const serve = async () => {
        const server = new HeadgateProcess(
          ['serve', '--data-dir', folder, '--port', '0', '--admin-port', '0'],
          ['--max-old-space-size=512'],
        );
        const connection = await ClientConnection.open(await server.ready(), { clientId: 'app' });
        const { admin } = JSON.parse(await server.waitForLine(server.err, /"admin":/));
        const scrape = async () =>
          parseSamples(await (await fetch(`http://${admin}/metrics`)).text());
        return { server, connection, scrape };
      };
      const first = await serve();
      await createTopics(first.connection, { narrow: 2 });
      const bystander = new ScriptedMember(first.connection, {
        groupId: 'app',
        topics: ['narrow'],
      });
      await bystander.join();
      const { accepted, refused } = await fill(async (index) => {
        if (index % 16 === 0) expect((await bystander.heartbeat()).errorCode).to.equal(0);
        return join(first.connection, `g${Math.floor(index / 50)}`, { clientTags: largeTags('x') });
      });
      const samples = await first.scrape();
      const limitBytes = samples['headgate_group_state_limit_bytes'] ?? 0;
      expect(errorName(refused.errorCode)).to.equal('GROUP_MAX_SIZE_REACHED');
      expect(refused.errorMessage).to.match(
        RegExp(`about \\d+ bytes, but the limit is ${limitBytes} `),
      );
      expect(limitBytes).to.be.within(200 << 20, 300 << 20);
      expect(samples['headgate_group_state_bytes']).to.be.within(0.99 * limitBytes, limitBytes);
      expect(samples['headgate_group_state_refusals_total']).to.be.above(0);
      expect((await bystander.heartbeat()).errorCode).to.equal(0);
      await first.server.kill('SIGKILL');

      const second = await serve();
      const { groups } = await second.connection.request('ListGroups', {});
      const groupIds = groups.map(({ groupId }) => groupId);
      let members = 0;
      for (const groupId of groupIds) {
        const described = await second.connection.request('StreamsGroupDescribe', {
          groupIds: [groupId],
        });
        members += described.groups[0]?.members.length ?? 0;
      }
      expect(members).to.equal(accepted + 1);
      const late = await join(second.connection, 'late', { clientTags: largeTags('x') });
      expect(errorName(late.errorCode)).to.equal('GROUP_MAX_SIZE_REACHED');
      expect(second.server.err.join()).not.to.include('The heap is filling up');
      await second.server.kill('SIGKILL');

      const smaller = new HeadgateProcess(
        ['serve', '--data-dir', folder, '--port', '0', '--admin-port', 'off'],
        ['--max-old-space-size=160'],
      );
      await smaller.waitForLine(smaller.err, /The heap is filling up/);
      await smaller.ready();
      await smaller.kill('SIGKILL');
    }));

  it('warns about a budget that the heap cannot hold', () =>
    inTemporaryFolder(async (folder) => {
      const server = HeadgateProcess.serve(folder, '--set', `group.state.max.bytes=${2 ** 50}`);
      await server.ready();
      const warning = await server.waitForLine(server.err, /too large to protect a heap/);
      expect(JSON.parse(warning).level).to.equal('warn');
    }));

  it('lets a group with an endpoint retain at most 50 KiB while 20,000 partitions change', async () => {
    const GROUPS = 200;
    // These take the costs that a server has only once.
    const WARM_UP_GROUPS = 20;
    const deployment = await FakeDeployment.open();
    try {
      const flags = Object.entries(deployment.settings).map((one) => `--set=${one.join('=')}`);
      const { connection, liveHeapBytes } = await startMeasuredServer(flags);
      const topics = times(200, (index) => `wide${index}`);
      const reader = new ScriptedMember(connection, { groupId: 'wide', topics });
      const addPartitions = async (count: number) => {
        for (const topic of topics) deployment.cluster.setTopic(topic, 100 + count);
        expect(errorName((await reader.join()).errorCode)).to.equal('NONE');
      };
      const waitForLagRequest = (topic: string) =>
        waitFor(
          `a lag sample of ${topic}`,
          async () =>
            [1, 2]
              .flatMap((id) => deployment.cluster.broker(id).requests('ListOffsets'))
              .some((request) => request.topics.some(({ name }) => name === topic)),
          { timeoutMs: 45_000 },
        );
      let beforeBytes = 0;
      for (let index = 0; index < WARM_UP_GROUPS + GROUPS; index++) {
        // The wide group's lag takes several MiB, so its first sample must precede the baseline.
        if (index === 1) await waitForLagRequest('wide0');
        if (index === WARM_UP_GROUPS) {
          // This group is sampled in a later round, which gives that sample time to finish.
          await waitForLagRequest(`own${index - 1}`);
          beforeBytes = await liveHeapBytes();
        }
        if (index % 10 === 0) await addPartitions(index / 10);
        deployment.cluster.setTopic(`own${index}`, 1);
        const response = await join(connection, `g${index}`, {
          topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: [`own${index}`] }] },
          userEndpoint: { host: 'app', port: 8080 },
          endpointInformationEpoch: -1,
        });
        expect(errorName(response.errorCode), `${response.errorMessage}`).to.equal('NONE');
        expect(response.partitionsByUserEndpoint).to.have.length(1);
      }
      expect(((await liveHeapBytes()) - beforeBytes) / GROUPS).to.be.below(50 << 10);
    } finally {
      await deployment.close();
    }
  });

  describe('covers the heap that is really used by', () => {
    const LIMIT_BYTES = 16 << 20;
    /**
     * A server's first groups cost it up to 2 MiB once, depending on when V8 discards old bytecode.
     * Estimates with little slack need this budget, in which that cost is under 5%.
     */
    const LARGE_LIMIT_BYTES = 48 << 20;
    const reading = (topic: string, subtopologyId = '0') => ({
      topology: { subtopologies: [{ subtopologyId, sourceTopics: [topic] }] },
    });
    const shapes: Record<string, Send> = {
      'small groups': (connection, index) => join(connection, `g${index}`),
      'small members': (connection, index) => join(connection, `g${Math.floor(index / 50)}`),
      'many client tags': (connection, index) =>
        join(connection, `g${index}`, {
          clientTags: times(1_000, (tag) => ({ key: `key${tag}`, value: `${index}.${tag}` })),
        }),
      'text outside Latin-1': (connection, index) =>
        join(connection, `g${index}`, {
          clientTags: times(4, (tag) => ({ key: `k${tag}`, value: `€${'x'.repeat(30_000)}` })),
        }),
      'many tasks': (connection, index) => join(connection, `g${index}`, reading('wide')),
      'long subtopology ids': (connection, index) =>
        join(connection, `g${index}`, reading('wide', `€${'x'.repeat(500)}`)),
      'tasks with standbys': async (connection, index) => {
        const groupId = `g${Math.floor(index / 3)}`;
        const subtopologies = times(100, (id) => ({
          subtopologyId: `${id}`,
          sourceTopics: ['narrow'],
          stateChangelogTopics: [{ name: `changelog${id}` }],
        }));
        const member = new ScriptedMember(connection, { groupId, topology: { subtopologies } });
        const response = await member.join();
        members.push(member);
        return response;
      },
      'large topologies': (connection, index) =>
        join(connection, `g${index}`, {
          topology: {
            subtopologies: times(200, (id) => ({
              subtopologyId: `${id}`,
              sourceTopics: [`missing${id}`],
            })),
          },
        }),
      'offset reports': (connection, index) =>
        join(connection, `g${index}`, {
          taskOffsets: times(2_000, (partition) => ({
            subtopologyId: '10',
            partition,
            offset: 1n << 40n,
          })),
        }),
      'committed offsets': async (connection, index) => {
        const partitions = times(500, (partitionIndex) => ({
          partitionIndex,
          committedOffset: 1n << 40n,
          committedMetadata: 'ab',
        }));
        const { topics } = await connection.request(
          'OffsetCommit',
          {
            groupId: `g${index}`,
            generationIdOrMemberEpoch: -1,
            topics: [{ name: 'wide', partitions }],
          },
          { version: 9 },
        );
        return topics[0]?.partitions[0] ?? { errorCode: -1 };
      },
      'configs of groups that do not exist': async (connection, index) => {
        const configs = [{ name: 'streams.num.standby.replicas', configOperation: 0, value: '1' }];
        const resourceName = `€${index}`.padEnd(4_000, 'x');
        const { responses } = await connection.request('IncrementalAlterConfigs', {
          resources: [{ resourceType: 32, resourceName, configs }],
        });
        return responses[0] ?? { errorCode: -1 };
      },
    };
    const members: ScriptedMember[] = [];

    /** Fills a server's budget, and returns the growth of its live heap as a share of the budget. */
    async function measure(
      flags: readonly string[],
      send: Send,
      limitBytes = LIMIT_BYTES,
    ): Promise<number> {
      const { connection, liveHeapBytes } = await startMeasuredServer([
        ...flags,
        `--set=group.state.max.bytes=${limitBytes}`,
        '--set=group.streams.num.standby.replicas=2',
      ]);
      await createTopics(connection, { narrow: 2, wide: 500 });
      const beforeBytes = await liveHeapBytes();
      const { refused } = await fill((index) => send(connection, index));
      for (let round = 0; round < 4; round++) {
        await Promise.all(members.map((member) => member.acknowledge()));
      }
      members.length = 0;
      expect(errorName(refused.errorCode)).to.be.oneOf([
        'GROUP_MAX_SIZE_REACHED',
        'POLICY_VIOLATION',
      ]);
      return ((await liveHeapBytes()) - beforeBytes) / limitBytes;
    }

    for (const [name, send] of Object.entries(shapes)) {
      extended(() => {
        it(name, () =>
          inTemporaryFolder(async (folder) => {
            const limitBytes = name === 'text outside Latin-1' ? LARGE_LIMIT_BYTES : LIMIT_BYTES;
            expect(await measure([`--data-dir=${folder}`], send, limitBytes)).to.be.below(1.05);
          }),
        );
      }, !['small groups', 'small members', 'tasks with standbys'].includes(name));
    }

    const gatewayShapes: Record<string, Send> = {
      'small groups': (connection, index) => join(connection, `g${index}`),
      'small members': (connection, index) => join(connection, `g${Math.floor(index / 50)}`),
      'long ids': (connection, index) =>
        join(connection, `${Math.floor(index / 50)}`.padEnd(5_000, '€'), {
          memberId: `${index}`.padEnd(5_000, '€'),
        }),
    };
    for (const [name, send] of Object.entries(gatewayShapes)) {
      extended(() => {
        it(`${name} in the Kafka store`, async () => {
          const deployment = await FakeDeployment.open();
          try {
            const flags = Object.entries(deployment.settings).map(
              (one) => `--set=${one.join('=')}`,
            );
            expect(await measure(flags, send, LARGE_LIMIT_BYTES)).to.be.below(1.05);
          } finally {
            await deployment.close();
          }
        });
      }, name !== 'long ids');
    }
  });
});
