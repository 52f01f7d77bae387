import { escapeLine } from '../../lib/escape.ts';

/** Formats a left-aligned table without trailing spaces. Control characters in rows are escaped. */
export function formatTable(
  headings: readonly string[],
  entries: readonly (readonly string[])[],
): string {
  const rows = entries.map((row) => row.map(escapeLine));
  const widths = headings.map((heading, column) =>
    rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), heading.length),
  );
  return [headings, ...rows]
    .map((row) =>
      widths
        .map((width, column) => (row[column] ?? '').padEnd(width))
        .join('  ')
        .trimEnd(),
    )
    .map((line) => `${line}\n`)
    .join('');
}

/** Formats `--json` output, writing bigints as strings. */
export function formatJson(value: unknown): string {
  const replacer = (_: string, inner: unknown) =>
    typeof inner === 'bigint' ? String(inner) : inner;
  return `${JSON.stringify(value, replacer, 2)}\n`;
}
