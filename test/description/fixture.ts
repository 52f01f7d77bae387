import { Registry } from 'prom-client';
import type { ApiError } from '../../machines/model/errors.ts';
import type { Profile } from '../../machines/model/profile.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { BuiltInStore } from '../../src/description/built-in-store.ts';
import { DescribingRouter } from '../../src/description/describing-router.ts';
import type { TopologyDescriptionPlugin } from '../../src/description/plugin-api.d.ts';
import { descriptionMetrics, type PluginOperation } from '../../src/observe/description-metrics.ts';
import type { DescriptionPush } from '../../src/server/description-service.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { FakeTopics, Harness, joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { subtopology } from '../support/machines/topology-samples.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { sampleDescription } from './samples.ts';

export const TIMEOUT_MS = 5_000;
export const CLEANUP_MS = 600_000;
export const SESSION_MS = 24 * 3_600_000;

type Interceptor = (proceed: () => Promise<unknown>, groupId: string) => unknown;

/** Real shards with a plugin whose calls a test can intercept. Methods default to group `g`. */
export class DescriptionFixture {
  readonly store = new BuiltInStore(new MemoryKeyValues(), new ManualClock(), 3);
  readonly log = new FaultyLog(new MemoryLog());
  readonly registry = new Registry();
  readonly calls: string[] = [];
  intercept: Partial<Record<PluginOperation, Interceptor>> = {};
  settings: Partial<GroupSettings> = {};
  harness!: Harness;
  router!: DescribingRouter;
  readonly #metrics = descriptionMetrics(this.registry);
  readonly #topics = new FakeTopics();
  readonly #plugin: TopologyDescriptionPlugin = {
    setTopology: (id, ...args) => this.#call('set', id, () => this.store.setTopology(id, ...args)),
    getTopology: (id, epoch) => this.#call('get', id, () => this.store.getTopology(id, epoch)),
    deleteTopology: (id) => this.#call('delete', id, () => this.store.deleteTopology(id)),
  };

  /** Loads the log. Any previous shards stop as in a crash, because their clock is abandoned. */
  async start(plugin = this.#plugin, profile: Profile = 'kip'): Promise<this> {
    this.#topics.set('in', 1);
    this.intercept = {};
    this.harness = await new Harness({
      profile,
      recordLog: this.log,
      topics: this.#topics,
      compute: assignDirectly,
      coordinator: { storesDescriptions: true },
      settings: { sessionTimeoutMs: SESSION_MS, ...this.settings },
    }).start();
    const { shards, routerOptions, clock, log } = this.harness;
    this.router = new DescribingRouter(shards, routerOptions, {
      plugin,
      clock,
      log,
      metrics: this.#metrics,
      timeoutMs: TIMEOUT_MS,
      bytesMax: 2_000,
    });
    this.router.startCleanup(CLEANUP_MS);
    return this;
  }

  advance(ms: number): Promise<void> {
    return this.harness.clock.advance(ms);
  }

  /** Returns whether the member is asked for a description. */
  async join(
    memberId: string,
    { groupId = 'g', epoch = 0, topic = 'in', instanceId = null as string | null } = {},
  ): Promise<boolean> {
    const topology = { epoch, subtopologies: [subtopology('0', { sourceTopics: [topic] })] };
    return this.#send({ ...joinHeartbeat(groupId, memberId, topology), instanceId });
  }

  isAsked(memberId: string, apiVersion = 1): Promise<boolean> {
    const epoch = this.router.view('g')?.group.members.get(memberId)?.memberEpoch ?? 1;
    return this.#send(idleHeartbeat('g', memberId, epoch), { ...someClient, apiVersion });
  }

  leave(memberId: string, groupId = 'g'): Promise<boolean> {
    return this.#send(idleHeartbeat(groupId, memberId, -1));
  }

  leaveTemporarily(memberId: string, instanceId: string): Promise<boolean> {
    return this.#send({ ...idleHeartbeat('g', memberId, -2), instanceId });
  }

  /** Pushes as member A, lets `waitMs` pass and returns the error name. */
  async push(change: Partial<DescriptionPush> = {}, waitMs = 0): Promise<string> {
    const request = {
      groupId: 'g',
      memberId: 'A',
      topologyEpoch: 0,
      topologyDescription: sampleDescription(),
      ...change,
    };
    const result = this.router.descriptions.push(request).then(
      () => 'NONE',
      ({ error }: ApiError) => error,
    );
    await this.advance(waitMs);
    return this.harness.settle(result);
  }

  async createEmptyGroup(groupId = 'g'): Promise<void> {
    await this.join('A', { groupId });
    await this.push({ groupId });
    await this.leave('A', groupId);
  }

  async status(topologyEpoch = 0): Promise<string> {
    return (await this.harness.settle(this.router.descriptions.lookUp('g', topologyEpoch))).status;
  }

  async delete(...groupIds: string[]): Promise<string[]> {
    return (await this.harness.settle(this.router.delete(groupIds))).map(({ error }) => error);
  }

  /** Holds the next call of an operation, and returns a function that lets it proceed. */
  hold(operation: PluginOperation): () => Promise<void> {
    let release = () => {};
    this.intercept[operation] = (proceed) => {
      this.intercept = {};
      return new Promise<void>((resolve) => {
        release = resolve;
      }).then(proceed);
    };
    return () => {
      release();
      return this.advance(0);
    };
  }

  async #send(...args: Parameters<Harness['heartbeat']>): Promise<boolean> {
    const { error, topologyDescriptionRequired } = await this.harness.heartbeat(...args);
    if (error !== 'NONE') throw new Error(`The heartbeat failed with ${error}`);
    return topologyDescriptionRequired;
  }

  #call<T>(operation: PluginOperation, groupId: string, proceed: () => Promise<T>): Promise<T> {
    this.calls.push(`${operation} ${groupId}`);
    return (this.intercept[operation] ?? proceed)(proceed, groupId) as Promise<T>;
  }
}
