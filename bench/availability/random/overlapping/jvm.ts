import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../../host.ts';
import type { Testbed } from '../../testbed.ts';
import type { ApplicationCase } from '../application-case.ts';
import { type Addresses, type CaseRun, RESTORE_RATES } from '../case-run.ts';
import { DRAIN_TIMEOUT_S } from '../limits.ts';
import { SHORT_SILENCE_MS_MAX } from './events.ts';
import { Links, type Peer } from './links.ts';

export type Phase = 'setup' | 'events' | 'healed';

/** A JVM with one instance of every group. Its disk and its links outlast a restart. */
export class Jvm {
  readonly name: string;
  /** Undefined while the JVM is down. */
  host: Host | undefined;
  /** Whether all instances have started, and the JVM has not ended. */
  isRunning = false;
  readonly #testbed: Testbed;
  readonly #runs: readonly CaseRun[];
  readonly #links: Links;
  /** These links are healed early, for the groups that must keep their sessions. */
  readonly #shortLinks: Links;
  #starts = 0;
  #started: Promise<unknown> = Promise.resolve();

  private constructor(
    name: string,
    testbed: Testbed,
    runs: readonly CaseRun[],
    [links, shortLinks]: readonly [Links, Links],
  ) {
    this.name = name;
    this.#testbed = testbed;
    this.#runs = runs;
    this.#links = links;
    this.#shortLinks = shortLinks;
  }

  static async create(
    name: string,
    testbed: Testbed,
    runs: readonly CaseRun[],
    addresses: Addresses,
  ): Promise<Jvm> {
    return new Jvm(name, testbed, runs, [await Links.open(addresses), await Links.open(addresses)]);
  }

  addressesOf({ keepsSessions }: ApplicationCase): Addresses {
    return (keepsSessions ? this.#shortLinks : this.#links).addresses;
  }

  /** Starts the JVM without any instance. */
  async launch(phase: Phase): Promise<void> {
    this.host = this.#testbed.host(`${this.#runs[0]?.spec.id}-${this.name}-${++this.#starts}`);
    await this.enter(phase);
  }

  /** Limits the restorations after the setup, and slows the records and the closes only during the events. */
  async enter(phase: Phase): Promise<void> {
    const rate = phase === 'setup' ? RESTORE_RATES.setup : RESTORE_RATES.operations;
    for (const { spec } of this.#runs) {
      const { slowMs: ms = 0, closeMs = 0 } = phase === 'events' ? spec : {};
      await this.host?.call('throttle', { name: spec.id, rate });
      await this.host?.call('slow', { name: spec.id, ms, closeMs });
    }
  }

  /** Makes a JVM whose instances have started drain and close them on SIGTERM. */
  async prepareForSigterm(): Promise<void> {
    for (const { spec } of this.#runs) {
      const name = `${spec.id}-${this.name}`;
      await this.host?.call('drainOnSigterm', { name, timeoutS: DRAIN_TIMEOUT_S });
    }
    this.isRunning = true;
  }

  /** Starts the JVM and its instances, unless it is up. */
  async start(): Promise<void> {
    if (this.host !== undefined) return;
    this.#started = this.launch('events')
      .then(() => Promise.all(this.#runs.map((run) => run.startInstance(this.name))))
      .then(() => this.prepareForSigterm());
    await this.#started;
  }

  async kill(): Promise<void> {
    const { host } = this;
    this.isRunning = false;
    host?.kill();
    this.#note('kill');
    // The JVM holds the locks of its state directories until it has exited.
    await host?.exited;
    if (this.host === host) this.host = undefined;
  }

  /** Sends SIGTERM, and waits for the drain and the exit. Another lane may kill the JVM meanwhile. */
  async terminate(): Promise<void> {
    await this.#started;
    const { host } = this;
    if (host === undefined) return;
    await host.terminate();
    this.#note('stop');
    await host.exited;
    this.isRunning = false;
    this.host = undefined;
    this.#note('stopped');
  }

  async freeze(lengthMs: number): Promise<void> {
    const { host } = this;
    host?.freeze();
    for (const run of this.#runs) run.record({ type: 'freeze', ...this.#of(run), lengthMs });
    await sleep(lengthMs);
    host?.resume();
  }

  async cut(from: Peer, how: 'reset' | 'hold', longMs: number): Promise<void> {
    const shortMs = Math.min(longMs, SHORT_SILENCE_MS_MAX);
    for (const run of this.#runs) {
      // Through the gateway, an application has no connection to the brokers.
      if (from === 'brokers' && run.spec.mode === 'gateway') continue;
      const lengthMs = run.spec.keepsSessions ? shortMs : longMs;
      run.record({ type: 'cut', ...this.#of(run), from, lengthMs });
    }
    const cutFor = async (links: Links, ms: number): Promise<void> => {
      links.cut(from, how);
      await sleep(ms);
      links.heal();
    };
    await Promise.all([cutFor(this.#links, longMs), cutFor(this.#shortLinks, shortMs)]);
  }

  /** The groups that must keep their sessions are spared, because a cut could prolong their silence. */
  dropHeadgateCloses(isDropping: boolean): void {
    this.#links.dropHeadgateCloses(isDropping);
  }

  destroy(): void {
    this.host?.kill();
    this.#links.close();
    this.#shortLinks.close();
  }

  #note(type: 'kill' | 'stop' | 'stopped'): void {
    for (const run of this.#runs) run.record({ type, ...this.#of(run) });
  }

  #of({ spec }: CaseRun): { readonly at: number; readonly name: string } {
    return { at: Date.now(), name: `${spec.id}-${this.name}` };
  }
}
