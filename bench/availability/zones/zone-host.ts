import { join } from 'node:path';
import { libraryJar } from '../../../test/support/direct/java-library.ts';
import { JavaProgram, KAFKA_VERSION } from '../../../test/support/kafka/java-program.ts';
import { oracleHome, projectRoot, run } from '../../../test/support/oracle.ts';
import type { Output } from './measure.ts';

const LOGGING = ['showDateTime=true', 'dateTimeFormat=HH:mm:ss.SSS', 'log.io.headgate=info'];
const JVM_OPTIONS = [
  '-Xmx2g',
  '-Xms1g',
  '-Xmn256m',
  '-XX:MetaspaceSize=256m',
  ...LOGGING.map((flag) => `-Dorg.slf4j.simpleLogger.${flag}`),
];

type Reply = {
  readonly type: 'reply';
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
};
type Line =
  | Reply
  | ({ readonly type: 'output'; readonly group: string } & Output)
  | { readonly type: 'death'; readonly group: string; readonly error: string };

/** A JVM that runs ZoneHost.java. */
export class ZoneHost extends JavaProgram<Line> {
  #lastCallId = 0;

  static async compile(classes: string): Promise<void> {
    const source = join(projectRoot, 'bench/availability/zones/ZoneHost.java');
    const flags = ['-J-XX:TieredStopAtLevel=1', '-nowarn', '-proc:none', '-d', classes];
    const jars = join(oracleHome, KAFKA_VERSION, 'lib/*');
    const { code, output } = await run('javac', [...flags, '-cp', jars, source], {
      timeoutMs: 120_000,
    });
    if (code !== 0) throw new Error(`Cannot compile ${source}:\n${output}`);
  }

  constructor(classes: string, ...args: string[]) {
    super({ name: 'ZoneHost', jvmOptions: JVM_OPTIONS, jars: [classes, libraryJar()] }, ...args);
  }

  async call<Result>(op: string, fields: object = {}): Promise<Result> {
    const id = ++this.#lastCallId;
    this.send(JSON.stringify({ id, op, ...fields }));
    const { result, error } = await this.waitFor(op, () =>
      this.lines.findLast((line): line is Reply => line.type === 'reply' && line.id === id),
    );
    if (error !== undefined) throw new Error(`${op} failed: ${error}`);
    return result as Result;
  }

  outputsOf(group: string): readonly Output[] {
    return this.lines
      .filter((line) => line.type === 'output')
      .filter((line) => line.group === group);
  }

  /** Returns the exceptions that ended stream threads of the group. */
  deathsOf(group: string): readonly string[] {
    return this.lines.flatMap((line) =>
      line.type === 'death' && line.group === group ? [line.error] : [],
    );
  }
}
