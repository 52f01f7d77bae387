import { type KeyValues, keysUnder } from './key-values.ts';
import { keyOf, prefixes, toJson } from './layout.ts';

/** The gateway's listener for one upstream broker: its index in the port range and its port. */
export type StoredAddress = {
  readonly nodeId: number;
  readonly index: number;
  readonly port: number;
};

/**
 * Persists which gateway port represents which upstream broker, so that clients find each broker at
 * the same address after a restart. Methods reject with `StoreError`.
 */
export class StoredAddresses {
  readonly #keyValues: KeyValues;

  constructor(keyValues: KeyValues) {
    this.#keyValues = keyValues;
  }

  /** Returns all stored addresses in no particular order. */
  async load(): Promise<readonly StoredAddress[]> {
    const addresses: StoredAddress[] = [];
    for await (const entries of this.#keyValues.scan(keysUnder(keyOf(prefixes.addresses)))) {
      for (const [, value] of entries) addresses.push(JSON.parse(value.toString('utf8')));
    }
    return addresses;
  }

  /** Durably stores an address, replacing any previous one for the same node. */
  async save({ nodeId, index, port }: StoredAddress): Promise<void> {
    const key = keyOf(prefixes.addresses, int32Key(nodeId));
    const value = toJson({ nodeId, index, port });
    await this.#keyValues.write([{ type: 'put', key, value }], { sync: true });
  }
}

function int32Key(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeInt32BE(value);
  return bytes;
}
