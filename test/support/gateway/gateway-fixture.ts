import { FakeCluster } from '../fake-kafka/fake-cluster.ts';
import { ManualClock } from '../manual-clock.ts';
import { JOIN, openGateway, type RunningGateway } from './open-gateway.ts';

/** A gateway in front of a fake cluster, with a manual clock. */
export class GatewayFixture {
  readonly clock: ManualClock;
  readonly cluster: FakeCluster;
  /** The instance id of group `g`'s placeholder: hash 103 modulo 50 shards is 3. */
  readonly instanceId = 'headgate-shard-3';
  /** The heartbeat of a member that joins group `g`. */
  readonly join = JOIN;
  #running: RunningGateway;

  private constructor(clock: ManualClock, cluster: FakeCluster, running: RunningGateway) {
    this.clock = clock;
    this.cluster = cluster;
    this.#running = running;
  }

  static async start(): Promise<GatewayFixture> {
    const clock = new ManualClock();
    const cluster = await FakeCluster.open(clock);
    return new GatewayFixture(clock, cluster, await openGateway(cluster, clock));
  }

  get running(): RunningGateway {
    return this.#running;
  }

  /** Replaces the gateway with a new one that has the same groups. */
  async restart(): Promise<RunningGateway> {
    const { groups } = this.#running;
    await this.#running.stop();
    this.#running = await openGateway(this.cluster, this.clock, { groups });
    return this.#running;
  }

  /** Sends a heartbeat on a new connection. */
  async heartbeat(body: object = this.join) {
    const client = await this.running.client(1);
    return client.call('StreamsGroupHeartbeat', 1, body);
  }

  /** Sets the state of group `g` and notifies the gateway. `Dead` deletes the group. */
  setGroupState(state: 'Stable' | 'Empty' | 'Dead'): void {
    const { groups, gateway } = this.running;
    if (state === 'Dead') groups.states.delete('g');
    else groups.states.set('g', state);
    gateway.groupWatcher.groupChanged('g', state);
  }

  async stop(): Promise<void> {
    await this.running.stop();
    await this.cluster.stop();
  }
}

/** Returns the JoinGroup requests that add or replace a member, without their follow-ups. */
export function placeholderJoins(cluster: FakeCluster) {
  return cluster
    .broker(1)
    .requests('JoinGroup')
    .filter(({ memberId }) => memberId === '');
}
