import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { type CommandResult, oracleEnvironment, oracleScript } from '../oracle.ts';

/** A backstop: the Java driver has its own, shorter timeout. */
const COMMAND_TIMEOUT_MS = 90_000;

/** Main classes of Kafka's tools. */
export const toolClasses = {
  'kafka-streams-groups': 'org.apache.kafka.tools.streams.StreamsGroupCommand',
  'kafka-streams-application-reset': 'org.apache.kafka.tools.StreamsResetter',
  'kafka-groups': 'org.apache.kafka.tools.GroupsCommand',
  'kafka-consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-topics': 'org.apache.kafka.tools.TopicCommand',
  'kafka-configs': 'org.apache.kafka.tools.ConfigCommand',
  'kafka-acls': 'org.apache.kafka.tools.AclCommand',
  'kafka-cluster': 'org.apache.kafka.tools.ClusterTool',
  'kafka-leader-election': 'org.apache.kafka.tools.LeaderElectionCommand',
  'kafka-reassign-partitions': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
} as const;

export type ToolName = keyof typeof toolClasses;

/** Runs Kafka's command-line tools one at a time in a shared JVM, to avoid its startup cost. */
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
    if (child.stdout === null) throw new Error('The tools process has no stdout');
    createInterface({ input: child.stdout }).on('line', (line) => this.#waiting.shift()?.(line));
  }

  /** Runs one command and collects stdout and stderr together. */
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
        () => reject(new Error(`The command timed out: ${command.args.join(' ')}`)),
        COMMAND_TIMEOUT_MS,
      );
      this.#waiting.push((line) => {
        clearTimeout(timer);
        resolve(JSON.parse(line));
      });
      this.#child.stdin?.write(`${JSON.stringify(command)}\n`);
    });
  }

  /** Closes standard input, which makes the JVM exit. */
  close(): void {
    this.#child.stdin?.end();
  }
}
