import { expect } from 'chai';
import { drawChart } from '../../../bench/assign/chart.ts';
import type { AssignRow } from '../../../bench/assign/report.ts';

function rowOf(cell: string, tasks: number, wholeUs: number | null, kafkaUs: number | null = null) {
  return { cell, members: 10, tasks, wholeUs, kafkaUs } as AssignRow;
}

function linesOf(svg: string): string[] {
  const lines = svg.matchAll(/<polyline class="(\w+)" points="(.+)"/g);
  return [...lines].map(([, key, points]) => `${key} ${points}`);
}

describe('the chart of bench assign', () => {
  it('draws each assignor in order of size, on logarithmic axes that both scenarios share', () => {
    const rows = [
      rowOf('sticky-full', 10_000, 10_000),
      rowOf('sticky-full', 100, 100, 1_000),
      rowOf('sticky-full', 1_000, 1_000),
      rowOf('balanced-incremental', 1_000, 100),
      rowOf('balanced-incremental', 10_000, null),
    ];
    const svg = drawChart(rows, 'tasks', '<caption>');
    expect(linesOf(svg)).to.deep.equal([
      'sticky 92,386 247,261 402,136',
      'kafka 92,261',
      'balanced 655,386',
    ]);
    expect(svg).to.contain('>0.1 ms<').and.contain('>tasks (members: 10)<');
    expect(svg).to.contain('&#60;caption&#62;');
  });

  it('gives a custom assignor a colour, whatever its name', () => {
    const rows = [100, 200].map((tasks) => ({ ...rowOf('a.b-c-full', tasks, 1), isCustom: true }));
    const svg = drawChart(rows, 'tasks', '');
    expect(linesOf(svg)).to.deep.equal(['custom0 92,386 402,386']);
    expect(svg).to.contain('.custom0{').and.contain('>a.b-c<');
  });

  it('has an axis of some length for close sizes and equal times', () => {
    const rows = [rowOf('sticky-full', 100, 1_000), rowOf('sticky-full', 101, 1_000)];
    expect(linesOf(drawChart(rows, 'tasks', ''))).to.deep.equal(['sticky 92,386 96,386']);
  });
});
