import { expect } from 'chai';
import { decodeWithinLimits } from '../../src/server/decode-within-limits.ts';
import { rejectRequest } from '../../src/server/reject-request.ts';
import { DEFAULT_REQUEST_LIMITS, RequestLimitError } from '../../src/server/request-limits.ts';
import { type ApiName, apis, type RequestInput } from '../../src/wire/apis.ts';
import { decodeRequestHeader, encodeRequestFrame } from '../../src/wire/headers.ts';
import { Reader } from '../../src/wire/reader.ts';
import { incoming } from '../support/server/incoming.ts';

function decoding<N extends ApiName>(
  name: N,
  version: number,
  body: RequestInput<N>,
  limits = DEFAULT_REQUEST_LIMITS,
) {
  const frame = encodeRequestFrame(
    name,
    version,
    { correlationId: 0, clientId: '' },
    body,
  ).subarray(4);
  return () => decodeWithinLimits(name, { ...decodeRequestHeader(frame), frame }, limits);
}

describe('request limits', () => {
  it('adds up the entries of nested lists', () => {
    const body = {
      topics: [
        { name: 'a', partitions: [{}, {}] },
        { name: 'b', partitions: [{}] },
      ],
    };
    const within = (entriesMax: number, resourcesMax: number) =>
      decoding('OffsetCommit', 9, body, { entriesMax, resourcesMax });
    expect(within(5, 2)).not.to.throw();
    expect(within(4, 2)).to.throw(RequestLimitError, '5 list entries, but the limit is 4');
    expect(within(5, 1)).to.throw(RequestLimitError, '2 resources, but the limit is 1');
  });

  it('limits how often OffsetFetch names a group or partition', () => {
    const topics = (count: number) => Array(count).fill({ name: 't', partitionIndexes: [0] });
    expect(decoding('OffsetFetch', 7, { topics: topics(5) })).not.to.throw();
    expect(decoding('OffsetFetch', 7, { topics: topics(6) })).to.throw('one partition 6 times');
    expect(decoding('OffsetFetch', 9, { groups: Array(6).fill({ groupId: 'g' }) })).to.throw(
      'one group 6 times',
    );
  });

  it('counts a long group id once for each partition', () => {
    const body = { groupId: 'g'.repeat(30_000), topics: [{ partitions: Array(2_000).fill({}) }] };
    expect(decoding('OffsetCommit', 9, body)).to.throw('60000000 bytes, but the limit is 33554432');
  });

  it('responds with the message or closes the connection, in every API and version', () => {
    for (const { key, name, minVersion, maxVersion } of Object.values(apis)) {
      for (let version = minVersion; version <= maxVersion; version++) {
        const result = rejectRequest({ ...incoming(version), apiKey: key }, 'too large');
        expect(String(result), `${name} ${version}`).to.match(/^close$|too large/);
      }
    }
  });

  it('names the fixed limit of the reader if enough bytes remain', () => {
    const bytes = Buffer.alloc(1_000_005);
    bytes.writeInt32BE(1_000_001);
    expect(() => new Reader(bytes).count()).to.throw('1000001 items, at most 1000000 are allowed');
    bytes.set([0x91, 0x4e]);
    expect(() => new Reader(bytes).tagCount()).to.throw('10001 tagged fields, at most 10000');
  });
});
