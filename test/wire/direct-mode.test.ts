import { expect } from 'chai';
import { newMember } from '../../machines/model/empty.ts';
import { metadataOf } from '../../machines/state/member-fields.ts';
import { decodeUpstreamResponse } from '../../src/upstream/decode-response.ts';
import { apis } from '../../src/wire/apis.ts';
import { readDirectFields, withHeartbeatFields } from '../../src/wire/direct-mode.ts';
import { encodeRequestFrame, encodeResponseFrame } from '../../src/wire/headers.ts';
import { Reader } from '../../src/wire/reader.ts';
import { decodeRecord, encodeRecord } from '../../src/wire/records/group-record.ts';
import { decodeRecordValue } from '../../src/wire/records/record-types.ts';
import { fc } from '../support/fast-check.ts';
import {
  readDrainResponse,
  readLentIdentity,
  withDirectTag,
  withTaggedFields,
} from '../support/gateway/direct-frames.ts';

describe('the tagged field of direct mode', () => {
  it("is added to a response that has no tagged field of Kafka's, which it would overwrite", () => {
    const fields = Object.entries(apis.StreamsGroupHeartbeat.response.fields);
    expect(fields.filter(([, field]) => field.traits.tag !== undefined)).to.deep.equal([]);
  });

  it('is recognized only at the end of a heartbeat', () => {
    const header = { correlationId: 1, clientId: 'app' };
    const frame = encodeRequestFrame('StreamsGroupHeartbeat', 1, header, {
      shutdownApplication: true,
    });
    expect([frame, Buffer.of(1)].map(readDirectFields)).to.deep.equal([undefined, undefined]);
    for (const holdsIdentity of [false, true]) {
      for (const flags of [0, 1, 2, 3]) {
        const fields = {
          holdsIdentity,
          isThroughGateway: flags % 2 === 1,
          asksForDrain: flags > 1,
        };
        const tagged = withDirectTag(frame, fields);
        expect(readDirectFields(tagged)).to.deep.equal(fields);
        expect(tagged.subarray(-5), 'the last field').to.deep.equal(Buffer.of(1, 0x90, 0x4e, 1, 1));
      }
    }
  });

  it('follows a field that a later Kafka client has added', () => {
    const header = { correlationId: 1, clientId: 'app' };
    const frame = encodeRequestFrame('StreamsGroupHeartbeat', 1, header, {});
    const field = Buffer.of(0, 1, 1);
    const fields = { holdsIdentity: false, isThroughGateway: true, asksForDrain: true };
    expect(
      [withDirectTag(frame, fields, [field]), withTaggedFields(frame, [field])].map(
        readDirectFields,
      ),
    ).to.deep.equal([fields, undefined]);
  });

  it('skips the flags of a later library', () => {
    const frame = Buffer.of(0, 3, 0x8c, 0x4e, 1, 1, 0x8e, 0x4e, 1, 1, 0x90, 0x4e, 1, 1);
    expect(readDirectFields(frame)).to.deep.equal({
      holdsIdentity: true,
      isThroughGateway: false,
      asksForDrain: false,
    });
  });

  it('is read from any bytes without an exception, and only with the last tag', async () => {
    const bytes = fc.array(fc.constantFrom(0, 1, 2, 0x4e, 0x8e, 0x90), { maxLength: 6 });
    const flags = fc.array(fc.constantFrom(0x00, 0x8d, 0x8e, 0x90), { maxLength: 3 });
    await fc.assert(
      fc.property(bytes, flags, (start, tags) => {
        const frame = Buffer.from([...start, ...tags.flatMap((tag) => [tag, 0x4e, 1, 1])]);
        if (readDirectFields(frame) !== undefined) expect(frame.at(-4)).to.equal(0x90);
      }),
    );
  });

  it('marks a member metadata record, which a reader without that field still decodes', () => {
    const value = metadataOf(newMember('m'));
    const plain = { type: 'memberMetadata', groupId: 'g', memberId: 'm', value } as const;
    for (const record of [plain, { ...plain, value: { ...value, hasBorrowed: true } }] as const) {
      const { key, value: bytes } = encodeRecord(record);
      expect(decodeRecord(key, bytes)).to.deep.equal(record);
      const reader = new Reader(bytes ?? Buffer.of());
      expect(decodeRecordValue('StreamsGroupMemberMetadata', reader).value).to.deep.equal(value);
    }
  });

  it('carries an identity of any length, and leaves the rest of the response unchanged', () => {
    const plain = encodeResponseFrame('StreamsGroupHeartbeat', 1, 7, { memberEpoch: 3 });
    const decode = (frame: Buffer) =>
      decodeUpstreamResponse('StreamsGroupHeartbeat', 1, frame.subarray(4));
    const identities = ['m', 'm'.repeat(200)].map((memberId) => ({
      generationId: 2,
      memberId,
      instanceId: 'headgate-shard-1',
    }));
    for (const identity of [...identities, 'keep'] as const) {
      const frame = withHeartbeatFields(plain, { identity });
      expect(frame.readInt32BE()).to.equal(frame.length - 4);
      expect([readLentIdentity(frame), decode(frame)]).to.deep.equal([identity, decode(plain)]);
    }
  });

  it('carries the added partitions before the other fields, in the order of the tags', () => {
    const plain = encodeResponseFrame('StreamsGroupHeartbeat', 1, 7, { memberEpoch: 3 });
    const frame = withHeartbeatFields(plain, {
      identity: 'keep',
      movableStores: ['s'],
      addedPartitions: ['a=4', 'b=12'],
    });
    expect(frame.subarray(plain.length - 1).toString('hex')).to.equal(
      ['03', '8b4e08', '613d342c623d3132', '8c4e0173', '904e00'].join(''),
    );
  });

  it('appends a byte to a drain in progress only if its tasks are protected', () => {
    const plain = encodeResponseFrame('StreamsGroupHeartbeat', 1, 7, { memberEpoch: 3 });
    const drains = [{ state: 'draining' }, { state: 'draining', isProtected: true }] as const;
    expect(
      drains.map((drain) => withHeartbeatFields(plain, { drain }).subarray(plain.length)),
    ).to.deep.equal([Buffer.of(0x8f, 0x4e, 1, 0), Buffer.of(0x8f, 0x4e, 2, 0, 1)]);
  });

  it('carries the result of a drain before the loan, or alone', () => {
    const plain = encodeResponseFrame('StreamsGroupHeartbeat', 1, 7, { memberEpoch: 3 });
    expect(
      withHeartbeatFields(plain, { identity: 'keep', drain: { state: 'safe' } }).subarray(
        plain.length - 1,
      ),
    ).to.deep.equal(Buffer.of(2, 0x8f, 0x4e, 1, 1, 0x90, 0x4e, 0));
    const refusal = { state: 'refused', message: 'é'.repeat(200) } as const;
    for (const drain of [{ state: 'draining' } as const, refusal]) {
      for (const identity of [undefined, { generationId: 2, memberId: 'm', instanceId: 'i' }]) {
        const frame = withHeartbeatFields(plain, { identity, drain });
        expect(readDrainResponse(frame)).to.deep.equal({ drain, identity });
        expect(decodeUpstreamResponse('StreamsGroupHeartbeat', 1, frame.subarray(4))).to.include({
          memberEpoch: 3,
        });
      }
    }
  });
});
