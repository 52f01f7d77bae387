import { apis } from '../../../src/wire/apis.ts';
import type { FakeBroker } from '../fake-kafka/fake-broker.ts';

/** Makes a broker accept connections and requests without ever responding. */
export function hangBroker(broker: FakeBroker): void {
  for (const { key } of Object.values(apis)) broker.onFrame(key, () => new Promise(() => {}));
}
