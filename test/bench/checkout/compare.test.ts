import { expect } from 'chai';
import { drawChart } from '../../../bench/checkout/compare/chart.ts';
import {
  type Figure,
  formatTable,
  parseReports,
  type Report,
} from '../../../bench/checkout/compare/report.ts';

const CPU: Figure = {
  row: 3,
  label: 'CPU',
  unit: 'µs',
  better: 'lower',
  headgate: 10,
  baselineName: 'Kafka',
  baseline: 20,
};

function reportOf(...changes: Partial<Figure>[]): Report {
  return {
    machine: 'A <&> B',
    quick: false,
    figures: changes.map((change) => ({ ...CPU, ...change })),
  };
}

describe('the comparison report', () => {
  it('prints both values and their ratio, unless a value was too small to measure', () => {
    expect(
      formatTable(reportOf({}, { baseline: 0 }))
        .split('\n')
        .slice(-2),
    ).to.deep.equal([
      '| 3 | CPU | 10 µs | 20 µs | Kafka | 0.50 | lower |',
      '| 3 | CPU | 10 µs | 0 µs | Kafka | - | lower |',
    ]);
  });

  it('combines saved runs, using the latest run of each row', () => {
    const runs = [reportOf({ row: 3 }, { row: 4 }), reportOf({ row: 1 }, { row: 3, headgate: 5 })];
    const saved = runs.map((run) => `${formatTable(run)}\n${JSON.stringify(run)}\n`).join('');
    expect(parseReports(saved)).to.deep.equal(
      reportOf({ row: 1 }, { row: 3, headgate: 5 }, { row: 4 }),
    );
  });

  it('rejects other input', () => {
    for (const text of ['', '{}', '{"figures":[null]}', '{"figures":[{"row":1}]}']) {
      expect(() => parseReports(text)).to.throw('expected the JSON lines');
    }
  });

  it('draws bars from a ratio of 1 and colors them by the better direction', () => {
    const chart = drawChart(reportOf({}, { better: 'higher' }, { headgate: 40 }));
    const bars = [...chart.matchAll(/<rect x="(\d+)".* width="(\d+)".* fill="(.*)"/g)];
    expect(bars.map((bar) => bar.slice(1))).to.deep.equal([
      ['420', '180', '#0969da'],
      ['420', '180', '#bc4c00'],
      ['600', '180', '#bc4c00'],
    ]);
    expect(chart).to.include('A &#60;&#38;&#62; B');
  });
});
