import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { type CommandResult, oracleEnvironment, oracleScript } from '../oracle.ts';

/** A command that answers nothing for this long fails; the driver gives up on it sooner. */
const COMMAND_TIMEOUT_MS = 90_000;

/** Main classes of Kafka's tools. */
export const toolClasses = {
  'kafka-streams-groups': 'org.apache.kafka.tools.streams.StreamsGroupCommand',
  'kafka-groups': 'org.apache.kafka.tools.GroupsCommand',
  'kafka-consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-configs': 'org.apache.kafka.tools.ConfigCommand',
} as const;

export type ToolName = keyof typeof toolClasses;

/** Kafka's tools in one JVM that stays: a command costs what it does, not a start. Commands run one after the other. */
export class KafkaTools {
  readonly #child: ChildProcess;
  readonly #waiting: ((line: string) => void)[] = [];
  #last: Promise<unknown> = Promise.resolve();

  constructor() {
    const child = spawn('bash', [oracleScript, 'tools'], {
      env: oracleEnvironment,
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    });
    this.#child = child;
    if (child.stdout === null) throw new Error('A pipe has no end');
    createInterface({ input: child.stdout }).on('line', (line) => this.#waiting.shift()?.(line));
  }

  /** Runs one command to its end. Output is what it wrote on both streams. */
  run(tool: ToolName, args: readonly string[]): Promise<CommandResult> {
    const result = this.#last.then(() => this.#send({ main: toolClasses[tool], args }));
    this.#last = result.catch(() => undefined);
    return result;
  }

  #send(command: {
    readonly main: string;
    readonly args: readonly string[];
  }): Promise<CommandResult> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`No answer to ${command.args.join(' ')}`)),
        COMMAND_TIMEOUT_MS,
      );
      this.#waiting.push((line) => {
        clearTimeout(timer);
        resolve(JSON.parse(line));
      });
      this.#child.stdin?.write(`${JSON.stringify(command)}\n`);
    });
  }

  /** Ends the JVM. */
  close(): void {
    this.#child.stdin?.end();
  }
}
