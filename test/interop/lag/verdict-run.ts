/** Runs real applications through faults and harmless events, and compares the diagnosis with their own reports. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { Diagnosis, Finding } from '../../../src/admin/api/types.ts';
import type { ScalingResponse } from '../../../src/admin/scaling-routes.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import {
  FATAL_FAULTS,
  isFaulty,
  type VerdictCase,
  WARNING_DUE_MS,
} from '../../lag/verdict-cases.ts';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { directProperties } from '../../support/direct/java-library.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { startKafkaCluster } from '../../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { freePorts, startKafka } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Application, EXACTLY_ONCE, type Rig } from './application.ts';

export type VerdictResult = {
  readonly failure?: string;
  readonly warnedAfterMs?: number;
  readonly kinds?: readonly string[];
};

/** What a directed case adds to a generated one. */
export type Specifics = {
  /** How many partitions get the steady input. With none, the fault precedes the first commit. */
  readonly fedPartitions?: number;
  /** The time for each record in the fault `slow`, whose input has 20 records per second. */
  readonly slowMs?: number;
  /** Starts with the fault, which is not repaired before this check ends. */
  duringFault?(app: Application): Promise<void>;
  /** Runs before the input stops. */
  afterRepair?(app: Application): Promise<void>;
};

const POLL_MS = 2_000;
/** Starting all applications at once would exceed their transaction timeouts. */
const STAGGER_MS = 2_500;
const HARMLESS_MS = 150_000;
/** How long a warning must last, which is two samples. */
const HOLD_MS = 30_000;
const SETTLE_MAX_MS = 240_000;
const BATCH_MAX_MS = 3_600_000;
const OLD_RECORDS = 5_000;
/** 3 MiB in each partition, of which a thread processes 50 records per second. */
const BACKLOG = { records: 15_000, value: 'v'.repeat(200), slowMs: 20 };
const PROCESSES = ['a', 'b', 'c', 'd'];
/** A classic member that closes stays in the group until its session ends. */
const SHORT_SESSION = { 'session.timeout.ms': 6_000, 'heartbeat.interval.ms': 2_000 };
/** Each of the 1,000 records of a poll takes 150 ms, and each of the 100 batches of a restoration 2 s. */
const SLOW_START = { records: 3_000, slowMs: 150, changelogRecords: 100_000, restoreMs: 2_000 };
const SHIFTED_CLOCK = ['--import', new URL('./shifted-clock.js', import.meta.url).href];
/** These events use the default handler of uncaught exceptions. */
const SHUT_DOWN_CLIENT = ['badRecord', 'deletedOutput', 'refusedDeployment'];
const FEED = { perSecond: 2, partitions: 2 };

/** Starts a cluster and a gateway with default settings, and runs the cases at the same time. */
export async function runVerdictCases(cases: readonly VerdictCase[]): Promise<VerdictResult[]> {
  const stateDir = mkdtempSync(join(tmpdir(), 'headgate-verdicts-'));
  const needsCluster = cases.some(({ event }) => event === 'leaderChanges');
  // Otherwise the application's producer would create its output topic again.
  const settings = cases.some(({ event }) => event === 'deletedOutput')
    ? { 'auto.create.topics.enable': 'false' }
    : undefined;
  const kafka = await (needsCluster ? startKafkaCluster : startKafka)(KAFKA_VERSION, settings);
  const broker = 'address' in kafka ? kafka.address : kafka.bootstrap;
  const client = startDirectClient(broker, { jvmOptions: ['-Xmx3g'] });
  try {
    const adminPort = await freePorts(1);
    const flags = ['--upstream', broker, '--admin-port', String(adminPort), '--port', '0'];
    const server = new HeadgateProcess(['serve', '--data-dir', stateDir, ...flags], SHIFTED_CLOCK);
    const address = await server.ready();
    // The cases share the server's clock, so it advances once, when each has ended or waits for that.
    const unready = new Set(cases);
    const shifted = waitFor('the other cases', () => unready.size === 0, {
      timeoutMs: BATCH_MAX_MS,
      pause: () => sleep(POLL_MS),
    });
    let isShifted = false;
    const passTenMinutes = async (verdictCase: VerdictCase) => {
      unready.delete(verdictCase);
      await shifted;
      if (!isShifted) process.kill(server.pid, 'SIGUSR2');
      isShifted = true;
    };
    const addresses = {
      bootstrap: formatHostPort(address),
      admin: `127.0.0.1:${adminPort}`,
      broker,
    };
    const rig = { ...addresses, stateDir, client } as Rig;
    return await Promise.all(
      cases.map(async (verdictCase, index) => {
        await sleep(index * STAGGER_MS);
        const app = new Application(rig, `verdict${verdictCase.seed}`);
        const run = new VerdictRun(verdictCase, app, () => passTenMinutes(verdictCase));
        const result = await run.play().catch((error) => ({ failure: errorMessage(error) }));
        await run.stopEvent().catch(() => {});
        await run.app.stop().catch(() => {});
        unready.delete(verdictCase);
        return result;
      }),
    );
  } finally {
    await client.kill();
    await HeadgateProcess.killAll('SIGKILL');
    await kafka.stop();
    rmSync(stateDir, { recursive: true, force: true });
  }
}

/** Runs a case beside other applications. A fatal fault would have to advance their server's clock. */
export async function playVerdictCase(
  verdictCase: VerdictCase & Specifics,
  app: Application,
): Promise<void> {
  const run = new VerdictRun(verdictCase, app, () => expect.fail('The clock is shared'));
  await run.play().finally(() => run.stopEvent());
}

class VerdictRun {
  readonly app: Application;
  /** Ends an event that runs in the background. */
  stopEvent = (): Promise<void> => Promise.resolve();
  readonly #case: VerdictCase & Specifics;
  readonly #passTenMinutes: () => Promise<void>;

  constructor(
    verdictCase: VerdictCase & Specifics,
    app: Application,
    passTenMinutes: () => Promise<void>,
  ) {
    this.#case = verdictCase;
    this.#passTenMinutes = passTenMinutes;
    this.app = app;
  }

  async play(): Promise<VerdictResult> {
    const { app } = this;
    const { event } = this.#case;
    const partitions = event === 'backlog' || event === 'rollingRestart' ? 4 : 2;
    await app.createTopics({
      [app.input]: partitions,
      [`${app.id}-side`]: partitions,
      [app.output]: 1,
    });
    if (event === 'quietInput') await app.produce(OLD_RECORDS, { topic: `${app.id}-side` });
    if (event === 'hangOnFirstRecord') {
      await app.produce(200);
      await this.#start({ blocked: 'processor' });
      await app.isBlocked();
    } else if (this.#case.fedPartitions === 0) {
      await this.#start();
      await app.running();
    } else {
      if (event === 'deletedInput') await app.produce(10, { topic: `${app.id}-side` });
      await this.#start();
      await this.#feed(FEED.perSecond);
      await this.#healthyUntil('the first commit', async () => {
        const lag = await this.#get<{ total: { committedAtMs: unknown } }>(
          `api/lag?group=${app.id}`,
        );
        return typeof lag?.total.committedAtMs === 'number' && (await this.#processed()) > 0;
      });
    }
    if (FATAL_FAULTS.some((fault) => fault === event)) return this.#playFatalFault();
    return isFaulty(this.#case) ? this.#playFault() : this.#playHarmless();
  }

  async #playFault(): Promise<VerdictResult> {
    const repair = await this.#beginFault();
    const [result] = await Promise.all([this.#watchFault(), this.#case.duringFault?.(this.app)]);
    await this.#recover(repair);
    return result;
  }

  async #watchFault(): Promise<VerdictResult> {
    const { event, mode, threads } = this.#case;
    const startMs = Date.now();
    const cause = this.#cause();
    const namesCause = ({ tasks, text }: Finding) =>
      cause?.test(text) ?? tasks.some((task) => task.startsWith('0_'));
    let warnings = await this.#warnings();
    while (!warnings.some(namesCause)) {
      const description = `the time with only [${warnings.map(({ text }) => text)}]`;
      expect(Date.now() - startMs, description).to.be.below(WARNING_DUE_MS);
      await sleep(POLL_MS);
      warnings = await this.#warnings();
    }
    const warnedAfterMs = Date.now() - startMs;
    const isCounted = event !== 'stop' && cause === undefined;
    const waiting = isCounted ? await this.#unprocessed() : 0;
    // The cause must outlast the session of a thread that has failed.
    const holdMs = event === 'deletedInput' || event === 'addedPartitions' ? 3 * HOLD_MS : HOLD_MS;
    const kinds = new Set<string>();
    for (const endMs = Date.now() + holdMs; Date.now() < endMs; await sleep(POLL_MS)) {
      warnings = await this.#warnings();
      expect(warnings, 'the warnings while the fault lasts').not.to.be.empty;
      for (const { kind } of warnings) kinds.add(kind);
    }
    if (cause !== undefined) expect(warnings.map(({ text }) => text).join('; ')).to.match(cause);
    // A replaced thread processes records again, so its count shows nothing.
    if (event === 'poison') expect(this.#exceptions(), 'uncaught exceptions').to.be.above(1);
    else if (isCounted)
      expect(await this.#unprocessed(), 'the records that wait').to.be.at.least(
        Math.max(1, waiting),
      );
    // With several threads, a replacement may commit other tasks before it fails.
    if (event === 'poison' && mode !== 'classic' && threads === 1)
      expect(kinds).to.include('repeatedRejoin');
    if (event === 'longTransaction') {
      expect(warnings.map(({ kind, tasks }) => `${kind} ${tasks}`)).to.deep.equal([
        'blockedTask 0_1',
      ]);
      expect(await this.#scaling()).to.include({ lag: null });
    }
    return { warnedAfterMs, kinds: [...kinds] };
  }

  async #recover(repair: () => Promise<unknown>): Promise<void> {
    await repair();
    await this.#case.afterRepair?.(this.app);
    await this.app.feed(0);
    const endMs = Date.now() + SETTLE_MAX_MS;
    for (let [warning] = await this.#warnings(); warning; [warning] = await this.#warnings()) {
      expect(Date.now(), `the end of "${warning.text}"`).to.be.below(endMs);
      await sleep(POLL_MS);
    }
  }

  async #playFatalFault(): Promise<VerdictResult> {
    const { namesCause, repair } = await this.#beginFatalFault();
    const startMs = Date.now();
    let warnings: readonly Finding[] = [];
    const waitUntil = (description: string, timeoutMs: number, isDone: () => Promise<boolean>) =>
      waitFor(description, isDone, {
        timeoutMs,
        pause: () => sleep(POLL_MS),
        details: () => warnings.map(({ text, advice }) => `${text}. ${advice}`).join('\n'),
      });
    const isNamed = async () => {
      warnings = await this.#warnings();
      return warnings.some(namesCause);
    };
    await waitUntil('the cause', WARNING_DUE_MS, isNamed);
    const warnedAfterMs = Date.now() - startMs;
    const { event } = this.#case;
    const isEmpty = async () => (await this.#overview())?.state === 'Empty';
    if (event !== 'badRecordAndNewThreads')
      await waitUntil('the application to die', SETTLE_MAX_MS, isEmpty);
    expect(this.#exceptions(), 'uncaught exceptions').to.be.above(0);
    await this.#passTenMinutes();
    await sleep(HOLD_MS);
    const texts = async () => (await this.#warnings()).map(({ text }) => text).join('; ');
    expect(await isNamed(), `the cause after ten minutes, in "${await texts()}"`).to.equal(true);
    await this.#recover(repair);
    return { warnedAfterMs, kinds: warnings.map(({ kind }) => kind) };
  }

  async #beginFatalFault() {
    const { app } = this;
    const { event } = this.#case;
    const restart = async (...names: string[]) => {
      for (const name of names) await app.close(name);
      await this.#start({ poison: 'none' });
    };
    if (event === 'deletedOutput') {
      // A transactional producer that knows the topic never gives a batch up.
      const { isExactlyOnce } = this.#case;
      if (isExactlyOnce) await app.close('a');
      await this.#call('deleteTopics', { topics: [app.output] });
      if (isExactlyOnce) await this.#start();
      return {
        namesCause: ({ text }: Finding) => text.includes(`output topic ${app.output} does not`),
        repair: () => app.createTopics({ [app.output]: 1 }).then(() => restart('a')),
      };
    }
    if (event === 'refusedDeployment') {
      await this.#start({ shape: 'windowjoin' }, 'b');
      await waitFor('the refusal', () => this.#exceptions() > 0, {
        timeoutMs: SETTLE_MAX_MS,
        pause: () => sleep(POLL_MS),
      });
      // A platform without a readiness check goes on to stop the old instance.
      await app.close('a');
      return {
        namesCause: ({ text }: Finding) =>
          /-b-StreamThread.* got STREAMS_INVALID_TOPOLOGY/.test(text),
        repair: () => restart('b'),
      };
    }
    await this.#start({}, 'b');
    await sleep(HOLD_MS);
    await app.produce(1, { value: 'poison', partition: 1 });
    const [, endOffset = 0] = (await this.#call('endOffsets', {})) as number[];
    const offsetOfRecord = new RegExp(
      `0_1 at offset (\\d+) in partition 1 of ${app.input}|^0_1 .* partition 1 of ${app.input}, from offset (\\d+)`,
    );
    return {
      namesCause: ({ text, advice }: Finding) => {
        const [, inAdvice, inText] = offsetOfRecord.exec(`${text}. ${advice}`) ?? [];
        return Number(inAdvice ?? inText) < endOffset && /\blog\b/.test(advice ?? '');
      },
      repair: () =>
        event === 'badRecord'
          ? restart('a', 'b')
          : Promise.all(['a', 'b'].map((name) => app.update(name, { poison: 'none' }))),
    };
  }

  /** Returns what a warning must say, unless it only has to name the task. */
  #cause(): RegExp | undefined {
    const { event, mode } = this.#case;
    const isClassic = mode === 'classic';
    switch (event) {
      case 'blockedRestoration':
        return isClassic ? /restor/ : /counts-changelog/;
      case 'deletedInput':
        return /-side\b/;
      case 'addedPartitions':
        return /partitions/;
      case 'pollTimeout':
        return /poll/;
      case 'crashLoop':
        return isClassic ? /has caused \d+ rebalances/ : /assigned \d+ times|rejoin/;
      default:
        return undefined;
    }
  }

  /** Returns the repair. */
  async #beginFault(): Promise<() => Promise<unknown>> {
    const { app } = this;
    const update = (options: Record<string, unknown>) => () => app.update('a', options);
    switch (this.#case.event) {
      case 'poison':
        // A thread that commits other input between its failures does not count as rejoining.
        await app.feed(0);
        await app.produce(1, { value: 'poison', partition: 1 });
        return update({ poison: 'none' });
      case 'slow':
        await app.update('a', { slowMs: this.#case.slowMs ?? 200 });
        await this.#feed(20);
        return update({ slowMs: 0 });
      case 'pause':
        await app.update('a', { paused: true });
        return update({ paused: false });
      case 'stop':
        await app.feed(0);
        await app.close('a');
        await app.produce(100);
        return () => this.#start();
      case 'longTransaction':
        return this.#openTransaction();
      case 'blockedRestoration': {
        await app.close('a');
        const topic = `${app.id}-counts-changelog`;
        // The store reads the value as a count of eight bytes.
        const record = { topic, partition: 0, key: 'other', value: '00000000' };
        await app.produce(1, { ...record, transaction: app.id, open: true });
        await this.#start();
        return () => this.#call('commitTransaction', { transaction: app.id });
      }
      case 'deletedInput':
        await app.close('a');
        await this.#call('deleteTopics', { topics: [`${app.id}-side`] });
        await this.#start({ onError: 'client' });
        return () => this.#restartAfter(() => app.createTopics({ [`${app.id}-side`]: 2 }));
      case 'addedPartitions': {
        await app.close('a');
        await this.#call('addPartitions', { count: 4 });
        await this.#start({ onError: 'client' });
        const topic = `${app.id}-${this.#case.shape === 'keyed' ? 'counts' : 'windows'}-changelog`;
        return () => this.#restartAfter(() => this.#call('addPartitions', { topic, count: 4 }));
      }
      case 'crashLoop':
        return this.#crashRepeatedly();
      default:
        await app.update('a', { blocked: 'processor' });
        return update({ blocked: null });
    }
  }

  async #restartAfter(repair: () => Promise<unknown>): Promise<void> {
    await this.app.close('a');
    await repair();
    await this.#start();
  }

  /** Each run has an empty disk, and so a new process id, and fails on a record. Returns the repair. */
  async #crashRepeatedly(): Promise<() => Promise<unknown>> {
    const { app } = this;
    let isBroken = true;
    await app.close('a');
    await app.produce(1, { value: 'poison', partition: 1 });
    const loop = (async () => {
      for (let run = 0; isBroken; run++) {
        const failures = this.#exceptions();
        const stateDir = join(app.rig.stateDir, `${app.id}-run${run}`);
        await this.#start({ onError: 'client', stateDir });
        while (isBroken && this.#exceptions() === failures) await sleep(POLL_MS);
        await app.close('a');
        await sleep(10_000);
      }
    })();
    this.stopEvent = () => {
      isBroken = false;
      return loop;
    };
    loop.catch(() => {});
    return () => this.stopEvent().then(() => this.#start({ poison: 'none' }));
  }

  async #playHarmless(): Promise<VerdictResult> {
    const endMs = Date.now() + HARMLESS_MS;
    let skipped: number | undefined;
    const playing = this.#harmlessEvent().then((count) => {
      skipped = count;
    });
    const isOver = async () => skipped !== undefined && Date.now() >= endMs;
    await Promise.all([playing, this.#healthyUntil('the end of the event', isOver)]);
    if (this.#case.event === 'quietInput') expect((await this.#scaling())?.lag).to.be.below(1_000);
    if (this.#case.event === 'backlog') await this.app.update('a', { slowMs: 0 });
    await this.app.feed(0);
    await this.#healthyUntil(
      'all records',
      async () => (await this.#unprocessed()) <= (skipped ?? 0),
    );
    return {};
  }

  /** Returns the most offsets that the running instance need not process. */
  async #harmlessEvent(): Promise<number> {
    const { app } = this;
    switch (this.#case.event) {
      case 'longTransaction':
        await this.#openTransaction();
        return 0;
      case 'shortTransaction':
        for (const _ of [1, 2]) {
          const commit = await this.#openTransaction();
          await sleep(50_000);
          await commit();
        }
        return 2;
      case 'abortedRecords':
        await app.feed(0);
        await app.produce(500, { partition: 1, transaction: app.id, abort: true });
        return 501;
      case 'deletedRecords':
        await app.feed(0);
        await sleep(POLL_MS);
        await app.close('a');
        await app.produce(500, { partition: 1 });
        await this.#call('deleteRecords', { partition: 1 });
        await this.#start();
        return this.#end();
      case 'backlog':
        await app.close('a');
        await app.produce(4 * BACKLOG.records, { keys: 1_000, value: BACKLOG.value });
        await this.#start({ slowMs: BACKLOG.slowMs });
        return (await this.#end()) - 4 * BACKLOG.records;
      case 'rollingRestart':
        await Promise.all(PROCESSES.slice(1).map((name) => this.#start({}, name)));
        for (const name of PROCESSES) {
          await sleep(15_000);
          await app.close(name);
          await sleep(8_000);
          await this.#start({}, name);
        }
        return Number.POSITIVE_INFINITY;
      case 'slowBesideRestoration': {
        const { records, changelogRecords, ...delays } = SLOW_START;
        await app.close('a');
        const state = {
          topic: `${app.id}-counts-changelog`,
          keyPrefix: 'old',
          value: '0'.repeat(8),
        };
        await app.produce(changelogRecords, { ...state, partition: 1 });
        for (const partition of [0, 1]) await app.produce(records, { partition });
        await this.#start({ ...delays, threads: 1 });
        await sleep(HARMLESS_MS + HOLD_MS);
        await app.update('a', { slowMs: 0, restoreMs: 0 });
        return (await this.#end()) - 2 * records;
      }
      case 'drainedStaticMember': {
        await this.#start({}, 'b');
        await sleep(HOLD_MS);
        const drain = ['groups', 'drain', app.id, '--client-id', `${app.id}-b`];
        const command = new HeadgateProcess([...drain, '--admin', app.rig.admin]);
        expect(await command.exited, command.err.join('\n')).to.equal(0);
        await app.close('b');
        return Number.POSITIVE_INFINITY;
      }
      case 'bursts':
        for (const _ of [1, 2, 3]) await Promise.all([app.produce(3_000), sleep(40_000)]);
        return 0;
      case 'leaderChanges':
        for (let move = 0; move < 7; move++) {
          await this.#call('moveLeader', { partition: move % 2, broker: 1 + (move % 3) });
          await sleep(20_000);
        }
        return 0;
      default:
        // With auto.offset.reset=latest, the records before the first poll are skipped. One tick
        // of the input can fall between the two readings.
        return (await this.#unprocessed()) + FEED.perSecond;
    }
  }

  /** Leaves only partition 1 with input, all of it behind the transaction. Returns the commit. */
  async #openTransaction(): Promise<() => Promise<unknown>> {
    const { app } = this;
    await app.feed(0);
    await app.produce(1, { partition: 1, transaction: app.id, open: true });
    await app.produce(100, { partition: 1 });
    return () => this.#call('commitTransaction', { transaction: app.id });
  }

  #start(options: object = {}, name = 'a'): Promise<void> {
    const { event, mode, isExactlyOnce, threads, shape } = this.#case;
    const { id, rig } = this.app;
    const config = {
      ...(isExactlyOnce && EXACTLY_ONCE),
      ...(mode === 'direct' && directProperties(rig.broker, rig.bootstrap)),
      ...(event === 'quietInput' && { 'auto.offset.reset': 'latest' }),
      // The default handler would retry for ever, and the application would not die.
      ...(event === 'deletedOutput' && { 'production.exception.handler': 'FailOnSendErrors' }),
      ...(event === 'pollTimeout' && { 'max.poll.interval.ms': 30_000 }),
      ...(mode === 'classic' &&
        (event === 'crashLoop' || event === 'rollingRestart') &&
        SHORT_SESSION),
    };
    const protocol = mode === 'classic' ? 'classic' : 'streams';
    const onError = SHUT_DOWN_CLIENT.includes(event) ? 'client' : 'thread';
    const instanceId = event === 'drainedStaticMember' && { instanceId: `${id}-${name}` };
    const settings = { shape, threads, protocol, in2: `${id}-side`, onError, ...instanceId };
    const clientId = { rollingRestart: id, crashLoop: undefined };
    const identity = event in clientId && { clientId: clientId[event as keyof typeof clientId] };
    return this.app.start(name, { ...settings, ...identity, config, ...options });
  }

  async #healthyUntil(description: string, isOver: () => Promise<boolean>): Promise<void> {
    for (const endMs = Date.now() + SETTLE_MAX_MS; !(await isOver()); await sleep(POLL_MS)) {
      const warnings = (await this.#warnings()).map(({ kind, text }) => `${kind}: ${text}`);
      expect(warnings, `${warnings} before ${description}`).to.be.empty;
      expect(Date.now(), `the time of ${description}`).to.be.below(endMs);
    }
  }

  #overview(): Promise<{ diagnosis: Diagnosis; state: string } | undefined> {
    const route = this.#case.mode === 'classic' ? 'classic-group' : 'group';
    return this.#get(`api/${route}?group=${this.app.id}`);
  }

  async #warnings(): Promise<readonly Finding[]> {
    const group = await this.#overview();
    return group?.diagnosis.findings.filter(({ severity }) => severity !== 'info') ?? [];
  }

  #scaling(): Promise<ScalingResponse | undefined> {
    return this.#get(`groups/${this.app.id}/scaling`);
  }

  async #get<T>(path: string): Promise<T | undefined> {
    const response = await fetch(`http://${this.app.rig.admin}/${path}`);
    const body = await response.json();
    if (response.status === 404) return undefined;
    // The server builds only 32 views at once.
    if (/other views/.test(JSON.stringify(body))) return sleep(200).then(() => this.#get(path));
    expect(response.status, JSON.stringify(body)).to.equal(200);
    return body as T;
  }

  /** The offsets of the input, less the records that the application says it has processed. */
  async #unprocessed(): Promise<number> {
    return (await this.#end()) - (await this.#processed());
  }

  #exceptions(): number {
    const { id, rig } = this.app;
    return rig.client.lines.filter((line) => line.event === 'uncaught' && line.applicationId === id)
      .length;
  }

  async #end(): Promise<number> {
    return ((await this.#call('endOffsets', {})) as number[]).reduce((sum, end) => sum + end);
  }

  async #processed(): Promise<number> {
    return (await this.#call('processed', { name: `${this.app.id}-a` })) as number;
  }

  #feed(perSecond: number): Promise<unknown> {
    const partitions = this.#case.fedPartitions ?? FEED.partitions;
    return this.#call('feed', { perSecond, partitions });
  }

  #call(op: string, fields: object): Promise<unknown> {
    return this.app.rig.client.call(op, { topic: this.app.input, ...fields });
  }
}
