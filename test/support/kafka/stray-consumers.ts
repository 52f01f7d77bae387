import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientConnection } from '../../../src/client/connection.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { encodeConsumerSubscription } from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';

const ASSIGNORS = ['range', 'cooperative-sticky', 'stream'];
/** Far shorter than the time in which a real consumer can fail and be created again. */
const PAUSE_MS = 10;

/** Sends the first requests of classic and KIP-848 consumers that use a streams group's id. */
export class StrayConsumers {
  /** The protocols with which the broker has accepted a join. */
  readonly admitted = new Set<'classic' | 'consumer'>();
  attempts = 0;
  readonly #connection: ClientConnection;
  readonly #groupId: string;
  readonly #topics: readonly string[];

  private constructor(connection: ClientConnection, groupId: string, topics: readonly string[]) {
    this.#connection = connection;
    this.#groupId = groupId;
    this.#topics = topics;
  }

  static async connect(coordinator: HostPort, groupId: string, topics: readonly string[]) {
    const connection = await ClientConnection.open(coordinator, { clientId: 'stray' });
    return new StrayConsumers(connection, groupId, topics);
  }

  /** Joins once with each protocol that the broker has. */
  async join(): Promise<void> {
    const [connection, groupId, topics] = [this.#connection, this.#groupId, this.#topics];
    const metadata = encodeConsumerSubscription({ consumerVersion: 3, topics });
    const classic = await connection.request('JoinGroup', {
      groupId,
      sessionTimeoutMs: 45_000,
      rebalanceTimeoutMs: 300_000,
      protocolType: 'consumer',
      protocols: ASSIGNORS.map((name) => ({ name, metadata })),
    });
    if (classic.errorCode !== ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL) this.admitted.add('classic');
    this.attempts += 1;
    if (!connection.supports('ConsumerGroupHeartbeat')) return;
    const { errorCode } = await connection.request('ConsumerGroupHeartbeat', {
      groupId,
      memberId: randomUUID(),
      memberEpoch: 0,
      rebalanceTimeoutMs: 300_000,
      subscribedTopicNames: topics,
      topicPartitions: [],
    });
    if (errorCode === ERROR_CODES.NONE) this.admitted.add('consumer');
  }

  /** Joins in a loop until `work` has ended. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    let isWorking = true;
    const loop = async () => {
      while (isWorking) await this.join().then(() => sleep(PAUSE_MS));
    };
    const working = work().finally(() => {
      isWorking = false;
    });
    const [result] = await Promise.all([working, loop()]);
    return result;
  }

  close(): void {
    this.#connection.close();
  }
}
