/** The parts that the Streams subscription and assignment formats have in common. */

import { Reader } from '../reader.ts';
import { WireError } from '../wire-error.ts';
import { Writer } from '../writer.ts';

const VERSION_MIN = 7;
const VERSION_MAX = 11;

/** From this version, each task id has a topology name. */
export const NAMED_TOPOLOGY_SINCE = 10;
export const NAMED_TOPOLOGY_TEXT = 'Named topologies are not supported';

/** Reads the version at the start of Streams user data and returns a reader for the rest. */
export function openUserData(userData: Buffer | null): { version: number; reader: Reader } {
  if (userData === null) throw new WireError('The Kafka Streams metadata is missing', 0);
  const reader = new Reader(userData);
  return { version: supported(reader.i32()), reader };
}

/** Returns a writer to which the version has been written. */
export function startUserData(version: number): Writer {
  const writer = new Writer();
  writer.i32(supported(version));
  return writer;
}

function supported(version: number): number {
  if (version >= VERSION_MIN && version <= VERSION_MAX) return version;
  throw new WireError(
    `Kafka Streams metadata version ${version} is not supported, expected ${VERSION_MIN} to ${VERSION_MAX}`,
    0,
  );
}

export function readList<T>(reader: Reader, readItem: () => T): T[] {
  return Array.from({ length: reader.count() }, readItem);
}

export function writeList<T>(
  writer: Writer,
  items: readonly T[],
  writeItem: (item: T) => void,
): void {
  writer.count(items);
  for (const item of items) writeItem(item);
}
