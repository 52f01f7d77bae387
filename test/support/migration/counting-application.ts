import { join } from 'node:path';
import { JavaProgram, KAFKA_VERSION } from '../kafka/java-program.ts';
import { GroupAudit } from './group-audit.ts';

const PARTITIONS = 4;
const KEYS = 20;
/** Each call to the producer takes one second. */
const RECORDS_PER_SECOND = 100;

export type Protocol = 'classic' | 'streams';
type Event = {
  readonly event: string;
  readonly pid?: number;
  readonly error?: string;
  readonly threads?: readonly { readonly state: string; readonly active: readonly string[] }[];
};
type Instance = { readonly clientId: string; readonly program: JavaProgram<Event> };
type Digest = { records: number; keys: number; broken: number };

export type ApplicationOptions = {
  readonly groupId: string;
  readonly gateway: string;
  /** The address through which the test produces and reads records. */
  readonly cluster: string;
  readonly stateDir: string;
  /** `count` repartitions its input, so it has twice as many tasks as `keyed`. */
  readonly shape: 'count' | 'keyed';
  readonly guarantee: 'at_least_once' | 'exactly_once_v2';
  /** The Kafka release of the classic instances. */
  readonly classicVersion?: string;
  readonly clientConfig?: string;
  /** Options of `StreamsApp` by instance name. */
  readonly instances?: Readonly<Record<string, object>>;
};

/** A real Kafka Streams application under constant load, whose instances can change protocol. */
export class CountingApplication {
  readonly audit = new GroupAudit();
  readonly groupId: string;
  readonly #options: ApplicationOptions;
  readonly #topics: { readonly in: string; readonly out: string };
  readonly #client: JavaProgram<{ id: number; result?: unknown; failure?: string }>;
  readonly #instances = new Map<string, Instance>();
  readonly #stopLoad = new AbortController();
  #load: Promise<number> = Promise.resolve(0);
  #nextId = 1;

  constructor(options: ApplicationOptions) {
    const { groupId, cluster, clientConfig } = options;
    this.groupId = groupId;
    this.#options = options;
    this.#topics = { in: `${groupId}-in`, out: `${groupId}-out` };
    this.#client = new JavaProgram('LoadClient', cluster, ...(clientConfig ? [clientConfig] : []));
  }

  async startLoad(): Promise<void> {
    await this.#call('createTopics', {
      topics: { [this.#topics.in]: PARTITIONS, [this.#topics.out]: PARTITIONS },
      config: { 'message.timestamp.type': 'LogAppendTime' },
    });
    this.#load = this.#produce();
    // A failure is reported by `finish`.
    this.#load.catch(() => undefined);
  }

  /** Starts an instance. One that reuses a name also reuses the state directory. */
  start(name: string, protocol: Protocol, overrides: object = {}): void {
    const { groupId, gateway, stateDir, shape, guarantee, clientConfig } = this.#options;
    const { classicVersion = KAFKA_VERSION, instances } = this.#options;
    const clientId = `${name}-${protocol}-${this.#nextId++}`;
    const options = {
      ...{ applicationId: groupId, bootstrap: gateway, stateDir: join(stateDir, name) },
      ...{ protocol, clientId, shape, guarantee, clientConfig, ...this.#topics },
      ...instances?.[name],
      ...overrides,
    };
    const version = protocol === 'classic' ? classicVersion : KAFKA_VERSION;
    const program = new JavaProgram<Event>(
      { name: 'StreamsApp', version },
      JSON.stringify(options),
    );
    this.#instances.set(name, { clientId, program });
  }

  /** With `close`, a classic instance stays in the group until its session expires. */
  async stop(name: string, command: 'close' | 'close-leave' = 'close'): Promise<void> {
    const { clientId, program } = this.#instance(name);
    program.send(command);
    await program.waitFor(`${name} to close`, () =>
      program.lines.some(({ event }) => event === 'closed'),
    );
    await program.kill();
    this.audit.exempt(`${clientId}-`);
    this.#instances.delete(name);
  }

  /** Restarts the instances one at a time, and waits for the group to settle after each. */
  async roll(protocol: Protocol, names = [...this.#instances.keys()]): Promise<void> {
    for (const name of names) {
      await this.stop(name);
      this.start(name, protocol);
      await this.settled();
    }
  }

  /** Suspends the instance's process while `work` runs. The instance may be fenced as a result. */
  async whilePaused(name: string, work: () => Promise<unknown>): Promise<void> {
    const { clientId, program } = this.#instance(name);
    const pid = await program.waitFor('the pid', () => program.lines.find((line) => line.pid)?.pid);
    process.kill(pid, 'SIGSTOP');
    this.audit.exempt(`${clientId}-`);
    await work().finally(() => process.kill(pid, 'SIGCONT'));
  }

  /** Waits until each of the instances runs some tasks, and together they run each task once. */
  async settled(names = [...this.#instances.keys()]): Promise<void> {
    const programs = names.map((name) => this.#instance(name).program);
    const taskCount = this.#options.shape === 'count' ? 2 * PARTITIONS : PARTITIONS;
    let isSettled = false;
    const check = (): boolean => {
      const shares = programs.map(({ lines }) => runningTasks(lines));
      const tasks = shares.flat();
      isSettled ||=
        shares.every(({ length }) => length > 0) &&
        tasks.length === taskCount &&
        new Set(tasks).size === taskCount;
      return isSettled;
    };
    await Promise.all(programs.map((program) => program.waitFor('all tasks to run', check)));
  }

  /** Stops the load. The output is exact if the counts of each key are 1, 2, 3 and so on. */
  async finish(): Promise<Record<'actual' | 'expected', Digest>> {
    this.#stopLoad.abort();
    const produced = await this.#load;
    const options = { topic: this.#topics.out, atLeast: produced, brief: true, timeoutMs: 90_000 };
    const { records, keys, broken } = (await this.#call('digest', options)) as Digest;
    return {
      actual: { records, keys, broken },
      expected: { records: produced, keys: KEYS, broken: 0 },
    };
  }

  /** Returns the longest time without committed output of each partition, in milliseconds. */
  async pausesMs(since: number, until: number): Promise<readonly number[]> {
    const gaps = await this.#call('gaps', { topic: this.#topics.out, since, until });
    return (gaps as { ms: number }[]).map(({ ms }) => ms);
  }

  async destroy(): Promise<void> {
    this.#stopLoad.abort();
    const programs = [...this.#instances.values()].map(({ program }) => program);
    await Promise.all([this.#client, ...programs].map((program) => program.kill()));
  }

  async #produce(): Promise<number> {
    const batch = {
      topic: this.#topics.in,
      keys: KEYS,
      count: RECORDS_PER_SECOND,
      perSecond: RECORDS_PER_SECOND,
    };
    let produced = 0;
    for (; !this.#stopLoad.signal.aborted; produced += batch.count)
      await this.#call('produce', batch);
    return produced;
  }

  #instance(name: string): Instance {
    const instance = this.#instances.get(name);
    if (instance === undefined) throw new Error(`Instance ${name} is not running`);
    return instance;
  }

  async #call(op: string, fields: object): Promise<unknown> {
    const id = this.#nextId++;
    const client = this.#client;
    client.send(JSON.stringify({ id, op, ...fields }));
    const { result, failure } = await client.waitFor(op, () =>
      client.lines.findLast((line) => line.id === id),
    );
    if (failure !== undefined) throw new Error(`${op} failed: ${failure}`);
    return result;
  }
}

function runningTasks(events: readonly Event[]): readonly string[] {
  const threads = events.findLast(({ event }) => event === 'tasks')?.threads ?? [];
  return threads.flatMap(({ state, active }) => (state === 'RUNNING' ? active : []));
}
