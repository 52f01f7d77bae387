import { JavaProgram, KAFKA_VERSION } from './java-program.ts';

/** A response, or an event of an application that the client runs. */
type Line = {
  readonly id?: number;
  readonly result?: unknown;
  readonly failure?: string;
  readonly event?: string;
  readonly applicationId?: string;
  /** The exception that has ended a thread, and its causes. */
  readonly error?: string;
  readonly clientId?: string;
  /** The state that an instance has entered. */
  readonly state?: string;
  readonly task?: string;
  readonly store?: string;
  /** A changelog partition, and the number of records restored from it. */
  readonly partition?: string;
  readonly records?: number;
  /** The offsets at which a restoration begins and ends. */
  readonly from?: number;
  readonly to?: number;
  readonly at?: number;
  /** The offset of the last record that a standby has loaded. */
  readonly offset?: number;
};

/** Runs the commands of `test/oracle/src/LoadClient.java`, or those of `RowsClient.java`. */
export class LoadClient extends JavaProgram<Line> {
  #lastCallId = 0;

  /** @param clientConfig The path of a client properties file, for TLS and SASL. */
  constructor(
    bootstrap: string,
    clientConfig?: string,
    jvmOptions?: readonly string[],
    version = KAFKA_VERSION,
    jars: readonly string[] = [],
    name: 'LoadClient' | 'RowsClient' = 'LoadClient',
  ) {
    super({ name, version, jvmOptions, jars }, bootstrap, ...(clientConfig ? [clientConfig] : []));
  }

  async call(op: string, fields: object): Promise<unknown> {
    const id = ++this.#lastCallId;
    this.send(JSON.stringify({ id, op, ...fields }));
    const { result, failure } = await this.waitFor(op, () =>
      this.lines.findLast((line) => line.id === id),
    );
    if (failure !== undefined) throw new Error(`${op} failed: ${failure}`);
    return result;
  }
}
