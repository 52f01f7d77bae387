import { expect } from 'chai';
import type { RequestInput } from '../../src/wire/apis.ts';
import { findCoordinators } from '../../src/wire/find-coordinators.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../src/wire/headers.ts';

describe('findCoordinators', () => {
  /** Looks up two keys at a broker that names the length of each key as its coordinator. */
  async function lookUp(version: number) {
    const requests: RequestInput<'FindCoordinator'>[] = [];
    const results = await findCoordinators('transaction', ['a', 'bb'], version, async (request) => {
      requests.push(request);
      const coordinators = request.coordinatorKeys?.map((key) => ({ key, nodeId: key.length }));
      const body = coordinators ? { coordinators } : { nodeId: request.key?.length ?? -1 };
      const frame = encodeResponseFrame('FindCoordinator', version, 0, body).subarray(4);
      return decodeResponseFrame('FindCoordinator', version, frame);
    });
    return { requests, results: results.map(({ key, nodeId }) => `${key} at ${nodeId}`) };
  }

  it('sends one request for each key before version 4', async () => {
    expect(await lookUp(3)).to.deep.equal({
      requests: ['a', 'bb'].map((key) => ({ keyType: 1, key })),
      results: ['a at 1', 'bb at 2'],
    });
  });

  it('sends one request for all keys from version 4', async () => {
    expect(await lookUp(4)).to.deep.equal({
      requests: [{ keyType: 1, coordinatorKeys: ['a', 'bb'] }],
      results: ['a at 1', 'bb at 2'],
    });
  });
});
