import type { FakeCluster } from '../fake-kafka/fake-cluster.ts';
import { type Settings, startInProcess } from '../server/in-process-server.ts';
import { WireClient } from '../server/wire-client.ts';

/** Runs `work` with a client of a complete in-process gateway that is built from `settings`. */
export async function withGatewayApp<T>(
  cluster: FakeCluster,
  settings: Settings,
  work: (client: WireClient) => Promise<T>,
): Promise<T> {
  const running = await startInProcess({
    'admin.port': 'off',
    store: 'memory',
    'assignor.threads': '1',
    'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
    'upstream.fail.fast': 'true',
    ...settings,
  });
  try {
    const client = await WireClient.connect(Number(settings['port']) || running.address.port);
    return await work(client).finally(() => client.destroy());
  } finally {
    await running.stop();
  }
}
