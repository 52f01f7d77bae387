import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { EXCEPTIONS, type Exception } from './exceptions.ts';
import { projectRoot } from './oracle.ts';

const ENTRIES: readonly (readonly [string, Exception])[] = Object.entries(EXCEPTIONS);
const KNOWN_GAPS = [
  'guarantees.md#known-gaps',
  'internals/protocol.md#gaps-that-need-no-action',
] as const;

/** Returns the text under a heading, in lower case and without link targets. */
function readSection(section: Exception['section']): string {
  const [page = '', anchor] = section.split('#');
  const text = readFileSync(join(projectRoot, 'docs', page), 'utf8').toLowerCase();
  const body = text
    .split(/^(?=##+ )/m)
    .find((part) => /^#+ (.+)/.exec(part)?.[1]?.replaceAll(' ', '-') === anchor);
  return (body ?? '').replaceAll(/\[([^\]]+)\]\([^)]+\)/g, '$1');
}

/** Returns the cells of a section's table, without its header. */
function readTable(section: Exception['section']): string[][] {
  const rows = readSection(section).match(/^\|.*\|$/gm) ?? [];
  return rows.slice(2).map((row) => row.split('|').slice(1, -1));
}

/** Returns the cases of each numbered promise: the items of the list under it, and its known gaps. */
function readPromises(): Map<number, string[]> {
  const text = ['promises', 'several-instances', 'direct-mode', 'state']
    .map((anchor) => readSection(`guarantees.md#${anchor}`))
    .join('');
  const [, ...promises] = text.split(/^\*\*(?=\d+\. )/m);
  return new Map(
    promises.map((promise) => {
      const number = Number.parseInt(promise, 10);
      const gaps = KNOWN_GAPS.flatMap(readTable)
        .filter(([numbers = '']) => numbers.split(',').map(Number).includes(number))
        .map(([, when = '']) => when);
      return [number, [...promise.split(/^- /m).slice(1), ...gaps]];
    }),
  );
}

function states(text: string, { quote }: Exception): boolean {
  return text.replaceAll(/\s+/g, ' ').includes(quote.toLowerCase());
}

describe('the list of exceptions', () => {
  it('has only exceptions that the manual states', () => {
    const unstated = ENTRIES.filter(([, entry]) => !states(readSection(entry.section), entry));
    expect(unstated).to.deep.equal([]);
  });

  it('has the same exceptions for each promise as the guarantees', () => {
    const promises = readPromises();
    const numbers = ENTRIES.flatMap(([, entry]) => entry.promises ?? []);
    expect([...promises.keys()]).to.include.members(numbers);
    for (const [number, cases] of promises) {
      const listed = ENTRIES.map(([, entry]) => entry).filter((entry) =>
        entry.promises?.includes(number),
      );
      const unstated = listed.filter((entry) => !cases.some((text) => states(text, entry)));
      const unlisted = cases.filter((text) => !listed.some((entry) => states(text, entry)));
      expect({ unstated, unlisted }, `promise ${number}`).to.deep.equal({
        unstated: [],
        unlisted: [],
      });
    }
  });

  for (const section of [...KNOWN_GAPS, 'internals/protocol.md#gaps-in-placement'] as const) {
    it(`has an entry for each row of ${section}`, () => {
      const gaps = ENTRIES.filter(([, entry]) => entry.section === section);
      const ids = readTable(section)
        .map((row) => row.join('|'))
        .map((row) => gaps.find(([, entry]) => states(row, entry))?.[0] ?? row);
      expect(ids).to.have.members(gaps.map(([id]) => id));
    });
  }
});
