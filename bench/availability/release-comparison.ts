// Compares each Headgate arm with the same arm on the last release, and in direct mode.

import { LAST_RELEASE } from '../../test/support/released-build.ts';
import { formatNumber } from '../lib/output.ts';
import { type Cell, formatCell, formatTitle, markdownTable, type Row } from './table.ts';

/** A build may exceed a release's pauses by either of these. */
const TOLERANCE = { factor: 1.25, taskS: 5 };
/** Its median handover may take this many times as long. */
const HANDOVER_FACTOR = 1.2;

type Pair = { readonly row: Row; readonly subject: Cell; readonly reference: Cell };

/** Returns tables for the last release and for direct mode, and whether every row is within its limit. */
export function compareWithRelease(rows: readonly Row[]): {
  text: string;
  isWithinLimits: boolean;
} {
  const released = rows
    .filter((row) => row.released.groups > 0)
    .map((row) => ({ row, subject: row.headgate, reference: row.released }));
  const tables =
    released.length === 0
      ? []
      : [compare(['Headgate', LAST_RELEASE], released), ...compareHandovers(released)];
  const direct = rows
    .filter((row) => row.direct.groups > 0 && row.headgate.groups > 0)
    .map((row) => ({
      row,
      subject: row.direct,
      reference: row.headgate,
    }));
  if (direct.length > 0) tables.push(compare(['Direct mode', 'Gateway'], direct));
  return {
    text: tables.map(({ text }) => text).join('\n'),
    isWithinLimits: tables.every(({ isWithinLimits }) => isWithinLimits),
  };
}

function compare(names: readonly [subject: string, reference: string], pairs: readonly Pair[]) {
  let isWithinLimits = true;
  const lines = pairs.map(({ row, subject, reference }) => {
    const limit = limitOf(reference);
    const isWithin =
      limit !== undefined &&
      subject.counted === subject.groups &&
      (subject.pauseTaskS ?? Infinity) <= limit;
    isWithinLimits &&= isWithin;
    return [
      formatTitle(row),
      ...[subject, reference].map(formatCell),
      formatNumber(limit, 1),
      isWithin ? 'yes' : 'NO',
      ...[subject, reference].map((cell) => formatNumber(cell.unmovedPauseTaskS, 1)),
    ];
  });
  const unmoved = names.map((name) => `Unmoved tasks, ${name}`);
  const header = ['Operation', ...names, 'Limit', 'Within it', ...unmoved];
  return { text: markdownTable(header, lines), isWithinLimits };
}

/** Returns no table if the release has no timed handover. */
function compareHandovers(pairs: readonly Pair[]) {
  let isWithinLimits = true;
  const lines = pairs.flatMap(({ row, subject, reference }) => {
    if (reference.handovers === undefined) return [];
    const medians = [subject.handovers?.medianS, reference.handovers.medianS];
    const limit = reference.handovers.medianS * HANDOVER_FACTOR;
    const isWithin = (subject.handovers?.medianS ?? Infinity) <= limit;
    isWithinLimits &&= isWithin;
    const figures = [...medians, limit].map((value) => formatNumber(value, 2));
    return [[formatTitle(row), ...figures, isWithin ? 'yes' : 'NO']];
  });
  const header = ['Median handover in seconds', 'Headgate', LAST_RELEASE, 'Limit', 'Within it'];
  return lines.length === 0 ? [] : [{ text: markdownTable(header, lines), isWithinLimits }];
}

function limitOf({ pauseTaskS }: Cell): number | undefined {
  if (pauseTaskS === undefined) return undefined;
  return Math.max(pauseTaskS * TOLERANCE.factor, pauseTaskS + TOLERANCE.taskS);
}
