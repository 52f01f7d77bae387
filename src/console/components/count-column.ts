import { formatNumber } from '../lib/format.ts';
import type { Column } from './table.tsx';

/** A sortable table column of non-negative integers. */
export function countColumn<Row>(
  title: string,
  count: (row: Row) => number | undefined,
): Column<Row> {
  return {
    title,
    class: 'numeric',
    sortKey: (row) => count(row) ?? '',
    cell(row) {
      const value = count(row);
      return value === undefined ? '–' : formatNumber(value);
    },
  };
}
