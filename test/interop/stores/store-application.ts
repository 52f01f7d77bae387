import { expect } from 'chai';
import type { RemovalReason } from '../../../machines/explain/events.ts';
import type { Diagnosis, Finding } from '../../../src/admin/api/types.ts';
import {
  type Options,
  PARTITIONS,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { readJournal, waitForResponse } from '../../support/kafka/lag-api.ts';
import { DrainingProcess, type ProcessOptions } from '../direct/draining-process.ts';
import {
  type CoordinatorKind,
  RoundApplication,
  type Values,
} from '../lost-state/round-application.ts';
import type { ConcurrentTest, Site } from '../lost-state/site.ts';

export const KEYS: readonly string[] = Array.from({ length: 100 }, (_, index) => `k${index}`);

/** Where a scenario runs. The release of Kafka Streams and the library must be those of the site's JVM. */
export type Setting = Pick<ProcessOptions, 'version'> & {
  readonly id: string;
  readonly site: Site;
  readonly coordinator: CoordinatorKind;
};

/** Returns the values from 1 to `last` for each key. */
export function countsUpTo(last: number, keys: readonly string[] = KEYS): Values {
  const counts = Array.from({ length: last }, (_, index) => String(index + 1));
  return Object.fromEntries(keys.map((key) => [key, counts]));
}

/** Returns the arguments of the command in a message that lists stores as movable. */
export function movableCommandIn(message: string): readonly string[] {
  const command = /headgate (groups config \S+ --set streams\.movable\.stores=[\w,-]+)/.exec(
    message,
  );
  return command?.[1]?.split(' ') ?? expect.fail(`No command in: ${message}`);
}

/** Returns a test whose id is in its title, and is that of its application. */
export function testOf(
  id: string,
  title: string,
  run: (id: string) => Promise<void>,
): ConcurrentTest {
  return { title: `${title} (${id})`, run: () => run(id) };
}

/**
 * An application of `StoreCatalogue.java` on any coordinator. An instance that gets SIGTERM runs in
 * a JVM of its own. The others share the site's JVM, which saves the CPU time of a start.
 */
export class StoreApplication extends RoundApplication {
  readonly #setting: Setting;
  readonly #tasks: number;
  readonly #processes: DrainingProcess[] = [];

  private constructor(setting: Setting, options: Options) {
    const { id, site, coordinator } = setting;
    const isKafka = coordinator === 'classic' || coordinator === 'streams';
    const bootstrap = isKafka ? site.cluster.brokers : site.coordinator.bootstrap;
    const config = {
      'commit.interval.ms': 1_000,
      ...(coordinator !== 'direct' && withoutLibrary(bootstrap)),
      // By default, a classic group uses a warm-up only after ten minutes.
      ...(coordinator === 'classic' && { 'probing.rebalance.interval.ms': 60_000 }),
      ...options.config,
    };
    const protocol = coordinator === 'classic' ? 'classic' : 'streams';
    const variant = { mode: coordinator, guarantee: 'at-least-once' } as const;
    super(id, site, variant, { shape: 'stores', protocol, ...options, config });
    this.#setting = setting;
    this.#tasks = options.tasks ?? PARTITIONS;
  }

  /** Creates the topics, runs a scenario in which no thread may fail unasked, and stops all instances. */
  static async play<T>(
    setting: Setting,
    options: Options,
    scenario: (app: StoreApplication) => Promise<T>,
  ): Promise<T> {
    const app = new StoreApplication(setting, options);
    try {
      await app.createTopics();
      const outcome = await scenario(app);
      const failures = app.events('uncaught').filter(({ error }) => !error?.includes('Poisoned'));
      expect(failures, 'the failed threads').to.deep.equal([]);
      return outcome;
    } catch (error) {
      const logs = app.#processes.flatMap(({ log }) => log.slice(-20));
      console.log([`      ${app.id} failed: ${error}`, ...app.problems(), ...logs].join('\n'));
      throw error;
    } finally {
      await Promise.all([app.stop(), ...app.#processes.map((process) => process.kill())]);
    }
  }

  /** Starts an instance in a JVM that drains on SIGTERM, as the manual's recipe does. */
  async startProcess(name: string, overrides: Options = {}): Promise<DrainingProcess> {
    const { id, site, coordinator, ...release } = this.#setting;
    const options = {
      ...release,
      in2: this.secondInput,
      onSigterm: true,
      ...this.version,
      ...overrides,
    };
    const process = await DrainingProcess.start(this, site.coordinator.bootstrap, name, options);
    this.#processes.push(process);
    return process;
  }

  /**
   * Stops a process as the examples do: through the gateway, a stop hook drains it before SIGTERM.
   * Returns what the drain has printed, or null on Kafka, which has no drains.
   */
  async terminate(name: string, process: DrainingProcess): Promise<string | null> {
    const { coordinator } = this.#setting;
    const drain = ['groups', 'drain', this.id, '--client-id', `${this.id}-${name}`];
    const hook = coordinator === 'gateway' ? await this.command(...drain) : undefined;
    process.signal('SIGTERM');
    await process.event('closed');
    await process.exited();
    if (coordinator !== 'direct') return hook?.output ?? null;
    return process.log.filter((line) => line.includes('] The drain ')).join('\n');
  }

  /** Waits until a process and one other instance share the tasks, and none is about to move. */
  async balanced(process: DrainingProcess): Promise<void> {
    if (this.isOnHeadgate) await this.everyMemberWorks(2 * Number(this.version['threads'] ?? 1));
    else
      await this.waitFor(
        'even shares',
        async () => Math.abs(2 * process.activeTasks.length - this.#tasks) <= 1,
      );
  }

  /** Waits until Headgate has given an active task to each of this many members. */
  async everyMemberWorks(memberCount: number): Promise<void> {
    await this.group(
      `${memberCount} members with tasks`,
      ({ state, members, pending }) =>
        state === 'Stable' &&
        pending.staged.length === 0 &&
        members.length === memberCount &&
        members.every(({ assigned }) => assigned.active.length > 0),
    );
  }

  /** Writes one record for each key and value. */
  writeRounds(...values: readonly (string | number)[]): Promise<void> {
    return this.write(values, { keyCount: KEYS.length });
  }

  /** Reads the whole output, once it has a record for each key and round. */
  rows(rounds: number): Promise<Values> {
    return this.values(this.output, rounds * KEYS.length);
  }

  /** The reasons for which Headgate has removed members so far. */
  async removals(): Promise<readonly RemovalReason[]> {
    const entries = await readJournal(this.#setting.site.coordinator.admin, this.id);
    return entries
      .flatMap(({ events }) => events ?? [])
      .flatMap((event) => (event.type === 'memberRemoved' ? event.reason : []));
  }

  /** Waits until the diagnosis says how to list a store as movable, or no longer says so. */
  async findingsOnStores(count: number): Promise<readonly string[]> {
    const textOf = ({ text, advice }: Finding) => `${text}. ${advice}`;
    const select = ({ diagnosis }: { readonly diagnosis: Diagnosis }) =>
      diagnosis.findings.map(textOf).filter((text) => text.includes('streams.movable.stores'));
    const url = `http://${this.#setting.site.coordinator.admin}/api/group?group=${this.id}`;
    const hasCount = (group: { readonly diagnosis: Diagnosis }) => select(group).length === count;
    return select(await waitForResponse(`${count} findings on stores`, url, hasCount));
  }
}
