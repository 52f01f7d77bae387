import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { EXCEPTIONS, type Exception } from './exceptions.ts';
import { projectRoot } from './oracle.ts';

const ENTRIES: readonly (readonly [string, Exception])[] = Object.entries(EXCEPTIONS);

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

function states(text: string, { quote }: Exception): boolean {
  return text.replaceAll(/\s+/g, ' ').includes(quote.toLowerCase());
}

describe('the list of exceptions', () => {
  it('has only exceptions that the manual states', () => {
    const unstated = ENTRIES.filter(([, entry]) => !states(readSection(entry.section), entry));
    expect(unstated).to.deep.equal([]);
  });

  it('has the same exceptions for each promise as the table of promises', () => {
    const rows = readTable('guarantees.md#promises');
    const numbers = new Set(ENTRIES.flatMap(([, { promises = [] }]) => promises));
    expect(rows.map(([number]) => Number(number))).to.have.members([...numbers]);
    for (const [number, , cell = ''] of rows) {
      const listed = ENTRIES.filter(([, { promises }]) => promises?.includes(Number(number)));
      const unstated = listed.filter(([, entry]) => !states(cell, entry));
      const unlisted = cell
        .split(';')
        .filter((clause) => !listed.some(([, entry]) => states(clause, entry)));
      expect({ unstated, unlisted }, `promise${number}`).to.deep.equal({
        unstated: [],
        unlisted: [],
      });
    }
  });

  it('has an entry for each known gap', () => {
    const section = 'guarantees.md#known-gaps';
    const gaps = ENTRIES.filter(([, entry]) => entry.section === section);
    const ids = readTable(section).map(
      ([when = '']) => gaps.find(([, entry]) => states(when, entry))?.[0] ?? when,
    );
    expect(ids).to.have.members(gaps.map(([id]) => id));
  });
});
