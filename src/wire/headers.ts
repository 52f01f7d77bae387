/** Reads and writes request and response headers, and encodes and decodes complete frames. */

import type { ApiName, RequestInput, ResponseInput, ResponseOf } from './apis.ts';
import { apis, decodeResponse, encodeRequest, encodeResponse, isFlexibleApi } from './apis.ts';
import { ERROR_CODES } from './errors.ts';
import { Reader } from './reader.ts';
import { Writer } from './writer.ts';

export type RequestHeader = {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  /** Brokers treat null as the empty string. */
  readonly clientId: string | null;
  /** The offset of the body within the frame, not counting the length prefix. */
  readonly bodyOffset: number;
};

export type ResponseHeader = {
  readonly correlationId: number;
  readonly bodyOffset: number;
};

const API_VERSIONS_KEY = apis.ApiVersions.key;
const LENGTH_BYTES = 4;
/**
 * Frames are encoded in a shared scratch buffer and then copied out. For a frame above this size,
 * the caller receives the buffer itself and a new scratch buffer is allocated.
 */
const SCRATCH_BYTES_MAX = 1 << 20;

/**
 * Returns the request header version: 2 if the API version is flexible, and otherwise 1. Future
 * versions of ApiVersions count as flexible.
 */
export function requestHeaderVersion(apiKey: number, apiVersion: number): 1 | 2 {
  return isFlexibleApi(apiKey, apiVersion) ? 2 : 1;
}

/**
 * Returns the response header version: 1 if the API version is flexible, and otherwise 0. An
 * ApiVersions response always has header version 0.
 */
export function responseHeaderVersion(apiKey: number, apiVersion: number): 0 | 1 {
  return apiKey !== API_VERSIONS_KEY && isFlexibleApi(apiKey, apiVersion) ? 1 : 0;
}

/**
 * Decodes a request header. The caller must check that the API key and version are supported.
 *
 * @param frame The frame without its length prefix.
 * @throws WireError if the header is truncated or malformed.
 */
export function decodeRequestHeader(frame: Buffer): RequestHeader {
  return readRequestHeader(new Reader(frame));
}

/** Reads a request header. `version` overrides the header version that the API implies. */
export function readRequestHeader(reader: Reader, version?: 1 | 2): RequestHeader {
  const apiKey = reader.i16();
  const apiVersion = reader.i16();
  const correlationId = reader.i32();
  // The client id is never a compact string, even in a flexible header.
  const clientId = reader.nullableStr();
  if ((version ?? requestHeaderVersion(apiKey, apiVersion)) === 2) reader.skipTags();
  return { apiKey, apiVersion, correlationId, clientId, bodyOffset: reader.offset };
}

export function writeRequestHeader(
  writer: Writer,
  header: Omit<RequestHeader, 'bodyOffset'>,
  version: 1 | 2 = requestHeaderVersion(header.apiKey, header.apiVersion),
): void {
  writer.i16(header.apiKey);
  writer.i16(header.apiVersion);
  writer.i32(header.correlationId);
  writer.nullableStr(header.clientId);
  if (version === 2) writer.uvarint(0);
}

/** Decodes a response header. The API key and version must come from the matching request. */
export function decodeResponseHeader(
  frame: Buffer,
  apiKey: number,
  apiVersion: number,
): ResponseHeader {
  return readResponseHeader(new Reader(frame), responseHeaderVersion(apiKey, apiVersion));
}

export function readResponseHeader(reader: Reader, version: 0 | 1): ResponseHeader {
  const correlationId = reader.i32();
  if (version === 1) reader.skipTags();
  return { correlationId, bodyOffset: reader.offset };
}

export function writeResponseHeader(writer: Writer, correlationId: number, version: 0 | 1): void {
  writer.i32(correlationId);
  if (version === 1) writer.uvarint(0);
}

/**
 * Decodes the body of a response. The API and version must come from the matching request.
 *
 * @param frame The frame without its length prefix.
 * @throws WireError if the frame is malformed.
 */
export function decodeResponseFrame<N extends ApiName>(
  name: N,
  version: number,
  frame: Buffer,
): ResponseOf<N> {
  const { bodyOffset } = decodeResponseHeader(frame, apis[name].key, version);
  // An ApiVersions response with UNSUPPORTED_VERSION always uses version 0 (KIP-511).
  const isUnsupported =
    name === 'ApiVersions' &&
    new Reader(frame, bodyOffset).i16() === ERROR_CODES.UNSUPPORTED_VERSION;
  return decodeResponse(name, isUnsupported ? 0 : version, new Reader(frame, bodyOffset));
}

let scratch = new Writer();

/** Returns the output of `write` with a length prefix, in a buffer that the caller owns. */
function frame(write: (writer: Writer) => void): Buffer {
  const writer = scratch;
  writer.reset();
  const start = writer.reserveI32();
  write(writer);
  writer.patchI32(start, writer.offset - LENGTH_BYTES);
  if (writer.offset <= SCRATCH_BYTES_MAX) return writer.copy();
  scratch = new Writer();
  return writer.finish();
}

/**
 * Encodes a complete response, including its length prefix.
 *
 * @throws WireError under the same conditions as `encodeResponse`.
 */
export function encodeResponseFrame<N extends ApiName>(
  name: N,
  version: number,
  correlationId: number,
  body: ResponseInput<N>,
): Buffer {
  const headerVersion = responseHeaderVersion(apis[name].key, version);
  return frame((writer) => {
    writeResponseHeader(writer, correlationId, headerVersion);
    encodeResponse(name, version, body, writer);
  });
}

/** Encodes a complete request, including its length prefix. */
export function encodeRequestFrame<N extends ApiName>(
  name: N,
  version: number,
  header: Pick<RequestHeader, 'correlationId' | 'clientId'>,
  body: RequestInput<N>,
): Buffer {
  const { key } = apis[name];
  return frame((writer) => {
    writeRequestHeader(writer, { apiKey: key, apiVersion: version, ...header });
    encodeRequest(name, version, body, writer);
  });
}
