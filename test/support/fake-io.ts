import { Readable } from 'node:stream';
import type { CommandIo, CoordinatorHandle } from '../../src/cli/command-io.ts';
import { runCommand } from '../../src/cli/run-command.ts';
import type { Config } from '../../src/config/config.ts';
import { ManualClock } from './manual-clock.ts';
import { RecordingLogger } from './recording-logger.ts';

/** A `CommandIo` that records output, coordinator starts and exits instead of performing them. */
export class FakeIo implements CommandIo {
  /** The contents of standard input. */
  inputChunks: readonly Uint8Array[] = [];
  output = '';
  errors = '';
  isTerminal = false;
  environment: Readonly<Record<string, string | undefined>> = {};
  readonly log = new RecordingLogger();
  readonly clock = new ManualClock();
  readonly started: Config[] = [];
  readonly exits: number[] = [];
  stops = 0;
  flushes = 0;
  /** Stubs coordinator startup. Tests replace it to make startup fail or hang. */
  start: (config: Config, signal?: AbortSignal) => Promise<Omit<CoordinatorHandle, 'stop'>> =
    async ({ listen, admin }) => ({
      address: listen,
      adminAddress: admin,
      nodeAddresses: new Map(),
    });
  private readonly stopListeners: (() => void)[] = [];

  readonly input = () => Readable.from(this.inputChunks);
  readonly out = (text: string) => {
    this.output += text;
  };
  readonly err = (text: string) => {
    this.errors += text;
  };
  readonly printDurably: CommandIo['printDurably'] = async (stream, text) => this[stream](text);
  readonly createLogger = () => ({
    log: this.log,
    print: this.err,
    flush: () => {
      this.flushes++;
    },
  });
  readonly startCoordinator: CommandIo['startCoordinator'] = async (config, { signal }) => {
    this.started.push(config);
    const running = await this.start(config, signal);
    return {
      ...running,
      stop: async () => {
        this.stops++;
      },
    };
  };
  readonly onStop = (listener: () => void) => {
    this.stopListeners.push(listener);
  };
  readonly after = (delayMs: number, callback: () => void) => this.clock.after(delayMs, callback);
  readonly exit = (code: number) => {
    this.exits.push(code);
  };

  /** Simulates a termination signal. */
  requestStop(): void {
    for (const listener of this.stopListeners) listener();
  }

  /** Clears the captured output, runs a command line and returns its exit code. */
  async run(...args: readonly string[]): Promise<number> {
    this.output = '';
    this.errors = '';
    return runCommand(args, this);
  }
}
