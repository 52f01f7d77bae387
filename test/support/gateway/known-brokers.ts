import {
  BrokerListeners,
  type BrokerListenersDependencies,
} from '../../../src/gateway/broker-listeners.ts';
import type { KnownBrokers } from '../../../src/gateway/proxy/rewrite.ts';
import { createUpstream } from '../../../src/upstream/create-upstream.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';

/** Connects a cluster map to broker listeners as a gateway does, without opening any socket. */
export function knownBrokers(overrides: Partial<BrokerListenersDependencies> = {}): KnownBrokers {
  const log = new RecordingLogger();
  const listeners: BrokerListeners = new BrokerListeners({
    aliveIds: () => clusterMap.aliveIds,
    upstreamConfig: { gatewayAddresses: new Map(), portBase: undefined },
    bootstrapPort: 9092,
    addressBook: { load: async () => [], save: async () => {} },
    openListener: async ({ port }) => ({ host: 'gateway', port }),
    log,
    ...overrides,
  });
  const { clusterMap } = createUpstream({
    bootstrap: [],
    listeners,
    clock: new ManualClock(),
    log,
  });
  return { clusterMap, listeners };
}
