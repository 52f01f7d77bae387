import { startCoordinator } from '../../src/app/coordinator.ts';
import type { CommandIo } from '../../src/cli/command-io.ts';
import { runCommand } from '../../src/cli/run-command.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeIo } from '../support/fake-io.ts';
import { projectRoot } from '../support/oracle.ts';
import { Build, type LogRecord, type StartedServer } from './build.ts';

/**
 * This checkout, with its commands and servers in the test's process. Loading the modules takes
 * most of the time of a short command, and only `main.ts` and the log's format are left out.
 */
export class InProcessBuild extends Build {
  constructor() {
    super(projectRoot);
  }

  override async run(args: readonly string[], { env = {}, input = '', exitCode = 0 } = {}) {
    const io = Object.assign(new FakeIo(), { environment: env, inputChunks: [Buffer.from(input)] });
    const code = await runCommand(args, withRealServer(io));
    if (code !== exitCode) throw new Error(`"${args.join(' ')}" exited with ${code}: ${io.errors}`);
    return io.output;
  }

  override async runEach<T>(
    keys: readonly string[],
    argsOf: (key: string) => readonly string[],
    read: (output: string, key: string) => T,
  ): Promise<Record<string, T>> {
    const results: Record<string, T> = {};
    for (const key of keys) results[key] = read(await this.run(argsOf(key)), key);
    return results;
  }

  protected override start(args: readonly string[]): StartedServer {
    const io = new FakeIo();
    const log: LogRecord[] = [];
    const record = (level: string) => (fields: object) => void log.push({ level, ...fields });
    const logger = {
      debug() {},
      info: record('info'),
      warn: record('warn'),
      error: record('error'),
    };
    const createLogger = () => ({ ...io.createLogger(), log: logger });
    let hasExited = false;
    const exited = runCommand(args, { ...withRealServer(io), createLogger }).finally(() => {
      hasExited = true;
    });
    return {
      log,
      output() {
        if (hasExited) throw new Error(`The server exited: ${io.errors}`);
        return io.output;
      },
      stop() {
        io.requestStop();
        return exited;
      },
    };
  }
}

function withRealServer(io: FakeIo): CommandIo {
  return { ...io, startCoordinator, after: systemClock.after };
}
