import { isUtf8 } from 'node:buffer';

/**
 * Decodes a text file and removes its byte order mark. A file that is neither UTF-16 nor valid
 * UTF-8 is read as ISO-8859-1, the encoding in which Kafka reads properties files.
 *
 * @throws {Error} If the content is binary, or is not in the encoding that its mark declares.
 */
export function decodeText(bytes: Buffer): string {
  const encoding = detectEncoding(bytes);
  const text =
    encoding === 'latin1'
      ? bytes.toString(encoding)
      : new TextDecoder(encoding, { fatal: true }).decode(bytes);
  if (text.includes('\0')) throw new Error('it is not UTF-8, UTF-16 or ISO-8859-1 text');
  return text;
}

/**
 * Detects the encoding from the byte order mark. Without a mark, UTF-16 is recognized by the zero
 * byte of a leading ASCII character.
 */
function detectEncoding(bytes: Buffer) {
  const start = bytes.toString('hex', 0, 3);
  if (start.startsWith('fffe') || bytes[1] === 0) return 'utf-16le';
  if (start.startsWith('feff') || bytes[0] === 0) return 'utf-16be';
  return start === 'efbbbf' || isUtf8(bytes) ? 'utf-8' : 'latin1';
}
