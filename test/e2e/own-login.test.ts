import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { withBody } from '../../src/gateway/proxy/local-response.ts';
import { decodeBody, reply } from '../../src/server/api-handler.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES, errorName } from '../../src/wire/errors.ts';
import { FakeSecurity } from '../support/fake-kafka/fake-security.ts';
import {
  FakeDeployment,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { freePorts } from '../support/oracle.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { ADMIN_TOKEN, fetchWithToken } from '../support/security/admin-token.ts';
import { clientSecurityOf } from '../support/security/client-security.ts';
import { waitFor } from '../support/wait-for.ts';

const LOGIN = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'PLAIN' };
const SESSION_MS = 1_000;

describe('a gateway whose own credentials change', () => {
  let folder: string;
  let deployment: FakeDeployment;
  /** The passwords that the cluster accepts for user `headgate`. */
  let passwords: string[];
  /** Replaces `passwords` on single brokers, by node id. */
  let passwordsByBroker: Map<number, string[]>;

  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const status = async ({ adminUrl }: TestInstance) =>
    (await fetch(`${adminUrl}/health/ready`)).status;
  const metric = async ({ adminUrl }: TestInstance, name: string) =>
    (await (await fetchWithToken(`${adminUrl}/metrics`)).text())
      .split('\n')
      .find((line) => line.startsWith(`${name} `))
      ?.slice(name.length + 1);
  const connect = ({ address }: TestInstance) =>
    deployment.connect(
      address,
      clientSecurityOf({ ...LOGIN, 'sasl.username': 'alice', 'sasl.password': 'alice-secret' }),
    );
  const hasNoShards = ({ coordinator }: TestInstance) =>
    coordinator.shards().every(({ state }) => state !== 'active');

  function start(passwordFile: string, settings: Record<string, string> = {}) {
    write(passwordFile, passwordFile);
    return deployment.start({
      'upstream.sasl.password': `\${directory:${folder}:${passwordFile}}`,
      ...settings,
    });
  }

  async function restartBrokers(): Promise<void> {
    for (const broker of deployment.cluster.brokers) {
      await broker.stop();
      await broker.restart();
    }
  }

  async function lockOut(instance: TestInstance, accepted: string): Promise<void> {
    passwords = [accepted];
    await restartBrokers();
    await waitFor(
      'a poll to fail at the login',
      async () =>
        (await metric(instance, 'headgate_upstream_reachable')) === '0' &&
        (await metric(instance, 'headgate_upstream_login_failing')) === '1' &&
        deployment.log.texts('warn').some((text) => text.startsWith('Cannot log in')),
    );
  }

  /** Joins a classic group, commits an offset and reads it back. */
  async function consume(connection: ClientConnection, groupId: string) {
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
    const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 };
    const request = { groupId, ...timeouts, protocolType: 'consumer', protocols };
    const { memberId } = await connection.request('JoinGroup', request);
    const { generationId } = await connection.request('JoinGroup', { ...request, memberId });
    const member = { groupId, memberId, generationId, generationIdOrMemberEpoch: generationId };
    await connection.request('SyncGroup', member);
    const partitions = [{ partitionIndex: 0, committedOffset: 7n }];
    await connection.request(
      'OffsetCommit',
      { ...member, topics: [{ name: 'in', partitions }] },
      { version: 8 },
    );
    const topics = [{ name: 'in', partitionIndexes: [0] }];
    const { groups } = await connection.request(
      'OffsetFetch',
      { groups: [{ groupId, topics }] },
      { version: 8 },
    );
    const { errorCode } = await connection.request('Heartbeat', member);
    return [errorName(errorCode), groups[0]?.topics[0]?.partitions[0]?.committedOffset];
  }

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    passwords = ['old'];
    passwordsByBroker = new Map();
    deployment = await FakeDeployment.open({
      'security.protocol': 'SASL_PLAINTEXT',
      'admin.token': ADMIN_TOKEN,
      'upstream.security.protocol': 'SASL_PLAINTEXT',
      'upstream.sasl.mechanism': 'PLAIN',
      'upstream.sasl.username': 'headgate',
      'upstream.metadata.poll.ms': '100',
      'ha.peer.secret': 'the-secret-of-this-deployment',
      'ha.session.timeout.ms': `${SESSION_MS}`,
      'ha.heartbeat.interval.ms': '100',
      'offsets.topic.num.partitions': '4',
      'assignor.threads': '1',
    });
    deployment.cluster.kafka.coordinator.sessionTimeoutMs.min = SESSION_MS;
    new FakeSecurity(deployment.cluster);
    for (const broker of deployment.cluster.brokers) {
      const { intercept } = broker;
      broker.intercept = (request, next) => {
        // FakeSecurity reports no WRITE right, which the store checks for its topics.
        if (/headgate-(state|journal)/.test(String(request.frame))) return next(request);
        if (request.apiKey !== apis.SaslAuthenticate.key) return intercept(request, next);
        const [, user, password = ''] = String(
          decodeBody('SaslAuthenticate', request).authBytes,
        ).split('\0');
        if (user !== 'headgate') return intercept(request, next);
        if (!(passwordsByBroker.get(broker.nodeId) ?? passwords).includes(password))
          return reply('SaslAuthenticate', request, {
            errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED,
          });
        const authBytes = Buffer.from('\0headgate\0headgate-secret');
        return intercept(withBody('SaslAuthenticate', request, { authBytes }), next);
      };
    }
  });

  afterEach(async () => {
    await deployment.close();
    rmSync(folder, { recursive: true });
  });

  for (const store of ['level', 'kafka']) {
    it(`serves plain clients and keeps streams members without a login, with store=${store}`, async () => {
      const instance = await start('old', {
        store,
        ...(store === 'level' && { 'data.dir': join(folder, 'data') }),
        'group.streams.min.session.timeout.ms': `${SESSION_MS}`,
        'group.streams.session.timeout.ms': `${SESSION_MS}`,
        'group.streams.min.heartbeat.interval.ms': '100',
        'group.streams.heartbeat.interval.ms': '100',
      });
      const { memberId, memberEpoch } = await joinMember(await connect(instance), 'app');
      const heartbeat = async () =>
        (await connect(instance)).request('StreamsGroupHeartbeat', {
          groupId: 'app',
          memberId,
          memberEpoch,
        });
      await lockOut(instance, 'new');
      await sleep(1.5 * SESSION_MS);
      expect(await status(instance)).to.equal(200);
      const client = await connect(instance);
      const { brokers } = await client.request('Metadata', { topics: [] });
      const ports = [...instance.nodeAddresses.values()].map(({ port }) => port);
      expect(brokers.map(({ port }) => port)).to.have.members(ports);
      expect(await consume(client, 'plain')).to.deep.equal(['NONE', 7n]);
      if (store === 'level') {
        const member = { groupId: 'app', memberId, generationIdOrMemberEpoch: memberEpoch };
        const topics = [{ name: 'in', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }];
        const response = await client.request(
          'OffsetCommit',
          { ...member, topics },
          { version: 9 },
        );
        expect(response.topics[0]?.partitions[0]?.errorCode).to.equal(ERROR_CODES.NONE);
      } else {
        expect(hasNoShards(instance)).to.equal(true);
        // Neither request may reach the cluster, which cannot validate a streams group's members.
        const failures = await Promise.all([
          rejectionOf(heartbeat()),
          rejectionOf(client.request('OffsetCommit', { groupId: 'app' })),
        ]);
        for (const failure of failures) expect(failure).to.include({ failure: 'lost' });
      }

      write('old', 'new');
      const error = await waitFor('the group to be served', async () => {
        if ((await metric(instance, 'headgate_upstream_reachable')) !== '1') return undefined;
        const name = await heartbeat().then(
          ({ errorCode }) => errorName(errorCode),
          () => 'COORDINATOR',
        );
        return name.startsWith('COORDINATOR') ? undefined : name;
      });
      expect(error).to.equal('NONE');
    });
  }

  it('leaves the load balancer if another instance can still log in', async () => {
    passwords = ['old', 'new'];
    const [outdated, current] = [await start('old'), await start('new')];
    await deployment.balanced();
    await lockOut(outdated, 'new');
    await waitFor('the shards to move', async () =>
      current.coordinator.shards().every(({ state }) => state === 'active'),
    );
    await waitFor('the instance to turn unready', async () => (await status(outdated)) === 503);
    expect(await status(current)).to.equal(200);
    await current.stop();
    await waitFor('the instance to turn ready', async () => (await status(outdated)) === 200);
    await deployment.cluster.stop();
    await waitFor('the outage to be noticed', async () => (await status(outdated)) === 503);
  });

  it('leaves the load balancer once another instance has restarted with a working login', async () => {
    const address = { 'ha.peer.port': String(await freePorts(1)) };
    const [outdated, other] = [await start('old'), await start('old', address)];
    await deployment.balanced();
    await lockOut(outdated, 'new');
    await other.stop();
    await waitFor('the lease to end', async () => hasNoShards(outdated));
    expect(await status(outdated)).to.equal(200);
    const restarted = await start('new', address);
    await waitFor('the instance to turn unready', async () => (await status(outdated)) === 503);
    expect(await status(restarted)).to.equal(200);
  });

  it('logs in to every broker while a new password reaches them one by one', async () => {
    const instance = await start('old', { store: 'level', 'data.dir': join(folder, 'data') });
    write('old', 'new');
    await waitFor('the reload', async () =>
      deployment.log.texts('info').includes('Reloaded the upstream credentials'),
    );
    const [coordinator, updated] = [deployment.cluster.broker(1), deployment.cluster.broker(2)];
    passwordsByBroker.set(updated.nodeId, ['new']);
    await updated.stop();
    await updated.restart();
    updated.received.length = 0;
    await waitFor(
      'a login with the new password',
      async () => updated.requests('Metadata').length > 0,
    );
    await coordinator.stop();
    await coordinator.restart();
    await waitFor('a join', async () =>
      joinMember(await connect(instance), 'app').catch(() => undefined),
    );
  });

  it('keeps logging in with the old password until the cluster has the new one', async () => {
    const instance = await start('old', { store: 'level', 'data.dir': join(folder, 'data') });
    write('old', 'new');
    await waitFor('the reload', async () =>
      deployment.log.texts('info').includes('Reloaded the upstream credentials'),
    );
    for (const password of ['old', 'new']) {
      passwords = [password];
      await restartBrokers();
      await waitFor('a join', async () =>
        joinMember(await connect(instance), password).catch(() => undefined),
      );
    }
    expect(deployment.log.texts('warn').join())
      .to.include('previous ones stay in use')
      .and.not.include('Cannot log in');
    expect(deployment.log.texts('info')).to.include('The latest upstream credentials work');
    expect(Number(await metric(instance, 'headgate_upstream_login_failures_total'))).to.be.above(0);
  });

  it('accepts both admin tokens during a rotation, and ends the streams of a retired one', async () => {
    const [first, second] = ['first-0123456789abc', 'second-0123456789abc'];
    const setTokens = (current: string, previous: string) => {
      write('token', current);
      write('previous', previous);
    };
    setTokens(first, first);
    const { adminUrl } = await start('old', {
      'admin.token': `\${directory:${folder}:token}`,
      'admin.previous.token': `\${directory:${folder}:previous}`,
    });
    const get = (token: string, path = '/status') =>
      fetch(adminUrl + path, { headers: { authorization: `Bearer ${token}` } });
    const stream = await get(first, '/api/events');
    let isStreaming = true;
    const ended = stream.text().catch(() => {
      isStreaming = false;
    });
    setTokens(second, first);
    await waitFor('the new token', async () => (await get(second)).ok);
    expect([(await get(first)).status, stream.status, isStreaming]).to.deep.equal([200, 200, true]);
    setTokens(second, second);
    await ended;
    expect((await get(first)).status).to.equal(401);
  });
});
