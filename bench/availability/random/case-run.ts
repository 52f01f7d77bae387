import { EventEmitter, once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GroupStateResponse } from '../../../src/admin/views.ts';
import { directProperties } from '../../../test/support/direct/java-library.ts';
import { ambientEnvironment } from '../../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../../test/support/kafka/java-program.ts';
import { ADMIN_TOKEN, fetchWithToken } from '../../../test/support/security/admin-token.ts';
import { OPTIONAL_STANDBY, SHORT_HEARTBEATS, TAKEOVER_TIMEOUT } from '../case.ts';
import type { Host } from '../host.ts';
import type { Testbed } from '../testbed.ts';
import {
  type ApplicationCase,
  commitIntervalMs,
  GRACE_TICKS,
  isDeferred,
  type NamedStore,
  namedStores,
  type Operation,
  SHORT_POLL_INTERVAL_MS,
  TICK_MS,
  tasksOf,
} from './application-case.ts';
import { compareResults } from './deferred-results.ts';
import { GroupView } from './group-view.ts';
import { streamsOf } from './judge.ts';
import { STALL_MS } from './limits.ts';
import { formatObservation, isActivity, type Observation, type Revocation } from './observation.ts';

/** One and a half times the default acceptable lag. */
const LARGE_RECORDS = 15_000;
/** The records per second that a thread may restore. The limit stands in for larger state. */
export const RESTORE_RATES = { setup: 10_000_000, operations: 6000 };
const DOWNTIME_MS = 3000;
/** A group has settled if nothing has happened for longer than a heartbeat interval. */
const QUIET_MS = 7000;
const DRAIN_REQUEST_TIMEOUT_MS = 5000;
/** This exceeds every commit interval under exactly-once. */
const HOLD_TIMEOUT_MS = 6000;
/** The member leaves at its poll timeout, and another one has time to take its tasks. */
const BLOCK_MS = SHORT_POLL_INTERVAL_MS + 10_000;
const WAIT_MS_MAX = 600_000;
/** Closing an instance can take the longest outage, and then a few timeouts of the client. */
const COMMAND_MS_MAX = 240_000;

export type Addresses = { readonly brokers: string; readonly headgate: string };

/** Decides in which JVM an instance runs, and through which addresses it connects. */
export type Hosting = {
  placeOf(
    spec: ApplicationCase,
    instance: string,
  ): { readonly host: Host; readonly addresses: Addresses };
};

/** What the cases of a batch share. */
export type Environment = {
  readonly testbed: Testbed;
  readonly bootstrap: string;
  /** The admin address of a Headgate instance that does not fail. */
  readonly admin: string;
  readonly mainFile: string;
  /** The security settings of the applications. */
  readonly security: Readonly<Record<string, string>>;
  /** Without it, a case chooses its JVMs itself. */
  readonly hosting?: Hosting | undefined;
};

/** Runs one application, applies its operations, and collects its observations. */
export class CaseRun {
  readonly spec: ApplicationCase;
  readonly observations: Observation[] = [];
  readonly view: GroupView;
  readonly #revocations = new EventEmitter();
  readonly #environment: Environment;
  readonly #outputPartition: number;
  #starts = 0;
  #topologyEpoch = 0;
  /** The input begins with a backlog of this many records, so that windows close from the start. */
  readonly #backlog: number;
  /** The timestamp of the first input record. */
  readonly #startedAt: number;
  /** An instance that will be killed or frozen has a JVM of its own until it is killed. */
  readonly #victims = new Map<string, Host>();
  /** The instance of each kill or freeze that is still to come. */
  readonly #kills: string[];
  /** The highest input offset in each output stream of each task. */
  readonly #offsets = new Map<string, number>();
  /** The drains, restarts and faults in progress. */
  readonly #pending = new Set<string>();
  #error: unknown;
  #isOver = false;

  constructor(spec: ApplicationCase, outputPartition: number, environment: Environment) {
    this.spec = spec;
    this.#outputPartition = outputPartition;
    this.#environment = environment;
    this.view = new GroupView(spec);
    this.#backlog = this.#hasDeferredOperators ? GRACE_TICKS : 0;
    this.#startedAt = Date.now() - this.#backlog * TICK_MS;
    const kills = spec.rounds
      .flat()
      .filter(({ kind }) => kind.startsWith('kill') || kind === 'freeze');
    this.#kills = kills.map(({ instance }) => instance);
    this.log(JSON.stringify(spec));
  }

  /** Adds a line to the timeline, which is written at once so that it survives an interruption. */
  log(line: string): void {
    appendFileSync(this.#environment.testbed.logFile(`${this.spec.id}-timeline`), `${line}\n`);
  }

  record(observation: Observation): void {
    if (this.#isOver) return;
    this.observations.push(observation);
    this.view.apply(observation);
    if (isActivity(observation) || observation.type === 'membership')
      this.log(formatObservation(observation));
    if (observation.type === 'revocation' && observation.tasks.length > 0)
      this.#revocations.emit('revocation', observation);
    if (observation.type !== 'output') return;
    const key = `${observation.task} ${observation.stream}`;
    this.#offsets.set(key, Math.max(this.#offsets.get(key) ?? 0, observation.offset));
  }

  /** Resolves with the next revocation of active tasks, or with undefined once the signal is aborted. */
  async nextRevocation(signal: AbortSignal): Promise<Revocation | undefined> {
    const [revocation] = await once(this.#revocations, 'revocation', { signal }).catch(() => []);
    return revocation;
  }

  /** Creates the topics and their history, and waits until the first instances have settled. */
  async setUp(): Promise<void> {
    const { id, partitions, standbys, instances } = this.spec;
    const host = this.#environment.testbed.host();
    for (const instance of new Set(this.#kills)) this.#isolate(instance);
    const topics = this.spec.subtopologies.map((_, index) => `${id}-input${index}`);
    const stores = namedStores(this.spec).flat();
    // The judge lets these counts restart, so they are caches, which must not prevent a drain.
    const caches = stores.filter(({ kind }) => kind === 'unlogged').map(({ name }) => name);
    const config = {
      'streams.num.standby.replicas': standbys,
      ...(caches.length > 0 && { 'streams.movable.stores': caches.join(',') }),
      ...(this.spec.hasShortHeartbeats && SHORT_HEARTBEATS),
      ...(this.spec.hasTakeoverTimeout && TAKEOVER_TIMEOUT),
      ...(this.spec.isStandbyOptional && OPTIONAL_STANDBY),
    };
    await Promise.all([
      ...topics.map((name) => host.call('topic', { name, partitions })),
      ...stores.map((store) => this.#createHistory(store)),
      host.call('groupConfig', { name: id, bootstrap: this.#coordinator, config }),
      this.#throttle(RESTORE_RATES.setup),
    ]);
    const timing = { startedAt: this.#startedAt, tickMs: TICK_MS, backlog: this.#backlog };
    await host.call('feed', { name: id, topics, partitions, ...timing });
    await Promise.all(instances.map((instance) => this.startInstance(instance)));
    // A task has no output until it has processed the history of its source tables.
    await this.#awaitOutput();
    // Until the first commit, any fault replays the whole input, which would repair every loss.
    if (this.#hasDeferredOperators)
      this.#continueWith('the first commit', () => sleep(commitIntervalMs(this.spec)));
    await this.#settle();
    for (const store of stores.filter(({ history }) => history === 'expired'))
      await host.call('expire', { name: this.#changelogOf(store), partitions });
    await this.#throttle(RESTORE_RATES.operations);
  }

  /** Runs a slice of the rounds, and then waits until every output stream has caught up. */
  async operate(headgateFault: Promise<void>, firstRound: number, end?: number): Promise<void> {
    this.#continueWith('the fault of Headgate', () => headgateFault);
    for (const round of this.spec.rounds.slice(firstRound, end)) {
      for (const operation of round) {
        await sleep(operation.afterS * 1000);
        await this.#apply(operation);
      }
      await this.#settle();
    }
    if (this.spec.updatesTopology && end === undefined) await this.#updateTopology();
    await this.#awaitOutput();
    if (this.#hasDeferredOperators && end === undefined) await this.#closeWindows();
  }

  /** Ends the observations, and frees the CPU for other cases. */
  async tearDown(): Promise<void> {
    this.#isOver = true;
    const host = this.#environment.testbed.host();
    for (const victim of this.#victims.values()) victim.kill();
    this.#victims.clear();
    await Promise.allSettled([
      host.call('stopTrickle', { name: this.spec.id }),
      ...this.view.instances.map(async (name) =>
        this.#call('leave', name.slice(this.spec.id.length + 1)),
      ),
    ]);
  }

  async #createHistory(store: NamedStore): Promise<void> {
    const { kind, history } = store;
    const host = this.#environment.testbed.host();
    const partitions = kind === 'globalTable' ? 1 : this.spec.partitions;
    const create = async (name: string, policy: string, records: number, hasInputKeys: boolean) => {
      await host.call('topic', { name, partitions, config: { 'cleanup.policy': policy } });
      const startedAt = this.#startedAt;
      await host.call('fill', { name, partitions, kind, records, hasInputKeys, startedAt });
    };
    const records = history === 'small' ? 0 : LARGE_RECORDS;
    const source = `${this.spec.id}-${store.name}`;
    if (kind === 'sourceTable' || kind === 'globalTable' || kind === 'foreignKeyJoin')
      return create(source, 'compact', records, true);
    if (kind === 'join') await create(source, 'delete', 0, history !== 'expired');
    const policy = { keyValue: 'compact', join: 'delete' }[kind as string] ?? 'compact,delete';
    if (records > 0) await create(this.#changelogOf(store), policy, records, false);
  }

  #changelogOf({ name, kind }: NamedStore): string {
    return `${this.spec.id}-${name}${kind === 'join' ? '-other-join-store' : ''}-changelog`;
  }

  #isolate(instance: string): Host {
    const { id, clientVersion } = this.spec;
    const name = `${id}-${instance}-${this.#kills.length}`;
    const host = this.#environment.testbed.host(name, clientVersion);
    this.#victims.set(instance, host);
    return host;
  }

  async #throttle(rate: number): Promise<void> {
    const hosts = [this.#sharedHost, ...this.#victims.values()];
    await Promise.all(hosts.map((host) => host.call('throttle', { name: this.spec.id, rate })));
  }

  /** Returns as soon as the next operation may begin. */
  async #apply({ kind, instance, lengthMs = 0 }: Operation): Promise<void> {
    const startLater = async () => {
      await sleep(DOWNTIME_MS);
      await this.startInstance(instance);
    };
    if (kind === 'scaleOut') await this.startInstance(instance);
    else if (kind === 'kill' || kind === 'killAndRestart') {
      const victim = this.#victims.get(instance);
      // An instance that is not processing has no transaction, and is killed all the same.
      if (victim !== undefined && this.spec.killsInTransaction)
        await this.#call('holdCommits', instance, { timeoutMs: HOLD_TIMEOUT_MS }).then(
          () => this.log(`${instance} is inside a transaction`),
          () => this.log(`${instance} has begun no commit`),
        );
      victim?.kill();
      this.#victims.delete(instance);
      this.#note('kill', instance);
      // The JVM holds the lock of its state directory until it has exited.
      await victim?.exited;
      this.#kills.shift();
      if (this.#kills.includes(instance)) {
        const rate = RESTORE_RATES.operations;
        await this.#isolate(instance).call('throttle', { name: this.spec.id, rate });
      }
      if (kind === 'killAndRestart') this.#continueWith(`the restart of ${instance}`, startLater);
    } else if (kind === 'freeze') {
      const victim = this.#victims.get(instance);
      victim?.freeze();
      this.record({
        type: 'freeze',
        at: Date.now(),
        name: `${this.spec.id}-${instance}`,
        lengthMs,
      });
      this.#kills.shift();
      this.#continueWith(`the freeze of ${instance}`, async () => {
        await sleep(lengthMs);
        victim?.resume();
      });
    } else if (kind === 'stop') await this.#stop(instance);
    else if (kind === 'restart') {
      await this.#stop(instance);
      this.#continueWith(`the restart of ${instance}`, startLater);
    } else if (kind === 'drainAndStop' || kind === 'drainAndRestart') {
      this.#continueWith(`the drain of ${instance}`, async () => {
        await this.drain(instance);
        await this.#stop(instance);
        if (kind === 'drainAndRestart') await startLater();
      });
    } else if (kind === 'replaceThread' || kind === 'pollTimeout') {
      // A thread fails or blocks at its next record, which must not be in a later round.
      if (this.view.tasksOn(`${this.spec.id}-${instance}`).length === 0) return;
      await this.#call(kind, instance, { blockMs: BLOCK_MS });
      if (kind === 'pollTimeout')
        this.#continueWith(`the block of ${instance}`, () => sleep(BLOCK_MS));
    } else {
      if (kind === 'removeThread') this.#note(kind, instance);
      await this.#call(kind, instance);
    }
  }

  /** Stale members get no new standbys, so the group settles only after the last restart. */
  async #updateTopology(): Promise<void> {
    const { id, partitions } = this.spec;
    const { testbed, admin } = this.#environment;
    await testbed.host().call('topic', { name: `${id}-added`, partitions });
    this.log('The topology update begins');
    this.#topologyEpoch = 1;
    const names = this.view.instances;
    for (const name of names) {
      const instance = name.slice(id.length + 1);
      if (names.length > 1) await this.drain(instance);
      await this.#stop(instance);
      await sleep(DOWNTIME_MS);
      await this.startInstance(instance);
      await this.#waitUntil('The update did not join', () => this.view.findAbsentThreads(name));
    }
    await this.#settle();
    const response = await fetchWithToken(`http://${admin}/groups/${id}/state`);
    const { members } = (await response.json()) as GroupStateResponse;
    if (members.some(({ topologyEpoch }) => topologyEpoch !== this.#topologyEpoch))
      throw new Error('A member is still stale after the topology update.');
  }

  #continueWith(description: string, work: () => Promise<void>): void {
    this.#pending.add(description);
    work().then(
      () => this.#pending.delete(description),
      (error: unknown) => {
        this.#error ??= error;
      },
    );
  }

  async startInstance(instance: string): Promise<void> {
    if (this.#isOver) return;
    const { id, threads, exactlyOnce, isStatic, mode, timeouts, skipsFailedWrites } = this.spec;
    const { testbed, bootstrap, security, hosting } = this.#environment;
    const { brokers = testbed.broker, headgate = bootstrap } =
      hosting?.placeOf(this.spec, instance).addresses ?? {};
    const isDirect = mode === 'direct' || (mode === 'mixed' && this.#starts++ % 2 === 0);
    const name = `${id}-${instance}`;
    const config = {
      'application.id': id,
      'client.id': name,
      'bootstrap.servers': mode === 'kafka' ? brokers : headgate,
      ...security,
      ...(isDirect && directProperties(brokers, headgate)),
      ...(this.#topologyEpoch > 0 && { 'topology.epoch': this.#topologyEpoch }),
      'group.protocol': 'streams',
      'state.dir': join(testbed.dataDir, name),
      'num.stream.threads': threads,
      'default.key.serde': 'org.apache.kafka.common.serialization.Serdes$StringSerde',
      'default.value.serde': 'org.apache.kafka.common.serialization.Serdes$StringSerde',
      'topology.optimization': 'reuse.ktable.source.topics',
      ...(!this.spec.hasCache && { 'statestore.cache.max.bytes': 0 }),
      // These settings save CPU, so that many applications can run at once.
      'poll.ms': 250,
      'metric.reporters': '',
      'enable.metrics.push': false,
      ...(isStatic && { 'group.instance.id': name }),
      ...(exactlyOnce && { 'processing.guarantee': 'exactly_once_v2' }),
      ...(isDirect &&
        skipsFailedWrites && { 'production.exception.handler': 'RandomHost$SkippingHandler' }),
      ...timeouts,
    };
    testbed.listeners.set(name, (event) => this.record(event as Observation));
    this.record({ type: 'start', at: Date.now(), name, isDirect });
    await this.#call('createRandom', instance, {
      config,
      subtopologies: namedStores(this.spec),
      startedAt: this.#startedAt,
      graceMs: GRACE_TICKS * TICK_MS,
      outputPartition: this.#outputPartition,
      hasPunctuator: this.spec.hasPunctuator,
      hasRows: this.spec.headgateFault.kind === 'overlapping',
      hasAddedInput: this.#topologyEpoch > 0,
    });
    await this.#call('start', instance);
  }

  async #stop(instance: string): Promise<void> {
    if (this.#isOver) return;
    this.#note('stop', instance);
    await this.#call('close', instance);
    this.#note('stopped', instance);
  }

  /** @throws If the command does not report the instance as safe. */
  async drain(
    instance: string,
    {
      admin = this.#environment.admin,
      timeoutS,
    }: { readonly admin?: string; readonly timeoutS?: number } = {},
  ): Promise<void> {
    const { id } = this.spec;
    const { testbed, mainFile } = this.#environment;
    const log = `${id}-${instance}-drain`;
    const flags = ['--client-id', `${id}-${instance}`, '--admin', admin];
    if (timeoutS !== undefined) flags.push('--timeout', `${timeoutS}`);
    this.#note('drain', instance);
    // On a busy machine the command starts too late to meet the preceding operation, so a request
    // begins the drain. The command repeats that request, and reports its errors.
    await fetchWithToken(`http://${admin}/groups/${id}/drain`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ clientIds: [`${id}-${instance}`] }),
      signal: AbortSignal.timeout(DRAIN_REQUEST_TIMEOUT_MS),
    })
      .then((response) => response.text())
      .catch(() => undefined);
    const args = [mainFile, 'groups', 'drain', id, ...flags];
    const env = { ...ambientEnvironment, HEADGATE_ADMIN_TOKEN: ADMIN_TOKEN };
    const child = testbed.launch(log, process.execPath, args, { env });
    const [code] = await once(child, 'exit');
    if (code !== 0) {
      const output = readFileSync(testbed.logFile(log), 'utf8').trim().split('\n').at(-1);
      throw new Error(`The drain of ${instance} exited with ${code}: ${output}`);
    }
    this.#note('drained', instance);
  }

  async #awaitOutput(): Promise<void> {
    const target = Math.max(0, ...this.#offsets.values()) + 1;
    const streams = [...tasksOf(this.spec)].flatMap(([task, stores]) =>
      streamsOf(stores).map((stream) => `${task} ${stream}`),
    );
    await this.#waitUntil('The output is incomplete', () => {
      const behind = streams.find((key) => (this.#offsets.get(key) ?? -1) < target);
      return behind && `${behind} has not reached offset ${target}`;
    });
  }

  /** Advances the stream time of every partition. The judge reports the results that do not arrive. */
  async #closeWindows(): Promise<void> {
    const { testbed } = this.#environment;
    const offset = Math.max(...this.#offsets.values());
    this.record({ type: 'windowsClosed', at: Date.now(), offset });
    await testbed.host().call('skipTime', { name: this.spec.id, ms: 2 * GRACE_TICKS * TICK_MS });
    const isComplete = () =>
      compareResults(this.spec, this.observations, offset).every(
        ({ missing }) => missing.length === 0,
      );
    await testbed.until(isComplete, STALL_MS);
  }

  async #settle(): Promise<void> {
    await this.#waitUntil('The group did not settle', () => {
      const [pending] = this.#pending;
      if (pending !== undefined) return `${pending} has not finished`;
      const isQuiet = Date.now() - this.view.activityAt > QUIET_MS;
      return this.view.unsettledReason ?? (isQuiet ? undefined : 'tasks keep moving');
    });
    this.record({ type: 'settled', at: Date.now() });
  }

  /** Waits until there is no obstacle, for as long as the application shows any activity. */
  async #waitUntil(failure: string, findObstacle: () => string | undefined): Promise<void> {
    // A case may have been idle for long before this wait, while the others of its batch were set up.
    const startedAt = Date.now();
    const hasStalled = () => Date.now() - Math.max(startedAt, this.view.activityAt) > STALL_MS;
    await this.#environment.testbed.until(
      () => this.#error !== undefined || findObstacle() === undefined || hasStalled(),
      WAIT_MS_MAX,
    );
    if (this.#error !== undefined) throw this.#error;
    const obstacle = findObstacle();
    if (obstacle !== undefined) throw new Error(`${failure}: ${obstacle}.`);
  }

  #note(
    type: 'stop' | 'stopped' | 'kill' | 'drain' | 'drained' | 'removeThread',
    instance: string,
  ): void {
    this.record({ type, at: Date.now(), name: `${this.spec.id}-${instance}` });
  }

  #call(op: string, instance: string, args: object = {}): Promise<void> {
    const hosted = this.#environment.hosting?.placeOf(this.spec, instance).host;
    const host = hosted ?? this.#victims.get(instance) ?? this.#sharedHost;
    const name = `${this.spec.id}-${instance}`;
    return withDeadline(`${op} of ${name}`, host.call(op, { name, ...args }));
  }

  get #hasDeferredOperators(): boolean {
    return this.spec.subtopologies.flat().some(({ kind }) => isDeferred(kind));
  }

  get #coordinator(): string {
    const { testbed, bootstrap } = this.#environment;
    return this.spec.mode === 'kafka' ? testbed.broker : bootstrap;
  }

  /** The JVM of all instances that have this client and will not be killed. */
  get #sharedHost(): Host {
    const { clientVersion } = this.spec;
    const { testbed } = this.#environment;
    return clientVersion === KAFKA_VERSION
      ? testbed.host()
      : testbed.host(`shared-${clientVersion}`, clientVersion);
  }
}

export function withDeadline(description: string, command: Promise<void>): Promise<void> {
  const deadline = sleep(COMMAND_MS_MAX, undefined, { ref: false }).then(() => {
    throw new Error(`The command ${description} did not return within ${COMMAND_MS_MAX} ms.`);
  });
  return Promise.race([command, deadline]);
}
