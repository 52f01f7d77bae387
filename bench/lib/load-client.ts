import { setTimeout as sleep } from 'node:timers/promises';
import { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, type MemberOptions, ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';

export const MAX_CONNECTIONS = 20;
/** A `ClientConnection` allows 1,000 requests in flight. */
export const MAX_IN_FLIGHT = MAX_CONNECTIONS * 1_000;
/** All members send their join requests at once, so each needs one in-flight request. */
export const MAX_MEMBERS = MAX_IN_FLIGHT;
export const SOURCE_TOPIC = 'in';

const MAX_RECONCILE_ROUNDS = 100;
const STABLE_TIMEOUT_MS = 120_000;
const POLL_INTERVAL_MS = 10;

/** The connections that simulated members share. They close when the server exits. */
export class LoadClient {
  readonly #connections: readonly ClientConnection[];

  private constructor(connections: readonly ClientConnection[]) {
    this.#connections = connections;
  }

  static async connect(address: HostPort, connections = MAX_CONNECTIONS): Promise<LoadClient> {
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

  /** Joins the members and reconciles them until the server reports that all groups are stable. */
  async joinAndWaitUntilStable(members: readonly ScriptedMember[]): Promise<void> {
    await joinAndReconcile(members);
    const deadlineMs = performance.now() + STABLE_TIMEOUT_MS;
    while (!(await this.#areGroupsStable())) {
      if (performance.now() > deadlineMs) {
        throw new Error(`The groups did not become stable within ${STABLE_TIMEOUT_MS} ms`);
      }
      await sleep(POLL_INTERVAL_MS);
      await reconcile(members);
    }
  }

  async #areGroupsStable(): Promise<boolean> {
    const { errorCode, groups } = await this.#connection(0).request('ListGroups', {
      statesFilter: ['NotReady', 'Assigning', 'Reconciling'],
    });
    return errorCode === 0 && groups.length === 0;
  }

  #connection(index: number): ClientConnection {
    return this.#connections[index % this.#connections.length] as ClientConnection;
  }
}

/**
 * Joins the members and acknowledges their assignments until the responses stop changing. The
 * server may still be computing an assignment, because heartbeat responses do not reveal that.
 */
export async function joinAndReconcile(members: readonly ScriptedMember[]): Promise<void> {
  for (const response of await Promise.all(members.map((member) => member.join()))) {
    expectAccepted(response, 'join a group');
  }
  await reconcile(members);
}

async function reconcile(members: readonly ScriptedMember[]): Promise<void> {
  for (let round = 0; round < MAX_RECONCILE_ROUNDS; round++) {
    const epochs = members.map(({ memberEpoch }) => memberEpoch);
    for (const response of await Promise.all(members.map((member) => member.acknowledge()))) {
      expectAccepted(response, 'acknowledge an assignment');
    }
    const isUnchanged = members.every(
      (member, index) => member.memberEpoch === epochs[index] && member.assigned === member.owned,
    );
    if (isUnchanged) return;
  }
  throw new Error(`The assignments still changed after ${MAX_RECONCILE_ROUNDS} heartbeats`);
}
