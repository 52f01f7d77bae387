import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect } from 'chai';
import type { Entry } from '../../../src/store/key-values.ts';
import { restoreBackup, saveBackup, streamBackup } from '../../../src/store/recovery/backup.ts';
import { encodeBackup } from '../../../src/store/recovery/backup-format.ts';
import { createStore } from '../../../src/store/recovery/create-store.ts';
import { salvageStore } from '../../../src/store/recovery/salvage.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import {
  fileEndingIn,
  fillStore,
  flipBit,
  openStore,
  readEntries,
  readFiles,
  replaceFiles,
} from '../../support/store/store-files.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const ENTRY: Entry = [Buffer.of(0x20), Buffer.from('value')];
const smallBackup = () => encodeBackup(Readable.from([[ENTRY]]));

function withPaths(work: (paths: Record<'from' | 'to' | 'file', string>) => Promise<void>) {
  return () =>
    inTemporaryFolder((parent) =>
      work({ from: join(parent, 'from'), to: join(parent, 'to'), file: join(parent, 'backup') }),
    );
}

describe('backup and restore', () => {
  it(
    'restores a snapshot that writes during the backup do not affect',
    withPaths(async ({ from, to, file }) => {
      await fillStore(from);
      const whole = await readEntries(from);
      const store = await openStore(from);
      async function* whileDeleting() {
        let index = 0;
        for await (const chunk of streamBackup(store, from)) {
          // The first chunk is the signature, which precedes the snapshot.
          if (index++ > 0)
            await store.write([{ type: 'del', key: Buffer.of(0x20, 1, 149) }], { sync: false });
          yield chunk;
        }
      }
      expect(await saveBackup(file, whileDeleting())).to.equal(301);
      await store.close();
      await restoreBackup(file, to);
      expect(await readEntries(to)).to.deep.equal(whole);
    }),
  );

  it(
    'creates nothing from a backup that is changed, cut or extended at any byte',
    withPaths(async ({ to, file }) => {
      const bytes = await buffer(smallBackup());
      const variants = [...bytes.keys()].flatMap((at) => [
        flipBit(bytes, at * 8 + (at % 8)),
        bytes.subarray(0, at),
      ]);
      for (const variant of [...variants, Buffer.concat([bytes, Buffer.of(0)])]) {
        writeFileSync(file, variant);
        expect(await rejectionOf(restoreBackup(file, to))).to.include({ fault: 'damaged' });
      }
      expect(existsSync(to)).to.equal(false);
    }),
  );

  it(
    'overwrites neither a file nor a store',
    withPaths(async ({ to, file }) => {
      await saveBackup(file, smallBackup());
      expect(await rejectionOf(saveBackup(file, Readable.from([])))).to.include({ code: 'EEXIST' });
      expect(readFileSync(file)).to.deep.equal(await buffer(smallBackup()));
      const files = await fillStore(to);
      expect(String(await rejectionOf(restoreBackup(file, to)))).to.include('is not empty');
      expect(readFiles(to)).to.deep.equal(files);
    }),
  );

  it(
    'does not back up a table that was damaged while the store was open',
    withPaths(async ({ from, file }) => {
      const [name, table] = fileEndingIn(await fillStore(from), '.ldb');
      const store = await openStore(from);
      writeFileSync(join(from, name), flipBit(table, 800), { flag: 'r+' });
      expect(await rejectionOf(saveBackup(file, streamBackup(store, from)))).to.include({
        fault: 'damaged',
      });
      await store.close();
      expect(existsSync(file)).to.equal(false);
    }),
  );

  it(
    'refuses to open an interrupted restore',
    withPaths(async ({ to }) => {
      function* interrupted() {
        yield ENTRY;
        throw new Error('injected failure');
      }
      await rejectionOf(createStore(to, interrupted()));
      expect(String(await rejectionOf(openStore(to)))).to.include('did not finish');
    }),
  );
});

describe('salvageStore()', () => {
  it(
    'keeps the latest values and deletions without the manifest',
    withPaths(async ({ from, to }) => {
      await fillStore(from);
      const store = await openStore(from);
      await store.write(
        [
          { type: 'del', key: Buffer.of(0x20, 0, 1) },
          { type: 'put', key: Buffer.of(0x20, 0, 2), value: Buffer.from('new') },
        ],
        { sync: true },
      );
      await store.close();
      const files = readFiles(from);
      const whole = await readEntries(from);
      replaceFiles(from, { ...files, CURRENT: undefined });
      await salvageStore({ from, to, shardCount: 7 });
      expect(await readEntries(to)).to.deep.equal(whole);
    }),
  );

  for (const [suffix, entriesPerBlock] of [
    ['.log', 53],
    ['.ldb', 7],
  ] as const) {
    it(
      `loses only the damaged block of a ${suffix} file, and keeps the original`,
      withPaths(async ({ from, to }) => {
        const files = await fillStore(from);
        const whole = await readEntries(from);
        const [name, bytes] = fileEndingIn(files, suffix);
        const damaged = { ...files, [name]: flipBit(bytes, 800) };
        replaceFiles(from, damaged);
        await salvageStore({ from, to, shardCount: 50 });
        const salvaged = await readEntries(to);
        expect(whole).to.include.members(salvaged);
        expect(salvaged.length).to.equal(whole.length - entriesPerBlock);
        expect(readFiles(from)).to.deep.equal(damaged);
      }),
    );
  }
});
