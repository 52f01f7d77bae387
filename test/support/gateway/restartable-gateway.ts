import { createServer } from 'node:http';
import { type AddressInfo, createServer as createSocketServer } from 'node:net';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { HeadgateProcess } from '../headgate-process.ts';

/** A gateway process that another process can restart, keeping its port and data directory. */
export class RestartableGateway {
  readonly #folder: string;
  readonly #flags: readonly string[];
  readonly #server = createServer((_, response) => {
    this.#restart().then(
      () => response.writeHead(204).end(),
      (cause: unknown) => response.writeHead(500).end(String(cause)),
    );
  });
  #process: HeadgateProcess | undefined;
  #address: HostPort | undefined;

  constructor(folder: string, ...flags: readonly string[]) {
    this.#folder = folder;
    this.#flags = flags;
  }

  async start(): Promise<HostPort> {
    const port = this.#address?.port ?? (await findStablePort());
    const flags = [...this.#flags, '--port', String(port)];
    this.#process = HeadgateProcess.serveWithDefaults(this.#folder, ...flags);
    this.#address = await this.#process.ready();
    return this.#address;
  }

  /** Returns a shell command that restarts the gateway gracefully and waits until it is ready. */
  async restartCommand(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    const { port } = this.#server.address() as AddressInfo;
    const check = 'response.ok || response.text().then((text) => { throw new Error(text) })';
    const script = `fetch('http://127.0.0.1:${port}').then((response) => ${check})`;
    return `${process.execPath} -e "${script}"`;
  }

  close(): void {
    this.#server.close();
  }

  async #restart(): Promise<void> {
    await this.#process?.kill('SIGTERM');
    await this.start();
  }
}

/** A range below the operating system's ephemeral ports. */
const STABLE_PORTS = { from: 20_000, to: 30_000, tries: 50 };

/**
 * Finds a free port outside the ephemeral range. An ephemeral port could be taken by an outgoing
 * connection while the gateway restarts.
 */
async function findStablePort(): Promise<number> {
  const { from, to, tries } = STABLE_PORTS;
  for (let i = 0; i < tries; i++) {
    const port = from + Math.floor(Math.random() * (to - from));
    const server = createSocketServer();
    const isFree = await new Promise<boolean>((resolve) => {
      server.once('error', () => resolve(false));
      server.listen(port, '127.0.0.1', () => resolve(true));
    });
    if (!isFree) continue;
    await new Promise((resolve) => server.close(resolve));
    return port;
  }
  throw new Error(`No free port between ${from} and ${to} after ${tries} attempts`);
}
