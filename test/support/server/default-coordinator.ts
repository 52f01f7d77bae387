import { expect } from 'chai';
import { startCoordinator } from '../../../src/app/coordinator.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { resolveConfig } from '../../../src/config/resolve.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { FakeIo } from '../fake-io.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { inTemporaryFolder } from '../temporary-folder.ts';

const TOPIC_RESOURCE = 2;
const SET = 0;

type DefaultCoordinator = {
  readonly bootstrap: string;
  readonly admin: string;
  readonly connection: ClientConnection;
  readonly log: RecordingLogger;
  /** Runs a `headgate groups` command, which must succeed, and returns its output. */
  groups(...args: string[]): Promise<string>;
};

/** Runs `work` against an in-process coordinator with default settings, on free ports. */
export function withDefaultCoordinator(
  settings: Readonly<Record<string, string>>,
  work: (coordinator: DefaultCoordinator) => Promise<void>,
): Promise<void> {
  return inTemporaryFolder(async (folder) => {
    const { config } = resolveConfig({
      flags: { port: '0', 'admin.port': '0', 'data.dir': folder, ...settings },
    });
    const log = new RecordingLogger();
    const running = await startCoordinator(config, { log });
    const admin = `127.0.0.1:${running.adminAddress?.port}`;
    const groups = async (...args: string[]) => {
      const io = new FakeIo();
      expect(await io.run('groups', ...args, '--admin', admin), io.errors).to.equal(0);
      return io.output;
    };
    try {
      const connection = await ClientConnection.open(running.address, { clientId: 'test' });
      await work({
        bootstrap: formatHostPort(running.address),
        admin,
        connection,
        log,
        groups,
      }).finally(() => connection.close());
    } finally {
      await running.stop();
    }
  });
}

export async function enableCompaction(connection: ClientConnection, topic: string): Promise<void> {
  const configs = [{ name: 'cleanup.policy', configOperation: SET, value: 'compact' }];
  const { responses } = await connection.request('IncrementalAlterConfigs', {
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }],
  });
  expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([0]);
}
