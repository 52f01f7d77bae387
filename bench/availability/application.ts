import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { directProperties } from '../../test/support/direct/java-library.ts';
import { ambientEnvironment } from '../../test/support/headgate-process.ts';
import { type Case, stateBytesOf } from './case.ts';
import { Gateway } from './gateway.ts';
import type { Host } from './host.ts';
import { type Figures, Measurement, seconds } from './measurement.ts';
import type { Steps } from './scenarios.ts';
import { INITIAL_DELAY_MS, type Testbed, type TestbedOptions } from './testbed.ts';

const SETUP_TIMEOUT_MS = 180_000;
/** The setup restores real values, and gets further time to do so at this rate. */
const SETUP_BYTES_PER_MS = 10_000;
/** The initial delay grows with the group, because ten JVMs on two cores can start more than 5 s apart. */
const INITIAL_DELAY_MS_PER_INSTANCE = 1_500;
const SETTLED_MS = 15_000;
/** This outlasts the session of a classic member that has not left. */
const CLASSIC_QUIET_MS = 60_000;
const DEFAULT_PROBING_INTERVAL_MS = 600_000;
const HOLD_TIMEOUT_MS = 10_000;
const CAP_S = { withDrain: 700, other: 300 };

export type RunOptions = TestbedOptions & {
  readonly mainFile: string;
  /** The entry point of the last release, if a case runs it. */
  readonly releasedMainFile: string | undefined;
  readonly headgateSettings: readonly string[];
  readonly beforeStop: string | undefined;
  readonly capS: number | undefined;
  readonly restS: number;
  readonly restoreRate: number;
  /** The size of the seeded values, or 0 for tiny records that the setup does not restore. */
  readonly valueBytes: number;
};

/** What the applications of a run share. */
export type Run = {
  readonly testbed: Testbed;
  readonly options: RunOptions;
  /** The gateways that several groups use, by their settings. */
  readonly gateways: Map<string, Gateway>;
  /** Whether only steady cases are left. */
  isEnding(): boolean;
  log(message: string): void;
};

/** Applications that run at the same time, with the same scenario and input. */
export type Batch = {
  readonly id: string;
  /** The input topic of each subtopology. */
  readonly inputs: readonly string[];
  /** The number of partitions of each input topic. */
  readonly partitions: number;
  readonly applications: readonly Application[];
};

export type CaseResult = Figures & {
  readonly scenario: string;
  readonly arm: string;
  readonly group: string;
  readonly error: string | undefined;
  readonly capS: number;
  /** The time from the first step until the last one had ended. Null if the cap came first. */
  readonly operationS: number | null;
  /** The duration of each drain, in the order in which they began. */
  readonly drainsS: readonly number[];
  /** Headgate's own figure for `pauseTaskS`. Null if the coordinator has none. */
  readonly reportedPauseTaskS: number | null;
  readonly setup: Pick<Figures, 'placement' | 'moves'>;
};

type DrainPeriod = { readonly startMs: number; endMs?: number };

/** Runs one case: a Kafka Streams application with its own group and changelogs. */
export class Application implements Steps {
  readonly id: string;
  readonly case: Case;
  readonly #index: number;
  readonly #batch: Batch;
  readonly #run: Run;
  readonly #measurement: Measurement;
  readonly #drains: DrainPeriod[] = [];
  #gateway: Gateway | undefined;
  /** The instances that are running in the JVM of the batch's victims. */
  #victims: readonly string[];
  #victimRestarts = 0;
  #error: string | undefined;
  #isFinished = false;
  #step: string | undefined;
  #preparation: string | undefined;
  #reportedInSetupS: number | null = null;

  /** @param index The case's position in the run, which is also its output partition. */
  constructor(spec: Case, index: number, batch: Batch, run: Run) {
    this.id = `g${index}`;
    this.case = spec;
    this.#victims = spec.plan.victims ?? [];
    this.#index = index;
    this.#batch = batch;
    this.#run = run;
    this.#measurement = new Measurement({
      seededRecords: spec.records ?? run.options.records,
      tasks: spec.tasks,
      subtopologies: spec.subtopologies,
      balancedThreads: spec.coordinator === 'kafka-streams' ? spec.threads : 1,
    });
  }

  /** Says what the application is doing. */
  get status(): string {
    if (this.#isFinished) return 'finished';
    if (this.#step === undefined) return this.#preparation ?? this.#testbed.status;
    return `${this.#step}, ${this.#measurement.processing} of ${this.case.tasks} tasks working`;
  }

  /** Starts the gateway, fills the changelogs and creates the instances. */
  async prepare(): Promise<void> {
    const { coordinator, groupConfig, standbys, plan } = this.case;
    const host = this.#testbed.host();
    const { partitions } = this.#batch;
    this.#preparation = 'writing its state';
    if (coordinator === 'headgate') this.#gateway = this.#findGateway();
    await this.#gateway?.ready();
    for (const name of this.#changelogs) {
      await host.call('topic', { name, partitions, config: { 'cleanup.policy': 'compact' } });
      await host.call('seed', { name, partitions, ...this.#seed });
    }
    for (const name of this.#repartitionTopics) await host.call('topic', { name, partitions });
    const config = {
      'streams.num.standby.replicas': standbys,
      'streams.initial.rebalance.delay.ms': Math.max(
        INITIAL_DELAY_MS,
        INITIAL_DELAY_MS_PER_INSTANCE * plan.instances.length,
      ),
      ...groupConfig,
    };
    if (coordinator !== 'kafka-classic')
      await host.call('groupConfig', { name: this.id, bootstrap: this.#bootstrap, config });
    for (const instance of plan.instances) await this.#create(instance);
  }

  /** A group with a victim has its own gateway, which would otherwise see several crashes at once. */
  #findGateway(): Gateway {
    const { gateways, options } = this.#run;
    const { headgateSettings, plan } = this.case;
    const settings = [
      ...options.headgateSettings.filter(
        (setting) => !Object.hasOwn(headgateSettings, setting.replace(/=.*/, '')),
      ),
      ...Object.entries(headgateSettings).map((entry) => entry.join('=')),
    ];
    const mainFile = this.#mainFile;
    const key = plan.victims === undefined ? [mainFile, ...settings].join('\n') : this.id;
    const name = `${this.id}-headgate`;
    const port = options.port + 10 * (this.#index + 1);
    const gateway =
      gateways.get(key) ?? new Gateway(this.#testbed, { name, port, mainFile, settings });
    gateways.set(key, gateway);
    return gateway;
  }

  /** Starts the instances and waits until they are balanced. */
  async setUp(): Promise<void> {
    this.#step = `starting ${this.case.plan.instances.join(', ')}`;
    await Promise.all(this.case.plan.instances.map((instance) => this.#call('start', instance)));
    const timeoutMs =
      SETUP_TIMEOUT_MS + stateBytesOf(this.case, this.#run.options) / SETUP_BYTES_PER_MS;
    await this.#testbed.until(() => this.#isSettled || this.#hasFailed, timeoutMs);
    if (!this.#isSettled) this.#error = 'The group did not become balanced during setup.';
    if (this.#setupFigures.moves > this.case.tasks)
      this.#error ??= 'Tasks moved during setup, which leaves copies of their state behind.';
    if (this.case.keys !== undefined && this.#error === undefined) await this.#awaitCompaction();
    const rate = this.case.restoresAtFullSpeed ? 0 : this.#run.options.restoreRate;
    const throttle = { name: this.id, rate };
    const hosts = new Set(this.case.plan.instances.map((instance) => this.#hostOf(instance)));
    for (const host of hosts.add(this.#testbed.host())) await host.call('throttle', throttle);
    this.#reportedInSetupS = await this.#reportedPauseS();
    this.#step = 'waiting for a quiet machine';
  }

  async #awaitCompaction(): Promise<void> {
    const args = { ...this.#seed, partitions: this.#batch.partitions, timeoutMs: SETUP_TIMEOUT_MS };
    try {
      for (const name of this.#changelogs)
        await this.#testbed.host().call('awaitCompaction', { name, ...args });
    } catch (error) {
      this.#error = errorMessage(error);
    }
  }

  async measure(): Promise<CaseResult> {
    const { scenario, arm, plan, drain, standbys, exactlyOnce } = this.case;
    const measurement = this.#measurement;
    const capS = this.#run.options.capS ?? plan.capS ?? (drain ? CAP_S.withDrain : CAP_S.other);
    const { placement, moves } = this.#setupFigures;
    let actedAt = Infinity;
    const act = async () => {
      await plan.act(this);
      actedAt = Date.now();
    };
    if (this.#error === undefined) {
      measurement.begin();
      this.#step = 'measuring';
      act().catch((error) => {
        this.#error ??= errorMessage(error);
      });
      // A steady group observes the whole run, and ends with the last of the other cases.
      await this.#testbed.until(
        () => {
          measurement.sample();
          const quietMs = Date.now() - Math.max(actedAt, measurement.changedAt);
          if (this.#error !== undefined || this.#hasFailed) return true;
          if (scenario === 'steady') return actedAt < Infinity;
          if (this.#isSettled) return quietMs > SETTLED_MS;
          return quietMs > CLASSIC_QUIET_MS && this.#awaitsProbingAfter(capS);
        },
        scenario === 'steady' ? Infinity : capS * 1000,
      );
    }
    this.#isFinished = true;
    const isComplete = actedAt < Infinity;
    const figures = measurement.result({ isComplete, hasStandbys: standbys > 0 });
    if (this.#testbed.isInterrupted && scenario !== 'steady') this.#error ??= 'Interrupted.';
    if (this.#hasFailed) this.#error ??= 'An instance ended in state ERROR.';
    if (figures.lost > 0) this.#error ??= `${figures.lost} records were lost.`;
    if (exactlyOnce && figures.duplicates > 0)
      this.#error ??= `${figures.duplicates} records were duplicated.`;
    const setup = { placement, moves };
    const [before, after] = [this.#reportedInSetupS, await this.#reportedPauseS()];
    const reportedPauseTaskS =
      before === null || after === null ? null : Math.round(after - before);
    const identity = { scenario, arm, group: this.id };
    const operationS = isComplete ? seconds(actedAt - figures.startedAt) : null;
    const drainsS = this.#drains.map(({ startMs, endMs = Date.now() }) => seconds(endMs - startMs));
    const outcome = { error: this.#error, capS, operationS, drainsS, setup, reportedPauseTaskS };
    return { ...identity, ...outcome, ...figures };
  }

  /** Whether all tasks run, and only a probing rebalance after the cap could still move one. */
  #awaitsProbingAfter(capS: number): boolean {
    const { coordinator, properties } = this.case;
    const intervalMs = properties['probing.rebalance.interval.ms'] ?? DEFAULT_PROBING_INTERVAL_MS;
    return (
      coordinator === 'kafka-classic' &&
      Number(intervalMs) > capS * 1000 &&
      this.#measurement.processing === this.case.tasks
    );
  }

  /** A gateway that cannot be scraped costs the case only this figure. */
  async #reportedPauseS(): Promise<number | null> {
    return (await this.#gateway?.pausedTaskS(this.id).catch(() => null)) ?? null;
  }

  /** Writes the timeline, and the journal of a Headgate group, to the log folder. */
  async save(result: CaseResult): Promise<void> {
    const { scenario, arm, pauses, timeline } = result;
    const paused = pauses.map(({ task, fromS, seconds }) => `${fromS} ${task} pauses ${seconds} s`);
    const lines = [...timeline, ...paused].sort((a, b) => parseFloat(a) - parseFloat(b));
    const file = join(this.#testbed.logDir, `${this.id}-timeline.txt`);
    writeFileSync(file, `${scenario}:${arm}\n${lines.join('\n')}\n`);
    await this.#gateway?.save(this.id, { ...result, timeline: lines });
  }

  /** Frees the CPU for the cases that are still running. */
  async tearDown(): Promise<void> {
    const live = [...this.#measurement.live].filter((name) => !this.#victims.includes(name));
    await Promise.allSettled(
      live.map((instance) =>
        Promise.race([this.#call('close', instance), this.#hostOf(instance).exited]),
      ),
    );
    if (this.case.plan.victims !== undefined) this.#gateway?.stop();
  }

  /** Ends the JVM that the victims of the whole batch share. */
  endVictimJvm(): void {
    if (this.case.plan.victims !== undefined) this.#victimHost.kill();
  }

  async start(instance: string): Promise<void> {
    if (this.#isFinished) return;
    this.#measurement.note(`${instance} START`);
    this.#measurement.beginStep();
    this.#step = `added ${instance}`;
    await this.#create(instance);
    await this.#call('start', instance);
  }

  async stop(instance: string): Promise<void> {
    await this.#drain(instance);
    await this.#runHook(instance);
    if (this.#isFinished) return;
    this.#measurement.note(`${instance} STOP`);
    this.#measurement.beginStep();
    this.#step = `stopped ${instance}`;
    if (this.case.drain === undefined) this.#measurement.interrupt(instance);
    const { leaves } = this.case;
    if (this.case.drain === 'sigterm') await this.#hostOf(instance).exited;
    else if (leaves === undefined) await this.#call('close', instance);
    else await this.#call(leaves ? 'leave' : 'remain', instance);
    this.#measurement.remove(instance);
  }

  async holdVictimInTransaction(): Promise<void> {
    const host = this.#victimHost;
    await Promise.race([host.call('holdCommits', { timeoutMs: HOLD_TIMEOUT_MS }), host.exited]);
  }

  killVictims(): void {
    this.#failVictims('kill');
  }

  freezeVictims(): void {
    this.#failVictims('freeze');
  }

  async restartVictims(): Promise<void> {
    if (this.#isFinished) return;
    this.#victimRestarts++;
    this.#victims = this.case.plan.victims ?? [];
    await Promise.all(this.#victims.map((victim) => this.start(victim)));
  }

  thawVictims(): void {
    if (this.#isFinished) return;
    this.#victimHost.resume();
    this.#victims = this.case.plan.victims ?? [];
    for (const victim of this.#victims) {
      this.#measurement.note(`${victim} THAW`);
      this.#measurement.live.add(victim);
    }
  }

  /**
   * The victims of a batch share a JVM, so the first call strikes all of them. After that, `start` runs
   * a victim beside the other instances.
   */
  #failVictims(failure: 'kill' | 'freeze'): void {
    this.#measurement.beginStep();
    const victims = this.#victims;
    if (victims.length === 0) return;
    this.#victimHost[failure]();
    for (const other of this.#batch.applications) {
      other.#victims = [];
      other.#measurement.note(`${victims.join()} ${failure.toUpperCase()}`);
      other.#measurement.fail(victims);
    }
  }

  wait(seconds: number): Promise<void> {
    return sleep(seconds * 1000);
  }

  running(instance: string): Promise<boolean> {
    return this.#testbed.until(() => this.#measurement.states.get(instance) === 'RUNNING');
  }

  async available(instance: string): Promise<void> {
    const { example, minReadyS } = this.case;
    const passesProbe = () =>
      example.probe === 'joined'
        ? this.#gateway?.hasJoined(this.id, `${this.id}-${instance}`)
        : this.#measurement.states.get(instance) === 'RUNNING';
    await this.wait(example.probeDelayS);
    while (!this.#isFinished && !(await passesProbe())) await this.wait(example.probePeriodS);
    await this.wait(minReadyS);
  }

  balanced(): Promise<boolean> {
    return this.#testbed.until(() => this.#isSettled || this.#isFinished);
  }

  async othersFinished(): Promise<void> {
    await this.wait(SETTLED_MS / 1000);
    await this.#testbed.until(() => this.#run.isEnding());
  }

  get #setupFigures(): CaseResult['setup'] {
    return this.#measurement.result({ isComplete: true, hasStandbys: false });
  }

  get #changelogs(): readonly string[] {
    const inputs = this.case.isStateless ? [] : this.#batch.inputs;
    return inputs.map((_, store) => `${this.id}-${store}-changelog`);
  }

  /** The initial state of each task, as Seed.java reads it. */
  get #seed(): Pick<Case, 'records' | 'keys' | 'valueBytes'> {
    const { records, keys, valueBytes = this.#run.options.valueBytes } = this.case;
    return { records, keys, valueBytes };
  }

  get #repartitionTopics(): readonly string[] {
    const inputs = this.case.repartitions ? this.#batch.inputs : [];
    return inputs.map((_, index) => `${this.id}-${index}-rekeyed`);
  }

  get #testbed(): Testbed {
    return this.#run.testbed;
  }

  get #mainFile(): string {
    const { mainFile, releasedMainFile = mainFile } = this.#run.options;
    return this.case.isReleased ? releasedMainFile : mainFile;
  }

  get #victimHost(): Host {
    return this.#testbed.host(`${this.#batch.id}-${this.#victimRestarts}`);
  }

  get #bootstrap(): string {
    return this.#gateway?.address ?? this.#testbed.broker;
  }

  get #isSettled(): boolean {
    const measurement = this.#measurement;
    return measurement.isBalanced && (this.case.standbys === 0 || measurement.unprotected === 0);
  }

  get #hasFailed(): boolean {
    return [...this.#measurement.states.values()].includes('ERROR');
  }

  /**
   * Returns an instance's JVM. `Headgate.drain` covers all of a group's instances in a JVM, so a batch
   * that calls it separates the original instances. SIGTERM ends a JVM, so an instance that gets it
   * shares its JVM with no other group either. The replacements are never drained.
   */
  #hostOf(instance: string): Host {
    if (this.#victims.includes(instance)) return this.#victimHost;
    // These instances need the optimizing compiler, which those of Kafka have in the shared JVM.
    if (this.#getsSigterm(instance))
      return this.#testbed.host(`${this.id}-${instance}`, undefined, true);
    const isSeparate =
      this.case.plan.instances.includes(instance) &&
      this.#batch.applications.some((other) => other.case.drain === 'call');
    return isSeparate ? this.#testbed.host(`instance-${instance}`) : this.#testbed.host();
  }

  #getsSigterm(instance: string): boolean {
    return this.case.drain === 'sigterm' && this.case.plan.instances.includes(instance);
  }

  #call(op: string, instance: string, args: object = {}): Promise<void> {
    return this.#hostOf(instance).call(op, { name: `${this.id}-${instance}`, ...args });
  }

  async #create(instance: string): Promise<void> {
    const { coordinator, standbys, threads, exactlyOnce, isStatic, inMemory } = this.case;
    const name = `${this.id}-${instance}`;
    const config: Record<string, string | number> = {
      'application.id': this.id,
      'client.id': name,
      'bootstrap.servers': this.#bootstrap,
      'state.dir': join(this.#testbed.dataDir, name),
      'num.stream.threads': threads,
      // Small fetches make the tasks of a thread restore side by side, as large changelogs do.
      ...(!this.case.restoresAtFullSpeed && {
        'restore.consumer.max.partition.fetch.bytes': 65_536,
      }),
      // Registering metrics with JMX takes much of the time to create an instance.
      'metric.reporters': '',
      'group.protocol': coordinator === 'kafka-classic' ? 'classic' : 'streams',
      ...(coordinator === 'kafka-classic' && { 'num.standby.replicas': standbys }),
      ...(exactlyOnce && { 'processing.guarantee': 'exactly_once_v2' }),
      ...(isStatic && { 'group.instance.id': name }),
      ...(this.case.isDirect && directProperties(this.#testbed.broker, this.#bootstrap)),
    };
    for (const [key, value] of Object.entries(this.case.properties)) {
      config[key] = value
        .replaceAll('{instance}', name)
        .replaceAll('{broker}', this.#testbed.broker)
        .replaceAll('{gateway}', this.#bootstrap);
    }
    this.#testbed.listeners.set(name, (event) => this.#measurement.record(instance, event));
    this.#measurement.live.add(instance);
    const topology = { inputs: this.#batch.inputs, inMemory, outputPartition: this.#index };
    await this.#call('create', instance, {
      ...topology,
      isStateless: this.case.isStateless,
      ...this.#seed,
      hasBulkInput: this.case.bulkRate > 0,
      repartitions: this.#repartitionTopics,
      config,
    });
    if (this.#getsSigterm(instance))
      await this.#call('drainOnSigterm', instance, { timeoutS: this.case.drainTimeoutS });
  }

  async #drain(instance: string): Promise<void> {
    const { drain, drainTimeoutS, plan } = this.case;
    if (drain === undefined || this.#gateway === undefined) return;
    this.#step = `draining ${instance}`;
    const period: DrainPeriod = { startMs: Date.now() };
    this.#drains.push(period);
    if (drain === 'call') {
      this.#measurement.note(`${instance} DRAIN`);
      await this.#call('drain', instance, { group: this.id, timeoutS: drainTimeoutS });
    } else if (drain === 'sigterm') {
      this.#measurement.note(`${instance} SIGTERM`);
      await this.#hostOf(instance).terminate();
    } else {
      await this.#runCommand(instance, 'drain', process.execPath, [
        ...[this.#mainFile, 'groups', 'drain', this.id],
        ...['--client-id', `${this.id}-${instance}`, '--admin', this.#gateway.admin],
        ...(drain === 'active-only' ? ['--active-only'] : []),
        ...(plan.isDeployment ? ['--timeout', `${drainTimeoutS}s`] : []),
      ]).catch((error) => {
        // A pod stops when its drain times out, and the pauses then show what that costs.
        if (!plan.isDeployment || Date.now() - period.startMs < drainTimeoutS * 1000) throw error;
      });
    }
    period.endMs = Date.now();
  }

  async #runHook(instance: string): Promise<void> {
    const { beforeStop } = this.#run.options;
    if (beforeStop === undefined) return;
    const stateDir = join(this.#testbed.dataDir, `${this.id}-${instance}`, this.id);
    // An application without persistent stores does not save its process id.
    const file = join(stateDir, 'kafka-streams-process-metadata');
    await this.#runCommand(instance, 'hook', 'sh', ['-c', beforeStop], {
      ARM: this.case.arm,
      GROUP: this.id,
      CLIENT_ID: `${this.id}-${instance}`,
      PROCESS_ID: existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).processId : '',
      STATE_DIR: stateDir,
      BOOTSTRAP: this.#bootstrap,
      ADMIN: this.#gateway?.admin ?? '',
      MAIN_JS: this.#mainFile,
    });
  }

  async #runCommand(
    instance: string,
    step: 'drain' | 'hook',
    command: string,
    args: readonly string[],
    variables: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    if (this.#isFinished) return;
    this.#measurement.note(`${instance} ${step.toUpperCase()}`);
    const log = `${this.id}-${step}`;
    const env = { ...ambientEnvironment, ...variables };
    const child = this.#testbed.launch(log, command, args, { env, detached: step === 'hook' });
    const [code] = await once(child, 'exit');
    if (code === 0) return;
    const output = readFileSync(this.#testbed.logFile(log), 'utf8').trim().slice(-300);
    throw new Error(`The ${step} of ${instance} exited with ${code}: ${output}`);
  }
}
