/** Starts and stops the instances of a life on named disks, and observes what they do with their copies. */

import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { RoundApplication } from '../../interop/lost-state/round-application.ts';
import type { Site } from '../../interop/lost-state/site.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import type { Application, Disk, Life, Mode } from './life.ts';

/** How long the changelogs and the topics of the tables keep a tombstone. Kafka's default is a day. */
export const TOMBSTONE_RETENTION_MS = 16_000;
export const EXPIRING = {
  'delete.retention.ms': TOMBSTONE_RETENTION_MS,
  'segment.ms': 2_000,
  'min.cleanable.dirty.ratio': 0.001,
};
/** An instance can wait for two sessions, as when it replaces a static member during a rebalance. */
const START_TIMEOUT_MS = 150_000;
const REFUSAL = /( ERROR |the following statuses).*"headgate groups (accept-loss|reset-offsets) /;

export class Instances {
  /** The driver for the present coordinator. */
  app: RoundApplication;
  /** The disks of the instances that run, or that will start. The longest-running one is first. */
  readonly disks: string[] = [];
  topologyEpoch = 0;
  readonly #life: Life;
  readonly #site: Site;
  readonly #allDisks: string[] = [];
  /** The disks that have been put aside, with the latest one last. */
  readonly #oldDisks: string[] = [];
  readonly #jvms: Set<LoadClient>;
  readonly #startedAtMs = new Map<string, number>();
  #startFailures: string[] = [];
  #failuresSinceMs = 0;
  readonly #logStarts = new Map<LoadClient, number>();

  constructor(id: string, life: Life, site: Site, mode: Mode) {
    this.#life = life;
    this.#site = site;
    this.#jvms = new Set([site.cluster.client]);
    this.app = new RoundApplication(id, site, { mode, guarantee: life.guarantee });
    while (this.disks.length < life.instances) this.disks.push(this.takeDisk('empty'));
  }

  get areRunning(): boolean {
    return this.app.instances.length > 0;
  }

  get lookupTopic(): string {
    return `${this.app.id}-lookup`;
  }

  /** The instances must have stopped. */
  switchTo(mode: Mode): void {
    const { guarantee } = this.#life;
    this.app = new RoundApplication(this.app.id, this.#site, { mode, guarantee });
  }

  takeDisk(kind: Exclude<Disk, 'kept'>): string {
    const old = kind === 'old' ? this.#oldDisks.pop() : undefined;
    if (old !== undefined) return old;
    const disk = `d${this.#allDisks.length + 10}`;
    this.#allDisks.push(disk);
    return disk;
  }

  putAside(disk: string): void {
    this.disks.splice(this.disks.indexOf(disk), 1);
    this.#oldDisks.push(disk);
  }

  emptyDisks(): void {
    this.app.deleteLocalState(...this.#allDisks);
  }

  /** @param isKillable Gives the instance a JVM of its own. */
  async start(disk: string, application: Application, isKillable: boolean): Promise<void> {
    const { standbys, isStatic } = this.#life;
    const config = {
      ...Object.fromEntries(Object.entries(EXPIRING).map(([key, v]) => [`topic.${key}`, v])),
      'num.standby.replicas': standbys,
      'topology.epoch': this.topologyEpoch,
      'topology.optimization': application.isOptimized ? 'reuse.ktable.source.topics' : 'none',
    };
    const identity = isStatic ? { instanceId: disk } : {};
    const options = { shape: 'life', life: application, lookup: this.lookupTopic, config };
    this.#startedAtMs.set(disk, Date.now());
    const starting = isKillable
      ? this.app.startKillable(disk, { ...options, ...identity })
      : this.app.start(disk, { ...options, ...identity });
    this.#jvms.add(this.app.jvmOf(disk));
    await starting.catch((error: unknown) => this.#startFailures.push(errorMessage(error)));
  }

  /** Closes an instance as its shutdown hook would. */
  async close(disk: string): Promise<void> {
    const jvm = this.app.jvmOf(disk);
    if (jvm !== this.#site.cluster.client)
      await jvm.call('closeApp', { name: `${this.app.id}-${disk}` });
    await this.app.close(disk);
  }

  kill(disk: string): Promise<void> {
    if (this.app.jvmOf(disk) === this.#site.cluster.client)
      throw new Error(`The instance ${disk} has no JVM of its own.`);
    return this.app.close(disk);
  }

  /** Waits until the coordinator, and then the broker, has no member of the group. */
  async waitUntilEmpty(bootstrap = this.#coordinator): Promise<void> {
    await this.app.waitFor('no members', async () => {
      const groups = await this.#site.cluster.client.call('groups', { bootstrap });
      const state = (groups as Record<string, { state: string }>)[this.app.id]?.state;
      return state === undefined || state === 'Empty' || (await sleep(1_000));
    });
  }

  get #coordinator(): string {
    return this.app.isOnHeadgate ? this.#site.coordinator.bootstrap : this.#site.cluster.brokers;
  }

  /** Waits until all instances run and no task is about to move, or one fails. The judge finds a stall. */
  async settle(): Promise<void> {
    const deadlineMs = Date.now() + START_TIMEOUT_MS;
    const isRunning = (disk: string) =>
      this.events('state', this.#startedAtMs.get(disk)).findLast((line) => line.disk === disk)
        ?.state === 'RUNNING';
    const isOver = () => this.failures().length > 0 || Date.now() > deadlineMs;
    while (!isOver() && !this.app.instances.every(isRunning)) await sleep(250);
    if (isOver() || !this.app.isOnHeadgate) return;
    await this.app.group(
      'a stable group',
      ({ state, pending }) => isOver() || (state === 'Stable' && pending.staged.length === 0),
    );
  }

  /** Returns the events of `StreamsApp.java` since a time, in order. */
  events(event: string, sinceMs = 0) {
    const prefix = `${this.app.id}-`;
    return [...this.#jvms]
      .flatMap(({ lines }) => lines.filter((line) => line.event === event))
      .filter(({ at = 0, clientId }) => at >= sinceMs && clientId?.startsWith(prefix))
      .map((line) => ({ ...line, disk: line.clientId?.slice(prefix.length) ?? '' }))
      .sort((a, b) => (a.at ?? 0) - (b.at ?? 0));
  }

  /** Returns the lines that the instances have logged since {@link forgetFailures}. */
  log(): readonly string[] {
    return [...this.#jvms].flatMap((jvm) =>
      jvm.log.slice(this.#logStarts.get(jvm)).filter((line) => line.includes(`${this.app.id}-`)),
    );
  }

  /** Whether the library has logged since {@link forgetFailures} that it discards a disk's copy of a partition, or of `global`. */
  hasDiscarded(disk: string, task: string): boolean {
    const line = new RegExp(`-${disk}/[^/]+/(\\d+_)?${task} is discarded and restored`);
    return this.log().some((text) => line.test(text));
  }

  /** Returns what has ended a thread or a start. A thread that is blocked in a commit only logs its refusal. */
  failures(): readonly string[] {
    return [
      ...this.#startFailures,
      ...this.events('uncaught', this.#failuresSinceMs).map(({ error = '' }) => error),
      ...this.log().filter((line) => REFUSAL.test(line)),
    ];
  }

  forgetFailures(): void {
    this.#startFailures = [];
    this.#failuresSinceMs = Date.now();
    for (const jvm of this.#jvms) this.#logStarts.set(jvm, jvm.log.length);
  }

  /** Kills the instances' own JVMs, and returns their logs. */
  async destroy(): Promise<readonly string[]> {
    const own = [...this.#jvms].filter((jvm) => jvm !== this.#site.cluster.client);
    await Promise.all(own.map((jvm) => jvm.kill()));
    await Promise.allSettled(this.app.instances.map((disk) => this.app.close(disk)));
    return own.flatMap(({ log }) => log);
  }
}
