import { expect } from 'chai';
import type { AddressBook } from '../../src/gateway/broker-listeners.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { StoredAddresses } from '../../src/store/stored-addresses.ts';

describe('StoredAddresses', () => {
  it('load() returns the last saved address of each node', async () => {
    const keyValues = new MemoryKeyValues();
    const addresses: AddressBook = new StoredAddresses(keyValues);
    expect(await addresses.load()).to.deep.equal([]);
    await addresses.save({ nodeId: 1, index: 0, port: 9093 });
    await addresses.save({ nodeId: 2, index: 1, port: 9094 });
    await addresses.save({ nodeId: 2, index: 1, port: 9095 });
    expect(await new StoredAddresses(keyValues).load()).to.deep.equal([
      { nodeId: 1, index: 0, port: 9093 },
      { nodeId: 2, index: 1, port: 9095 },
    ]);
  });
});
