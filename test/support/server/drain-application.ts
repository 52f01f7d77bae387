import { setTimeout } from 'node:timers/promises';
import { GUARANTEE_TAG, STORE_TAG_PREFIX } from '../../../machines/state/reported-stores.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../../src/client/member.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { descriptionWithStores } from '../../description/samples.ts';
import { waitFor } from '../wait-for.ts';

export const END_OFFSET = 1_000_000n;
const TICK_MS = 20;

type Options = {
  readonly groupId?: string;
  readonly taskCount?: number;
  readonly isStatic?: boolean;
  /** The stores of the description that an instance sends on request. Only `store` has a changelog. */
  readonly describedStores?: readonly string[];
  /** The kind of each store that instances report as the Java library does. */
  readonly reportedStores?: Readonly<Record<string, string>>;
};

/**
 * A stateful application on the topic `in`, whose instances send heartbeats in the background and
 * reconnect when they must. Instance `orders-1` has that client id and the process id `p-orders-1`.
 * Its endpoint is `orders-1.test:8080`, and its `group.instance.id`, if static, is `i-orders-1`.
 */
export class DrainApplication {
  /** How far every standby and warm-up is behind. */
  lag = 0n;
  /** The lag of the replicas of single instances, in place of `lag`. */
  readonly lags = new Map<string, bigint>();
  address: HostPort;
  readonly #groupId: string;
  readonly #taskCount: number;
  readonly #isStatic: boolean;
  readonly #stores: Pick<Options, 'describedStores' | 'reportedStores'>;
  readonly #running = new Map<string, { member: ScriptedMember; stop: () => Promise<void> }>();

  constructor(
    address: HostPort,
    { groupId = 'orders', taskCount = 6, isStatic = false, ...stores }: Options = {},
  ) {
    this.#stores = stores;
    this.#isStatic = isStatic;
    this.#taskCount = taskCount;
    this.address = address;
    this.#groupId = groupId;
  }

  /** Starts instances, and waits until the tasks are spread evenly. */
  async start(...names: readonly string[]): Promise<this> {
    await Promise.all(names.map((name) => this.join(name)));
    await this.balanced();
    return this;
  }

  async join(name: string, clientId = name): Promise<void> {
    const options = { clientId: `${clientId}-StreamThread-1-consumer` };
    let connection = await ClientConnection.open(this.address, options);
    const { describedStores, reportedStores } = this.#stores;
    const clientTags = reportedStores && [
      { key: GUARANTEE_TAG, value: 'at_least_once' },
      ...Object.entries(reportedStores).map(([store, value]) => ({
        key: STORE_TAG_PREFIX + store,
        value,
      })),
    ];
    const identity = {
      ...(clientTags && { clientTags }),
      instanceId: this.#isStatic ? `i-${name}-1` : null,
      userEndpoint: { host: `${name}.test`, port: 8080 },
    };
    const link = {
      request: (api, fields) => connection.request(api, { ...fields, ...identity }),
    } as ClientConnection;
    const stateChangelogTopics = [{ name: `${this.#groupId}-store-changelog` }];
    const member = new ScriptedMember(link, {
      groupId: this.#groupId,
      processId: `p-${name}`,
      topology: {
        epoch: 0,
        subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics }],
      },
    });
    const joined = await member.join();
    expectAccepted(joined, `join as ${name}`);
    if (describedStores !== undefined && joined.topologyDescriptionRequired) {
      const response = await connection.request('StreamsGroupTopologyDescriptionUpdate', {
        groupId: this.#groupId,
        memberId: member.memberId,
        topologyEpoch: 0,
        topologyDescription: descriptionWithStores(...describedStores),
      });
      expectAccepted(response, `describe the topology as ${name}`);
    }
    let isRunning = true;
    const run = async () => {
      while (isRunning) {
        await this.#heartbeat(member, this.lags.get(name) ?? this.lag).catch(async () => {
          connection.close();
          connection = await ClientConnection.open(this.address, options).catch(() => connection);
        });
        await setTimeout(TICK_MS);
      }
      await member.leave().catch(() => undefined);
      connection.close();
    };
    const ended = run();
    const stop = () => {
      isRunning = false;
      return ended;
    };
    this.#running.set(name, { member, stop });
  }

  activeCount(name: string): number {
    const tasks = this.#running.get(name)?.member.owned.activeTasks ?? [];
    return tasks.reduce((sum, { partitions }) => sum + partitions.length, 0);
  }

  standbyCount(name: string): number {
    const tasks = this.#running.get(name)?.member.owned.standbyTasks ?? [];
    return tasks.reduce((sum, { partitions }) => sum + partitions.length, 0);
  }

  async balanced(): Promise<void> {
    await waitFor('a balanced group', async () => {
      const counts = [...this.#running.keys()].map((name) => this.activeCount(name));
      const isComplete = counts.reduce((sum, count) => sum + count) === this.#taskCount;
      return (isComplete && Math.max(...counts) - Math.min(...counts) <= 1) || undefined;
    });
  }

  /** Makes instances leave, by default all of them. */
  async stop(names: readonly string[] = [...this.#running.keys()]): Promise<void> {
    await Promise.all(names.map((name) => this.#running.get(name)?.stop()));
    for (const name of names) this.#running.delete(name);
  }

  #heartbeat(member: ScriptedMember, lag: bigint): Promise<unknown> {
    member.applyAssignment();
    const { standbyTasks, warmupTasks } = member.owned;
    const offsets = (offset: bigint) =>
      [...standbyTasks, ...warmupTasks].flatMap(({ subtopologyId, partitions }) =>
        [...partitions].map((partition) => ({ subtopologyId, partition, offset })),
      );
    return member.heartbeat({
      taskOffsets: offsets(END_OFFSET - lag),
      taskEndOffsets: offsets(END_OFFSET),
    });
  }
}
