import { plainEntry } from './plain-text.ts';

/** Formats a left-aligned table without trailing spaces. Control characters in rows are escaped. */
export function table(
  headings: readonly string[],
  entries: readonly (readonly string[])[],
): string {
  const rows = entries.map((row) => row.map(plainEntry));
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
export function jsonText(value: unknown): string {
  const plain = (_: string, inner: unknown) => (typeof inner === 'bigint' ? String(inner) : inner);
  return `${JSON.stringify(value, plain, 2)}\n`;
}
