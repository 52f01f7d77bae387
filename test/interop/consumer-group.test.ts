/** What real brokers and their tools make of a placeholder, which is a member of a consumer group. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import {
  type JoinOptions,
  joinAsPlaceholder,
  sendPlaceholderHeartbeat,
} from '../../src/gateway/placeholder/requests.ts';
import { describeMembership } from '../../src/gateway/placeholder/upstream-group.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import type { BrokerRequester } from '../../src/upstream/client.ts';
import { type ApiName, apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { extendedSuite } from '../support/extended.ts';
import { toolClasses } from '../support/kafka/kafka-tools.ts';
import { StrayConsumers } from '../support/kafka/stray-consumers.ts';
import { kafkaTool, type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

const WAIT = { timeoutMs: 60_000, pause: () => sleep(100) };
const TOPICS = { narrow: 1, wide: 3, 'events-1': 2, former: 1 };
const TOPOLOGY = {
  subtopologies: [
    { subtopologyId: '0', sourceTopics: ['narrow', 'wide'], repartitionSinkTopics: ['app-r'] },
    { subtopologyId: '1', repartitionSourceTopics: [{ name: 'app-r' }] },
    { subtopologyId: '2', sourceTopicRegex: ['events-.*'] },
  ],
};

for (const version of ['4.4.0', '3.9.2', '2.8.2']) {
  extendedSuite(`a group as a consumer group of Kafka ${version}`, function () {
    this.timeout(120_000);
    let broker: RealBroker;
    let address: HostPort;
    let upstream: ClientConnection;
    let folder: string;

    before(async function () {
      requireKafka(this);
      folder = mkdtempSync(join(tmpdir(), 'headgate-consumer-group-'));
      broker = await startKafka(version, { 'offsets.retention.check.interval.ms': 200 });
      address = { host: '127.0.0.1', port: Number(broker.address.split(':')[1]) };
      upstream = await ClientConnection.open(address, { clientId: 'test' });
      await createTopics(upstream, TOPICS);
    });

    after(async () => {
      await closeCoordinators();
      upstream?.close();
      await broker?.stop();
      if (folder) rmSync(folder, { recursive: true, force: true });
    });

    /** Commits offset 0 for every partition of an empty group. Waits for its coordinator. */
    async function commit(groupId: string, retentionTimeMs = -1n): Promise<void> {
      const topics = Object.entries(TOPICS).map(([name, length]) => ({
        name,
        partitions: Array.from({ length }, (_, partitionIndex) => ({
          partitionIndex,
          committedOffset: 0n,
          committedMetadata: '',
        })),
      }));
      const isCommitted = async () => {
        await upstream.request('FindCoordinator', { key: groupId }, { version: 3 });
        const request = { groupId, retentionTimeMs, topics };
        const response = await upstream.request('OffsetCommit', request, { version: 4 });
        return response.topics.every(({ partitions }) => partitions.every((p) => !p.errorCode));
      };
      await waitFor('the commit', isCommitted, WAIT);
    }

    async function committedTopics(groupId: string): Promise<readonly string[]> {
      const request = { groupId, topics: null };
      const { topics } = await upstream.request('OffsetFetch', request, { version: 7 });
      return topics.map(({ name }) => name).sort();
    }

    /** Runs `afterEach` between any two requests of a placeholder's join. */
    function requester(afterEach = async (_name: ApiName) => {}): BrokerRequester {
      const request = async (name: ApiName, body: never, { cap }: { cap?: number } = {}) => {
        const response = await upstream.request(name, body, {
          version: upstream.version(name, cap),
        });
        await afterEach(name);
        return response;
      };
      const ranges = new Map([
        [apis.JoinGroup.key, { min: 0, max: upstream.version('JoinGroup') }],
      ]);
      return { request, versions: { ranges } } as unknown as BrokerRequester;
    }

    const options = (groupId: string, partitionCount: number): JoinOptions => ({
      groupId,
      instanceId: 'headgate-shard-0',
      storeId: 'store',
      mayTakeOver: false,
      sessionTimeoutsMs: [60_000],
      topics: { names: ['wide'], partitionCounts: new Map([['wide', partitionCount]]) },
    });

    async function expectJoin(connection: BrokerRequester, join: JoinOptions): Promise<void> {
      const result = await joinAsPlaceholder(connection, join);
      if (result.kind !== 'joined') expect.fail(JSON.stringify(result));
      const code = await sendPlaceholderHeartbeat(connection, join.groupId, result.identity);
      const { placeholder, protocolType } = await describeMembership(connection, join);
      expect([code, protocolType, placeholder?.assignment?.get('wide')]).to.deep.equal([
        ERROR_CODES.NONE,
        'consumer',
        join.topics.partitionCounts?.get('wide'),
      ]);
    }

    it('keeps every offset, and shows the lag and owner of every partition', async () => {
      const settings = { 'upstream.bootstrap.servers': broker.address };
      const { connection } = await openCoordinator(folder, settings);
      await commit('control');
      await commit('app', 12_000n);
      await commit('control', 12_000n);
      const member = new ScriptedMember(connection, { groupId: 'app', topology: TOPOLOGY });
      await waitFor('the join', async () => (await member.join()).errorCode === 0, WAIT);
      const hasExpired = async () => {
        await member.acknowledge();
        return (await committedTopics('control')).length === 0;
      };
      await waitFor('the expiry in an empty group', hasExpired, WAIT);
      await sleep(1_000);
      expect(await committedTopics('app')).to.deep.equal(Object.keys(TOPICS).sort());

      const flags = ['--bootstrap-server', broker.address, '--describe', '--group', 'app'];
      const { output } = await kafkaTool(toolClasses['kafka-consumer-groups'], flags);
      const rows = output
        .split('\n')
        .map((line) => line.split(/\s+/))
        .filter(([group]) => group === 'app')
        .map(
          ([, topic, partition, , , lag, owner]) =>
            `${topic} ${partition} ${lag} ${owner?.slice(0, 8)}`,
        );
      expect(rows, output).to.have.members([
        ...['app-r 0', 'app-r 1', 'app-r 2'].map((partition) => `${partition} - headgate`),
        ...['events-1 0', 'events-1 1', 'narrow 0', 'wide 0', 'wide 1', 'wide 2'].map(
          (partition) => `${partition} 0 headgate`,
        ),
        'former 0 0 -',
      ]);
    });

    it('keeps out consumers that join during and between the requests of the placeholder', async () => {
      await commit('between');
      const strays = await StrayConsumers.connect(address, 'between', ['wide']);
      let isMember = false;
      const connection = requester(async (name) => {
        isMember ||= name === 'JoinGroup';
        if (isMember) await strays.join();
      });
      // The first JoinGroup waits for the broker's initial rebalance delay of 3 s.
      const duringDelay = sleep(1_500).then(() => strays.join());
      for (const count of [2, 2, 3]) await expectJoin(connection, options('between', count));
      await duringDelay;
      strays.close();
      expect([...strays.admitted]).to.deep.equal([]);
    });

    it('replaces the placeholder while consumers join in a loop', async () => {
      await commit('loop');
      await expectJoin(requester(), options('loop', 1));
      const strays = await StrayConsumers.connect(address, 'loop', ['wide']);
      await strays.during(async () => {
        for (let round = 0; round < 100; round++)
          await expectJoin(requester(), options('loop', 1 + (Math.floor(round / 10) % 3)));
      });
      strays.close();
      expect([...strays.admitted]).to.deep.equal([]);
    });

    it('admits a group whose topics exceed a record, and keeps its offsets', async () => {
      await commit('control');
      await commit('many', 12_000n);
      await commit('control', 12_000n);
      const names = Array.from({ length: 10_000 }, (_, index) => `${index}`.padStart(60, 't'));
      const topics = { names, partitionCounts: new Map(names.map((name) => [name, 1])) };
      for (let round = 0; round < 2; round++) {
        const result = await joinAsPlaceholder(requester(), { ...options('many', 1), topics });
        expect(result.kind, JSON.stringify(result).slice(0, 200)).to.equal('joined');
      }
      const strays = await StrayConsumers.connect(address, 'many', ['wide']);
      await strays.join();
      strays.close();
      expect([...strays.admitted]).to.deep.equal([]);
      const hasExpired = async () => (await committedTopics('control')).length === 0;
      await waitFor('the expiry in an empty group', hasExpired, WAIT);
      await sleep(1_000);
      expect(await committedTopics('many')).to.deep.equal(Object.keys(TOPICS).sort());
    });

    it('converts the placeholder of release 0.9.2 within 5 s, and keeps the offsets', async () => {
      await commit('old');
      const member = { groupId: 'old', groupInstanceId: 'headgate-shard-0' };
      const { generationId, memberId } = await upstream.request('JoinGroup', {
        ...member,
        sessionTimeoutMs: 60_000,
        rebalanceTimeoutMs: 20_000,
        protocolType: 'streams-gateway',
        protocols: [{ name: 'placeholder', metadata: Buffer.from('store') }],
      });
      const sync = { ...member, generationId, memberId };
      await upstream.request('SyncGroup', sync, { version: 3 });
      const startMs = Date.now();
      await expectJoin(requester(), options('old', 3));
      expect(Date.now() - startMs).to.be.below(5_000);
      expect(await committedTopics('old')).to.deep.equal(Object.keys(TOPICS).sort());
    });
  });
}
