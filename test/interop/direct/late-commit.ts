import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import type { LentIdentity } from '../../../src/wire/direct-mode.ts';
import { ERROR_CODES, errorName } from '../../../src/wire/errors.ts';
import { decodeResponseFrame } from '../../../src/wire/headers.ts';
import { readLentIdentity, withDirectTag } from '../../support/gateway/direct-frames.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import type { Scenario } from './scenarios.ts';

const GROUP_ID = 'late-commit';
const TOPIC = `${GROUP_ID}-in`;
const WAIT = { timeoutMs: 120_000, pause: () => sleep(100) };
const connect = (address: string) => WireClient.connect(Number(address.split(':')[1]));

/** A member in direct mode that releases a task at once, while its commit is still on the way. */
class HastyMember {
  identity: LentIdentity | undefined;
  tasks: NonNullable<ResponseOf<'StreamsGroupHeartbeat'>['activeTasks']> = [];
  #memberEpoch = 0;
  readonly #memberId = randomUUID();
  readonly #client: WireClient;

  constructor(client: WireClient) {
    this.#client = client;
  }

  /** Returns the number of active tasks. */
  async heartbeat(): Promise<number> {
    const topology = { subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC] }] };
    const join = { topology, rebalanceTimeoutMs: 300_000, processId: this.#memberId };
    const request = this.#client.request('StreamsGroupHeartbeat', 1, {
      ...{ groupId: GROUP_ID, memberId: this.#memberId, memberEpoch: this.#memberEpoch },
      ...{ activeTasks: this.tasks, standbyTasks: [], warmupTasks: [] },
      ...(this.#memberEpoch === 0 && join),
    });
    this.#client.write(withDirectTag(request));
    const [frame = expect.fail('no response')] = await this.#client.take(1);
    const { errorCode, memberEpoch, activeTasks } = decodeResponseFrame(
      'StreamsGroupHeartbeat',
      1,
      frame,
    );
    if (errorCode === ERROR_CODES.NONE) {
      this.#memberEpoch = memberEpoch;
      this.tasks = activeTasks ?? this.tasks;
      const lent = readLentIdentity(frame);
      if (lent !== 'keep') this.identity = lent;
    }
    return this.tasks[0]?.partitions.length ?? 0;
  }
}

/** Returns the results of both kinds of commit. Version 3 is from transaction protocol 1. */
async function commit(broker: WireClient, identity: LentIdentity): Promise<string[]> {
  const transactionalId = GROUP_ID;
  await broker.call('FindCoordinator', 3, { key: transactionalId, keyType: 1 });
  const until = <T extends { errorCode: number }>(call: () => Promise<T>) =>
    waitFor(
      'the transaction coordinator',
      () => call().then((r) => (r.errorCode === 0 ? r : undefined)),
      WAIT,
    );
  const { producerId, producerEpoch } = await until(() =>
    broker.call('InitProducerId', 4, { transactionalId, transactionTimeoutMs: 60_000 }),
  );
  const producer = { transactionalId, producerId, producerEpoch, groupId: GROUP_ID };
  await until(() => broker.call('AddOffsetsToTxn', 3, producer));
  const request: RequestInput<'OffsetCommit'> = {
    groupId: GROUP_ID,
    generationIdOrMemberEpoch: identity.generationId,
    memberId: identity.memberId,
    groupInstanceId: identity.instanceId,
    topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: 1n }] }],
  };
  const responses = [
    await broker.call('OffsetCommit', 8, request),
    await broker.call('TxnOffsetCommit', 3, { ...request, ...producer }),
  ];
  return responses.map(({ topics }) => errorName(topics[0]?.partitions[0]?.errorCode ?? -1));
}

export const LATE_COMMIT: Scenario = {
  id: GROUP_ID,
  title:
    'makes the broker reject a commit that arrives after its task has moved between live members',
  options: {},
  async run(app, gateway) {
    await app.createTopics();
    const addresses = [app.cluster.brokers, gateway.bootstrap, gateway.bootstrap];
    const clients = await Promise.all(addresses.map(connect));
    try {
      const [broker, ...others] = clients as [WireClient, WireClient, WireClient];
      const [first, second] = others.map((client) => new HastyMember(client)) as [
        HastyMember,
        HastyMember,
      ];
      await waitFor('both tasks', async () => (await first.heartbeat()) === 2 || undefined, WAIT);
      const identity = first.identity ?? expect.fail('no identity was lent');
      expect(await commit(broker, identity)).to.deep.equal(['NONE', 'NONE']);
      const move = async () =>
        ((await first.heartbeat()) && (await second.heartbeat())) || undefined;
      await waitFor('a task to move', move, WAIT);
      expect(await commit(broker, identity)).to.deep.equal([
        'FENCED_INSTANCE_ID',
        'FENCED_INSTANCE_ID',
      ]);
    } finally {
      for (const client of clients) client.destroy();
    }
  },
};
