import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { findDamage } from '../../../src/store/integrity/find-damage.ts';
import { readLogFile } from '../../../src/store/integrity/log-file.ts';
import { IS_EXTENDED } from '../../support/extended.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import {
  type Files,
  fileEndingIn,
  fillStore,
  flipBit,
  openStore,
  readEntries,
  readFiles,
  replaceFiles,
} from '../../support/store/store-files.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const TRIALS_PER_FILE = IS_EXTENDED ? 400 : 6;
const RELEASED_STORE = new URL('../../compatibility/fixtures/standalone', import.meta.url);

type Damage = (bytes: Buffer, random: SeededRandom) => Buffer;
const flip: Damage = (bytes, random) => flipBit(bytes, random.below(bytes.length * 8));
const truncate: Damage = (bytes, random) => bytes.subarray(0, random.below(bytes.length));
const zeroSector: Damage = (bytes, random) => {
  const start = random.below(bytes.length) & ~511;
  return Buffer.from(bytes).fill(0, start, Math.min(start + 512, bytes.length));
};

function expectRefusedOrWhole(files: Files, damage: Damage): Promise<void> {
  return inTemporaryFolder(async (folder) => {
    const random = new SeededRandom(1);
    replaceFiles(folder, files);
    const whole = await readEntries(folder);
    for (const [name, bytes] of Object.entries(files)) {
      for (let trial = 0; trial < TRIALS_PER_FILE; trial++) {
        replaceFiles(folder, { ...files, [name]: damage(bytes, random) });
        await readEntries(folder).then(
          (entries) => expect(entries, `${name}, trial ${trial}`).to.deep.equal(whole),
          (error) => expect(error, `${name}, trial ${trial}`).to.include({ fault: 'damaged' }),
        );
      }
    }
  });
}

describe('opening a damaged store', function () {
  this.timeout(20_000 + TRIALS_PER_FILE * 500);
  const released = readFiles(fileURLToPath(RELEASED_STORE));
  let files: Files;
  before(() =>
    inTemporaryFolder(async (folder) => {
      files = await fillStore(folder);
    }),
  );

  for (const [label, damage] of [
    ['a bit flip', flip],
    ['truncation', truncate],
    ['a zeroed sector', zeroSector],
  ] as const) {
    it(`refuses or opens whole after ${label} in any file`, () =>
      expectRefusedOrWhole(files, damage));
  }

  it('refuses or opens whole after a bit flip in a store that the release wrote', () =>
    expectRefusedOrWhole(released, flip));

  it('refuses a store that lacks any data file', () =>
    inTemporaryFolder(async (folder) => {
      for (const store of [files, released]) {
        for (const name of Object.keys(store).filter((other) => other !== 'WATERMARK')) {
          replaceFiles(folder, { ...store, [name]: undefined });
          expect(String(await rejectionOf(openStore(folder)))).to.include(
            `${name}: the file is missing`,
          );
        }
      }
    }));

  it('refuses every attempt and leaves the files unchanged', () =>
    inTemporaryFolder(async (folder) => {
      const [name, log] = fileEndingIn(files, '.log');
      const damaged = { ...files, [name]: flipBit(log, 100) };
      replaceFiles(folder, damaged);
      for (const _ of [1, 2]) {
        expect(String(await rejectionOf(openStore(folder)))).to.include(
          `is damaged (${name}: invalid record at byte 0)`,
        );
      }
      expect(readFiles(folder)).to.deep.equal(damaged);
    }));

  it('does not mistake any flipped header bit for a torn write', () => {
    const log = fileEndingIn(files, '.log')[1];
    const recordBytes = 7 + log.readUInt16LE(4);
    for (const start of [0, recordBytes]) {
      for (let bit = 0; bit < 7 * 8; bit++) {
        const damaged = flipBit(log.subarray(0, 2 * recordBytes), start * 8 + bit);
        expect(readLogFile(damaged).damagedAt).to.equal(start);
      }
    }
  });

  it('opens after a torn last write, whether it is cut short or zero-filled', () =>
    inTemporaryFolder(async (folder) => {
      const store = await openStore(folder);
      const put = (value: Buffer) =>
        store.write([{ type: 'put', key: Buffer.of(0x20), value }], { sync: true });
      await put(Buffer.from('acknowledged'));
      const before = readFiles(folder);
      await put(Buffer.alloc(40_000, 'torn'));
      await store.close();
      const start = fileEndingIn(before, '.log')[1].length;
      const [name, log] = fileEndingIn(readFiles(folder), '.log');
      const cut = [start + 3, start + 7, 32_768, log.length - 1].map((end) => log.subarray(0, end));
      const zeroed = [start, 4_096, 36_864].map((from) => Buffer.from(log).fill(0, from));
      for (const torn of [...cut, ...zeroed]) {
        replaceFiles(folder, { ...before, [name]: torn });
        expect((await readEntries(folder)).at(-1)).to.equal('20=acknowledged');
      }
    }));

  it('follows log switches and compactions', () =>
    inTemporaryFolder(async (folder) => {
      const store = await openStore(folder);
      const value = Buffer.alloc(50_000, 'value');
      for (let round = 0; round < 9; round++) {
        const keys = Array.from({ length: 90 }, (_, index) =>
          Buffer.from(` a long key prefix ${index}`),
        );
        await store.write(
          keys.map((key) => ({ type: 'put', key, value })),
          { sync: round % 4 === 0 },
        );
      }
      await store.close();
      expect(await findDamage(folder)).to.deep.equal([]);
      const compacted = readFiles(folder);
      const [name, log] = fileEndingIn(compacted, '.log');
      replaceFiles(folder, { ...compacted, [name]: Buffer.alloc(0) });
      expect(await findDamage(folder)).to.deep.equal([
        `${name}: 0 intact bytes, expected ${log.length}`,
      ]);
    }));
});
