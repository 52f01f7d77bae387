import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import { LevelKeyValues } from '../../../src/store/level/level-key-values.ts';
import { immediateClock } from '../../support/immediate-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

async function openError(folder: string): Promise<string> {
  const thrown = await rejectionOf(LevelKeyValues.open({ folder, shardCount: 50 }));
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown);
}

describe('LevelKeyValues.open() with an unusable folder', () => {
  it('reports that the path or one of its ancestors is a file', () =>
    inTemporaryFolder(async (parent) => {
      const file = join(parent, 'file');
      await writeFile(file, 'not a folder');
      for (const folder of [file, join(file, 'deep', 'down')]) {
        expect(await openError(folder)).to.equal(
          `StoreError: Cannot open the store in ${folder}: ${file} is a file, not a folder`,
        );
      }
    }));

  it('fails instead of hanging on a file system that cannot create folders', async function () {
    if (process.platform !== 'linux') this.skip();
    const start = 'StoreError: Cannot open the store in /proc/headgate/data: ';
    expect(await openError('/proc/headgate/data')).to.match(new RegExp(`^${start}ENOENT`));
  });

  it('times out after 30 s', () =>
    inTemporaryFolder(async (folder) => {
      let waitedMs = 0;
      // This timer fires before any file system call can complete.
      const after = (delayMs: number, callback: () => void) => {
        waitedMs = delayMs;
        queueMicrotask(callback);
        return () => {};
      };
      const file = join(folder, 'file');
      await writeFile(file, 'nothing that could be opened later');
      const opening = LevelKeyValues.open({
        folder: file,
        shardCount: 50,
        clock: { after, ...immediateClock },
      });
      const message = `Cannot open the store in ${file}: timed out after 30000 ms`;
      expect(await rejectionOf(opening)).to.include({ fault: 'unreadable', message });
      expect(waitedMs).to.equal(30_000);
    }));
});
