export type RandomBytes = (count: number) => Uint8Array;

/**
 * Generates a version 4 UUID in Kafka's format: 22 characters of URL-safe base64. It is never one
 * of Kafka's reserved ids and never starts with `-`, which would look like a command-line option.
 */
export function generateUuid(random: RandomBytes): string {
  const bytes = Buffer.from(random(16));
  bytes.writeUInt8(bytes.readUInt8(0) & 0x7f, 0);
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6);
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
  return bytes.toString('base64url');
}
