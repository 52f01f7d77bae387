import { shardOf } from '../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../src/admin/api/types.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../../src/client/member.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import type { ClientSecurity } from '../../../src/security/client/client-security.ts';
import { FakeCluster } from '../fake-kafka/fake-cluster.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { fetchWithToken } from '../security/admin-token.ts';
import {
  type InProcessServer,
  type Settings,
  startInProcess,
} from '../server/in-process-server.ts';
import { waitFor } from '../wait-for.ts';

export type TestInstance = InProcessServer & {
  /** Returns the JSON body of an admin route. */
  get<T>(path: string): Promise<T>;
};

/** Complete in-process instances with `store=kafka`, on two fake brokers that have topic `in`. */
export class FakeDeployment {
  readonly cluster: FakeCluster;
  readonly settings: Settings;
  readonly log = new RecordingLogger();
  readonly #instances = new Set<TestInstance>();
  readonly #connections: ClientConnection[] = [];

  private constructor(cluster: FakeCluster, settings: Settings) {
    this.cluster = cluster;
    this.settings = {
      store: 'kafka',
      'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      ...settings,
    };
  }

  static async open(settings: Settings = {}): Promise<FakeDeployment> {
    const cluster = await FakeCluster.open(systemClock, 2);
    cluster.setTopic('in', 2);
    return new FakeDeployment(cluster, settings);
  }

  async start(
    settings: Settings = {},
    dependencies: Partial<Parameters<typeof startInProcess>[1]> = {},
  ): Promise<TestInstance> {
    const running = await startInProcess(
      { ...this.settings, ...settings },
      { log: this.log, processMetrics: false, ...dependencies },
    );
    const instance: TestInstance = {
      ...running,
      get: async <T>(path: string) =>
        (await (await fetchWithToken(running.adminUrl + path)).json()) as T,
      stop: () => {
        this.#instances.delete(instance);
        return running.stop();
      },
    };
    this.#instances.add(instance);
    return instance;
  }

  /** Waits until every instance with an admin port sees `count` instances serving all shards. */
  async balanced(count = this.#instances.size): Promise<void> {
    for (const instance of this.#instances) {
      if (instance.adminAddress === undefined) continue;
      await waitFor(`${count} instances to share the shards`, async () => {
        const { instances, shards } = await instance.get<InstancesResponse>('/instances');
        const owners = instances.filter((other) => other.shards.length > 0);
        return (
          (owners.length === count && shards.every(({ state }) => state === 'active')) || undefined
        );
      });
    }
  }

  async connect(address: HostPort, security?: ClientSecurity): Promise<ClientConnection> {
    const connection = await ClientConnection.open(address, {
      clientId: 'app',
      ...(security && { security }),
    });
    this.#connections.push(connection);
    return connection;
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.close();
    await Promise.all([...this.#instances].map((instance) => instance.stop()));
    await this.cluster.stop();
  }
}

/** Returns a group id that starts with `prefix` and whose shard the instance serves. */
export function groupOn({ coordinator }: TestInstance, prefix: string): string {
  const shards = coordinator.shards();
  const ids = Array.from({ length: 1_000 }, (_, index) => `${prefix}-${index}`);
  const id = ids.find((candidate) => shards[shardOf(candidate, shards.length)]?.state === 'active');
  if (id === undefined) throw new Error('The instance serves no shard');
  return id;
}

export async function joinMember(
  connection: ClientConnection,
  groupId: string,
): Promise<ScriptedMember> {
  const member = new ScriptedMember(connection, { groupId, topics: ['in'] });
  expectAccepted(await member.join(), `join ${groupId}`);
  return member;
}
