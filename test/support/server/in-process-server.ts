import { type RunningCoordinator, startCoordinator } from '../../../src/app/coordinator.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import type { Config } from '../../../src/config/config.ts';
import { resolveConfig } from '../../../src/config/resolve.ts';
import { RecordingLogger } from '../recording-logger.ts';

export type Settings = Readonly<Record<string, string>>;

export type ServerDependencies = Omit<Parameters<typeof startCoordinator>[1], 'log'> & {
  readonly log?: RecordingLogger;
};

export type InProcessServer = RunningCoordinator & {
  readonly log: RecordingLogger;
  readonly adminUrl: string;
  /** Opens a connection to the bootstrap address, which `stop` closes. */
  connect(clientId: string): Promise<ClientConnection>;
};

/** The default configuration on free ports, changed by `settings`. */
export function testConfig(settings: Settings): Config {
  return resolveConfig({ flags: { port: '0', 'admin.port': '0', ...settings } }).config;
}

/** Starts a complete Headgate, standalone or as a gateway, in this process. */
export async function startInProcess(
  settings: Settings,
  { log = new RecordingLogger(), ...dependencies }: ServerDependencies = {},
): Promise<InProcessServer> {
  const running = await startCoordinator(testConfig(settings), { ...dependencies, log });
  const connections: ClientConnection[] = [];
  return {
    ...running,
    log,
    adminUrl: `http://127.0.0.1:${running.adminAddress?.port}`,
    async connect(clientId) {
      const connection = await ClientConnection.open(running.address, { clientId });
      connections.push(connection);
      return connection;
    },
    stop() {
      for (const connection of connections) connection.close();
      return running.stop();
    },
  };
}
