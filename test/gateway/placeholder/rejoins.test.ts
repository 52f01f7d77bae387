import { expect } from 'chai';
import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { Group } from '../../../machines/model/group.ts';
import { type KnownTopics, REJOINS_ENDED } from '../../../machines/model/known-topics.ts';
import type { Rejoin } from '../../../machines/topology/resets.ts';
import { readCommits, summarizeCommits } from '../../../src/gateway/group-commits.ts';
import { Placeholders } from '../../../src/gateway/placeholder/placeholders.ts';
import { Rejoins } from '../../../src/gateway/placeholder/rejoins.ts';
import type { BrokerRequester } from '../../../src/upstream/client.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { type ApiName, apis, type RequestInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { offsetKey, STREAMS_METADATA } from '../../support/fake-kafka/committed-offsets.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { topologyOf } from '../../support/machines/group-fixture.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

const HOUR_MS = 3_600_000;
const RETENTION_MS = 168 * HOUR_MS;
const INTERVAL_MS = RETENTION_MS / 4;
const CHANGELOG = 'app-store-changelog';
const SINGLE_GROUP_FETCH_VERSION = 7;
const REJOIN = ['JoinGroup', 'LeaveGroup'];

describe('Rejoins', () => {
  let clock: ManualClock;
  let kafka: FakeKafka;
  let log: RecordingLogger;
  /** Provides the topics, and the stored form of a stopped group. */
  let model: GuardedGroup;
  let groups: Map<string, Group>;
  let retentionMs: number | undefined;
  let isOwner: boolean;
  let placeholders: Placeholders;
  let rejoins: Rejoins;
  let sent: string[];
  /** Runs before the brokers handle a request. */
  let onRequest: (name: string, groupId: unknown) => unknown;

  const broker = {
    versions: { ranges: new Map([[apis.JoinGroup.key, { min: 0, max: 9 }]]) },
    async request<N extends ApiName>(name: N, body: RequestInput<N>) {
      if (!['DescribeGroups', 'OffsetFetch'].includes(name)) sent.push(name);
      await onRequest(name, Reflect.get(body, 'groupId'));
      const version = name === 'OffsetFetch' ? SINGLE_GROUP_FETCH_VERSION : apis[name].maxVersion;
      return kafka.exchange(name, version, body);
    },
  } as unknown as BrokerRequester;
  const upstream = {
    withCoordinator: <T>(_: string, work: (coordinator: BrokerRequester) => Promise<T>) =>
      work(broker),
    requestCoordinator: <N extends ApiName>(_: string, name: N, body: RequestInput<N>) =>
      broker.request(name, body),
  };
  const view = () => model.coordinator.context().topics;
  const stored = (groupId = 'g') => groups.get(groupId) ?? expect.fail('No such group');
  const onBrokers = () => kafka.coordinator.group('g');

  function store(fields: Partial<KnownTopics>, groupId = 'g'): void {
    const group = stored(groupId);
    groups.set(groupId, { ...group, knownTopics: { ...group.knownTopics, ...fields } });
  }

  function commit(offset: bigint, metadata: string, partitions = [0, 1], groupId = 'g'): void {
    for (const partition of partitions)
      kafka.coordinator.offsets.commit({
        groupId,
        key: offsetKey('in', partition),
        offset,
        metadata,
      });
  }

  /** Stores a group that has just stopped at offset 7. */
  async function stop(groupId = 'g'): Promise<void> {
    commit(7n, STREAMS_METADATA, [0, 1], groupId);
    const offsetsAtStop = summarizeCommits(await readCommits(upstream, groupId), view());
    groups.set(groupId, { ...(model.coordinator.entry.group ?? expect.fail()), groupId });
    store({ offsetsAtStop, rejoinedAtMs: clock.nowMs() }, groupId);
  }

  /** Starts a new process, which has only what is stored. */
  function start(guardsState = true): void {
    const ownership = {
      isLoaded: () => true,
      async confirm() {
        if (!isOwner) throw new Error('Another instance has the shard');
      },
    };
    async function recordRejoin(groupId: string, { outcome }: Rejoin) {
      store({ rejoinedAtMs: outcome === 'ended' ? REJOINS_ENDED : clock.nowMs() }, groupId);
      return 'NONE';
    }
    const coordinator = {
      groupIds: () => [...groups.keys()],
      view: (groupId: string) => ({ group: groups.get(groupId) }),
      knownTopics: { recordRejoin },
    } as unknown as GroupCoordinator;
    const shared = { upstream, ownership, clock, log };
    const stateOf = (groupId: string) => groups.get(groupId)?.state;
    placeholders = new Placeholders({ ...shared, shardCount: 1, storeId: 'store', stateOf });
    rejoins = new Rejoins({
      ...shared,
      coordinator: () => coordinator,
      topics: { view, ensureKnown: async () => true },
      placeholders,
      brokerRetention: {
        refresh: async () => {},
        get retentionMs() {
          return retentionMs;
        },
      },
      behaviour: { guardsState },
    });
  }

  /** Sweeps as the gateway does, and returns the requests that have changed a group on the brokers. */
  async function sweepAfter(delayMs: number): Promise<readonly string[]> {
    clock.pause(delayMs);
    const sweep = rejoins.sweep();
    runToCompletion(placeholders.sweep([...groups.keys()]));
    await sweep;
    await clock.settle();
    return sent.splice(0);
  }

  function failRequests(failing: string): void {
    onRequest = (name) => {
      if (name === failing) throw new UpstreamError('timeout', 'The request was lost');
    };
  }

  beforeEach(async () => {
    [clock, log, model] = [new ManualClock(), new RecordingLogger(), new GuardedGroup()];
    kafka = new FakeKafka(clock);
    [groups, sent, retentionMs, isOwner] = [new Map(), [], RETENTION_MS, true];
    onRequest = () => undefined;
    model.run(topologyOf('T'), 'A');
    model.stop();
    await stop();
    start();
  });

  it('joins and leaves without a SyncGroup after each quarter of the retention', async () => {
    for (let round = 0; round < 2; round++) {
      expect(await sweepAfter(INTERVAL_MS - 1)).to.deep.equal([]);
      expect(await sweepAfter(1)).to.deep.equal(REJOIN);
      expect([onBrokers().state, stored().knownTopics.rejoinedAtMs]).to.deep.equal([
        'Empty',
        clock.nowMs(),
      ]);
    }
  });

  it('is neither delayed nor hastened by restarts', async () => {
    for (const expected of [[], [], REJOIN, []]) {
      start();
      expect(await sweepAfter(INTERVAL_MS / 3)).to.deep.equal(expected);
    }
  });

  for (const [title, rejoinedAtMs] of [
    ['no time', null],
    ['a time far in the future', 10 * RETENTION_MS],
  ] as const) {
    it(`rejoins at once if ${title} is stored`, async () => {
      store({ rejoinedAtMs });
      expect([await sweepAfter(0), await sweepAfter(0)]).to.deep.equal([REJOIN, []]);
    });
  }

  it('assumes a retention of one day if the brokers disclose none', async () => {
    retentionMs = undefined;
    expect([await sweepAfter(6 * HOUR_MS - 1), await sweepAfter(1)]).to.deep.equal([[], REJOIN]);
  });

  it('uses the shortest session that the broker accepts', async () => {
    kafka.coordinator.sessionTimeoutMs.min = 15_000;
    let sessionTimeoutMs: number | undefined;
    onRequest = () => {
      sessionTimeoutMs ??= onBrokers().members[0]?.request.sessionTimeoutMs;
    };
    await sweepAfter(INTERVAL_MS);
    expect([sessionTimeoutMs, onBrokers().state]).to.deep.equal([20_000, 'Empty']);
  });

  const NEEDLESS: Record<string, () => void> = {
    'that the brokers have deleted': () => kafka.coordinator.groups.delete('g'),
    'with members on the brokers': () => onBrokers().setMember({ memberId: 'classic' }),
    'without a changelog': () => model.delete(CHANGELOG),
    'under a profile that guards no state': () => start(false),
    'after the gateway has closed': () => rejoins.close(),
    'that another instance has taken over': () => {
      isOwner = false;
    },
    'that gets a member just before the join': () => {
      onRequest = (name) =>
        name === 'OffsetFetch' && onBrokers().setMember({ memberId: 'classic' });
    },
    'that is deleted just before the join': () => {
      onRequest = (name) => name === 'OffsetFetch' && kafka.coordinator.groups.delete('g');
    },
  };
  for (const [title, change] of Object.entries(NEEDLESS)) {
    it(`does not join a group ${title}`, async () => {
      change();
      expect(await sweepAfter(INTERVAL_MS)).to.deep.equal([]);
    });
  }

  it("ends after the application's own commits, and resumes after its next run on Headgate", async () => {
    commit(9n, STREAMS_METADATA, [0]);
    expect(await sweepAfter(INTERVAL_MS)).to.deep.equal([]);
    expect(stored().knownTopics.rejoinedAtMs).to.equal(REJOINS_ENDED);
    commit(0n, '');
    expect(await sweepAfter(RETENTION_MS)).to.deep.equal([]);
    rejoins.groupChanged('g', 'Stable');
    await stop();
    expect(await sweepAfter(INTERVAL_MS)).to.deep.equal(REJOIN);
  });

  const NO_RUNS: Record<string, () => void> = {
    'a skip': () => commit(8n, '', [0]),
    "the deletion of one partition's offset": () => onBrokers().offsets.delete(offsetKey('in', 0)),
    'a reset': () => commit(0n, ''),
    'commits that follow an unknown stop': () => {
      store({ offsetsAtStop: null });
      commit(9n, STREAMS_METADATA);
    },
  };
  for (const [title, change] of Object.entries(NO_RUNS)) {
    it(`continues after ${title}`, async () => {
      change();
      expect(await sweepAfter(INTERVAL_MS)).to.deep.equal(REJOIN);
    });
  }

  it('retries with a back-off, and reports the third failure until a rejoin succeeds', async () => {
    failRequests('JoinGroup');
    const failures: unknown[] = [];
    for (const delayMs of [INTERVAL_MS, 1_000, 2_000, 4_000]) {
      expect([await sweepAfter(delayMs - 1), await sweepAfter(1)]).to.deep.equal([
        [],
        ['JoinGroup'],
      ]);
      failures.push(rejoins.failure('g'));
    }
    const reason = 'The request was lost';
    expect(failures).to.deep.equal([undefined, undefined, reason, reason]);
    expect(log.texts('warn')).to.have.length(1);
    onRequest = () => undefined;
    expect([await sweepAfter(8_000), rejoins.failure('g')]).to.deep.equal([REJOIN, undefined]);
  });

  it('repeats a rejoin whose member the coordinator has forgotten', async () => {
    const { rejoinedAtMs } = stored().knownTopics;
    onRequest = (name) => name === 'LeaveGroup' && onBrokers().expireSessions();
    expect(await sweepAfter(INTERVAL_MS)).to.deep.equal(REJOIN);
    expect(stored().knownTopics.rejoinedAtMs).to.equal(rejoinedAtMs);
    onRequest = () => undefined;
    expect(await sweepAfter(1_000)).to.deep.equal(REJOIN);
  });

  it('removes the placeholder after a leave that was lost', async () => {
    onRequest = (name) => {
      if (name !== 'LeaveGroup') return;
      onRequest = () => undefined;
      throw new UpstreamError('timeout', 'The request was lost');
    };
    expect(await sweepAfter(INTERVAL_MS)).to.deep.equal([...REJOIN, 'LeaveGroup']);
    expect(onBrokers().members).to.deep.equal([]);
  });

  it('waits for an open transaction, whose commit would show a run elsewhere', async () => {
    const { offsets } = kafka.coordinator;
    const producerId = offsets.beginTransaction();
    offsets.commit({ groupId: 'g', key: offsetKey('in', 0), offset: 9n }, producerId);
    expect(offsets.fetch('g', offsetKey('in', 0), true).errorCode).to.equal(
      ERROR_CODES.UNSTABLE_OFFSET_COMMIT,
    );
    expect(await sweepAfter(INTERVAL_MS)).to.deep.equal([]);
    offsets.endTransaction(producerId, 'aborted');
    expect(await sweepAfter(1_000)).to.deep.equal(REJOIN);
  });

  it('rejoins 32 of many groups at a time, and does not delay an application', async () => {
    for (let index = 1; index < 200; index++) await stop(`g${index}`);
    const released = Promise.withResolvers<void>();
    onRequest = (name, groupId) => name === 'JoinGroup' && groupId !== 'app' && released.promise;
    const sweeps = [sweepAfter(INTERVAL_MS), sweepAfter(0)];
    await clock.settle();
    expect(sent).to.have.length(32);
    expect(await placeholders.ensureJoined('app')).to.equal('joined');
    released.resolve();
    const leaves = (await Promise.all(sweeps)).flat().filter((name) => name === 'LeaveGroup');
    const times = new Set(groups.values().map(({ knownTopics }) => knownTopics.rejoinedAtMs));
    expect([leaves.length, times]).to.deep.equal([200, new Set([clock.nowMs()])]);
  });
});
