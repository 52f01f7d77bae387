import { createXXHash3 } from 'hash-wasm';

// Compiling the WebAssembly module on import keeps `xxh3` synchronous. It also adds startup time,
// so code that runs on worker threads must not import this file. Nor may the package's entry
// points, except with `import()`, because `require` rejects a top-level await.
const hasher = await createXXHash3();

/** Returns the 64-bit XXH3 hash with seed 0 as a signed int64, which is how Kafka stores it. */
export function xxh3(bytes: Uint8Array): bigint {
  const hex = hasher.init().update(bytes).digest('hex');
  return BigInt.asIntN(64, BigInt(`0x${hex}`));
}
