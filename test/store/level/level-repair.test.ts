import { expect } from 'chai';
import { ClassicLevel } from 'classic-level';
import type { Entry } from '../../../src/store/key-values.ts';
import { LevelKeyValues } from '../../../src/store/level/level-key-values.ts';
import type { StoreError } from '../../../src/store/store-error.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

type Chained = ReturnType<ClassicLevel<Buffer, Buffer>['batch']>;
const engine = ClassicLevel.prototype as unknown as {
  open(): Promise<void>;
  batch(): Chained;
  getMany(...args: unknown[]): Promise<unknown>;
};

const KEY = Buffer.of(0x10, 1);
const put = (text: string) => [{ type: 'put', key: KEY, value: Buffer.from(text) }] as const;

type Faults = {
  /** How many reads of the previous values fail. */
  readonly readsFailing?: number;
  /** How many undo writes fail. */
  readonly undosFailing?: number;
  /** Awaited before the undo write. */
  readonly beforeUndo?: () => Promise<void>;
};

/** Makes the next LevelDB write fail and then reappear on reopening, as a real one can. */
async function withFailingEngine(
  { readsFailing = 0, undosFailing = 0, beforeUndo = async () => undefined }: Faults,
  work: () => Promise<void>,
): Promise<void> {
  const { open, batch, getMany } = engine;
  const failedEntries: Entry[] = [];
  let writesBegun = 0;
  let readsToFail = readsFailing;
  engine.batch = function (this: typeof engine) {
    const chained = batch.apply(this);
    const nth = writesBegun++;
    if (nth > 1 + undosFailing) return chained;
    const write = chained.write.bind(chained);
    if (nth === 0) {
      chained.put = (...entry: Entry) => {
        failedEntries.push(entry);
        return chained;
      };
    }
    chained.write = async () => {
      if (nth <= undosFailing) throw new Error('injected failure');
      await beforeUndo();
      await write();
    };
    return chained;
  };
  engine.getMany = async function (this: typeof engine, ...args) {
    if (readsToFail-- > 0) throw new Error('injected failure');
    return getMany.apply(this, args);
  };
  engine.open = async function (this: typeof engine) {
    await open.apply(this);
    const replay = batch.apply(this);
    for (const [key, value] of failedEntries.splice(0)) replay.put(key, value);
    await replay.write();
  };
  try {
    await work();
  } finally {
    for (const name of ['open', 'batch', 'getMany']) Reflect.deleteProperty(engine, name);
  }
}

async function readAfterReopen(folder: string): Promise<string | undefined> {
  const store = await LevelKeyValues.open({ folder, shardCount: 50 });
  const value = await store.get(KEY);
  await store.close();
  return value?.toString();
}

describe('LevelKeyValues after a failed write', () => {
  for (const readsFailing of [0, 1]) {
    it(`restores the previous values and continues after ${readsFailing} failed reads`, () =>
      inTemporaryFolder(async (folder) => {
        const store = await LevelKeyValues.open({ folder, shardCount: 50 });
        await store.write(put('first'), { sync: true });
        const other = [{ type: 'put', key: Buffer.of(0x10, 2), value: KEY }] as const;
        await withFailingEngine({ readsFailing }, async () => {
          await rejectionOf(store.write(put('lost'), { sync: true }));
          for (let index = 0; index < readsFailing; index++) {
            await rejectionOf(store.write(other, { sync: true }));
          }
          await store.write(other, { sync: true });
          expect((await store.get(KEY))?.toString()).to.equal('first');
          await store.close();
        });
        expect(await readAfterReopen(folder)).to.equal('first');
      }));
  }

  it('fails reads during the repair instead of exposing the failed write', () =>
    inTemporaryFolder(async (folder) => {
      const store = await LevelKeyValues.open({ folder, shardCount: 50 });
      await store.write(put('first'), { sync: true });
      const read: unknown[] = [];
      const beforeUndo = async () => {
        read.push(await store.get(KEY).then(String, ({ fault }: StoreError) => fault));
        const scan = store.scan({ from: KEY, to: Buffer.of(0xff) });
        read.push(await scan.next().then(String, ({ fault }: StoreError) => fault));
      };
      await withFailingEngine({ beforeUndo }, async () => {
        await rejectionOf(store.write(put('lost'), { sync: true }));
        await store.write(put('next'), { sync: true });
        read.push(String(await store.get(KEY)));
        await store.close();
      });
      expect(read).to.deep.equal(['failed', 'failed', 'next']);
    }));

  it('releases the lock after a failed repair and retries on the next write', () =>
    inTemporaryFolder(async (folder) => {
      const store = await LevelKeyValues.open({ folder, shardCount: 50 });
      await store.write(put('first'), { sync: true });
      const other = [{ type: 'put', key: Buffer.of(0x10, 2), value: KEY }] as const;
      await withFailingEngine({ undosFailing: 1 }, async () => {
        await rejectionOf(store.write(put('lost'), { sync: true }));
        const rejected = await rejectionOf(store.write(other, { sync: true }));
        expect(String(rejected)).to.match(/Cannot repair the store in .*: injected failure$/);
        await store.write(other, { sync: true });
        expect((await store.get(KEY))?.toString()).to.equal('first');
        await store.close();
      });
    }));

  it('repairs on close so that the failed write does not reappear', () =>
    inTemporaryFolder(async (folder) => {
      const store = await LevelKeyValues.open({ folder, shardCount: 50 });
      await store.write(put('first'), { sync: true });
      await withFailingEngine({}, async () => {
        await rejectionOf(store.write(put('lost'), { sync: true }));
        await store.close();
        expect(await readAfterReopen(folder)).to.equal('first');
      });
    }));
});
