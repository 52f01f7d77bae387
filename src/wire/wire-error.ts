/**
 * Reports malformed bytes or a value that cannot be encoded. The decoders throw no other error.
 *
 * `path` identifies the field, such as `topics[3].name`, and is empty outside any field. `offset`
 * is the byte position of the reader or writer.
 */
export class WireError extends Error {
  override readonly name = 'WireError';
  readonly detail: string;
  readonly offset: number;
  path = '';

  constructor(detail: string, offset: number) {
    super(`${detail} (byte ${offset})`);
    this.detail = detail;
    this.offset = offset;
  }

  /** Prepends a field name or array index to the path as the error propagates outwards. */
  prependPath(segment: string): this {
    const separator = this.path === '' || this.path.startsWith('[') ? '' : '.';
    this.path = `${segment}${separator}${this.path}`;
    this.message = `${this.path}: ${this.detail} (byte ${this.offset})`;
    return this;
  }
}

/** Prepends a segment to the path of a {@link WireError}. Other errors are returned unchanged. */
export function withPathPrefix(error: unknown, segment: string): unknown {
  return error instanceof WireError ? error.prependPath(segment) : error;
}
