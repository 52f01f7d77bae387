import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JavaProgram } from './java-program.ts';
import { LoadClient } from './load-client.ts';

export const PARTITIONS = 12;
export const KEYS = 100;
const OUTPUT_TIMEOUT_MS = 90_000;
/** Restores the defaults of Kafka Streams that `StreamsApp` overrides. */
export const CLIENT_DEFAULTS = {
  'commit.interval.ms': 30_000,
  'statestore.cache.max.bytes': 10 * 1024 * 1024,
  'consumer.metadata.max.age.ms': 300_000,
};

/** `count` has a stateless and a stateful task per partition. `stateless` copies its input. */
export type Shape = 'count' | 'stateless';
export type Instance = JavaProgram<{
  readonly event: string;
  readonly error?: string;
  /** The number of records that a store has restored. */
  readonly records?: number;
  readonly threads?: readonly {
    readonly state: string;
    readonly active: readonly string[];
    readonly standby: readonly string[];
  }[];
}>;
type Digest = {
  readonly records: number;
  readonly keys: Record<string, { readonly last: string }>;
};

export type DeploymentOptions = {
  /** The path of a client properties file, for TLS and SASL. */
  readonly clientConfig?: string;
  readonly jvmOptions?: readonly string[];
  /** The number of input partitions, instead of {@link PARTITIONS}. */
  readonly partitions?: number;
  /** Additional Kafka Streams settings. */
  readonly config?: Readonly<Record<string, string | number>>;
};

/** The topics and instances of a real Kafka Streams application with default settings. */
export class Deployment {
  readonly inputTopic: string;
  readonly #bootstrap: string;
  readonly #applicationId: string;
  readonly #stateDir = mkdtempSync(join(tmpdir(), 'headgate-streams-'));
  readonly #instances = new Map<string, Instance>();
  readonly #client: LoadClient;
  readonly #options: DeploymentOptions;

  constructor(bootstrap: string, applicationId: string, options: DeploymentOptions = {}) {
    const { clientConfig } = options;
    this.#options = options;
    this.#bootstrap = bootstrap;
    this.#applicationId = applicationId;
    this.inputTopic = `in-${applicationId}`;
    this.#client = new LoadClient(bootstrap, clientConfig, options.jvmOptions);
  }

  /** Creates the input topic and the given output topics. */
  async createTopics(...outputs: string[]): Promise<void> {
    const { partitions = PARTITIONS } = this.#options;
    const topics = Object.fromEntries(outputs.map((name) => [name, 1]));
    await this.#client.call('createTopics', {
      topics: { ...topics, [this.inputTopic]: partitions },
    });
  }

  /** Writes `perKey` records for each of the {@link KEYS} keys. */
  async produce(perKey: number): Promise<void> {
    await this.#client.call('produce', {
      topic: this.inputTopic,
      count: KEYS * perKey,
      keys: KEYS,
      value: 'v',
    });
  }

  /** Writes a range of an endless sequence of records that cycles through `keys` keys. */
  async produceRange(
    range: Record<'from' | 'count' | 'keys' | 'perSecond', number>,
  ): Promise<void> {
    await this.#client.call('produce', { topic: this.inputTopic, value: 'v', step: 1, ...range });
  }

  /** Like {@link read}, but only counts. A key is `broken` unless its values are 1, 2, 3 and so on. */
  summarize(topic: string, atLeast: number): Promise<unknown> {
    return this.#client.call('digest', {
      topic,
      atLeast,
      timeoutMs: OUTPUT_TIMEOUT_MS,
      brief: true,
    });
  }

  /** Reads a whole topic, after waiting for it to have `atLeast` records. */
  async read(topic: string, atLeast: number): Promise<Digest> {
    return (await this.#client.call('digest', {
      topic,
      atLeast,
      timeoutMs: OUTPUT_TIMEOUT_MS,
    })) as Digest;
  }

  /** Returns the last count of each key, once all equal `expected` or the output has stopped. */
  async finalCounts(topic: string, expected: number): Promise<readonly number[]> {
    for (let atLeast = KEYS; ;) {
      const { records, keys } = await this.read(topic, atLeast);
      const counts = Object.values(keys).map(({ last }) => Number(last));
      const isComplete = counts.length === KEYS && counts.every((count) => count >= expected);
      if (isComplete || records < atLeast) return counts;
      atLeast = records + 1;
    }
  }

  /** Starts an instance. One that reuses a name also reuses the state directory. */
  start(
    name: string,
    shape: Shape,
    out: string,
    { clientId }: { clientId?: string } = {},
  ): Instance {
    const options = {
      clientId,
      bootstrap: this.#bootstrap,
      applicationId: this.#applicationId,
      stateDir: join(this.#stateDir, name),
      in: this.inputTopic,
      out,
      shape,
      clientConfig: this.#options.clientConfig,
      config: { ...CLIENT_DEFAULTS, ...this.#options.config },
    };
    const main = { name: 'StreamsApp', jvmOptions: this.#options.jvmOptions };
    const instance: Instance = new JavaProgram(main, JSON.stringify(options));
    this.#instances.set(name, instance);
    return instance;
  }

  /** Stops an instance with `KafkaStreams.close`. */
  async stop(name: string): Promise<void> {
    const instance = this.#instances.get(name);
    if (instance === undefined) throw new Error(`Instance ${name} is not running`);
    instance.send('close');
    await instance.waitFor(`${name} to close`, () =>
      instance.lines.some(({ event }) => event === 'closed'),
    );
    await this.kill(name);
  }

  /** Stops an instance with SIGKILL. */
  async kill(name: string): Promise<void> {
    await this.#instances.get(name)?.kill();
    this.#instances.delete(name);
  }

  /** Waits until the instances are running equal, disjoint shares of the tasks. */
  async balanced(taskCount: number): Promise<void> {
    const instances = [...this.#instances.values()];
    const isBalanced = (): boolean => {
      const shares = instances.map(runningTasks);
      const isEven = shares.every(({ length }) => length === taskCount / shares.length);
      return isEven && new Set(shares.flat()).size === taskCount;
    };
    await Promise.all(instances.map((instance) => instance.waitFor('even shares', isBalanced)));
  }

  async destroy(): Promise<void> {
    await Promise.all([this.#client, ...this.#instances.values()].map((program) => program.kill()));
    rmSync(this.#stateDir, { recursive: true, force: true });
  }
}

function runningTasks({ lines }: Instance): readonly string[] {
  const threads = lines.findLast(({ event }) => event === 'tasks')?.threads ?? [];
  return threads.flatMap(({ state, active }) => (state === 'RUNNING' ? active : []));
}
