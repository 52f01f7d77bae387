import { createServer, type Server, type Socket } from 'node:net';
import { expect } from 'chai';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeBroker } from '../support/fake-kafka/fake-broker.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { openCoordinator } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const REASON = new Error('Startup aborted');

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return typeof address === 'object' ? (address?.port ?? 0) : 0;
}

function configOf(folder: string, settings: Readonly<Record<string, string>> = {}) {
  const flags = { port: '0', 'admin.port': '0', 'data.dir': folder, 'assignor.threads': '1' };
  return resolveConfig({ flags: { ...flags, ...settings } }).config;
}

describe('startCoordinator()', () => {
  it('rejects and closes everything when aborted while the upstream is unresponsive', () =>
    inTemporaryFolder(async (folder) => {
      const sockets: Socket[] = [];
      const silent = createServer((socket) => sockets.push(socket.resume()));
      const bootstrap = `127.0.0.1:${await listen(silent)}`;
      const log = new RecordingLogger();
      const controller = new AbortController();
      const config = configOf(folder, { 'upstream.bootstrap.servers': bootstrap });
      const starting = rejectionOf(startCoordinator(config, { log, signal: controller.signal }));
      await waitFor('the first request', () => sockets.some((socket) => socket.bytesRead > 0));
      controller.abort(REASON);
      expect(await starting).to.equal(REASON);
      await waitFor('the sockets to close', () => sockets.every((socket) => socket.destroyed));
      silent.close();
      expect(log.nonDebugLines.map(({ text }) => text)).to.deep.equal(['Created a new store']);
      // The fault is `wrongMode` and not `locked`, which shows that the store was closed.
      const error = await rejectionOf(openCoordinator(folder));
      expect(error).to.include({ name: 'StoreError', fault: 'wrongMode' });
    }));

  it('loads no shard until the upstream is reachable, so that sessions do not expire (LOAD-1)', () =>
    inTemporaryFolder(async (folder) => {
      let connections = 0;
      const unavailable = createServer((socket) => {
        connections += 1;
        socket.destroy();
      });
      const bootstrap = `127.0.0.1:${await listen(unavailable)}`;
      const log = new RecordingLogger();
      const controller = new AbortController();
      const config = configOf(folder, { 'upstream.bootstrap.servers': bootstrap });
      const starting = rejectionOf(startCoordinator(config, { log, signal: controller.signal }));
      await waitFor('a second connection', () => connections > 1);
      const debug = log.texts('debug');
      controller.abort(REASON);
      expect(await starting).to.equal(REASON);
      unavailable.close();
      expect(debug).not.to.include('Shard loaded');
    }));

  it('rejects a store that belongs to a different upstream cluster', () =>
    inTemporaryFolder(async (folder) => {
      const startIn = async (clusterId: string) => {
        const broker = await FakeBroker.open({ nodeId: 1, clusterId, clock: systemClock });
        const { port } = broker;
        broker.on('Metadata', () => ({
          clusterId,
          controllerId: 1,
          brokers: [{ nodeId: 1, host: '127.0.0.1', port }],
        }));
        const config = configOf(folder, { 'upstream.bootstrap.servers': `127.0.0.1:${port}` });
        try {
          await (await startCoordinator(config, { log: new RecordingLogger() })).stop();
        } finally {
          await broker.stop();
        }
      };
      await startIn('one');
      expect(await rejectionOf(startIn('two'))).to.include({
        name: 'StoreError',
        fault: 'wrongCluster',
      });
      await startIn('one');
    }));

  it('logs nothing when aborted while shards are loading', () =>
    inTemporaryFolder(async (folder) => {
      await (await openCoordinator(folder)).close();
      const log = new RecordingLogger();
      const signal = AbortSignal.abort(REASON);
      const starting = startCoordinator(configOf(folder), { log, signal });
      expect(await rejectionOf(starting)).to.equal(REASON);
      expect(log.lines).to.deep.equal([]);
      await (await openCoordinator(folder)).close();
    }));
});
