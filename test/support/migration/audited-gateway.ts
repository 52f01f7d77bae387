import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HeadgateProcess } from '../headgate-process.ts';
import { freePorts } from '../oracle.ts';
import { type ApplicationOptions, CountingApplication } from './counting-application.ts';
import type { GatewayPorts } from './scripted-group.ts';
import { WireTap } from './wire-tap.ts';

/** The bootstrap port, and room for the port of broker 1 with either kind of store. */
const PORT_COUNT = 3;

/** Gateway processes behind a {@link WireTap}, which sends clients to the latest of them. */
export class AuditedGateway implements GatewayPorts {
  port = 0;
  adminPort = 0;
  readonly #folder = mkdtempSync(join(tmpdir(), 'headgate-migration-'));
  readonly #tap = new WireTap();
  readonly #processes: HeadgateProcess[] = [];
  readonly #applications: CountingApplication[] = [];

  async start(...flags: readonly string[]): Promise<HeadgateProcess> {
    if (this.port === 0) {
      this.port = await freePorts(PORT_COUNT);
      await this.#tap.listen(this.port, PORT_COUNT);
    }
    const port = await freePorts(PORT_COUNT + 1);
    const adminPort = port + PORT_COUNT;
    const server = HeadgateProcess.serveWithDefaults(
      join(this.#folder, 'data'),
      ...[
        '--port',
        `${port}`,
        '--admin-port',
        `${adminPort}`,
        '--set',
        `advertised.port=${this.port}`,
      ],
      ...flags,
    );
    this.#processes.push(server);
    await server.ready();
    this.#tap.targetPort = port;
    this.adminPort = adminPort;
    return server;
  }

  /** Creates an audited application without instances, and starts its load. */
  async deploy(
    options: Omit<ApplicationOptions, 'gateway' | 'stateDir'>,
  ): Promise<CountingApplication> {
    const app = new CountingApplication({
      ...options,
      gateway: `127.0.0.1:${this.port}`,
      stateDir: this.#folder,
    });
    this.#applications.push(app);
    this.#tap.audits.set(app.groupId, app.audit);
    await app.startLoad();
    return app;
  }

  /** The end of the gateways' logs and the audits' findings, to explain a failed test. */
  get report(): string {
    return [
      ...this.#processes.flatMap(({ err }) => err.slice(-40)),
      ...this.#applications.flatMap(({ audit }) => [...audit.violations, audit.streamsError]),
    ].join('\n');
  }

  async destroy(): Promise<void> {
    await Promise.all(this.#applications.map((app) => app.destroy()));
    await Promise.all(this.#processes.map((server) => server.kill('SIGKILL')));
    this.#tap.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
