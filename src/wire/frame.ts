import { WireError } from './wire-error.ts';

/** The default request size limit, equal to Kafka's default `socket.request.max.bytes`. */
export const REQUEST_BYTES_MAX = 104_857_600;

const LENGTH_BYTES = 4;
const TLS_ALERT = 0x15;
const TLS_HANDSHAKE = 0x16;
const TLS_MAJOR = 0x03;
const HTTP = Buffer.from('HTTP');

export function lengthPrefix(frameBytes: number): Buffer {
  const prefix = Buffer.allocUnsafe(LENGTH_BYTES);
  prefix.writeInt32BE(frameBytes, 0);
  return prefix;
}

/** @throws WireError if the length is negative or exceeds the limit. */
export function validateFrameLength(length: number, frameBytesMax: number): void {
  if (length < 0) throw new WireError(`A frame declares a negative length (${length})`, 0);
  if (length <= frameBytesMax) return;
  throw new WireError(
    `A frame declares ${length} bytes, at most ${frameBytesMax} are allowed${protocolHint(lengthPrefix(length))}`,
    0,
  );
}

/** Whether the bytes begin with the header of a TLS handshake or alert record. */
export function looksLikeTls([first, second]: Buffer): boolean {
  return (first === TLS_HANDSHAKE || first === TLS_ALERT) && second === TLS_MAJOR;
}

/** Returns a hint for the error message if the length prefix looks like TLS or HTTP. */
function protocolHint(prefix: Buffer): string {
  if (looksLikeTls(prefix))
    return ': the peer appears to use TLS, but this connection is plaintext. Use the same security.protocol on both sides.';
  if (prefix.equals(HTTP)) return ': this is HTTP, perhaps the admin port';
  return '';
}
