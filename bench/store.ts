/**
 * Measures the throughput and latency of durable appends to the store.
 * Usage: node dist/bench/store.js
 */

import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import type { Clock } from '../actors/ports.ts';
import type { GroupRecord } from '../machines/state/records.ts';
import type { Change, KeyValues } from '../src/store/key-values.ts';
import { LevelKeyValues } from '../src/store/level/level-key-values.ts';
import { LevelLog } from '../src/store/level/level-log.ts';
import { describeMachine } from './lib/output.ts';

const SHARDS = 50;

/**
 * What each appended batch contains: either one member's target assignment plus the target
 * assignment metadata, or one member's current assignment.
 */
export type RecordKind = 'target' | 'currentAssignment';

export type StoreLoad = {
  readonly appended: RecordKind;
  /** The number of writers. Each appends its next batch once the previous one is durable. */
  readonly concurrency: number;
  /** Batches per writer. */
  readonly appendsEach: number;
};

/** One line of JSON output. */
export type StoreResult = Omit<StoreLoad, 'appendsEach'> & {
  readonly appends: number;
  readonly appendsPerSecond: number;
  /** The number of synced writes. Group commit combines several appends into one. */
  readonly writes: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time on the main thread, including the writers. Undefined on systems without /proc. */
  readonly loopUsPerAppend: number | undefined;
  /** The sum of the writers' last epochs, read back from the store. It must equal `appends`. */
  readonly check: number;
};

/** Runs concurrent writers against a temporary store. */
export async function benchStore(load: StoreLoad): Promise<StoreResult> {
  const { appended, concurrency, appendsEach } = load;
  const folder = await mkdtemp(join(tmpdir(), 'headgate-bench-'));
  try {
    const keyValues = await LevelKeyValues.open({ folder, shardCount: SHARDS });
    const counted = countWrites(keyValues);
    const log = new LevelLog(counted.keyValues, immediateClock);
    const latenciesMs: number[] = [];
    const runWriter = async (writer: number): Promise<void> => {
      for (let epoch = 1; epoch <= appendsEach; epoch++) {
        const startMs = performance.now();
        const records = RECORD_FACTORIES[appended](writer, epoch);
        // The coordinator calls `admit` before every append, so the measurement includes its cost.
        const batch = log.admit({ shard: writer % SHARDS, timestampMs: 0, records });
        await log.append([batch]);
        latenciesMs.push(performance.now() - startMs);
      }
    };
    const startUs = mainThreadUs();
    const startMs = performance.now();
    await Promise.all(Array.from({ length: concurrency }, (_, writer) => runWriter(writer)));
    const elapsedMs = performance.now() - startMs;
    const cpuUs = mainThreadUs() - startUs;
    const check = await sumEpochs(log);
    await log.close();
    await keyValues.close();
    latenciesMs.sort((a, b) => a - b);
    return {
      appended,
      concurrency,
      appends: latenciesMs.length,
      appendsPerSecond: Math.round((latenciesMs.length / elapsedMs) * 1000),
      writes: counted.count(),
      p50Ms: sortedQuantile(latenciesMs, 0.5),
      p99Ms: sortedQuantile(latenciesMs, 0.99),
      loopUsPerAppend: Number.isNaN(cpuUs)
        ? undefined
        : Number((cpuUs / latenciesMs.length).toFixed(1)),
      check,
    };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

const immediateClock: Pick<Clock, 'soon'> = {
  soon: (callback) => {
    setImmediate(callback);
  },
};

const MEMBER_ID = 'Zm9yIG1lYXN1cmluZyBvbg';
const PARTITIONS = [0, 1, 2, 3, 4, 5, 6, 7];

const RECORD_FACTORIES: Readonly<
  Record<RecordKind, (writer: number, epoch: number) => readonly GroupRecord[]>
> = {
  target(writer, epoch) {
    const groupId = `group-${writer}`;
    const active = [{ subtopologyId: '0', partitions: PARTITIONS }];
    const metadata = { assignmentEpoch: epoch, assignmentTimestampMs: 0 };
    return [
      {
        type: 'targetMember',
        groupId,
        memberId: MEMBER_ID,
        value: { active, standby: [], warmup: [] },
      },
      { type: 'targetMetadata', groupId, value: metadata },
    ];
  },
  currentAssignment(writer, epoch) {
    const assignmentEpochs = PARTITIONS.map(() => epoch);
    const active = [{ subtopologyId: '0', partitions: PARTITIONS, assignmentEpochs }];
    return [
      {
        type: 'currentAssignment',
        groupId: `group-${writer}`,
        memberId: MEMBER_ID,
        value: {
          memberEpoch: epoch,
          previousMemberEpoch: epoch - 1,
          state: 'stable',
          assigned: { active, standby: [], warmup: [] },
          pendingRevocation: { active: [], standby: [], warmup: [] },
        },
      },
    ];
  },
};

async function sumEpochs(log: LevelLog): Promise<number> {
  let sum = 0;
  const add = (record: GroupRecord) => {
    if (record.type === 'targetMetadata') sum += record.value?.assignmentEpoch ?? 0;
    if (record.type === 'currentAssignment') sum += record.value?.memberEpoch ?? 0;
  };
  for (let shard = 0; shard < SHARDS; shard++) await log.load(shard, add, () => undefined);
  return sum;
}

function countWrites(inner: KeyValues): { keyValues: KeyValues; count: () => number } {
  let writes = 0;
  const keyValues: KeyValues = {
    get: (key) => inner.get(key),
    scan: (range, options) => inner.scan(range, options),
    write: (changes: readonly Change[], options) => {
      writes++;
      return inner.write(changes, options);
    },
    close: () => inner.close(),
  };
  return { keyValues, count: () => writes };
}

/** Returns the main thread's CPU time, or NaN on systems without /proc. */
function mainThreadUs(): number {
  try {
    const text = readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'utf8');
    return Number(text.split(' ')[0]) / 1000;
  } catch {
    return Number.NaN;
  }
}

function sortedQuantile(sorted: readonly number[], fraction: number): number {
  const value = sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? 0;
  return Math.round(value * 1000) / 1000;
}

if (process.argv[1] === import.meta.filename) {
  console.log(describeMachine());
  for (const [appended, concurrency, appendsEach] of [
    ['target', 1, 2000],
    ['target', 10, 1000],
    ['target', 1000, 100],
    ['currentAssignment', 20, 2000],
    ['currentAssignment', 1000, 200],
  ] as const) {
    console.log(JSON.stringify(await benchStore({ appended, concurrency, appendsEach })));
  }
}
