import { once } from 'node:events';
import { expect } from 'chai';
import { openBackupStream } from '../../src/admin/backup-stream.ts';
import { rejectionOf } from '../support/rejection-of.ts';

describe('openBackupStream()', () => {
  it('serves one backup at a time, and releases an abandoned one', async () => {
    let released = 0;
    async function* endless() {
      try {
        for (;;) yield Buffer.alloc(1024);
      } finally {
        released++;
      }
    }
    for (const expected of [1, 2]) {
      const stream = await openBackupStream(endless);
      expect(await rejectionOf(openBackupStream(endless))).to.include({ status: 429 });
      await once(stream.destroy(), 'close');
      expect(released).to.equal(expected);
    }
  });

  it('rejects a store in memory', async () => {
    expect(await rejectionOf(openBackupStream(undefined))).to.include({ status: 409 });
  });
});
