import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import { createMetrics } from '../../src/observe/metrics.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

describe('store metrics', () => {
  it('report the size of the files, and omit it while the folder is unreadable', () =>
    inTemporaryFolder(async (parent) => {
      const folder = join(parent, 'data');
      const metrics = createMetrics({ processMetrics: false });
      metrics.watchStore({ folder, journal: { bytes: 7 } });
      const scrape = async () => parseSamples(await metrics.text());

      await mkdir(join(folder, 'problems'), { recursive: true });
      await writeFile(join(folder, 'a'), Buffer.alloc(100));
      await writeFile(join(folder, 'b'), Buffer.alloc(20));
      expect(await scrape()).to.include({ headgate_store_size_bytes: 120 });

      await rm(folder, { recursive: true });
      expect(await scrape())
        .to.include({ headgate_journal_size_bytes: 7 })
        .and.not.to.have.any.keys('headgate_store_size_bytes', 'headgate_store_available_bytes');

      await mkdir(folder);
      expect(await scrape()).to.include({ headgate_store_size_bytes: 0 });
    }));
});
