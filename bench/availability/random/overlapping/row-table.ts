import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import type { Host } from '../../host.ts';
import type { Testbed } from '../../testbed.ts';
import { type CaseRun, type Hosting, withDeadline } from '../case-run.ts';
import { STALL_MS } from '../limits.ts';
import type { Observation, RowSource } from '../observation.ts';

/** Writes the input of a group's table (`RowTable.java`), and reads its copies into the run's observations. */
export class RowTable {
  readonly #run: CaseRun;
  readonly #testbed: Testbed;
  readonly #hosting: Hosting;
  readonly #topics: Readonly<Record<'input' | 'changelog' | 'output', string>>;

  constructor(run: CaseRun, testbed: Testbed, hosting: Hosting) {
    const { id } = run.spec;
    this.#run = run;
    this.#testbed = testbed;
    this.#hosting = hosting;
    this.#topics = {
      input: `${id}-rows`,
      changelog: `${id}-0-rows-changelog`,
      output: `${id}-rows-output`,
    };
    testbed.listeners.set(id, (event) => run.record(event as Observation));
  }

  /** Creates the topics, and writes every key to the input. */
  async load(): Promise<void> {
    const { partitions } = this.#run.spec;
    const create = (name: string, config: object): Promise<void> =>
      this.#testbed.host().call('topic', { name, partitions, config });
    const appendTime = { 'message.timestamp.type': 'LogAppendTime' };
    await Promise.all([
      create(this.#topics.input, {}),
      create(this.#topics.changelog, { ...appendTime, 'cleanup.policy': 'compact' }),
      create(this.#topics.output, appendTime),
    ]);
    await this.#call('load');
  }

  /** Until its input is committed, any fault would replay the input, which repairs every row. */
  awaitCommit(): Promise<void> {
    return retry('the commit of all rows', () => this.#call('checkCommitted'));
  }

  startChanges(): Promise<void> {
    return this.#call('change');
  }

  stopChanges(): Promise<void> {
    return this.#call('stop');
  }

  async readTopics(): Promise<void> {
    for (const [source, topic] of Object.entries(this.#topics))
      await this.#call('readTopic', { source, topic });
  }

  /** A store cannot be queried while its instance rebalances, so each read is repeated until it works. */
  async readStores(source: Extract<RowSource, 'store' | 'drainedStore'>): Promise<void> {
    const { spec, view } = this.#run;
    for (let partition = 0; partition < spec.partitions; partition++) {
      await retry(`the store of task 0_${partition}`, async () => {
        const [owner, ...others] = view.ownersOf(`0_${partition}`);
        if (owner === undefined || others.length > 0)
          throw new Error('The task does not have exactly one owner.');
        const { host } = this.#hosting.placeOf(spec, owner.name.slice(spec.id.length + 1));
        await this.#call('readStore', { name: owner.name, partition, source }, host);
      });
    }
  }

  #call(step: string, args: object = {}, host: Host = this.#testbed.host()): Promise<void> {
    const { id: name, partitions } = this.#run.spec;
    return withDeadline(step, host.call('rows', { step, name, partitions, ...args }));
  }
}

/** @throws With the last error if the work does not succeed in time. */
async function retry(description: string, work: () => Promise<void>): Promise<void> {
  let last = '';
  const succeeds = (): Promise<boolean> =>
    work().then(
      () => true,
      (error: unknown) => {
        last = errorMessage(error);
        return false;
      },
    );
  await waitFor(description, succeeds, {
    timeoutMs: STALL_MS,
    pause: () => sleep(1000),
    details: () => last,
  });
}
