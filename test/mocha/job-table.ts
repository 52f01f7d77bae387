import { readdirSync, readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';
import { PARTS } from './parts.ts';

export const TABLE = 'test/mocha/jobs.tsv';
const SUITES = ['unit', 'slow', 'model', 'recorded', 'install', 'e2e', 'browser', 'interop'];

/** The name of a job is an npm command, or a pattern for the names of test files. */
export type Row = ReturnType<typeof parseRow>;
type MochaConfig = { spec: string[]; ignore?: string[]; timeout: number };

export const configOf = (suite: string): MochaConfig =>
  JSON.parse(readFileSync(suite === 'unit' ? '.mocharc.json' : `test/mocha/${suite}.json`, 'utf8'));

/** Shortens the path of a compiled test file, for example to `e2e/relay`. */
export const nameOf = (file: string): string => file.replace(/^dist\/test\/|\.\w+\.js$/g, '');

function parseRow(line: string) {
  const [, part = '', elapsed, cpu, name = ''] = /^(\S+)\t(\d+)\t(\d+)\t(.+)$/.exec(line) ?? [];
  if (!PARTS.includes(part))
    throw new Error(`Expected a step or an area, two times and the tests in ${TABLE}: ${line}`);
  const times = { elapsedSeconds: Number(elapsed), cpuSeconds: Number(cpu) };
  return { part, name, ...times, suite: 'unit', files: [] as string[] };
}

/** Gives each test file outside `npm test` to the row with the longest pattern that matches it. */
export function parseTable(
  text: string = readFileSync(TABLE, 'utf8'),
  paths: readonly string[] = readdirSync('dist/test', { recursive: true, encoding: 'utf8' }),
): Row[] {
  const rows = text.trimEnd().split('\n').slice(1).map(parseRow);
  const longestFirst = [...rows].sort((a, b) => b.name.length - a.name.length);
  for (const path of paths.filter((name) => /\.(test|check)\.js$/.test(name)).sort()) {
    const file = `dist/test/${path}`;
    const isIn = (patterns: string[] = []) => patterns.some((glob) => matchesGlob(file, glob));
    const suite = SUITES.find((name) => isIn(configOf(name).spec) && !isIn(configOf(name).ignore));
    if (suite === 'unit') continue;
    const row = suite && longestFirst.find(({ name }) => matchesGlob(nameOf(file), name));
    if (!row) throw new Error(`${file} is in no step and no area. See ${TABLE} and its suite.`);
    Object.assign(row, { suite, files: [...row.files, file] });
  }
  const unused = rows.find(({ name, files }) => files.length === 0 && !name.startsWith('npm '));
  if (unused) throw new Error(`No test file belongs to ${unused.name} in ${TABLE}.`);
  return rows;
}

export function formatTable(rows: readonly Row[]): string {
  const lines = rows.map(({ part, elapsedSeconds, cpuSeconds, name }) =>
    [part, Math.ceil(elapsedSeconds), Math.ceil(cpuSeconds), name].join('\t'),
  );
  return `part\telapsed\tcpu\ttests\n${lines.join('\n')}\n`;
}
