import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { Rig } from '../../../../bench/checkout/mishaps/rig.ts';
import {
  type PlayCell,
  type Row,
  race,
  type Verdict,
} from '../../../../bench/checkout/mishaps/row.ts';
import { ROWS } from '../../../../bench/checkout/mishaps/rows.ts';
import { formatTable, playRows } from '../../../../bench/checkout/mishaps/table.ts';
import { projectRoot } from '../../../support/oracle.ts';

const read = (path: string) => readFileSync(join(projectRoot, path), 'utf8');
const rowOf = (id: string, play: PlayCell): Row => ({ id, title: id, prepare: async () => play });
const HEALTHY = rowOf('healthy', async (coordinator) => ({
  verdict: coordinator === 'classic' ? 'wrong' : coordinator === 'streams' ? 'stops' : 'right',
  evidence: 'Seen.',
}));

describe('the table of mishaps', () => {
  it('has a cell for each coordinator, and the totals', async () => {
    await using rig = new Rig();
    expect(formatTable(await playRows([HEALTHY], rig, () => {})).split('\n')).to.deep.equal([
      '| Mishap | Kafka, classic | Kafka, streams | Gateway | Direct mode |',
      '|---|---|---|---|---|',
      '| healthy | **wrong** | stops | right | right |',
      '| **Total: right** | 0 | 0 | 1 | 1 |',
      '| **Total: stops** | 0 | 1 | 0 | 0 |',
      '| **Total: wrong** | 1 | 0 | 0 | 0 |',
    ]);
  });

  it('has the worst verdict of a race', async () => {
    const verdicts: Record<string, Verdict> = {
      'racy-1-classic': 'stops',
      'racy-2-classic': 'wrong',
      'racy-3-streams': 'stops',
    };
    const row = rowOf('racy', async (coordinator, id) => ({
      verdict: verdicts[id] ?? (coordinator === 'direct' ? 'does not apply' : 'right'),
      evidence: 'Seen.',
    }));
    await using rig = new Rig();
    expect(await playRows([race(row)], rig, () => {})).to.deep.equal([
      { title: 'racy', verdicts: ['wrong', 'stops', 'right', 'does not apply'] },
    ]);
  });

  it('is not produced if a run or its preparation fails, although the other rows still run', async () => {
    const failing = rowOf('failing', async (coordinator, id) => {
      if (coordinator === 'gateway') throw new Error('Timed out');
      return { verdict: 'right', evidence: id };
    });
    const unprepared = { ...HEALTHY, id: 'unprepared', prepare: () => Promise.reject('No broker') };
    const lines: string[] = [];
    await using rig = new Rig();
    const run = playRows([failing, unprepared, HEALTHY], rig, (line) => lines.push(line));
    const error = await run.catch(String);
    expect(error).to.match(
      /No table is printed.* --only (failing,unprepared|unprepared,failing)\.$/,
    );
    expect(lines).to.have.length(12);
    expect(lines).to.include.members([
      'failing-1-gateway: error. Timed out',
      'unprepared-1-direct: error. No broker',
      'healthy-1-direct: right. Seen.',
    ]);
  });

  describe('in the manual', () => {
    const page = read('docs/reference/mishaps.md');
    const results = ROWS.map(({ title }) => {
      const line = page.split('\n').find((line) => line.startsWith(`| ${title} |`)) ?? '';
      return {
        title,
        verdicts: line
          .replaceAll('*', '')
          .split(/ ?\| ?/)
          .slice(2, -1) as Verdict[],
      };
    });

    it("has the command's rows, and their totals", () => {
      expect(page).to.include(formatTable(results));
    });

    it('has the totals that the README states', () => {
      const [classic, streams, gateway, direct] = [0, 1, 2, 3].map(
        (column) => results.filter(({ verdicts }) => verdicts[column] === 'wrong').length,
      );
      const sentence = /^.*docs\/reference\/mishaps\.md.*$/m.exec(read('README.md'))?.[0];
      const numbers = sentence?.match(/\b\d+\b/g)?.map(Number);
      expect(numbers).to.deep.equal([ROWS.length, classic, streams, gateway, direct]);
    });
  });
});
