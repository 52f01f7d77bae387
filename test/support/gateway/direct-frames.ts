/** Writes and reads the tagged fields of direct mode, as the Java library does. */

import type { DirectFields } from '../../../machines/model/member.ts';
import type { LentIdentity } from '../../../src/wire/direct-mode.ts';
import { Reader } from '../../../src/wire/reader.ts';

/** The count of tagged fields, and then the tag 10,000. */
const FIELD_START = Buffer.of(1, 0x90, 0x4e);

/** Marks a request frame that has a length prefix. */
export function withDirectTag(frame: Buffer, fields: Partial<DirectFields> = {}): Buffer {
  const tags = [fields.isThroughGateway && 0x8d, fields.holdsIdentity && 0x8e, 0x90];
  const flags = tags.flatMap((tag) => (tag ? Buffer.of(tag, 0x4e, 1, 1) : []));
  const tagged = Buffer.concat([frame.subarray(0, -1), Buffer.of(flags.length), ...flags]);
  tagged.writeInt32BE(tagged.length - 4);
  return tagged;
}

export function readLentIdentity(response: Buffer): LentIdentity | 'keep' | undefined {
  if (response.at(-1) === 0)
    return FIELD_START.equals(response.subarray(-4, -1)) ? 'keep' : undefined;
  const reader = new Reader(response, response.lastIndexOf(FIELD_START) + FIELD_START.length);
  reader.uvarint();
  return {
    generationId: reader.i32(),
    memberId: reader.compactStr(),
    instanceId: reader.compactStr(),
  };
}
