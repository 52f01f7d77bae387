import { Socket, type SocketConstructorOpts } from 'node:net';

type OnReadKeys = { readonly buffer: symbol; readonly next: symbol; readonly callback: symbol };

type SocketInternals = Record<symbol, unknown> & {
  readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null;
};

const ON_READ_KEYS = findOnReadKeys();

/**
 * Starts reading a connected socket into the caller's memory instead of a new buffer per read.
 *
 * This is the `onread` option of `net.connect`. Node.js does not offer the option for accepted
 * sockets, so this function sets the fields that it would set. If the runtime lacks those fields,
 * the function falls back to `data` events and returns false.
 *
 * @param nextBuffer Returns the buffer for the next read. It is called now and after every read.
 * @param onRead Receives the bytes at the start of `buffer`. A TLS socket may call it a few more
 *   times after it has been paused.
 */
export function readInPlace(
  socket: Socket,
  nextBuffer: () => Buffer,
  onRead: (buffer: Buffer, byteCount: number) => void,
): boolean {
  const internals = socket as unknown as SocketInternals;
  const handle = internals._handle;
  // Bytes that the stream has already buffered would be overtaken by later reads.
  const hasBufferedBytes = socket.readableLength > 0;
  if (ON_READ_KEYS === undefined || handle?.useUserBuffer === undefined || hasBufferedBytes) {
    socket.on('data', (chunk: Buffer) => onRead(chunk, chunk.length));
    return false;
  }
  const first = nextBuffer();
  internals[ON_READ_KEYS.buffer] = first;
  internals[ON_READ_KEYS.next] = nextBuffer;
  internals[ON_READ_KEYS.callback] = (byteCount: number, buffer: Buffer) => {
    onRead(buffer, byteCount);
    return !socket.isPaused();
  };
  handle.useUserBuffer(first);
  socket.resume();
  return true;
}

/** Finds the fields by passing the documented option to sockets that are never connected. */
function findOnReadKeys(): OnReadKeys | undefined {
  const bytes = Buffer.alloc(1);
  const generate = () => bytes;
  const onRead = () => true;
  const keyOf = (value: unknown, buffer: unknown) => {
    const probe = new Socket({ onread: { buffer, callback: onRead } } as SocketConstructorOpts);
    return Object.getOwnPropertySymbols(probe).find((key) => Reflect.get(probe, key) === value);
  };
  const buffer = keyOf(bytes, bytes);
  const next = keyOf(generate, generate);
  const callback = keyOf(onRead, bytes);
  return buffer && next && callback && { buffer, next, callback };
}
