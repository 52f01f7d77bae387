import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import type { Testbed } from '../../testbed.ts';
import type { ApplicationCase } from '../application-case.ts';
import type { Addresses, CaseRun, Hosting } from '../case-run.ts';
import { DRAIN_TIMEOUT_S } from '../limits.ts';
import { JVMS_MIN, type OverlappingEvent } from './events.ts';
import { Jvm, type Phase } from './jvm.ts';

/** A JVM is heard again in this time, so that the silences of two events do not add up. */
const REST_MS = 10_000;

/** The JVMs of a batch with the fault `overlapping`, and what happens to them. */
export class Fleet implements Hosting {
  readonly #testbed: Testbed;
  readonly #addresses: Addresses;
  readonly #created: Jvm[] = [];
  /** The JVMs that no operation has removed for good, oldest first. */
  #members: Jvm[] = [];
  readonly #faulty = new Set<Jvm>();
  /** Settles when a killed JVM may start again. */
  readonly #downtimes = new Map<Jvm, Promise<void>>();
  /** An operation decides whether this JVM starts again, even if it is killed meanwhile. */
  #stopping: Jvm | undefined;
  #runs: readonly CaseRun[] = [];

  constructor(testbed: Testbed, addresses: Addresses) {
    this.#testbed = testbed;
    this.#addresses = addresses;
  }

  placeOf(spec: ApplicationCase, instance: string): ReturnType<Hosting['placeOf']> {
    const jvm = this.#created.find(({ name }) => name === instance);
    if (jvm?.host === undefined) throw new Error(`The JVM ${instance} is not running`);
    return { host: jvm.host, addresses: jvm.addressesOf(spec) };
  }

  /** Starts the first JVMs, in which the runs then start their instances. */
  async launch(runs: readonly CaseRun[]): Promise<void> {
    this.#runs = runs;
    while (this.#members.length < JVMS_MIN) await this.#add();
    await Promise.all(this.#members.map((jvm) => jvm.launch('setup')));
  }

  async enter(phase: Exclude<Phase, 'setup'>): Promise<void> {
    for (const jvm of this.#members) {
      await jvm.enter(phase);
      if (phase === 'events') await jvm.prepareForSigterm();
    }
  }

  /**
   * @param begin Is called once a JVM is free for the event.
   * @param preferred The names of the JVMs to strike, if one of them is free.
   */
  async strike(
    event: OverlappingEvent<'jvm'>,
    begin: (subject: string) => void,
    preferred: readonly string[] = [],
  ): Promise<void> {
    const isFree = (each: Jvm): boolean => !this.#faulty.has(each);
    const jvm = await this.#pick(event.choice, isFree, ({ name }) => preferred.includes(name));
    this.#faulty.add(jvm);
    begin(jvm.name);
    if (event.action === 'freeze') await jvm.freeze(event.lengthMs);
    else if (event.action !== 'kill') await jvm.cut(event.target, event.action, event.lengthMs);
    else {
      await jvm.kill();
      this.#downtimes.set(jvm, sleep(event.lengthMs));
      await this.#downtimes.get(jvm);
      if (this.#members.includes(jvm) && this.#stopping !== jvm) await jvm.start();
    }
    await sleep(REST_MS);
    this.#faulty.delete(jvm);
  }

  /** @param admin The admin address of a Headgate instance, which may be failing. */
  async operate({ action, choice }: OverlappingEvent<'operation'>, admin: string): Promise<void> {
    if (action === 'scaleOut') return (await this.#add()).start();
    if (action === 'rollout') {
      for (const old of [...this.#members]) {
        await (await this.#add()).start();
        await this.#remove(old);
      }
      return;
    }
    const jvm = await this.#pick(choice, () => true);
    if (action === 'scaleIn') return this.#remove(jvm);
    this.#stopping = jvm;
    if (action === 'drainByCommand')
      await Promise.all(this.#runs.map((run) => drainByCommand(run, jvm.name, admin)));
    await jvm.terminate();
    await this.#downtimes.get(jvm);
    this.#stopping = undefined;
    await jvm.start();
  }

  /** Picks a running JVM, if possible one with tasks that has no fault and is not stopping. */
  pickSteady(choice: number, hasTasks: (name: string) => boolean): Promise<Jvm> {
    const isSteady = (jvm: Jvm): boolean =>
      hasTasks(jvm.name) && !this.#faulty.has(jvm) && !this.isStopping(jvm);
    return this.#pick(choice, () => true, isSteady);
  }

  /** Whether an operation is stopping a JVM, or has removed it. */
  isStopping(jvm: Jvm): boolean {
    return this.#stopping === jvm || !this.#members.includes(jvm);
  }

  /** Keeps the JVMs from learning that HAProxy has closed a connection, which then stays silent. */
  async hideCloses(forMs: number): Promise<void> {
    const jvms = [...this.#created];
    for (const jvm of jvms) jvm.dropHeadgateCloses(true);
    await sleep(forMs);
    for (const jvm of jvms) jvm.dropHeadgateCloses(false);
  }

  /** @throws Unless the group can drain its instance in the oldest JVM. */
  drainOldest(run: CaseRun): Promise<void> {
    return run.drain(this.#members[0]?.name ?? '', { timeoutS: DRAIN_TIMEOUT_S });
  }

  destroy(): void {
    for (const jvm of this.#created) jvm.destroy();
  }

  async #add(): Promise<Jvm> {
    const name = `j${this.#created.length + 1}`;
    const jvm = await Jvm.create(name, this.#testbed, this.#runs, this.#addresses);
    this.#created.push(jvm);
    this.#members.push(jvm);
    return jvm;
  }

  async #remove(jvm: Jvm): Promise<void> {
    this.#members = this.#members.filter((other) => other !== jvm);
    await jvm.terminate();
  }

  /** Picks a running JVM, which may be one that is draining before its removal. */
  async #pick(
    choice: number,
    accepts: (jvm: Jvm) => boolean,
    prefers: (jvm: Jvm) => boolean = () => true,
  ): Promise<Jvm> {
    const candidates = () => this.#created.filter((jvm) => jvm.isRunning && accepts(jvm));
    await this.#testbed.until(() => candidates().length > 0);
    const best = candidates().some(prefers) ? candidates().filter(prefers) : candidates();
    const jvm = best[choice % best.length];
    if (jvm === undefined) throw new Error('The run was interrupted');
    return jvm;
  }
}

/** A stop hook lets its process stop whatever the result of the command is, so a failure is left to the judge. */
async function drainByCommand(run: CaseRun, instance: string, admin: string): Promise<void> {
  const startedAt = Date.now();
  await run.drain(instance, { admin, timeoutS: DRAIN_TIMEOUT_S }).catch((error: unknown) => {
    const [at, name] = [Date.now(), `${run.spec.id}-${instance}`];
    run.record({
      type: 'drainFailed',
      at,
      name,
      lengthMs: at - startedAt,
      message: errorMessage(error),
    });
  });
}
