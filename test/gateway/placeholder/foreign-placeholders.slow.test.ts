import { expect } from 'chai';
import { ERROR_CODES, errorName } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { JOIN, openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { waitFor } from '../../support/wait-for.ts';
import { commitRequest, partitionErrors } from '../commits.ts';

const IN_USE = /^COORDINATOR_LOAD_IN_PROGRESS: Another Headgate deployment holds this group/;
const WITHHOLDING = /^COORDINATOR_LOAD_IN_PROGRESS: .* wait for one session timeout/;
const ADMITTED = /^NONE/;
const RUNNING = { memberEpoch: 2, topology: null };
const LEAVING = { memberEpoch: -1, topology: null };
const DENIED = { topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: ['secret'] }] } };
/** Each response to a waiting member is delayed by this time. */
const DELAY_MS = 1_000;
const TOLERANCE_MS = 2 * DELAY_MS;

/** Lets a test advance the time only when a response waits for it, and not during other requests. */
class DelayClock extends ManualClock {
  isDelaying = false;

  override after(delayMs: number, callback: () => void): () => void {
    // Requests to the cluster have timers of the same length, but only the delay is a sleep.
    this.isDelaying ||= delayMs === DELAY_MS && /\bat sleep /.test(`${new Error().stack}`);
    return super.after(delayMs, callback);
  }

  async endDelay(): Promise<void> {
    const delayMs = this.isDelaying ? DELAY_MS : 0;
    this.isDelaying = false;
    await this.advance(delayMs);
  }
}

describe('A placeholder of another store', () => {
  let clock: DelayClock;
  let cluster: FakeCluster;
  let gateways: RunningGateway[];
  let first: RunningGateway;
  let second: RunningGateway;
  let offset: bigint;

  async function open(storeId: string, settings = {}): Promise<RunningGateway> {
    const gateway = await openGateway(cluster, clock, { storeId, settings });
    gateways.push(gateway);
    return gateway;
  }

  async function heartbeat(gateway: RunningGateway, fields: object = {}): Promise<string> {
    const client = await gateway.client();
    let result: string | undefined;
    const call = client.call('StreamsGroupHeartbeat', 1, { ...JOIN, ...fields });
    void call.then(({ errorCode, errorMessage }) => {
      result = `${errorName(errorCode)}: ${errorMessage}`;
    });
    return waitFor('the response', () => result, { pause: () => clock.endDelay() }).finally(() =>
      client.destroy(),
    );
  }

  /** Repeats a join until it gets this response, and returns how long that took. */
  async function joinUntil(gateway: RunningGateway, wanted: RegExp): Promise<number> {
    const startMs = clock.monotonicMs();
    while (!wanted.test(await heartbeat(gateway)))
      expect(clock.monotonicMs() - startMs, `the wait for ${wanted}`).to.be.below(200_000);
    return clock.monotonicMs() - startMs;
  }

  function setState({ groups, gateway }: RunningGateway, state: 'Stable' | 'Empty'): void {
    groups.states.set('g', state);
    gateway.groupWatcher.groupChanged('g', state);
  }

  const memberIds = () => cluster.group('g').members.map(({ memberId }) => memberId);

  /** Expects the second gateway's joins to wait for 90 s, with `step` every 30 s. */
  async function expectUndisturbed(step: () => unknown): Promise<void> {
    for (let round = 0; round < 4; round++) {
      await step();
      const before = memberIds();
      expect(await heartbeat(second)).to.match(IN_USE);
      await clock.advance(29_000);
      expect(await heartbeat(second)).to.match(IN_USE);
      expect(memberIds()).to.deep.equal(before);
    }
  }

  beforeEach(async () => {
    clock = new DelayClock();
    cluster = await FakeCluster.open(clock);
    gateways = [];
    offset = 0n;
    cluster.broker(1).on('OffsetFetch', () => ({
      topics: [{ name: 'in', partitions: [{ partitionIndex: 0, committedOffset: offset }] }],
    }));
    [first, second] = [await open('first'), await open('second')];
    expect(await heartbeat(first)).to.match(ADMITTED);
    setState(first, 'Stable');
  });

  afterEach(async () => {
    for (const gateway of gateways) await gateway.stop();
    await cluster.stop();
  });

  it('stays while the offsets advance, and the waiting gateway says why once', async () => {
    await expectUndisturbed(() => offset++);
    expect(await heartbeat(first, RUNNING)).to.match(ADMITTED);
    expect(second.log.texts('warn').filter((text) => text.includes('deployment'))).to.have.length(
      1,
    );
  });

  it('stays while the offsets cannot be read', async () => {
    cluster.broker(1).on('OffsetFetch', () => ({ errorCode: ERROR_CODES.UNKNOWN_SERVER_ERROR }));
    await expectUndisturbed(() => undefined);
  });

  it('stays if a waiting member leaves and joins again', async () => {
    second.groups.heartbeatError = 'GROUP_ID_NOT_FOUND';
    await heartbeat(second, { memberEpoch: -1, topology: null });
    await expectUndisturbed(() => offset++);
  });

  it('stays while it rejoins, which hides its store id', async () => {
    expect(await heartbeat(second)).to.match(IN_USE);
    hideStoreId();
    await expectUndisturbed(() => offset++);
  });

  function hideStoreId(): void {
    const members = [{ memberId: 'joining', groupInstanceId: 'headgate-shard-3' }];
    cluster.broker(1).on('DescribeGroups', () => ({
      groups: [
        { groupId: 'g', groupState: 'CompletingRebalance', protocolType: 'consumer', members },
      ],
    }));
  }

  it('is replaced after 5 s if its join never completes', async () => {
    hideStoreId();
    expect(await joinUntil(second, ADMITTED)).to.be.closeTo(5_000, TOLERANCE_MS);
  });

  function denyTopics(): void {
    cluster.broker(1).on('Metadata', ({ topics }) => ({
      brokers: cluster.nodes(),
      clusterId: cluster.clusterId,
      topics: (topics ?? []).map(({ name }) => ({
        name,
        errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
      })),
    }));
  }

  it('stays for a join that is denied its topics', async () => {
    denyTopics();
    const before = memberIds();
    expect(await heartbeat(second, DENIED)).to.match(/^TOPIC_AUTHORIZATION_FAILED/);
    hideStoreId();
    expect(await heartbeat(second, DENIED)).to.match(/^TOPIC_AUTHORIZATION_FAILED/);
    expect(memberIds()).to.deep.equal(before);
  });

  it('is replaced once idle, and its members drop their tasks before a join is admitted', async () => {
    expect(await joinUntil(second, WITHHOLDING)).to.be.closeTo(36_000, TOLERANCE_MS);
    await clock.advance(30_000);
    await waitFor('the fence', () => first.gateway.placeholders().has('fenced'));
    expect(await heartbeat(first, RUNNING)).to.match(/^UNKNOWN_MEMBER_ID/);
    expect(second.groups.heartbeats).to.deep.equal([]);
    expect(await joinUntil(second, ADMITTED)).to.be.closeTo(14_000, TOLERANCE_MS);
  });

  for (const [sessionMs, withheldMs] of [
    [10_000, 45_000],
    [60_000, 60_000],
  ] as const) {
    it(`is followed by ${withheldMs} ms without tasks if sessions last ${sessionMs} ms`, async () => {
      const gateway = await open('third', {
        'group.streams.min.session.timeout.ms': '10000',
        'group.streams.session.timeout.ms': `${sessionMs}`,
      });
      await joinUntil(gateway, WITHHOLDING);
      expect(await joinUntil(gateway, ADMITTED)).to.be.closeTo(withheldMs, TOLERANCE_MS);
    });
  }

  it('is followed by a whole withholding if the waiting deployment fails over in the middle', async () => {
    await joinUntil(second, WITHHOLDING);
    await clock.advance(20_000);
    await second.stop();
    const successor = await open('second');
    // The next owner removes the placeholders that its store has left in empty groups.
    setState(successor, 'Empty');
    expect(await heartbeat(successor)).to.match(WITHHOLDING);
    expect(await joinUntil(successor, ADMITTED)).to.be.closeTo(45_000, TOLERANCE_MS);
  });

  it('is followed by a whole withholding even if the interim placeholder is removed', async () => {
    await joinUntil(second, WITHHOLDING);
    await first.stop();
    cluster.group('g').expireSessions();
    expect(await joinUntil(second, ADMITTED)).to.be.closeTo(45_000, TOLERANCE_MS);
  });

  it('goes to one of two waiting deployments, which do not interrupt each other', async () => {
    const third = await open('third');
    expect(await heartbeat(third)).to.match(IN_USE);
    await joinUntil(second, WITHHOLDING);
    const startMs = clock.monotonicMs();
    while (!ADMITTED.test(await heartbeat(second))) {
      expect(await heartbeat(third)).to.match(IN_USE);
      expect(clock.monotonicMs() - startMs).to.be.below(50_000);
    }
    expect(await heartbeat(third)).to.match(IN_USE);
  });

  it('is not taken back from a busy successor, and from an idle one only by the same steps', async () => {
    await joinUntil(second, ADMITTED);
    setState(second, 'Stable');
    setState(first, 'Empty');
    await clock.advance(60_000);
    [first, second] = [second, first];
    await expectUndisturbed(() => offset++);
    await joinUntil(second, WITHHOLDING);
    expect(await joinUntil(second, ADMITTED)).to.be.closeTo(45_000, TOLERANCE_MS);
    setState(second, 'Stable');
    expect(await heartbeat(first, RUNNING)).to.match(/^UNKNOWN_MEMBER_ID/);
    setState(first, 'Empty');
    await clock.advance(60_000);
    expect(await heartbeat(first), 'an earlier turn permits nothing').to.match(IN_USE);
  });

  it('stays if a check fails after an earlier wait has ended without a join', async () => {
    const broker = cluster.broker(1);
    await joinUntil(second, WITHHOLDING);
    await first.stop();
    broker.on('JoinGroup', () => ({ errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED }));
    await joinUntil(second, /^GROUP_AUTHORIZATION_FAILED/);
    cluster.restoreHandlers();
    cluster.group('g').expireSessions();
    expect(await heartbeat(await open('third'))).to.match(ADMITTED);
    const before = memberIds();
    broker.on('DescribeGroups', () => {
      cluster.restoreHandlers();
      return { groups: [{ groupId: 'g', errorCode: ERROR_CODES.UNKNOWN_SERVER_ERROR }] };
    });
    expect(await heartbeat(second)).to.match(/^COORDINATOR_LOAD_IN_PROGRESS/);
    expect(await heartbeat(second)).to.match(IN_USE);
    expect(memberIds()).to.deep.equal(before);
  });

  it('ends the wait 5 s after it has left', async () => {
    expect(await heartbeat(second)).to.match(IN_USE);
    setState(first, 'Empty');
    await waitFor('the leave', () => memberIds().length === 0);
    expect(await joinUntil(second, ADMITTED)).to.be.closeTo(5_000, TOLERANCE_MS);
  });

  it('is replaced at once when a former member is heard, even after a new one has begun to wait', async () => {
    expect(await heartbeat(second)).to.match(IN_USE);
    second.groups.heartbeatError = 'GROUP_ID_NOT_FOUND';
    expect(await heartbeat(second, RUNNING)).to.match(/^UNKNOWN_MEMBER_ID/);
    second.groups.heartbeatError = 'NONE';
    expect(await heartbeat(second)).to.match(ADMITTED);
  });

  for (const [memberEpoch, origin, response] of [
    [2, 'this store may have issued', IN_USE],
    [6, 'only another store can have issued', ADMITTED],
  ] as const) {
    it(`${response === IN_USE ? 'stays' : 'is replaced'} if a stored group hears an epoch that ${origin}`, async () => {
      second.groups.groupEpoch = 5;
      setState(second, 'Empty');
      await heartbeat(second, { ...RUNNING, memberEpoch });
      expect(await heartbeat(second)).to.match(response);
    });
  }

  for (const [api, version] of [
    ['OffsetCommit', 9],
    ['TxnOffsetCommit', 4],
  ] as const) {
    describe(`if ${api} arrives before any heartbeat`, () => {
      async function commit(memberId: string, epoch: number, gateway = second): Promise<string> {
        const client = await gateway.client();
        const request = commitRequest([0], { memberId, generationIdOrMemberEpoch: epoch });
        return partitionErrors(await client.call(api, version, request))
          .map(errorName)
          .join();
      }

      beforeEach(() => {
        second.groups.groupEpoch = 5;
        second.groups.validateCommit = () => 'UNKNOWN_MEMBER_ID';
      });

      for (const store of ['an empty store', 'a store whose group is empty']) {
        describe(`at ${store}`, () => {
          beforeEach(() => {
            if (store !== 'an empty store') setState(second, 'Empty');
          });

          it('is replaced at once when the rejected member joins again', async () => {
            expect(await commit('m', 6)).to.equal('UNKNOWN_MEMBER_ID');
            expect(await heartbeat(second)).to.match(ADMITTED);
          });

          it('is replaced at once after the rejected member has left', async () => {
            await commit('former', 6);
            await heartbeat(second, { ...LEAVING, memberId: 'former' });
            expect(await heartbeat(second)).to.match(ADMITTED);
          });

          it('is replaced at once if the leave and a join overtake the commit', async () => {
            await heartbeat(second, LEAVING);
            expect(await heartbeat(second)).to.match(IN_USE);
            await commit('m', 6);
            expect(await heartbeat(second)).to.match(ADMITTED);
          });

          it('stays for the commits of a client that sends no heartbeats here', () =>
            expectUndisturbed(() => {
              offset++;
              return commit('stray', 6);
            }));

          it('stays for commits without an epoch', async () => {
            for (const [memberId, epoch] of [
              ['', -1],
              ['m', -1],
              ['m', 0],
            ] as const) {
              await commit(memberId, epoch);
              expect(await heartbeat(second)).to.match(IN_USE);
            }
          });

          it('stays if the commit has already permitted a join', async () => {
            await commit('m', 6);
            expect(await heartbeat(second)).to.match(ADMITTED);
            await first.stop();
            setState(second, 'Empty');
            await waitFor('the leave', () => memberIds().length === 0);
            expect(await heartbeat(await open('third'))).to.match(ADMITTED);
            expect(await heartbeat(second)).to.match(IN_USE);
          });

          it("stays if the commit preceded the loss of the group's shard", async () => {
            await commit('m', 6);
            second.gateway.groupWatcher.shardUnloaded?.(3, ['g']);
            expect(await heartbeat(second)).to.match(IN_USE);
          });
        });
      }

      it('stays if the store of an empty group may have issued the epoch', async () => {
        setState(second, 'Empty');
        await commit('m', 5);
        expect(await heartbeat(second)).to.match(IN_USE);
      });

      describe('at an older store whose group has members', () => {
        beforeEach(async () => {
          second.groups.members.set('m', { memberEpoch: 4, previousMemberEpoch: 3 });
          setState(second, 'Stable');
          await waitFor('the fence', () => second.gateway.placeholders().has('fenced'));
        });

        async function joinAfterFence(): Promise<string> {
          second.groups.members.clear();
          setState(second, 'Empty');
          await clock.advance(60_000);
          return heartbeat(second);
        }

        for (const [memberId, memberEpoch] of [
          ['m', 2],
          ['m', 5],
          ['unknown', 6],
        ] as const) {
          it(`is replaced after the fence, because member ${memberId} retries with epoch ${memberEpoch} until it is heard`, async () => {
            expect(await commit(memberId, memberEpoch)).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
            await heartbeat(second, { ...RUNNING, memberId, memberEpoch });
            expect(await commit(memberId, memberEpoch)).to.equal('UNKNOWN_MEMBER_ID');
            expect(await joinAfterFence()).to.match(ADMITTED);
          });
        }

        it("stays for a late commit of this store's own member", async () => {
          await commit('m', 2);
          await heartbeat(second, { ...RUNNING, memberEpoch: 4 });
          await heartbeat(second, LEAVING);
          expect(await joinAfterFence()).to.match(IN_USE);
        });
      });

      it('causes no retry at the gateway that holds the group', async () => {
        first.groups.validateCommit = () => 'UNKNOWN_MEMBER_ID';
        expect(await commit('unknown', 11, first)).to.equal('UNKNOWN_MEMBER_ID');
      });
    });
  }

  describe('with another shard count, and thus another instance id', () => {
    beforeEach(async () => {
      second = await open('second', { 'offsets.topic.num.partitions': '1' });
    });

    /** A second member would start a rebalance, which ends the running application's identity. */
    async function expectNoJoin(isDone: () => boolean): Promise<void> {
      await waitFor('the attempt', () => isDone() || memberIds().length > 1);
      expect([cluster.group('g').state, memberIds().length]).to.deep.equal(['Stable', 1]);
    }

    it('is not joined for a member that is denied its topics', async () => {
      denyTopics();
      let response: string | undefined;
      const responding = heartbeat(second, DENIED).then((result) => (response = result));
      await expectNoJoin(() => response !== undefined);
      expect(await responding).to.match(/^TOPIC_AUTHORIZATION_FAILED/);
    });

    it('fences a gateway whose store still has members of the group', async () => {
      setState(second, 'Stable');
      await expectNoJoin(() => second.gateway.placeholders().has('fenced'));
      expect(await heartbeat(second, RUNNING)).to.match(/^UNKNOWN_MEMBER_ID/);
    });
  });

  it('causes no wait for a gateway that restarts with the same store', async () => {
    await first.stop();
    expect(await heartbeat(await open('first'))).to.match(ADMITTED);
  });
});
