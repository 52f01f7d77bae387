import { expect } from 'chai';
import { apis } from '../../src/wire/apis.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../src/wire/headers.ts';
import { decodeWithoutEndpoints } from '../../src/wire/heartbeat-response.ts';
import { fc } from '../support/fast-check.ts';
import { valueOfMessage } from './arbitraries.ts';

const API = 'StreamsGroupHeartbeat';
const encode = (version: number, body: object) =>
  encodeResponseFrame(API, version, 7, body).subarray(Int32Array.BYTES_PER_ELEMENT);

describe('the endpoint map of a heartbeat response', () => {
  for (let version = apis[API].minVersion; version <= apis[API].maxVersion; version++) {
    const responses = valueOfMessage(apis[API].response, version);

    it(`has the same bytes in every response that shares it (version ${version})`, async () => {
      const property = fc.property(responses, responses, (first, second) => {
        const { partitionsByUserEndpoint } = decodeResponseFrame(
          API,
          version,
          encode(version, first),
        );
        encode(version, { ...first, partitionsByUserEndpoint });
        const copy = structuredClone(partitionsByUserEndpoint);
        expect(encode(version, { ...second, partitionsByUserEndpoint })).to.deep.equal(
          encode(version, { ...second, partitionsByUserEndpoint: copy }),
        );
      });
      await fc.assert(property, { numRuns: 25 });
    });

    it(`can be skipped, which leaves the other fields as they are (version ${version})`, async () => {
      const property = fc.property(responses, (response) => {
        const frame = encode(version, response);
        const { partitionsByUserEndpoint: _, ...others } = decodeResponseFrame(API, version, frame);
        expect(decodeWithoutEndpoints(version, frame)).to.deep.equal(others);
      });
      await fc.assert(property, { numRuns: 25 });
    });
  }

  it('is encoded only once', () => {
    let reads = 0;
    const entry = {
      get userEndpoint() {
        reads++;
        return { host: 'a', port: 1 };
      },
    };
    const partitionsByUserEndpoint = [entry];
    for (const memberId of ['a', 'b', 'c']) encode(1, { memberId, partitionsByUserEndpoint });
    expect(reads).to.equal(1);
  });
});
