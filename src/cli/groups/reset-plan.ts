import { truncateList } from '../../../machines/lib/truncate-list.ts';
import type { AdminClient, DescribedGroup, TopicPartition } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { OFFSET_MAX } from '../../client/offsets.ts';
import { comparePartitions, partitionKey } from '../../client/partitions.ts';
import { CommandError } from '../command-io.ts';
import type { ResetRequest, ResetScope, ResetTarget, TopicSelection } from './reset-request.ts';

/** How far ahead a time may be, because "now" can come from another machine's clock. */
const CLOCK_SKEW_MAX_MS = 10_000;

export type PlannedReset = TopicPartition & {
  readonly oldOffset: bigint | null;
  /** Null deletes the committed offset. Only a file can ask for that. */
  readonly newOffset: bigint | null;
};

/**
 * The known offsets of one partition. `atTime` is the first offset at or after the requested time,
 * or -1 if the log has no such record.
 */
type Position = {
  readonly key: string;
  readonly start: bigint;
  readonly end: bigint;
  readonly oldOffset: bigint | null;
  readonly atTime: bigint | undefined;
};

/**
 * Computes the new offsets for `groups reset-offsets` without committing them. Fails if the new
 * offset of any selected partition cannot be determined, or if the target lies ahead of the log.
 * Moving such a target to the end would turn a mistyped rewind into a skip of all waiting records.
 */
export async function planReset(
  client: AdminClient,
  groupId: string,
  { scope, target }: ResetRequest,
  warn: (message: string) => void,
): Promise<readonly PlannedReset[]> {
  const storesRecords = await client.storesRecords();
  if (target.kind === 'time' && !storesRecords) {
    throw new CommandError(
      'Cannot reset to a time: a standalone coordinator stores no records. Use --to-offset.',
    );
  }
  if (target.kind === 'time') requirePastTime(target.timeMs, Date.now());
  const group = await describeEmptyGroup(client, groupId);
  const committed = await client.committedOffsets(groupId);
  if (group === undefined)
    warn(`Group ${JSON.stringify(groupId)} is not a streams group at present. Check its name.`);
  const partitions = await expandSelections(client, selectTopics(scope, group, committed));
  if (partitions.length === 0)
    throw new CommandError('Found no partitions to reset. Select them with --topic.');
  const oldOffsets = new Map(committed.map((entry) => [partitionKey(entry), entry.offset]));
  // Read the end offsets first, so that a record that arrives between the lookups is not skipped.
  const bounds = await client.logBounds(partitions);
  const atTime =
    target.kind === 'time' ? await client.offsetsAtTime(partitions, target.timeMs) : undefined;
  const beyondEnd: string[] = [];
  const plan = bounds.map(({ topic, partition, start, end }) => {
    const key = partitionKey({ topic, partition });
    if (start === undefined || end === undefined) throw unavailable(key);
    const oldOffset = oldOffsets.get(key) ?? null;
    const requested = requestedOffset(target, {
      key,
      start,
      end,
      oldOffset,
      atTime: atTime?.get(key),
    });
    if (requested === undefined) throw unavailable(key);
    if (requested === null) return { topic, partition, oldOffset, newOffset: null };
    // A standalone coordinator's end offset is only the highest commit so far, and not a limit.
    const limit = storesRecords ? end : OFFSET_MAX;
    // The end is the high watermark, so an offset within an open transaction is not beyond it. A
    // lookup by time can exceed the end, if its record arrived after the end was read.
    if (requested > limit && target.kind !== 'shift' && target.kind !== 'time') {
      beyondEnd.push(`${key} (offset ${requested}, end ${end})`);
      return { topic, partition, oldOffset, newOffset: requested };
    }
    const newOffset = clamp(requested, start, limit);
    if (newOffset !== requested)
      warn(`Offset ${requested} of ${key} is out of range; using ${newOffset}`);
    return { topic, partition, oldOffset, newOffset };
  });
  if (beyondEnd.length === 0) return plan;
  const problem = `beyond the end of the log: ${truncateList(beyondEnd)}`;
  // The group must be able to save its offsets as they are. An import of that file is then refused.
  if (target.kind === 'current') {
    warn(`A committed offset stays ${problem}. Reset it before the application starts.`);
    return plan;
  }
  const advice =
    target.kind === 'file'
      ? "The file may be another cluster's, or the topic was truncated or created again. Correct or remove those rows, or use --to-earliest to read all records"
      : 'Correct --to-offset, or select fewer partitions with --topic TOPIC:PARTITION';
  throw new CommandError(
    `Cannot reset to an offset ${problem}. Nothing was changed. ${advice}. To skip all records, use --to-latest.`,
  );
}

function requirePastTime(timeMs: number, nowMs: number): void {
  if (timeMs <= nowMs + CLOCK_SKEW_MAX_MS) return;
  const [time, now] = [timeMs, nowMs].map((each) => new Date(each).toISOString());
  throw new CommandError(
    `Cannot reset to ${time}, which is in the future: it is now ${now}. Nothing was changed. --to-datetime is in UTC unless it ends with a zone, such as +02:00. To skip all records, use --to-latest.`,
  );
}

/**
 * Describes the group and fails if it has members. Returns undefined for an unknown group, because
 * offsets may be set before an application first starts.
 */
async function describeEmptyGroup(
  client: AdminClient,
  groupId: string,
): Promise<DescribedGroup | undefined> {
  try {
    const { group } = await client.describe(groupId);
    if (group.members.length === 0) return group;
    throw new CommandError(
      `Cannot reset the offsets of group ${JSON.stringify(groupId)}: it still has members (state: ${group.groupState}). Stop them and wait until the group is Empty.`,
    );
  } catch (error) {
    if (error instanceof ClientError && error.error === 'GROUP_ID_NOT_FOUND') return undefined;
    throw error;
  }
}

export function selectTopics(
  scope: ResetScope,
  group: DescribedGroup | undefined,
  committed: readonly TopicPartition[],
): readonly TopicSelection[] {
  if (scope === 'committed')
    return committed.map(({ topic, partition }) => ({ topic, partitions: [partition] }));
  if (scope !== 'input') return scope;
  const subtopologies = group?.topology?.subtopologies ?? [];
  return subtopologies.flatMap(({ sourceTopics }) => sourceTopics.map((topic) => ({ topic })));
}

async function expandSelections(
  client: AdminClient,
  selections: readonly TopicSelection[],
): Promise<readonly TopicPartition[]> {
  const counts = await client.partitionCounts([...new Set(selections.map(({ topic }) => topic))]);
  const selected = new Map<string, TopicPartition>();
  for (const { topic, partitions } of selections) {
    const count = counts.get(topic);
    const name = JSON.stringify(topic);
    if (count === undefined)
      throw new CommandError(`Topic ${name} does not exist, or the user lacks DESCRIBE on it`);
    for (const partition of partitions ?? Array(count).keys()) {
      if (partition >= count)
        throw new CommandError(
          `Topic ${name} has no partition ${partition}: expected 0 to ${count - 1}`,
        );
      selected.set(partitionKey({ topic, partition }), { topic, partition });
    }
  }
  return [...selected.values()].sort(comparePartitions);
}

function requestedOffset(
  target: ResetTarget,
  { key, start, end, oldOffset, atTime }: Position,
): bigint | null | undefined {
  switch (target.kind) {
    case 'earliest':
      return start;
    case 'latest':
      return end;
    case 'current':
      return oldOffset ?? end;
    case 'offset':
      return target.value;
    case 'shift':
      if (oldOffset === null)
        throw new CommandError(`Cannot shift ${key}: it has no committed offset`);
      return oldOffset + target.value;
    case 'time':
      return atTime === -1n ? end : atTime;
    case 'file':
      return target.offsets.get(key);
  }
}

function clamp(value: bigint, min: bigint, max: bigint): bigint {
  if (value < min) return min;
  return value > max ? max : value;
}

function unavailable(key: string): CommandError {
  return new CommandError(
    `Cannot read the log offsets of ${key}. Check that the partition has a leader.`,
  );
}
