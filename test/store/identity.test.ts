import { expect } from 'chai';
import { bindToCluster, loadIdentity } from '../../src/store/identity.ts';
import { keyOf, prefixes } from '../../src/store/layout.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { generateUuid } from '../../src/store/uuid.ts';
import { fc } from '../support/fast-check.ts';
import { rejectionOf } from '../support/rejection-of.ts';

const zeros = (count: number) => new Uint8Array(count);
const ones = (count: number) => new Uint8Array(count).fill(0xff);

const options = { random: zeros, mode: 'standalone', dataDir: 'data' } as const;

describe('loadIdentity()', () => {
  it('generates a cluster id once and persists it', async () => {
    const keyValues = new MemoryKeyValues();
    const first = await loadIdentity(keyValues, options);
    expect(first).to.deep.equal({
      clusterId: 'AAAAAAAAQACAAAAAAAAAAA',
      nodeId: 1,
      mode: 'standalone',
    });
    expect(await loadIdentity(keyValues, { ...options, random: ones })).to.deep.equal(first);
  });

  it('replaces the stored ids with configured ones', async () => {
    const keyValues = new MemoryKeyValues();
    await loadIdentity(keyValues, options);
    const configured = { clusterId: 'test-cluster', nodeId: 7 };
    const identity = { ...configured, mode: 'standalone' };
    expect(await loadIdentity(keyValues, { ...options, ...configured })).to.deep.equal(identity);
    expect(await loadIdentity(keyValues, options)).to.deep.equal(identity);
  });
});

describe('loadIdentity() mode check', () => {
  for (const [mode, other] of [
    ['standalone', 'gateway'],
    ['gateway', 'standalone'],
  ] as const) {
    it(`rejects opening a ${mode} store in ${other} mode`, async () => {
      const keyValues = new MemoryKeyValues();
      const first = await loadIdentity(keyValues, { ...options, mode });
      const rejected = loadIdentity(keyValues, { ...options, mode: other, nodeId: 9 });
      expect(await rejectionOf(rejected)).to.include({
        fault: 'wrongMode',
        message: `Cannot open the store in data: it was created in ${mode} mode, but Headgate is running in ${other} mode. Use a different --data-dir.`,
      });
      expect(await loadIdentity(keyValues, { ...options, mode })).to.deep.equal(first);
    });
  }

  it('adopts the current mode if the store has none', async () => {
    const keyValues = new MemoryKeyValues();
    const value = Buffer.from('{"clusterId":"old","nodeId":3}');
    await keyValues.write([{ type: 'put', key: keyOf(prefixes.identity), value }]);
    const identity = { clusterId: 'old', nodeId: 3, mode: 'gateway' };
    expect(await loadIdentity(keyValues, { ...options, mode: 'gateway' })).to.deep.equal(identity);
    expect(await rejectionOf(loadIdentity(keyValues, options))).to.include({ fault: 'wrongMode' });
  });
});

describe('bindToCluster()', () => {
  it('stores the first cluster id with the identity and rejects any other', async () => {
    const keyValues = new MemoryKeyValues();
    const identity = await loadIdentity(keyValues, { ...options, mode: 'gateway' });
    await bindToCluster(keyValues, { clusterId: 'one', dataDir: 'data' });
    await bindToCluster(keyValues, { clusterId: 'one', dataDir: 'data' });
    const rejected = bindToCluster(keyValues, { clusterId: 'two', dataDir: 'data' });
    const expected = {
      fault: 'wrongCluster',
      message:
        'Cannot use the store in data: it belongs to cluster one, but the upstream cluster is two. Use a different --data-dir.',
    };
    expect(await rejectionOf(rejected)).to.include(expected);
    const renamed = await loadIdentity(keyValues, { ...options, mode: 'gateway', nodeId: 4 });
    expect(renamed).to.deep.equal({ ...identity, nodeId: 4 });
    const again = bindToCluster(keyValues, { clusterId: 'two', dataDir: 'data' });
    expect(await rejectionOf(again)).to.include(expected);
  });
});

describe('generateUuid()', () => {
  it('returns 22 URL-safe characters and never starts with a dash', async () => {
    const random = fc.uint8Array({ minLength: 16, maxLength: 16 });
    await fc.assert(
      fc.property(random, (bytes) => {
        const uuid = generateUuid(() => bytes);
        expect(uuid).to.match(/^[A-Za-z0-9_][A-Za-z0-9_-]{21}$/);
        expect(Buffer.from(uuid, 'base64url').toString('base64url')).to.equal(uuid);
      }),
      { examples: [[ones(16)], [zeros(16)]] },
    );
  });
});
