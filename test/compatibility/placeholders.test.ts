import { expect } from 'chai';
import {
  ForeignPlaceholders,
  type ForeignPlaceholdersDependencies,
} from '../../src/gateway/placeholder/foreign-placeholders.ts';
import { PlaceholderJoiner } from '../../src/gateway/placeholder/joiner.ts';
import { describeMembership } from '../../src/gateway/placeholder/upstream-group.ts';
import type { BrokerRequester } from '../../src/upstream/client.ts';
import { decodeConsumerSubscription } from '../../src/wire/classic-streams/consumer-protocol.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { readFixture } from './snapshot.ts';
import type { recordPlaceholders } from './stored-placeholders.ts';

type Recorded = Awaited<ReturnType<typeof recordPlaceholders>>;

const RECORDED: Recorded = readFixture('0f3159fb/placeholders');
const GROUP = 'held';
const SHARD_COUNT = 2;

/** Returns the parts of a gateway with this store, whose brokers describe the recorded group. */
function gatewayOf(storeId: string, group: Recorded[keyof Recorded]) {
  const members = group.members.map((member) => ({
    ...member,
    memberMetadata: Buffer.from(member.memberMetadata, 'hex'),
    memberAssignment: Buffer.from(member.memberAssignment, 'hex'),
  }));
  const request = async (name: string) => {
    expect(name).to.equal('DescribeGroups');
    return { groups: [{ ...group, errorCode: 0, members }] };
  };
  const broker = { request } as unknown as BrokerRequester;
  const deps = {
    upstream: {
      withCoordinator: <T>(_: string, work: (broker: BrokerRequester) => Promise<T>) =>
        work(broker),
    },
    clock: new ManualClock(),
    log: new RecordingLogger(),
    shardCount: SHARD_COUNT,
    storeId,
  };
  const joiner = new PlaceholderJoiner(deps);
  const foreign = new ForeignPlaceholders({
    ...deps,
    joiner,
    isClaimed: () => false,
    hasJoinFailed: () => false,
  } satisfies ForeignPlaceholdersDependencies);
  return {
    describe: () => describeMembership(broker, joiner.owner(GROUP)),
    /** Returns the reason for which a first member has to wait. */
    async admit(): Promise<string | undefined> {
      const reason = foreign.admit(GROUP, 45_000);
      await deps.clock.advance(1_000);
      return reason;
    },
  };
}

describe('a placeholder that release 0f3159fb left on the brokers', () => {
  it('names its store and its topics', async () => {
    const { placeholder, ...group } = await gatewayOf('kafka:first', RECORDED.ordinary).describe();
    expect(group).to.deep.equal({
      exists: true,
      isStable: true,
      protocolType: 'consumer',
      protocolName: 'placeholder',
      members: [],
    });
    const { storeId, isForeign, assignment, memberMetadata } = placeholder ?? expect.fail();
    expect({ storeId, isForeign, assignment }).to.deep.equal({
      storeId: 'kafka:first',
      isForeign: false,
      assignment: new Map([['input', 4]]),
    });
    expect(decodeConsumerSubscription(memberMetadata).topics).to.deep.equal(['input']);
  });

  it("admits a member through its own store's gateway", async () => {
    expect(await gatewayOf('kafka:first', RECORDED.ordinary).admit()).to.equal(undefined);
  });

  it('is foreign to another store', async () => {
    const { placeholder } = await gatewayOf('kafka:second', RECORDED.ordinary).describe();
    expect(placeholder).to.include({ storeId: 'kafka:first', isForeign: true });
  });

  it('makes its own store withhold tasks if it is an interim one', async () => {
    expect(await gatewayOf('kafka:second', RECORDED.interim).admit()).to.contain(
      'has been taken from another Headgate deployment',
    );
  });
});
