import { expect } from 'chai';
import type { ClientConnection } from '../../../src/client/connection.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { FakeIo } from '../fake-io.ts';
import type { RecordingLogger } from '../recording-logger.ts';
import { inTemporaryFolder } from '../temporary-folder.ts';
import { type Settings, startInProcess } from './in-process-server.ts';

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
  settings: Settings,
  work: (coordinator: DefaultCoordinator) => Promise<void>,
): Promise<void> {
  return inTemporaryFolder(async (folder) => {
    const running = await startInProcess({ 'data.dir': folder, ...settings });
    const admin = `127.0.0.1:${running.adminAddress?.port}`;
    const groups = async (...args: string[]) => {
      const io = new FakeIo();
      expect(await io.run('groups', ...args, '--admin', admin), io.errors).to.equal(0);
      return io.output;
    };
    try {
      const connection = await running.connect('test');
      const bootstrap = formatHostPort(running.address);
      await work({ bootstrap, admin, connection, log: running.log, groups });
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
