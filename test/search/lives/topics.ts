/** Writes the input of a life, both to the brokers and to the model, and reads its output. */

import { KEYS } from '../../interop/lost-state/round-application.ts';
import { PARTITIONS } from '../../support/direct/direct-application.ts';
import { EXPIRING, type Instances } from './instances.ts';
import type { Application } from './life.ts';
import type { Model, Output, RowChange } from './model.ts';

export class Topics {
  readonly #instances: Instances;
  readonly #model: Model;
  readonly #application: Application;
  readonly #committedEnds = new Map<string, string>();
  #inputPartitions = PARTITIONS;
  #output = { ends: '', values: {} as Output };

  constructor(instances: Instances, model: Model, application: Application) {
    this.#instances = instances;
    this.#model = model;
    this.#application = application;
  }

  get #app() {
    return this.#instances.app;
  }

  /** The inputs that the application's tasks read. */
  get inputs(): readonly string[] {
    return [this.#app.input, ...(this.#application.hasTable ? [this.#app.secondInput] : [])];
  }

  get #tables(): readonly string[] {
    const { hasGlobal } = this.#application;
    return [...this.inputs.slice(1), ...(hasGlobal ? [this.#instances.lookupTopic] : [])];
  }

  #call(op: string, fields: object): Promise<unknown> {
    return this.#app.cluster.client.call(op, fields);
  }

  async create(): Promise<void> {
    await this.#app.createTopics([this.#app.input, this.#app.output]);
    const topics = Object.fromEntries(this.#tables.map((name) => [name, PARTITIONS]));
    const config = { 'cleanup.policy': 'compact', ...EXPIRING };
    if (this.#tables.length > 0) await this.#call('createTopics', { topics, config });
  }

  async deleteAll(): Promise<void> {
    const topics = (await this.#call('topics', { prefix: `${this.#app.id}-` })) as object;
    await this.#app.deleteTopics(...Object.keys(topics));
  }

  async recreateInput(): Promise<void> {
    const { input } = this.#app;
    await this.#app.deleteTopics(input);
    const fields = { topics: { [input]: this.#inputPartitions }, config: { 'retention.ms': -1 } };
    const create = () => this.#call('createTopics', fields).catch(() => undefined);
    await this.#app.waitFor('the new input', create);
    this.#model.emptyInput();
  }

  /** Adds a partition to the input, and to the table that is joined with it. */
  async growInput(): Promise<void> {
    this.#inputPartitions++;
    const isJoined = this.#application.repartition === 'none';
    for (const topic of isJoined ? this.inputs : [this.#app.input]) await this.#grow(topic);
  }

  async growInternalTopics(): Promise<void> {
    for (const topic of await this.#app.internalTopics()) await this.#grow(topic);
  }

  #grow(topic: string): Promise<unknown> {
    return this.#call('addPartitions', { topic, count: this.#inputPartitions });
  }

  /** A touch overwrites rows that the output does not show, so that the broker can compact the others. */
  async writeRound(change?: RowChange | 'touch'): Promise<void> {
    const round = this.#model.write(change === 'touch' ? undefined : change);
    if (change !== undefined) await this.writeRows(change);
    // The table must have its rows before the round is joined with them.
    if (typeof change === 'object' && this.#application.hasTable)
      await this.#app.waitFor(
        'the commit of the table',
        async () =>
          this.#instances.failures().length > 0 || this.#app.hasCommittedEnd(this.#app.secondInput),
      );
    await this.#announce(round);
    const words = typeof change === 'object' ? [change.kind, change.keyCount] : [change];
    await this.#app.write([[round, ...words].join(' ').trim()]);
  }

  async writeRows(change: RowChange | 'touch'): Promise<void> {
    const count = change === 'touch' ? KEYS.length : change.keyCount;
    const records = {
      ...(change === 'touch' ? { keyPrefix: 'touched' } : { tombstones: change.kind === 'delete' }),
      ...{ count, keys: count, value: String(this.#model.round), now: true },
    };
    for (const topic of this.#tables) await this.#call('produce', { topic, ...records });
  }

  /** Writes one record to the first partition, and returns the offset after it. */
  async writeRecord(key: string): Promise<number> {
    const { input: topic } = this.#app;
    const value = String(this.#model.writeRecord(key));
    await this.#call('produce', { topic, partition: 0, key, value, now: true });
    const [end = 0] = (await this.#call('endOffsets', { topic })) as number[];
    return end;
  }

  /** Writes the rows of the global table for which `LifeCatalogue.java` waits, one in each partition. */
  async #announce(round: number): Promise<void> {
    if (!this.#application.hasGlobal) return;
    const record = { topic: this.#instances.lookupTopic, value: String(round), now: true };
    for (let partition = 0; partition < PARTITIONS; partition++)
      await this.#call('produce', { ...record, partition, key: `round${partition}` });
  }

  /** Reads the output again only if it has grown, because each read needs a new consumer. */
  async observe(): Promise<{ readonly output: Output; readonly isComplete: boolean }> {
    const isComplete = await this.#app.hasCommittedEnd();
    const ends = String(await this.#call('endOffsets', { topic: this.#app.output }));
    if (ends !== this.#output.ends) this.#output = { ends, values: await this.#app.values() };
    return { output: this.#model.comparable(this.#output.values), isComplete };
  }

  /** Waits until a kill can repeat no record. Under exactly-once, the output shows that already. */
  async waitForCommits(): Promise<void> {
    const { guarantee, input } = this.#app;
    if (guarantee === 'exactly-once') return;
    await this.#app.commitsEnd(input);
    if (this.#application.repartition === 'none') return;
    const topics = await this.#app.internalTopics();
    for (const topic of topics.filter((name) => name.endsWith('-repartition'))) {
      // The topic of an earlier version does not grow, and its offsets can expire.
      const ends = String(await this.#call('endOffsets', { topic }));
      if (ends !== this.#committedEnds.get(topic)) await this.#app.commitsEnd(topic);
      this.#committedEnds.set(topic, ends);
    }
  }
}
