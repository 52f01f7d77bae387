import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { projectRoot } from '../support/oracle.ts';

const RECORD = 'dist/tsconfig.tsbuildinfo';

describe("the compiler's record of the last build", () => {
  let folder: string;
  const path = (name: string) => join(folder, name);

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-build-'));
    const folders = ['src', 'dist', 'dist/src', 'dist/console'];
    const files = ['src/a.ts', 'src/b.ts', 'dist/src/a.js', 'dist/src/b.js', RECORD];
    for (const name of folders) mkdirSync(path(name));
    for (const name of files) writeFileSync(path(name), '');
    for (const name of [...folders, ...files]) utimesSync(path(name), 1_000, 1_000);
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  for (const [event, happen, isKept] of [
    ['a source file changes', () => writeFileSync(path('src/a.ts'), '1'), true],
    ['the console is bundled', () => writeFileSync(path('dist/console/main.js'), ''), true],
    ['a build stops halfway', () => writeFileSync(path('dist/src/a.js'), '1'), false],
    ['a compiled file is deleted', () => rmSync(path('dist/src/a.js')), false],
    ['a compiled folder is deleted', () => rmSync(path('dist/src'), { recursive: true }), false],
    ['a source file is deleted', () => rmSync(path('src/a.ts')), false],
  ] as const) {
    it(`is ${isKept ? 'kept' : 'discarded'} if ${event}`, () => {
      happen();
      const script = join(projectRoot, 'src/build/remove-stale-output.mjs');
      execFileSync(process.execPath, [script], { cwd: folder });
      expect(existsSync(path(RECORD))).to.equal(isKept);
    });
  }
});
