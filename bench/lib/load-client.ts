import { type BrokerAddress, ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, type MemberOptions, ScriptedMember } from '../../src/client/member.ts';

/** Limits the simulated members, so that the benchmark and its server fit in the default heap. */
export const MAX_MEMBERS = 100_000;
export const MAX_CONNECTIONS = 20;
export const SOURCE_TOPIC = 'in';

const MAX_RECONCILE_ROUNDS = 100;

/** The connections that simulated members share. They close when the server exits. */
export class LoadClient {
  readonly #connections: readonly ClientConnection[];

  private constructor(connections: readonly ClientConnection[]) {
    this.#connections = connections;
  }

  static async connect(address: BrokerAddress, connections = MAX_CONNECTIONS): Promise<LoadClient> {
    const open = () => ClientConnection.open(address, { clientId: 'bench' });
    return new LoadClient(await Promise.all(Array.from({ length: connections }, open)));
  }

  async createSourceTopic(partitions: number): Promise<void> {
    const { topics } = await this.#connection(0).request('CreateTopics', {
      topics: [{ name: SOURCE_TOPIC, numPartitions: partitions, replicationFactor: 1 }],
      timeoutMs: 5_000,
    });
    const failure = topics.find(({ errorCode }) => errorCode !== 0);
    if (failure) throw new Error(`Cannot create the source topic: ${failure.errorMessage}`);
  }

  /** Creates a member on the connection that `index` selects, round-robin. */
  createMember(index: number, options: MemberOptions): ScriptedMember {
    return new ScriptedMember(this.#connection(index), options);
  }

  #connection(index: number): ClientConnection {
    return this.#connections[index % this.#connections.length] as ClientConnection;
  }
}

/** Joins all members and acknowledges their assignments until their groups are stable. */
export async function joinAndReconcile(members: readonly ScriptedMember[]): Promise<void> {
  for (const response of await Promise.all(members.map((member) => member.join()))) {
    expectAccepted(response, 'join a group');
  }
  for (let round = 0; round < MAX_RECONCILE_ROUNDS; round++) {
    const epochs = members.map(({ memberEpoch }) => memberEpoch);
    for (const response of await Promise.all(members.map((member) => member.acknowledge()))) {
      expectAccepted(response, 'acknowledge an assignment');
    }
    const isStable = members.every(
      (member, index) => member.memberEpoch === epochs[index] && member.assigned === member.owned,
    );
    if (isStable) return;
  }
  throw new Error(`The groups were not stable after ${MAX_RECONCILE_ROUNDS} rounds of heartbeats`);
}
