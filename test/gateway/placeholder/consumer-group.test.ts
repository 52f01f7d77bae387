import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import type { GroupTopics } from '../../../src/gateway/placeholder/assignment.ts';
import { Placeholders } from '../../../src/gateway/placeholder/placeholders.ts';
import { readPlaceholder } from '../../../src/gateway/placeholder/protocols.ts';
import type { BrokerRequester } from '../../../src/upstream/client.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { apis } from '../../../src/wire/apis.ts';
import { decodeConsumerSubscription } from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { ClassicCoordinator } from '../../support/fake-kafka/classic-coordinator.ts';
import type { ClassicGroup } from '../../support/fake-kafka/classic-group.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

const { REBALANCE_IN_PROGRESS } = ERROR_CODES;
const TIMEOUT = new UpstreamError('timeout', 'The response was lost');
const HANDOVER = ['ConsumerGroupDescribe', 'DescribeGroups', 'JoinGroup', 'SyncGroup'];

function reading(counts: Record<string, number>): GroupTopics {
  return { names: Object.keys(counts), partitionCounts: new Map(Object.entries(counts)) };
}

describe('a placeholder as a member of a consumer group', () => {
  let clock: ManualClock;
  let coordinator: ClassicCoordinator;
  let group: ClassicGroup;
  let placeholders: Placeholders;
  let topics: GroupTopics;
  let state: GroupState;
  let sent: string[];
  /** Sees each response, and may replace its error code. */
  let onResponse: (name: string) => number | undefined;

  function start(storeId = 'store'): void {
    const request = async (name: keyof ClassicCoordinator['handlers'], body: object) => {
      sent.push(name);
      const defaults = name === 'OffsetFetch' ? { groups: [] } : {};
      const response = await coordinator.handlers[name]({ ...defaults, ...body } as never);
      const errorCode = onResponse(name);
      if (name === 'DescribeGroups' && 'groups' in response)
        return { groups: response.groups?.map((entry) => ({ errorCode: 0, ...entry })) };
      return { errorCode: 0, ...response, ...(errorCode && { errorCode }) };
    };
    const keys = [apis.JoinGroup.key, apis.ConsumerGroupDescribe.key];
    const ranges = new Map(keys.map((key) => [key, { min: 0, max: 9 }]));
    const upstream = {
      withCoordinator: <T>(_: string, work: (broker: BrokerRequester) => Promise<T>) =>
        work({ versions: { ranges }, request } as unknown as BrokerRequester),
    };
    placeholders?.close();
    placeholders = new Placeholders({
      upstream,
      clock,
      log: new RecordingLogger(),
      shardCount: 1,
      storeId,
      stateOf: () => state,
      topicsOf: () => topics,
    });
  }

  /** Waits for the placeholder, and returns the requests since the last call. */
  async function joined(): Promise<readonly string[]> {
    expect(await placeholders.ensureJoined('g')).to.equal('joined');
    return sent.splice(0);
  }

  function handOver(): Promise<readonly string[]> {
    placeholders.replaceIdentity('g', placeholders.identity('g') ?? expect.fail('No identity'));
    return joined();
  }

  function sweep(): Promise<readonly string[]> {
    runToCompletion(placeholders.sweep(['g']));
    return joined();
  }

  function giveUpIdentity(): void {
    const identity = placeholders.identity('g');
    if (identity !== undefined) placeholders.replaceIdentity('g', identity);
  }

  /** Rejoins, while the JoinGroup and SyncGroup responses with these ordinal numbers are lost. */
  async function rejoinLosing(lost: readonly number[]): Promise<void> {
    let count = 0;
    onResponse = (name) => {
      if (['JoinGroup', 'SyncGroup'].includes(name) && lost.includes(++count)) throw TIMEOUT;
      return undefined;
    };
    giveUpIdentity();
    for (const _ of lost) expect(await placeholders.ensureJoined('g')).to.equal('unavailable');
    await joined();
  }

  /** Returns the owned partition counts, after checking that the broker keeps those topics' offsets. */
  function owned(): Record<string, number> {
    const [member = expect.fail('No member')] = group.describe().members;
    const { assignment = expect.fail('No assignment') } = readPlaceholder(
      group.protocolType,
      member,
    );
    expect(decodeConsumerSubscription(member.memberMetadata).topics).to.deep.equal([
      ...assignment.keys(),
    ]);
    expect(group.subscribedTopics()).to.deep.equal([...assignment.keys()]);
    return Object.fromEntries(assignment);
  }

  function setLegacyPlaceholder(storeId: string): void {
    const protocols = [{ name: 'placeholder', metadata: Buffer.from(storeId) }];
    const protocolType = 'streams-gateway';
    group.setMember({
      memberId: 'old',
      groupInstanceId: 'headgate-shard-0',
      protocolType,
      protocols,
    });
  }

  beforeEach(() => {
    clock = new ManualClock();
    coordinator = new ClassicCoordinator(clock);
    group = coordinator.group('g');
    topics = reading({ narrow: 1, wide: 3 });
    state = 'Stable';
    sent = [];
    onResponse = () => undefined;
    start();
  });

  afterEach(() => placeholders.close());

  it('owns every partition, and is replaced with four requests and no new generation', async () => {
    await joined();
    const { generationId } = group;
    expect(await handOver()).to.deep.equal(HANDOVER);
    expect(await sweep()).to.deep.equal([]);
    expect([owned(), group.generationId]).to.deep.equal([{ narrow: 1, wide: 3 }, generationId]);
  });

  it('subscribes to every topic with an offset while its patterns have no matches', async () => {
    group.offsets.set('matched 0', 5n);
    topics = { names: ['narrow'] };
    await joined();
    expect(owned()).to.deep.equal({ narrow: 0, matched: 0 });
  });

  it('keeps its partitions after a restart, while the topics are unknown', async () => {
    await joined();
    topics = { names: ['narrow'] };
    start();
    expect(await joined()).to.deep.equal(HANDOVER);
    expect(owned()).to.deep.equal({ narrow: 1, wide: 3 });
  });

  it('follows new partitions and a changed topology, and keeps the former offsets', async () => {
    await joined();
    group.offsets.set('narrow 0', 5n);
    topics = reading({ narrow: 1, wide: 4 });
    await sweep();
    expect(owned()).to.deep.equal({ narrow: 1, wide: 4 });
    topics = reading({ other: 2 });
    placeholders.groupChanged('g', 'Assigning');
    await joined();
    expect(owned()).to.deep.equal({ other: 2, narrow: 0 });
  });

  // The rejoin consists of two JoinGroup requests and a SyncGroup, and its repetition of four requests.
  for (const lost of [[2], [3], [2, 3], [2, 4], [2, 5], [2, 6]]) {
    it(`gets its partitions in a rejoin that loses the responses ${lost.join(' and ')}`, async () => {
      await joined();
      topics = reading({ wide: 4 });
      await rejoinLosing(lost);
      expect(owned()).to.deep.equal({ wide: 4 });
    });
  }

  it('cannot be converted while it opens the group for classic members', async () => {
    const convertible: string[] = [];
    onResponse = (name) => void (group.isConvertible() && convertible.push(name));
    expect(await placeholders.joiner.joinOpen('g')).to.include({ kind: 'joined' });
    // An instance crashes between its JoinGroup and its SyncGroup.
    await group.join({ ...(group.members[0]?.request ?? expect.fail()) });
    expect(await placeholders.joiner.joinOpen('g')).to.include({ kind: 'joined' });
    expect([convertible, group.subscribedTopics()]).to.deep.equal([[], ['narrow', 'wide']]);
    // An abandoned hand-back closes the group again, and tools can then read the subscription.
    await joined();
    expect([convertible, owned()]).to.deep.equal([[], { narrow: 1, wide: 3 }]);
  });

  it('keeps the offsets of a former topic while a migration opens the group and closes it again', async () => {
    group.offsets.set('former 0', 5n);
    expect(await placeholders.joiner.joinOpen('g')).to.include({ kind: 'joined' });
    expect(group.subscribedTopics()).to.include('former');
    await joined();
    expect(owned()).to.deep.equal({ narrow: 1, wide: 3, former: 0 });
  });

  it('cannot be converted after any request, even if a join is abandoned', async () => {
    const convertible: string[] = [];
    onResponse = (name) => void (group.isConvertible() && convertible.push(name));
    await joined();
    await handOver();
    topics = reading({ wide: 4 });
    await sweep();
    // An instance crashes between its JoinGroup and its SyncGroup.
    await group.join({ ...(group.members[0]?.request ?? expect.fail()) });
    expect(group.state).to.equal('CompletingRebalance');
    start();
    await joined();
    expect([convertible, owned()]).to.deep.equal([[], { wide: 4 }]);
  });

  it('repeats the requests that an attempt to convert the group has interrupted', async () => {
    await joined();
    const interrupted = ['JoinGroup', 'SyncGroup'];
    onResponse = (name) => {
      if (interrupted[0] !== name) return undefined;
      interrupted.shift();
      return REBALANCE_IN_PROGRESS;
    };
    expect((await handOver()).slice(2)).to.deep.equal([
      'JoinGroup',
      'JoinGroup',
      'SyncGroup',
      'SyncGroup',
    ]);
    expect(owned()).to.deep.equal({ narrow: 1, wide: 3 });
  });

  it('converts a placeholder of release 0.9.2 once', async () => {
    setLegacyPlaceholder('store');
    group.offsets.set('former 0', 5n);
    expect(await joined()).to.include('LeaveGroup');
    expect([group.protocolType, owned()]).to.deep.equal([
      'consumer',
      { narrow: 1, wide: 3, former: 0 },
    ]);
    expect(await handOver()).to.deep.equal(HANDOVER);
  });

  it('converts an inherited placeholder of release 0.9.2 although the response to its leave is lost', async () => {
    setLegacyPlaceholder('store');
    placeholders.inherit('g');
    onResponse = (name) => {
      if (name === 'LeaveGroup') throw TIMEOUT;
      return undefined;
    };
    expect(await placeholders.ensureJoined('g')).to.equal('unavailable');
    await joined();
    expect([group.protocolType, owned()]).to.deep.equal(['consumer', { narrow: 1, wide: 3 }]);
  });

  it("does not convert another store's placeholder in a group with members", async () => {
    setLegacyPlaceholder('other');
    expect(await placeholders.ensureJoined('g')).to.equal('fenced');
    expect(group.members.map(({ memberId }) => memberId)).to.deep.equal(['old']);
  });
});
