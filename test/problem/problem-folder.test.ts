import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import { ProblemFolder, type ProblemFolderLimits } from '../../src/problem/problem-folder.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

describe('ProblemFolder', () => {
  let log: RecordingLogger;

  beforeEach(() => {
    log = new RecordingLogger();
  });

  const inFolder = (
    work: (folder: string, problems: ProblemFolder) => Promise<void>,
    bounds: Partial<ProblemFolderLimits> = {},
  ) =>
    inTemporaryFolder(async (parent) => {
      const folder = join(parent, 'problems');
      await work(folder, new ProblemFolder({ folder, log, limits: bounds }));
    });

  it('writes a complete file with a portable name', () =>
    inFolder(async (folder, problems) => {
      const file = problems.save('a/b:ü-broken', 0, ['x'.repeat(100_000), 'ü\n']);
      expect(file).to.equal(join(folder, '19700101T000000000Z-1-a_b__-broken.json'));
      await problems.idle();
      expect(await readFile(file ?? '', 'utf8')).to.equal(`${'x'.repeat(100_000)}ü\n`);
      expect(await readdir(folder)).to.have.length(1);
      expect(log.nonDebugLines).to.deep.equal([]);
    }));

  it('deletes the oldest files above the count limit, and ignores unrelated files', () =>
    inFolder(
      async (folder, problems) => {
        await mkdir(folder);
        await writeFile(join(folder, 'mine.json'), 'left alone');
        await writeFile(join(folder, '19690101T000000000Z-9-g.json.part'), 'left unfinished');
        for (let second = 0; second < 5; second++) {
          problems.save('g', second * 1000, ['{}']);
          await problems.idle();
        }
        expect((await readdir(folder)).sort()).to.deep.equal([
          '19700101T000003000Z-4-g.json',
          '19700101T000004000Z-5-g.json',
          'mine.json',
        ]);
      },
      { filesMax: 2 },
    ));

  it('deletes the oldest files above the size limit', () =>
    inFolder(
      async (folder, problems) => {
        for (const [second, bytes] of [60, 30, 50].entries()) {
          problems.save('g', second * 1000, ['x'.repeat(bytes)]);
          await problems.idle();
        }
        expect((await readdir(folder)).sort()).to.deep.equal([
          '19700101T000001000Z-2-g.json',
          '19700101T000002000Z-3-g.json',
        ]);
      },
      { bytesMax: 100 },
    ));

  it('discards an oversized file with a warning, and keeps existing files', () =>
    inFolder(
      async (folder, problems) => {
        problems.save('small', 0, ['x']);
        problems.save('large', 1000, ['x'.repeat(60), 'x'.repeat(60)]);
        await problems.idle();
        expect(await readdir(folder)).to.deep.equal(['19700101T000000000Z-1-small.json']);
        expect(log.texts('warn')).to.deep.equal(['Problem file could not be written']);
      },
      { bytesMax: 100 },
    ));

  it('logs a warning instead of throwing when a file cannot be written', () =>
    inFolder(async (folder, problems) => {
      await writeFile(folder, 'a file is in the way');
      problems.save('g', 0, ['{}']);
      problems.save(
        'g',
        0,
        (function* () {
          yield '{';
          throw new Error('on purpose');
        })(),
      );
      await problems.idle();
      expect(log.texts('warn')).to.deep.equal(Array(2).fill('Problem file could not be written'));
    }));

  it('rejects files while the write queue is full', () =>
    inFolder(
      async (_, problems) => {
        const trySave = () => problems.save('g', 0, ['{}']) !== undefined;
        expect([trySave(), trySave(), trySave()]).to.deep.equal([true, true, false]);
        await problems.idle();
        expect(trySave()).to.equal(true);
        await problems.idle();
      },
      { waitingMax: 2 },
    ));

  it('yields to the event loop between writes', () =>
    inFolder(async (_, problems) => {
      let ticks = 0;
      const ticksSeen: number[] = [];
      const ticking = setInterval(() => ticks++, 0);
      const part = 'x'.repeat(64 * 1024);
      problems.save(
        'g',
        0,
        (function* () {
          for (let n = 0; n < 50; n++) {
            ticksSeen.push(ticks);
            yield part;
          }
        })(),
      );
      await problems.idle();
      clearInterval(ticking);
      expect(ticksSeen.at(-1)).to.be.greaterThan(ticksSeen[0] ?? 0);
    }));
});
