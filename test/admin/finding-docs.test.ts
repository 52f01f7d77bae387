import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { projectRoot } from '../support/oracle.ts';

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');

describe('docs/reference/diagnosis.md', () => {
  it('has a row for every kind of finding, and for no other', () => {
    // FindingKind is only a type, so its members are read from the source.
    const [union = ''] = /type FindingKind =[^;]+/.exec(read('src/admin/api/types.ts')) ?? [];
    const kinds = Array.from(union.matchAll(/'(\w+)'/g), ([, kind]) => kind);
    const [, findings = ''] = read('docs/reference/diagnosis.md').split('\n## Findings\n');
    const firstCells = findings.match(/^\|[^|]+/gm)?.join('') ?? '';
    const listed = Array.from(firstCells.matchAll(/`(\w+)`/g), ([, kind]) => kind);
    expect(kinds).to.include('stalledTask');
    expect(listed).to.have.members(kinds);
  });
});
