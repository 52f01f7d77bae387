/** Plays a life on one coordinator, and judges the output after each step. */

import { setTimeout as sleep } from 'node:timers/promises';
import { GRACE_MS, judge } from '../../../bench/checkout/mishaps/judge.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { KEYS } from '../../interop/lost-state/round-application.ts';
import type { Site } from '../../interop/lost-state/site.ts';
import { ACCEPT_LOSS, REWIND } from '../../interop/lost-state/ways-out.ts';
import type { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { Copies } from './copies.ts';
import { type Cause, History } from './history.ts';
import { Instances } from './instances.ts';
import { hasOwnServers, type Life, type Mode, type Step, staysStopped, stopsAll } from './life.ts';
import { Model, type RowChange, STORES, storeOf } from './model.ts';
import { OFFSETS_RETENTION_MS, type Servers } from './servers.ts';
import { playStep, reset } from './steps.ts';
import { Topics } from './topics.ts';
import type { Finding } from './verdict.ts';

/** A thread that fails later than this after right results fails the next step. */
const STEP_GRACE_MS = 2_000;
/** A lost topic and a refused version each need a way out of their own. */
const WAYS_OUT_MAX = 3;
/** An instance with a JVM of its own can take this long to join. */
const JOIN_MS = 15_000;
const CHANGED_KEYS = { put: 8, delete: 4 };

export type Stage = {
  readonly site: Site;
  readonly servers: Servers;
  readonly gateway: MeteredGateway;
};

export class LifeRun {
  readonly life: Life;
  readonly stage: Stage;
  readonly isClassic: boolean;
  readonly history: History;
  readonly model: Model;
  readonly instances: Instances;
  readonly topics: Topics;
  readonly copies = new Copies();
  readonly findings: Finding[] = [];
  /** What the run has done, for the logs of a failure. */
  readonly timeline: string[] = [];
  /** Set by a step in which no task with a store without a changelog may move. */
  keepsTasks = false;
  /** Set once the model cannot tell which records the application has processed. */
  isInexact = false;
  #step: Step | undefined;
  #reviewedUntilMs = 0;
  #lastStop: { readonly atMs: number; readonly wasOnHeadgate: boolean } | undefined;

  /** @param isClassic Keeps the application under the classic protocol, whatever its mode. */
  constructor(id: string, life: Life, stage: Stage, isClassic: boolean) {
    const { hasMarks, hasTable, hasGlobal } = life.application;
    const has = { count: true, marks: hasMarks, table: hasTable, global: hasGlobal };
    this.life = life;
    this.stage = stage;
    this.isClassic = isClassic;
    this.history = new History(life);
    this.model = new Model(
      KEYS,
      STORES.filter((store) => has[store]),
    );
    this.instances = new Instances(id, life, stage.site, isClassic ? 'classic' : life.mode);
    this.topics = new Topics(this.instances, this.model, life.application);
  }

  get app() {
    return this.instances.app;
  }

  /** Returns the findings. It rejects if the harness has failed, or a command has timed out. */
  async play(): Promise<readonly Finding[]> {
    const { steps } = this.life;
    await this.topics.create();
    await this.configureGroup(this.life.mode);
    await this.startAll();
    let goesOn = await this.#check({ kind: 'put', keyCount: KEYS.length });
    for (const [index, step] of steps.entries()) {
      if (!goesOn) break;
      this.#step = step;
      this.note(`step ${step.number}: ${step.kind}`);
      await playStep(this, step);
      if (!this.instances.areRunning) {
        if (staysStopped(step, steps[index + 1])) continue;
        await this.writeRound();
        await this.startAll();
      }
      goesOn = await this.#check(
        step.rows && { kind: step.rows, keyCount: CHANGED_KEYS[step.rows] },
      );
    }
    return this.findings;
  }

  note(text: string): void {
    this.timeline.push(`${new Date().toISOString()} ${this.app.id} ${text}`);
  }

  report(finding: Omit<Finding, 'step'>): void {
    const isOnClassic = !this.app.isOnHeadgate && this.#step?.kind !== 'migrate';
    this.findings.push({ ...finding, step: this.#step?.number ?? 0, isOnClassic });
    this.note(`${finding.kind}: ${finding.text}`);
  }

  /** Through the gateway, only a group config gives an application standbys. */
  async configureGroup(mode: Mode): Promise<void> {
    if (this.isClassic || mode !== 'gateway' || this.life.standbys === 0) return;
    const { cluster, coordinator } = this.stage.site;
    const set = { 'streams.num.standby.replicas': this.life.standbys };
    const { bootstrap } = coordinator;
    await cluster.client.call('setGroupConfig', { bootstrap, group: this.app.id, set });
  }

  async writeRound(change?: RowChange | 'touch'): Promise<void> {
    await this.topics.writeRound(change);
    this.copies.overwriteGlobal(this.app.instances);
  }

  start(disk: string): Promise<void> {
    this.history.start();
    const later = this.life.steps.filter(({ number }) => number > (this.#step?.number ?? 0));
    const next = later.find((step) => stopsAll(step) || needsKill(step));
    return this.instances.start(disk, this.history.version, next !== undefined && needsKill(next));
  }

  async startAll(): Promise<void> {
    await this.#noteExpiry();
    await Promise.all(this.instances.disks.map((disk) => this.start(disk)));
  }

  async close(disk: string): Promise<void> {
    await this.instances.close(disk);
    this.#reviewTasks();
    this.copies.close(disk);
  }

  async stopAll(): Promise<void> {
    if (!this.instances.areRunning) return;
    await Promise.all(this.app.instances.map((disk) => this.close(disk)));
    await this.instances.waitUntilEmpty();
    this.#lastStop = { atMs: Date.now(), wasOnHeadgate: this.app.isOnHeadgate };
  }

  /** Headgate keeps the offsets of a group that has stopped there, for as long as it has a changelog. */
  async #noteExpiry(): Promise<void> {
    const stop = this.#lastStop;
    this.#lastStop = undefined;
    if (stop === undefined || !hasOwnServers(this.life.seed)) return;
    if (Date.now() - stop.atMs < OFFSETS_RETENTION_MS - JOIN_MS) return;
    const hasChangelog = (await this.app.internalTopics()).some((name) =>
      name.endsWith('-changelog'),
    );
    if (!stop.wasOnHeadgate || !hasChangelog) this.history.openGap('all', 'offsetsWithoutState');
  }

  /** Writes a round, judges the output, and follows the ways out of any refusals. Returns whether the life goes on. */
  async #check(change: RowChange | undefined): Promise<boolean> {
    const refusals: string[] = [];
    for (;;) {
      await this.instances.settle();
      if (this.instances.failures().length === 0) await this.writeRound(change);
      const { verdict, evidence } = await this.#judge();
      if (verdict === 'wrong') return this.#reportWrong(evidence);
      if (verdict === 'right') {
        await this.topics.waitForCommits();
        this.model.confirm();
        this.history.work();
        this.keepsTasks = false;
        this.instances.forgetFailures();
        this.note('right');
        return true;
      }
      const failures = this.instances.failures();
      const message = failures.find((text) => this.history.causeOf(text)) ?? failures[0] ?? '';
      const cause = this.history.causeOf(message);
      const subject = cause?.kind ?? rootClassOf(message);
      if (this.isClassic && cause === undefined) throw new Error(`It has stopped: ${message}`);
      if (refusals.includes(subject) || refusals.push(subject) > WAYS_OUT_MAX) {
        this.report({ kind: 'deadEnd', subject, text: `It stops after the way out: ${message}` });
        return false;
      }
      const excuses = cause?.excuse && [cause.excuse];
      this.report({ kind: 'stop', subject, text: message, excuses, hasCause: cause !== undefined });
      if (cause === undefined || !this.app.isOnHeadgate) return false;
      if (!(await this.#followWayOut(message, cause))) return false;
    }
  }

  async #judge() {
    const isLast = this.#step === this.life.steps.at(-1);
    this.model.process();
    const cell = await judge(
      async () => ({ ...(await this.topics.observe()), failures: this.instances.failures() }),
      { output: this.model.expected(), cause: /./, graceMs: isLast ? GRACE_MS / 3 : STEP_GRACE_MS },
    );
    this.#reviewTasks();
    return cell;
  }

  async #reportWrong(text: string): Promise<false> {
    const [{ output }, expected] = [await this.topics.observe(), this.model.expected()];
    // A stall of the classic run would turn off the first rule. Only a deleted changelog explains one.
    if (this.isClassic && !this.isInexact && text.startsWith('It has stalled'))
      throw new Error(text);
    const parts = Object.keys({ ...output, ...expected })
      .filter((key) => String(output[key]) !== String(expected[key]))
      .map((key) => storeOf(key) ?? 'records');
    const subject = parts.includes('records') ? 'records' : [...new Set(parts)].sort().join(', ');
    this.report({
      kind: 'wrong',
      subject,
      text,
      excuses: this.history.excusesOf(output, expected),
    });
    return false;
  }

  /** Follows the tasks from disk to disk, and reports each restoration that a copy should have saved. */
  #reviewTasks(): void {
    const { instances, copies, history } = this;
    const [sinceMs, nowMs] = [this.#reviewedUntilMs, Date.now()];
    this.#reviewedUntilMs = nowMs;
    const events = ['task-running', 'restore-start', 'standby-start']
      .flatMap((name) => instances.events(name, sinceMs))
      .filter(({ at = 0 }) => at < nowMs)
      .sort((a, b) => (a.at ?? 0) - (b.at ?? 0));
    history.hasUncheckedCopies ||= instances.log().some((line) => line.includes('but is kept'));
    for (const { event, disk, task = '', partition = '', store = '', from, to } of events) {
      if (event === 'task-running') {
        const { hasMoved, returns } = copies.open(disk, task.replace(/.*_/, ''));
        if (returns) history.returnWithCopy();
        if (hasMoved && !this.keepsTasks && !history.version.isLogged)
          history.openGap('count', 'unloggedStore');
        continue;
      }
      const isInMemory = history.version.store === 'memory' && store === history.version.storeName;
      if (from !== 0 || to === 0 || isInMemory || store === 'spare') continue;
      const owner = store === 'global' ? store : partition.replace(/.*-/, '');
      const needless = copies.judge(
        { disk, task: owner, store },
        instances.hasDiscarded(disk, owner),
      );
      const text = `The instance on the disk ${disk} has restored ${partition} from its start, although it had a copy.`;
      if (needless) this.report({ kind: 'restoration', subject: store, text, ...needless });
    }
  }

  /** Returns whether the application has started again, with results that the model can still compute. */
  async #followWayOut(message: string, cause: Cause): Promise<boolean> {
    const { app, history, instances } = this;
    // The refusal of a rollout asks for the store's former name, which the working version has.
    const choice = message.includes('while other members run') ? 'undo' : this.#step?.wayOut;
    // A thread whose changelog is gone can be blocked in a commit, and the manual says to kill it.
    if (this.isInexact) await Promise.all(app.instances.map((disk) => instances.kill(disk)));
    else await Promise.all(app.instances.map((disk) => instances.close(disk)));
    await instances.waitUntilEmpty();
    this.copies.clear();
    this.note(`way out, preferably ${choice}`);
    try {
      if (cause.kind === 'partitions') await this.topics.growInternalTopics();
      else if (choice === 'undo' && cause.kind === 'replacedStore')
        history.version = history.working;
      else if (
        choice === 'reset' &&
        message.includes('#resetting-an-application') &&
        !history.hasGrown
      )
        await reset(this, 'commands');
      else {
        await (message.includes('--to-current') ? REWIND : ACCEPT_LOSS).follow(app, message);
        history.accept(cause);
        for (const store of cause.stores) this.model.abandon(store);
      }
    } catch (error) {
      this.report({ kind: 'deadEnd', subject: cause.kind, text: errorMessage(error) });
      return false;
    }
    instances.forgetFailures();
    await this.startAll();
    if (!this.isInexact && cause.kind !== 'partitions') return true;
    await this.#expectToRun(cause);
    return false;
  }

  /** Expects only that the application processes every record at least once. */
  async #expectToRun({ kind }: Cause): Promise<void> {
    await this.instances.settle();
    await this.writeRound();
    const deadlineMs = Date.now() + 4 * GRACE_MS;
    this.model.process();
    const due = Object.entries(this.model.expected()).filter(([key]) => storeOf(key) === undefined);
    const hasAll = async () => {
      const { output } = await this.topics.observe();
      return due.every(([key, values]) => values.every((value) => output[key]?.includes(value)));
    };
    while (!(await hasAll())) {
      const [failure = Date.now() > deadlineMs ? 'It stalls, or has lost records.' : undefined] =
        this.instances.failures();
      if (failure !== undefined)
        return this.report({
          kind: 'deadEnd',
          subject: kind,
          text: `After the way out: ${failure}`,
        });
      await sleep(2_000);
    }
  }
}

function needsKill(step: Step): boolean {
  if (step.kind === 'restart') return step.by === 'kill';
  return step.kind === 'deleteTopic' && !stopsAll(step);
}

function rootClassOf(message: string): string {
  return message.match(/\w+(Exception|Error)(?=:|$)/g)?.at(-1) ?? 'refusal';
}
