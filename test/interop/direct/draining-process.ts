/** Application processes that drain on SIGTERM, and a view of their group without the admin port. */

import { mkdtempSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DirectApplication, Options } from '../../support/direct/direct-application.ts';
import { directProperties, libraryJar } from '../../support/direct/java-library.ts';
import { JavaProgram, KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { oracleHome, projectRoot, run } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';

type Line = {
  readonly event: string;
  readonly pid?: number;
  readonly isSafe?: boolean;
  readonly ms?: number;
  readonly metrics?: Readonly<Record<string, number>>;
  readonly value?: string | null;
  readonly threads?: readonly { readonly active: readonly string[] }[];
};
type Tasks = Readonly<Record<'active' | 'standby' | 'warmup', readonly string[]>>;
type Described = { members: readonly { clientId: string; current: Tasks }[] };
export type ProcessOptions = Options & {
  readonly jar?: string;
  /** The release of Kafka Streams. */
  readonly version?: string;
  /** Other applications, which run in the same JVM with one thread each. */
  readonly beside?: DirectApplication | readonly DirectApplication[];
};

export const NO_ADMIN_PORT = ['--admin-port', 'off'];
/** Long enough for a busy machine. */
const DRAIN_MS = 100_000;
const WAIT = { timeoutMs: 180_000, pause: () => sleep(500) };
const classesByFolder = new Map<string, Promise<string>>();

async function compile(folder: string): Promise<string> {
  const classes = mkdtempSync(join(folder, 'classes-'));
  const paths = ['lib/*', 'classes'].map((path) => join(oracleHome, KAFKA_VERSION, path));
  const flags = ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-d', classes];
  const source = join(projectRoot, 'test/interop/direct/DrainOnStop.java');
  const args = [...flags, '-cp', [...paths, libraryJar()].join(delimiter), source];
  const { code, output } = await run('javac', args, { timeoutMs: 180_000 });
  expect(code, output).to.equal(0);
  return classes;
}

/** A JVM that runs DrainOnStop.java. Processes with the same name share a state directory. */
export class DrainingProcess extends JavaProgram<Line> {
  static async start(
    app: DirectApplication,
    headgate: string,
    name: string,
    { jar = libraryJar(), version = KAFKA_VERSION, beside, ...options }: ProcessOptions = {},
  ): Promise<DrainingProcess> {
    const { folder, brokers } = app.cluster;
    const classes = classesByFolder.get(folder) ?? compile(folder);
    classesByFolder.set(folder, classes);
    const argumentOf = ({ id, input, output }: DirectApplication, index: number) =>
      JSON.stringify({
        ...{
          applicationId: id,
          clientId: `${id}-${name}`,
          stateDir: join(folder, `${id}-${name}`),
        },
        ...{
          shape: 'keyed',
          in: input,
          out: output,
          drainMs: DRAIN_MS,
          ...(index === 0 && options),
        },
        config: { ...directProperties(brokers, headgate), ...options.config },
      });
    const main = {
      name: 'DrainOnStop',
      version,
      jars: [jar, await classes],
      jvmOptions: ['-Dorg.slf4j.simpleLogger.log.io.headgate=info'],
    };
    return new DrainingProcess(main, ...[app, beside ?? []].flat().map(argumentOf));
  }

  /** The tasks that the first application is running. */
  get activeTasks(): readonly string[] {
    const threads = this.lines.findLast(({ event }) => event === 'tasks')?.threads ?? [];
    return threads.flatMap(({ active }) => active);
  }

  event(name: string, fromIndex = 0): Promise<Line> {
    return this.waitFor(name, () =>
      this.lines.slice(fromIndex).find(({ event }) => event === name),
    );
  }

  /** Sends SIGTERM, and returns the result of the drain, with the library's message. */
  async terminate(): Promise<Line & { readonly message: string }> {
    const { pid = expect.fail('No process id') } = await this.event('starting');
    process.kill(pid, 'SIGTERM');
    const result = await this.event('drained');
    const find = () => this.log.find((line) => line.includes('] The drain '));
    const message = await this.waitFor('the message', find);
    console.log(`      ${message.replace(/^.*Headgate - /, '')}`);
    return { ...result, message };
  }
}

/** Waits until the tasks that Headgate has assigned to the instances are acceptable. */
export async function awaitTasks(
  { id, cluster }: DirectApplication,
  bootstrap: string,
  description: string,
  accepts: (count: (name: string, role?: keyof Tasks) => number) => boolean,
): Promise<void> {
  const startMs = Date.now();
  const changes: string[] = [];
  let latest = '';
  const poll = async () => {
    const described = await cluster.client
      .call('streamsGroup', { group: id, bootstrap })
      .catch(String);
    const text = JSON.stringify(described);
    if (text !== latest) changes.push(`After ${Date.now() - startMs} ms: ${text}`);
    latest = text;
    if (typeof described === 'string') return false;
    return accepts((name, role = 'active') =>
      (described as Described).members
        .filter(({ clientId }) => clientId.startsWith(`${id}-${name}-`))
        .reduce((sum, { current }) => sum + current[role].length, 0),
    );
  };
  await waitFor(`${id}: ${description}`, poll, { ...WAIT, details: () => changes.join('\n') });
}
