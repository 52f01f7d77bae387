import { writeSync } from 'node:fs';
import { LevelKeyValues } from '../../../src/store/level/level-key-values.ts';
import { LevelLog } from '../../../src/store/level/level-log.ts';
import { StoreError } from '../../../src/store/store-error.ts';
import { immediateClock } from '../immediate-clock.ts';
import { batchOf, epochRecord } from './group-records.ts';

/**
 * A child process for crash, lock and disk-limit tests. It prints each result synchronously.
 *
 * - `open FOLDER` prints `opened`, or the fault and message.
 * - `append FOLDER SHARDS` appends until killed and prints `SHARD EPOCH` for each durable batch.
 * - `fill FOLDER` appends until a write fails, then three more times, and prints `stored EPOCH` or
 *   `failed EPOCH` for each.
 */

/** The groups in each batch of the `append` mode. All get the same epoch. */
export const BATCH_GROUPS = ['a', 'b', 'c'];

const shardCount = 50;

function print(line: string): void {
  writeSync(1, `${line}\n`);
}

/** Node.js fails if it collects an open file, and no mode closes its store. */
const stores: LevelKeyValues[] = [];

async function openStore(folder: string): Promise<LevelKeyValues> {
  const store = await LevelKeyValues.open({ folder, shardCount });
  stores.push(store);
  return store;
}

async function open(folder: string): Promise<void> {
  try {
    await openStore(folder);
    print('opened');
  } catch (thrown) {
    print(thrown instanceof StoreError ? `${thrown.fault} ${thrown.message}` : String(thrown));
  }
}

async function appendUntilKilled(folder: string, shards: number): Promise<void> {
  const log = new LevelLog(await openStore(folder), immediateClock);
  const appendForever = async (shard: number): Promise<void> => {
    let epoch = 0;
    await log.load(
      shard,
      (record) => {
        if (record.type === 'targetMetadata') epoch = record.value?.assignmentEpoch ?? epoch;
      },
      () => undefined,
    );
    for (;;) {
      epoch++;
      const records = BATCH_GROUPS.map((groupId) => epochRecord(groupId, epoch));
      await log.append([batchOf(shard, ...records)]);
      print(`${shard} ${epoch}`);
    }
  };
  await Promise.all(Array.from({ length: shards }, (_, shard) => appendForever(shard)));
}

async function appendPastFailure(folder: string): Promise<void> {
  const log = new LevelLog(await openStore(folder), immediateClock);
  const metadata = 'x'.repeat(3_000);
  const append = (epoch: number) =>
    log
      .append([
        batchOf(0, epochRecord('a', epoch), {
          type: 'offsetCommit',
          groupId: 'a',
          topic: 'in',
          partition: 0,
          value: {
            offset: BigInt(epoch),
            leaderEpoch: -1,
            metadata,
            commitTimestampMs: 0,
            expireTimestampMs: -1,
            topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
          },
        }),
      ])
      .then(
        () => {
          print(`stored ${epoch}`);
          return true;
        },
        () => {
          print(`failed ${epoch}`);
          return false;
        },
      );
  let epoch = 1;
  while (await append(epoch)) epoch++;
  for (const more of [1, 2, 3]) await append(epoch + more);
}

const [, program, mode, folder = '', shards = '0'] = process.argv;
if (program === import.meta.filename) {
  if (mode === 'open') await open(folder);
  if (mode === 'append') await appendUntilKilled(folder, Number(shards));
  if (mode === 'fill') await appendPastFailure(folder);
}
