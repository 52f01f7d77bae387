/** Finds the tests that cite each protocol rule listed in this folder. */

import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { projectRoot } from '../support/oracle.ts';

/** A protocol rule, worked example or scenario, with the id that tests cite. */
export type Rule = { readonly id: string; readonly title: string };

/** The `.txt` files in this folder. Each line has the form `ID Title`. */
export const LISTS = ['coordination', 'topology-and-admin', 'scenarios'] as const;
export type ListName = (typeof LISTS)[number];

/** Text that may cite rules: a test title, a trace's comments or a recorded trace's `rules`. */
type SourceText = { readonly file: string; readonly text: string };

const RULES_FOLDER = join(projectRoot, 'test', 'rules');

export function readRules(list: ListName): readonly Rule[] {
  return readFileSync(join(RULES_FOLDER, `${list}.txt`), 'utf8')
    .trim()
    .split('\n')
    .map((line) => {
      const [, id = '', title = ''] = /^(\S+) (.+)$/.exec(line) ?? [];
      return { id, title };
    });
}

/** Returns the reason why each uncited rule has no test, by rule id. */
export function readExplanations(): ReadonlyMap<string, string> {
  const text = readFileSync(join(RULES_FOLDER, 'uncited.json'), 'utf8');
  return new Map(Object.entries(JSON.parse(text) as Record<string, string>));
}

/**
 * Returns the files that cite each id. A scenario (S01, S02, ...) needs a dedicated test, so it
 * counts only in a test title or at the very start of a trace.
 */
export function readCitations(): ReadonlyMap<string, readonly string[]> {
  const filesById = new Map<string, string[]>();
  const cite = (id: string, file: string) =>
    filesById.set(id, [...(filesById.get(id) ?? []), file]);
  for (const { file, text } of titles()) {
    for (const id of idsIn(text, hasNumericIds(file))) cite(id, file);
  }
  for (const { file, text } of [...traceComments(), ...recordedRules()]) {
    const [ownScenario] = /^# (S\d\d) /.exec(text)?.slice(1) ?? [];
    for (const id of idsIn(text)) if (!/^S\d/.test(id) || id === ownScenario) cite(id, file);
  }
  return filesById;
}

/** Returns `FILE: ID` for each cited id that has no definition. */
export function readUndefinedCitations(): readonly string[] {
  const manual = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
  const defined = new Set([
    ...LISTS.flatMap(readRules).map(({ id }) => id),
    // The manual defines the invariants and quality metrics that `assign` and `bench assign` report.
    ...(manual.match(/\b[HQ]\d+/g) ?? []),
  ]);
  // An id with a hyphen is unmistakable, so it also counts outside a title.
  const inCode = filesBelow('test', '.ts').map(({ file, text }) => ({
    file,
    text: text.match(/(?<![\w.-])[A-Z]+-C?\d+/g)?.join(' ') ?? '',
  }));
  const inRecordings = recordedTraces().map(({ file, rules = [] }) => ({
    file,
    text: rules.join(', '),
  }));
  return [...titles(), ...inCode, ...traceComments(), ...inRecordings].flatMap(({ file, text }) =>
    [...idsIn(text, hasNumericIds(file))]
      .filter((id) => !defined.has(id) && !OTHER_NAME.test(id))
      .map((id) => `${file}: ${id}`),
  );
}

/**
 * Extracts the rule ids from a text. Ranges such as `REQ-6 to REQ-8`, `REQ-6..8` and `6.3 to 6.5`
 * are expanded. `WU-9.2` and `RSP-6c` count as their parent rule. E1 (an example) and E-1 (a rule)
 * are different ids.
 *
 * @param includeNumeric Whether a bare number such as `6.4` is an id in `topology-and-admin.txt`.
 */
export function idsIn(text: string, includeNumeric = true): ReadonlySet<string> {
  const ids = new Set<string>();
  const withoutVersions = text.replaceAll(/Kafka [\d.]+/g, '');
  for (const [id] of expandRanges(withoutVersions).matchAll(ID)) {
    if (includeNumeric || !/^\d/.test(id)) ids.add(id);
  }
  return ids;
}

const ID = /(?<![\w.-])(?:[A-Z]+-(?:C?\d+|[A-Z]\b)|[A-Z]\d+|\d+\.\d+)/g;
/** Standards, and the names of members in examples. */
const OTHER_NAME = /^(?:(?:KIP|KAFKA|UTF|SHA|ISO|CRC|RFC)-\d+|[AB]\d)$/;
const RANGE = /(?<![\w.-])([A-Z]+-C?|[A-Z]|\d+\.)(\d+)(?: to |\.\.)(?:\1)?(\d+)/g;

/** Expands `REQ-6 to REQ-8` to `REQ-6 REQ-7 REQ-8`, preserving leading zeros. */
function expandRanges(text: string): string {
  return text.replaceAll(RANGE, (_, prefix: string, from: string, to: string) => {
    const count = Math.max(0, Number(to) - Number(from) + 1);
    const numbers = Array.from({ length: count }, (_item, index) => String(Number(from) + index));
    return numbers.map((number) => prefix + number.padStart(from.length, '0')).join(' ');
  });
}

/** Outside these folders, a bare number in a title is not a rule id. */
function hasNumericIds(file: string): boolean {
  return /^test\/(machines|actors|scenarios|server|traces|recorded)\//.test(file);
}

/** Returns `it` and `describe` titles, and table entries that start with a rule id. */
function titles(): readonly SourceText[] {
  const inCalls = /\b(?:it|describe)\(\s*(['"`])((?:\\.|(?!\1)[\s\S])*)\1/g;
  const inTables = /(['"`])((?:[A-Z]+-(?:C?\d+|[A-Z]) )(?:\\.|(?!\1).)+)\1/g;
  return filesBelow('test', '.test.ts').flatMap(({ file, text }) =>
    [...text.matchAll(inCalls), ...text.matchAll(inTables)].map(([, , title = '']) => ({
      file,
      text: title,
    })),
  );
}

/** Returns the recorded Kafka defects whose trace name appears in no test title or table. */
export function readUntestedDefects(): readonly string[] {
  const tests = filesBelow('test', '.test.ts').map(({ text }) => text);
  return recordedTraces()
    .filter(({ defect }) => defect !== undefined)
    .map(({ name }) => name)
    .filter((name) => {
      const mention = new RegExp(`(['"\`])${name}(?:: |\\1)`);
      return !tests.some((text) => mention.test(text));
    });
}

function traceComments(): readonly SourceText[] {
  return filesBelow('test/traces', '.trace').map(({ file, text }) => ({
    file,
    text: text
      .split('\n')
      .filter((line) => line.startsWith('#'))
      .join('\n'),
  }));
}

/** Excludes traces of Kafka defects, because they are not replayed. */
function recordedRules(): readonly SourceText[] {
  return recordedTraces().flatMap(({ file, rules = [], defect }) =>
    defect === undefined ? [{ file, text: rules.join(', ') }] : [],
  );
}

type Recorded = {
  readonly file: string;
  readonly name: string;
  readonly rules?: readonly string[];
  readonly defect?: string;
};

function recordedTraces(): readonly Recorded[] {
  return filesBelow('test/recorded', '.json').map(({ file, text }) => ({
    ...(JSON.parse(text) as Omit<Recorded, 'file'>),
    file,
  }));
}

function filesBelow(folder: string, suffix: string): readonly SourceText[] {
  return readdirSync(join(projectRoot, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(suffix))
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => ({ file: relative(projectRoot, path), text: readFileSync(path, 'utf8') }));
}
