import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { TrafficMeter } from '../gateway/traffic-meter.ts';
import { HeadgateProcess, mainFile } from '../headgate-process.ts';
import { freePorts } from '../oracle.ts';

/** The bootstrap port, and one for each of three brokers. */
const PORT_COUNT = 4;

/** A gateway with a local store, behind a proxy that counts its traffic and can cut clients off. */
export class MeteredGateway {
  readonly meter = new TrafficMeter();
  /** Carries the connections to the broker, if the gateway was opened {@link behindProxy}. */
  readonly upstream = new TrafficMeter();
  readonly bootstrap: string;
  readonly admin: string;
  readonly main: string;
  /** The address of {@link upstream}, which applications can use too. */
  proxiedBroker = '';
  readonly #args: readonly string[];
  readonly #argsWith: (flags: readonly string[]) => readonly string[];
  #process: HeadgateProcess | undefined;

  private constructor(folder: string, port: number, flags: readonly string[], main: string) {
    this.main = main;
    const [meterPort, adminPort] = [port + PORT_COUNT, port + 2 * PORT_COUNT];
    this.bootstrap = `127.0.0.1:${meterPort}`;
    this.admin = `127.0.0.1:${adminPort}`;
    this.#argsWith = (flags) => [
      ...['serve', '--data-dir', mkdtempSync(join(folder, 'headgate-')), '--port', `${port}`],
      ...(flags.includes('--admin-port') ? [] : ['--admin-port', `${adminPort}`]),
      ...['--set', `advertised.port=${meterPort}`, ...flags],
    ];
    this.#args = this.#argsWith(flags);
  }

  /** @param flags Those of `headgate serve`, including `--upstream`. */
  static async open(
    folder: string,
    flags: readonly string[],
    main = mainFile,
  ): Promise<MeteredGateway> {
    const gateway = await MeteredGateway.#create(folder, flags, main);
    await gateway.start();
    return gateway;
  }

  /** Opens a gateway that reaches a cluster of one broker only through {@link upstream}. */
  static async behindProxy(
    folder: string,
    broker: string,
    flags: readonly string[],
  ): Promise<MeteredGateway> {
    const port = await freePorts(1);
    const upstream = ['--upstream', `127.0.0.1:${port}`];
    const gateway = await MeteredGateway.#create(folder, [...upstream, ...flags], mainFile);
    gateway.proxiedBroker = `127.0.0.1:${port}`;
    await gateway.upstream.listenForBroker(port, Number(broker.split(':')[1]));
    await gateway.start();
    return gateway;
  }

  static async #create(folder: string, flags: readonly string[], main: string) {
    const port = await freePorts(2 * PORT_COUNT + 1);
    const gateway = new MeteredGateway(folder, port, flags, main);
    await gateway.meter.listen(port + PORT_COUNT, port, PORT_COUNT);
    return gateway;
  }

  get log(): readonly string[] {
    return this.#process?.err ?? [];
  }

  async start(flags: readonly string[] = [], main = this.main): Promise<void> {
    this.#process = new HeadgateProcess([...this.#args, ...flags], [], main);
    await this.#process.ready();
  }

  /** Starts on the same ports, with a new store and only these flags. {@link start} undoes that. */
  async startEmpty(flags: readonly string[]): Promise<void> {
    this.#process = new HeadgateProcess(this.#argsWith(flags), [], this.main);
    await this.#process.ready();
  }

  async kill(): Promise<void> {
    await this.#process?.kill('SIGKILL');
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    if (this.#process !== undefined) process.kill(this.#process.pid, signal);
  }

  async close(): Promise<void> {
    this.meter.close();
    this.upstream.close();
    await this.kill();
  }
}
