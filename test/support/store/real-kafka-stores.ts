import { resolveConfig } from '../../../src/config/resolve.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { StoreConnections } from '../../../src/store/kafka/connections.ts';
import { openKafkaStore } from '../../../src/store/kafka/kafka-store.ts';
import { StoreClient } from '../../../src/store/kafka/store-client.ts';
import { RecordingLogger } from '../recording-logger.ts';

/**
 * Returns a function that opens a Kafka store over sockets. Call this in a `describe` block: the
 * stores are closed after each test.
 */
export function realKafkaStores(commonSettings: () => Readonly<Record<string, string>>) {
  const closers: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
  return async (name: string, shardCount = 1) => {
    const { upstream, journal } = resolveConfig({
      flags: commonSettings(),
      opensPorts: false,
    }).config;
    if (upstream === undefined) throw new Error('The settings name no cluster');
    const log = new RecordingLogger();
    const brokers = new StoreConnections(upstream, systemClock, log);
    closers.push(() => brokers.close());
    await brokers.connect();
    const client = new StoreClient({ brokers, clock: systemClock, name, shardCount });
    const store = await openKafkaStore(client, journal, log);
    closers.push(() => store.close());
    return { ...store, client, log };
  };
}
