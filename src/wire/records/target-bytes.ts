import { measureTasks } from '../../../machines/model/encoded-tasks.ts';
import type { TargetMemberRecord } from '../../../machines/state/records.ts';

/** The maximum UTF-8 length of one UTF-16 code unit. */
const CHARACTER_BYTES_MAX = 3;
/**
 * The overhead per subtopology: the id length and the partition count, which are varints of up to
 * five bytes, and one byte for the tagged field count.
 */
const ENTRY_BYTES_MAX = 5 + 5 + 1;
/** A task is stored as an int32 partition number. */
const TASK_BYTES = 4;
/** Overhead per record: type, version, two id lengths, three list lengths and tagged fields. */
const RECORD_BYTES_MAX = 2 + 2 + 2 * 5 + 3 * 5 + 2;

/** Returns an upper bound on the size of a target assignment record without encoding it. */
export function targetBytesMax({ groupId, memberId, value }: TargetMemberRecord): number {
  const idBytes = CHARACTER_BYTES_MAX * (groupId.length + memberId.length);
  if (value === null) return RECORD_BYTES_MAX + idBytes;
  const { tasks, entries, maxIdLength } = measureTasks(value);
  const entryBytes = ENTRY_BYTES_MAX + CHARACTER_BYTES_MAX * maxIdLength;
  return RECORD_BYTES_MAX + idBytes + entries * entryBytes + tasks * TASK_BYTES;
}
