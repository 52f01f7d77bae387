import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { JsonObject } from '../../src/wire/json.ts';

/** Reads a JSON Lines file of byte vectors. See `test/vectors/README.md`. */
export function readVectors(file: string): JsonObject[] {
  const text = readFileSync(join(vectorsFolder(), file), 'utf8');
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line));
}

/** Searches upwards for the vectors, because the build does not copy them to `dist/`. */
function vectorsFolder(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, 'test/vectors/messages.jsonl'))) {
    if (folder === dirname(folder))
      throw new Error('Cannot find test/vectors in any parent directory');
    folder = dirname(folder);
  }
  return join(folder, 'test/vectors');
}
