import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import type { RequestInput, ResponseOf } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import type { AuditedApi } from '../support/migration/group-audit.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { ClassicMember, PARTITIONS, TOPIC } from '../support/migration/scripted-members.ts';
import { WireClient } from '../support/server/wire-client.ts';

/** A member whose main consumer sends no commits, as under exactly-once. */
class TransactionalMember extends ClassicMember {
  protected override async call<N extends AuditedApi>(
    api: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N> | undefined> {
    return api === 'OffsetCommit' ? undefined : super.call(api, body);
  }
}

describe('the readiness check of a migration', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let group: ScriptedGroup;
  let member: ClassicMember;
  let producer: WireClient | undefined;
  /** Runs before the cluster answers an OffsetFetch, and returns the partitions' error code. */
  let onFetch: () => Promise<number>;
  let fetches: number;

  async function open(settings: Record<string, string> = {}): Promise<void> {
    deployment = await FakeDeployment.open(settings);
    const { cluster } = deployment;
    cluster.setTopic(TOPIC, PARTITIONS.length);
    onFetch = async () => ERROR_CODES.NONE;
    fetches = 0;
    for (const broker of cluster.brokers) {
      broker.on('OffsetFetch', async (body, { clientId }) => {
        if (clientId === 'headgate-lag') return cluster.kafka.handle('OffsetFetch', body);
        const { groupId, topics, requireStable } = body;
        const code = await onFetch();
        fetches += 1;
        const { offsets } = cluster.group(groupId);
        return {
          topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
            name,
            partitions: partitionIndexes.map((partitionIndex) => ({
              partitionIndex,
              committedOffset: offsets.get(`${name} ${partitionIndex}`) ?? -1n,
              errorCode: requireStable ? code : ERROR_CODES.NONE,
            })),
          })),
        };
      });
    }
  }

  async function startMember(
    { address, adminAddress }: TestInstance,
    groupId = 'app',
    clientId = 'a',
  ): Promise<void> {
    group = new ScriptedGroup(
      { port: address.port, adminPort: adminAddress?.port ?? 0 },
      groupId,
      20,
    );
    const connect = () => WireClient.connect(address.port);
    member = new TransactionalMember({
      groupId,
      clientId,
      audit: group.audit,
      intervalMs: 20,
      connect,
    }).start();
    await group.sharing(member);
  }

  afterEach(async () => {
    member.kill();
    group.kill();
    producer?.destroy();
    await deployment.close();
  });

  const kinds = async () => (await group.status())?.blockers.map(({ kind }) => kind);
  const commitDirectly = (): void => {
    const { offsets } = deployment.cluster.group(group.groupId);
    offsets.set(`${TOPIC} 0`, (offsets.get(`${TOPIC} 0`) ?? 0n) + 1n);
  };
  async function commitThrough({ address }: TestInstance, fields: object = {}, version = 3) {
    producer?.destroy();
    producer = await WireClient.connect(address.port);
    const sender =
      version < 3 ? {} : { memberId: member.memberId, generationIdOrMemberEpoch: member.epoch };
    const { topics } = await producer.call('TxnOffsetCommit', version, {
      ...{ transactionalId: 't', groupId: group.groupId, ...sender, ...fields },
      topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: 1_000n }] }],
    });
    return topics[0]?.partitions[0]?.errorCode;
  }

  it('blocks a takeover while a member commits directly, also during a pause', async () => {
    await open();
    const instance = await deployment.start();
    await deployment.balanced();
    await startMember(instance);
    onFetch = async () => {
      commitDirectly();
      return ERROR_CODES.NONE;
    };
    const io = new FakeIo();
    const admin = `127.0.0.1:${instance.adminAddress?.port}`;
    expect(await io.run('groups', 'migration', 'app', '--check', '--admin', admin)).to.equal(1);
    expect(io.output).to.include('Member a (127.0.0.1) commits its offsets without the gateway.');

    onFetch = async () => ERROR_CODES.NONE;
    expect(await commitThrough(instance, { generationIdOrMemberEpoch: 99 })).to.equal(
      ERROR_CODES.ILLEGAL_GENERATION,
    );
    group.streams('s');
    await group.until('the reason', () => group.audit.streamsError.includes('without the gateway'));
    expect(await kinds()).to.deep.equal(['directCommits']);

    // Under the first version of exactly-once, a commit has no member id.
    expect(await commitThrough(instance, {}, 2)).to.equal(ERROR_CODES.NONE);
    await group.reach('Hosted');
  });

  it('names direct mode as the remedy while a member asks for all topics, as with a source pattern', async () => {
    await open();
    const instance = await deployment.start();
    await deployment.balanced();
    const consumerId = 'a-StreamThread-1-consumer';
    await startMember(instance, 'app', consumerId);
    const checkAfter = async (
      clientId: string,
      topics: { name: string }[] | null,
      version = 12,
    ) => {
      const connection = await ClientConnection.open(instance.address, { clientId });
      await connection
        .request('Metadata', { topics }, { version })
        .finally(() => connection.close());
      const io = new FakeIo();
      const admin = `127.0.0.1:${instance.adminAddress?.port}`;
      expect(await io.run('groups', 'migration', 'app', '--check', '--admin', admin)).to.equal(0);
      return /Warning: .* Pattern .* direct mode.* Headgate\.allowPatterns/.test(io.output);
    };
    expect([
      await checkAfter('b-StreamThread-1-consumer', null),
      await checkAfter(consumerId, null),
      await checkAfter(consumerId, [{ name: TOPIC }]),
      await checkAfter(consumerId, null, 8),
      await checkAfter(consumerId, [], 8),
    ]).to.deep.equal([false, true, false, true, false]);
  });

  it('passes an idle member, even if an earlier transaction ends meanwhile', async () => {
    await open();
    await startMember(
      await deployment.start().then((instance) => deployment.balanced().then(() => instance)),
    );
    onFetch = async () => {
      if (fetches === 1) commitDirectly();
      return fetches === 0 ? ERROR_CODES.UNSTABLE_OFFSET_COMMIT : ERROR_CODES.NONE;
    };
    expect(await kinds()).to.deep.equal([]);
    expect(fetches).to.be.greaterThan(1);
    fetches = 2;
    expect(await kinds()).to.deep.equal([]);
    expect(fetches, 'a later check does not wait again').to.equal(3);
    commitDirectly();
    expect(await kinds()).to.deep.equal(['directCommits']);
  });

  it('does not take a member whose offsets are rarely stable for idle', async () => {
    await open();
    const instance = await deployment.start();
    await deployment.balanced();
    await startMember(instance);
    const text = async () => (await group.status())?.blockers[0]?.text;
    onFetch = async () => ERROR_CODES.UNSTABLE_OFFSET_COMMIT;
    expect(await text()).to.include('has a pending offset commit');
    onFetch = async () => ERROR_CODES.NONE;
    expect(await text()).to.equal(undefined);
    onFetch = async () => ERROR_CODES.UNSTABLE_OFFSET_COMMIT;
    expect(await text()).to.include('commits its offsets without the gateway');
  });

  it('counts a commit through another instance, and starts afresh on the next owner', async () => {
    await open();
    const [owner, other] = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    await startMember(other, groupOn(owner, 'app'));
    let committed: Promise<unknown> | undefined;
    onFetch = async () => {
      if (fetches === 1) committed = commitThrough(other);
      await sleep(20);
      return ERROR_CODES.NONE;
    };
    expect(await kinds()).to.deep.equal([]);
    expect(await committed).to.equal(ERROR_CODES.NONE);

    await owner.stop();
    await deployment.balanced();
    onFetch = async () => {
      commitDirectly();
      return ERROR_CODES.NONE;
    };
    await group.until('the blocker', async () => `${await kinds()}` === 'directCommits');
  });

  it('reports a limit before a streams member has joined, and leaves no trace', async () => {
    await open({ 'group.tasks.max': '3' });
    const instance = await deployment.start();
    await deployment.balanced();
    await startMember(instance);
    await commitThrough(instance);
    expect((await group.status())?.blockers[0]?.text).to.include('has 4 tasks, but the limit is 3');
    expect(instance.coordinator.groupIds()).to.deep.equal([]);
  });
});
