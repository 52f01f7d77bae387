import { expect } from 'chai';
import { measureDrain } from './placement/busy-drain.ts';
import {
  drainOf,
  findRegressions,
  type Row,
  readTable,
  writeTable,
} from './placement/drain-table.ts';
import { RESTORED_PER_SECOND } from './placement/stream-thread.ts';

const IS_UPDATE = process.env['DRAINS_UPDATE'] === '1';

describe('the table of drains', () => {
  const rows = readTable();
  const measured = new Map<Row, Row>();

  after(() => {
    if (IS_UPDATE) writeTable(rows.map((row) => measured.get(row) ?? row));
  });

  it('has distinct names, at most 48 tasks in a row, and no two tasks that write over 80%', () => {
    expect(new Set(rows.map(({ inputs }) => inputs.name)).size).to.equal(rows.length);
    for (const row of rows) {
      const { changelogs } = drainOf(row).scenario;
      expect(changelogs.length, row.inputs.name).to.be.within(1, 48);
      const written = 2 * Math.max(...changelogs.map(({ recordsPerSecond }) => recordsPerSecond));
      expect(written, row.inputs.name).to.be.at.most(0.8 * RESTORED_PER_SECOND);
    }
  });

  for (const row of rows) {
    it(`keeps the figures of ${row.inputs.name}`, () => {
      const figures = measureDrain(drainOf(row));
      measured.set(row, { ...row, figures });
      if (!IS_UPDATE) expect(findRegressions(row, figures)).to.deep.equal([]);
    });
  }
});
