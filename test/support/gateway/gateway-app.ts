import { startCoordinator } from '../../../src/app/coordinator.ts';
import { resolveConfig } from '../../../src/config/resolve.ts';
import type { FakeCluster } from '../fake-kafka/fake-cluster.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { WireClient } from '../server/wire-client.ts';

/** Runs `work` with a client of a complete in-process gateway that is built from `settings`. */
export async function withGatewayApp<T>(
  cluster: FakeCluster,
  settings: Readonly<Record<string, string>>,
  work: (client: WireClient) => Promise<T>,
): Promise<T> {
  const { config } = resolveConfig({
    flags: {
      port: '0',
      'admin.port': 'off',
      store: 'memory',
      'assignor.threads': '1',
      'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      'upstream.fail.fast': 'true',
      ...settings,
    },
  });
  const running = await startCoordinator(config, { log: new RecordingLogger() });
  try {
    const client = await WireClient.connect(config.listen.port || running.address.port);
    return await work(client).finally(() => client.destroy());
  } finally {
    await running.stop();
  }
}
