/**
 * Each case silences one of two processes, under a fault that only one guard notices. The cases wait
 * for real timeouts, so they run concurrently, each with its own servers and fake brokers.
 * `broker-outage.slow.test.ts` covers the effect of an outage on session timeouts.
 */

import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { DISTURBING_DELAY_MS } from '../../machines/model/timing.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { reply } from '../../src/server/api-handler.ts';
import type { Handler } from '../../src/server/dispatch.ts';
import { type ApiName, apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { UPSTREAM_HOST } from '../support/fake-kafka/fake-cluster.ts';
import { SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { SimulatedMember } from '../support/machines/simulated-member.ts';
import { STATEFUL } from '../support/machines/topology-samples.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const SETTINGS = {
  ...SASL_GATEWAY_SETTINGS,
  'assignor.threads': '1',
  'offsets.topic.num.partitions': '2',
  'ha.heartbeat.interval.ms': '200',
  'ha.peer.secret': 'a-secret-for-this-test',
  'upstream.metadata.poll.ms': '500',
  'group.streams.num.standby.replicas': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
};
const PAUSE_MS = 200;
const WAIT = { timeoutMs: 60_000, pause: () => sleep(PAUSE_MS) };
/** A check covers up to 2 s, and takes the start of the server for the end of an outage. */
const SETTLE_MS = 2_500;
const RUNS_MAX = 3;
const OWN_STALL = /since Headgate (stalled|kept its clients waiting)/;
const REMOVED = 'a was removed: silent';

const staysSince = (disturbance: string) =>
  `Process a is overdue but stays, because it has not been heard since ${disturbance}`;
const neverAnswer = () => new Promise<never>(() => {});

/** A group on `owner`, whose processes `a` and `b` each have a task and a caught-up standby. */
class Scene {
  readonly deployment: FakeDeployment;
  readonly owner: TestInstance;
  /** A second instance, which relays the requests of another group, or else `owner`. */
  readonly peer: TestInstance;
  readonly groupId: string;
  readonly #clients: WireClient[] = [];
  readonly #running = new Set<string>();

  constructor(deployment: FakeDeployment, owner: TestInstance, peer: TestInstance) {
    this.deployment = deployment;
    this.owner = owner;
    this.peer = peer;
    this.groupId = groupOn(owner, 'app');
  }

  async start(): Promise<void> {
    const members = [await this.join('a', this.owner), await this.join('b', this.owner)];
    if (this.peer !== this.owner) await this.join('c', this.peer, groupOn(this.owner, 'other'));
    const hasTasks = ({ assigned }: SimulatedMember) =>
      assigned.active[0]?.partitions.length === 1 && assigned.standby.length === 1;
    await waitFor('the tasks', () => members.every(hasTasks), WAIT);
  }

  async connect(instance: TestInstance, clientId = 'app'): Promise<WireClient> {
    const client = await WireClient.connect(instance.address.port);
    client.clientId = clientId;
    this.#clients.push(client);
    await client.call('ApiVersions', 3, {
      clientSoftwareName: 'apache-kafka-java',
      clientSoftwareVersion: '1',
    });
    return plainLogin(client, 'alice');
  }

  /** Starts a process with one member, which sends heartbeats until it is silenced. */
  async join(id: string, instance: TestInstance, groupId = this.groupId): Promise<SimulatedMember> {
    const client = await this.connect(instance);
    const member = new SimulatedMember(id, id, STATEFUL);
    this.#running.add(id);
    const run = async () => {
      while (this.#running.has(id)) {
        const request = { ...member.request('told'), ...member.offsetReport(0), groupId };
        const response = await client.call('StreamsGroupHeartbeat', 1, request);
        const { errorCode, memberEpoch, activeTasks, standbyTasks, warmupTasks } = response;
        const assignment = { memberEpoch, activeTasks, standbyTasks, warmupTasks };
        if (errorCode === ERROR_CODES.NONE)
          member.receive({ ...heartbeatErrorResponse('NONE', null), ...assignment });
        await sleep(PAUSE_MS);
      }
    };
    // A call fails only if its connection has closed.
    run().catch(() => {});
    return member;
  }

  /** Replaces the brokers' responses to one client's requests of one API. */
  intercept(clientId: string, api: ApiName, handler: Handler): void {
    for (const broker of this.deployment.cluster.brokers) {
      broker.intercept = (request, next) =>
        request.clientId === clientId && request.apiKey === apis[api].key
          ? handler(request)
          : next(request);
    }
  }

  /** Stops the heartbeats of process `a`, and leaves its connection open. */
  silence(): void {
    this.#running.delete('a');
  }

  /** Returns a removal, or else the journal's reason why process `a` stays, without what the changelogs lack. */
  async outcome(): Promise<string | undefined> {
    const entries = await this.owner.journal.read(this.groupId, { limit: 1_000 });
    const removal = entries
      .flatMap(({ events = [] }) => events)
      .find((event) => event.type === 'memberRemoved');
    if (removal !== undefined) return `${removal.member.memberId} was removed: ${removal.reason}`;
    return entries
      .flatMap(({ because }) => because)
      .find((line) => line.startsWith('Process a is overdue'))
      ?.split(', and ')[0];
  }

  close(): void {
    for (const client of this.#clients) client.destroy();
  }
}

type Case = {
  readonly expected: string;
  readonly takeoverTimeoutMs?: number;
  /** Whether a second instance runs. */
  readonly hasPeer?: boolean;
  /** Process `a` falls silent when this resolves, at the latest. */
  readonly disturb?: (scene: Scene) => Promise<unknown>;
};

async function delayReauthentication(scene: Scene): Promise<void> {
  const client = await scene.connect(scene.peer, 'waiting');
  scene.intercept('waiting', 'SaslAuthenticate', neverAnswer);
  plainLogin(client, 'alice').catch(() => {});
}

async function fetchOffsets(scene: Scene, respond: Handler): Promise<void> {
  const client = await scene.connect(scene.owner, 'fetching');
  scene.intercept('fetching', 'OffsetFetch', respond);
  client.write(client.request('OffsetFetch', 7, { groupId: scene.groupId }));
}

const CASES: Readonly<Record<string, Case>> = {
  'is removed if nothing has disturbed it': { expected: REMOVED },
  'is removed if an instance that relays requests is healthy': { expected: REMOVED, hasPeer: true },
  'stays while one broker is unreachable': {
    expected: staysSince('a broker was unreachable'),
    disturb: async ({ deployment }) => (await deployment.cluster.add(systemClock, 2)).stop(),
  },
  "stays while Headgate's login fails, although its open connections work": {
    expected: staysSince('a login to the cluster failed'),
    async disturb(scene) {
      scene.intercept('headgate', 'SaslAuthenticate', (request) =>
        reply('SaslAuthenticate', request, { errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED }),
      );
      // The placeholder of a new group needs a new connection.
      await scene.join('c', scene.owner, 'other');
    },
  },
  'stays while no broker answers a poll, although clients can connect': {
    expected: staysSince('no broker was reachable'),
    async disturb(scene) {
      scene.intercept('headgate', 'Metadata', neverAnswer);
      // A client's new connection clears the mark that the slow poll has left on a broker.
      const keepConnecting = async () => {
        for (;;) {
          await scene.connect(scene.owner);
          await sleep(2 * PAUSE_MS);
        }
      };
      // The loop ends when the server stops.
      keepConnecting().catch(() => {});
      // A poll counts as an outage once it has been unanswered for this long.
      await sleep(10_000);
    },
  },
  'stays after an instance that relayed requests has gone': {
    expected: staysSince('another Headgate instance fell silent'),
    // The instance must stop within this time, also on a busy machine.
    takeoverTimeoutMs: 12_000,
    hasPeer: true,
    async disturb(scene) {
      scene.silence();
      await sleep(2 * PAUSE_MS);
      await scene.peer.stop();
    },
  },
  'stays while a re-authentication waits on this instance': {
    expected: staysSince('a client waited for its re-authentication'),
    disturb: delayReauthentication,
  },
  'stays while a re-authentication waits on another instance': {
    expected: staysSince('a client waited for its re-authentication'),
    hasPeer: true,
    disturb: delayReauthentication,
  },
  'stays while a request of its group waits': {
    expected: staysSince('Headgate was slow to answer a request of the group'),
    disturb: (scene) => fetchOffsets(scene, neverAnswer),
  },
  'stays while a broker throttles its group': {
    expected: staysSince('a broker throttled the group'),
    disturb: (scene) =>
      fetchOffsets(scene, (request) => reply('OffsetFetch', request, { throttleTimeMs: 30_000 })),
  },
};

/** Starting a server delays all others in this process, so no fault begins while one is starting. */
const starting = new Set<FakeDeployment>();

async function play({
  takeoverTimeoutMs = 4_000,
  hasPeer,
  disturb,
}: Case): Promise<{ outcome: string; hasStalled: boolean }> {
  const deployment = await FakeDeployment.open({
    ...SETTINGS,
    'group.streams.takeover.timeout.ms': String(takeoverTimeoutMs),
    store: hasPeer ? 'kafka' : 'memory',
  });
  // With one broker at one address, every connection and every poll concern the same broker.
  await deployment.cluster.brokers.pop()?.stop();
  deployment.cluster.setTopic('app-store-changelog', 2);
  for (const broker of deployment.cluster.brokers) {
    broker.on('SaslHandshake', () => ({ mechanisms: ['PLAIN'] }));
    broker.on('SaslAuthenticate', () => ({ sessionLifetimeMs: 3_600_000n }));
  }
  const delays = monitorEventLoopDelay({ resolution: 50 });
  let scene: Scene | undefined;
  starting.add(deployment);
  try {
    const owner = await deployment.start({
      'upstream.bootstrap.servers': `${UPSTREAM_HOST}:${deployment.cluster.broker(1).port}`,
    });
    const peer = hasPeer ? await deployment.start() : owner;
    if (hasPeer) await deployment.balanced();
    scene = new Scene(deployment, owner, peer);
    await scene.start();
    starting.delete(deployment);
    await waitFor('the other servers', () => starting.size === 0, WAIT);
    delays.enable();
    await sleep(SETTLE_MS);
    await disturb?.(scene);
    scene.silence();
    const outcome = await waitFor('a decision about process a', () => scene?.outcome(), WAIT);
    return {
      outcome,
      hasStalled: OWN_STALL.test(outcome) || delays.max / 1e6 > DISTURBING_DELAY_MS / 2,
    };
  } finally {
    starting.delete(deployment);
    delays.disable();
    scene?.close();
    await deployment.close();
  }
}

/**
 * A stall of this process is itself a disturbance, which hides the one under test. A case is therefore
 * repeated if there was a stall and process `a` stayed for another reason. A removal is always final.
 */
async function outcomeOf(testCase: Case): Promise<string> {
  for (let run = 1; ; run++) {
    const { outcome, hasStalled } = await play(testCase);
    const isHidden =
      hasStalled && outcome !== testCase.expected && outcome.startsWith(staysSince(''));
    if (!isHidden || run === RUNS_MAX) return outcome;
  }
}

describe('a silent process behind a gateway with a takeover timeout', function () {
  this.timeout(180_000);
  const outcomes = new Map<Case, Promise<string>>();
  let finished: Promise<unknown>;

  before(() => {
    for (const testCase of Object.values(CASES)) outcomes.set(testCase, outcomeOf(testCase));
    finished = Promise.allSettled(outcomes.values());
  });
  after(() => finished);

  for (const [title, testCase] of Object.entries(CASES)) {
    it(title, async () => {
      expect(await outcomes.get(testCase)).to.equal(testCase.expected);
    });
  }
});
