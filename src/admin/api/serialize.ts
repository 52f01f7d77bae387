import type { Work } from '../../lib/time-slicer.ts';

const ITEMS_PER_STEP = 64;

/** Encodes a response as JSON in steps, so that long arrays do not block the event loop. */
export function* serialize(response: object): Work<Buffer> {
  const chunks: Buffer[] = [];
  const write = (text: string) => chunks.push(Buffer.from(text));
  const fields = Object.entries(response).filter(([, value]) => value !== undefined);
  write('{');
  for (const [index, [name, value]] of fields.entries()) {
    write(`${index === 0 ? '' : ','}${JSON.stringify(name)}:`);
    if (Array.isArray(value)) yield* writeArray(value, write);
    else write(JSON.stringify(value));
  }
  write('}\n');
  return Buffer.concat(chunks);
}

function* writeArray(items: readonly unknown[], write: (text: string) => void): Work<void> {
  write('[');
  for (let start = 0; start < items.length; start += ITEMS_PER_STEP) {
    if (start > 0) write(',');
    write(JSON.stringify(items.slice(start, start + ITEMS_PER_STEP)).slice(1, -1));
    yield;
  }
  write(']');
}
