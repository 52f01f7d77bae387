import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

export const NOT_UTF8 = 'a byte is not valid UTF-8. Save the file as UTF-8';

/** Stands for bytes that cannot be decoded. It is a lone surrogate, which no valid text contains. */
const UNDECODED = /\udcff/gu;

/**
 * Decodes a file as UTF-8, or as UTF-16 if its byte order mark says so. Invalid bytes do no harm in
 * a comment, so the caller must test the parts that it uses with {@link hasInvalidBytes}.
 *
 * @throws {Error} If the content is not text.
 */
export function decodeText(bytes: Uint8Array): string {
  const text = legacyHookDecode(bytes, 'utf-8');
  if (text.includes('\0')) {
    throw new Error(
      'it contains zero bytes, so it is binary or UTF-16 without a byte order mark. Save the file as UTF-8',
    );
  }
  // The decoder turns invalid bytes into U+FFFD. In a valid file that is an ordinary character,
  // which Headgate itself may have written into a users file or a problem file.
  return isUtf8(bytes) ? text : text.replaceAll('\ufffd', '\udcff');
}

/** Whether a part of the result of {@link decodeText} had bytes that could not be decoded. */
export function hasInvalidBytes(text: string): boolean {
  return text.search(UNDECODED) >= 0;
}

export function withoutInvalidBytes(text: string): string {
  return text.replace(UNDECODED, '');
}

/**
 * Decodes a file that is used as a whole, such as a password or JSON.
 *
 * @throws {Error} With the line of the first invalid byte, and nothing of the content.
 */
export function decodeWholeText(bytes: Uint8Array): string {
  const text = decodeText(bytes);
  const index = text.search(UNDECODED);
  if (index < 0) return text;
  throw new Error(`line ${text.slice(0, index).split(/\r\n?|\n/).length}: ${NOT_UTF8}`);
}
