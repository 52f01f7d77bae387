import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { projectRoot } from './support/oracle.ts';

const SOURCE_PATH = /(?<![\w./-])(?:src|machines|actors|workers|test|bench|docs|\.ci)\/[\w./-]*/g;

const manual = readdirSync(join(projectRoot, 'docs'))
  .filter((name) => name.endsWith('.md'))
  .map((name) => `docs/${name}`);

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');
const exists = (path: string): boolean => existsSync(join(projectRoot, path));
const readProse = (page: string): string => read(page).replaceAll(/^```.*?^```$/gms, '');

function relativeLinks(page: string): string[] {
  return [...readProse(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, link = '']) => link)
    .filter((link) => !/^[a-z]+:/.test(link));
}

/** Returns the anchors that GitHub generates for the headings of a page. */
function anchors(page: string): string[] {
  return [...readProse(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

function resolves(page: string, link: string): boolean {
  const [file = '', anchor] = link.split('#');
  const target = file === '' ? page : join(dirname(page), file);
  return exists(target) && (anchor === undefined || anchors(target).includes(anchor));
}

describe('documentation', () => {
  for (const page of ['README.md', 'CHANGELOG.md', ...manual]) {
    it(`${page} links only to files and headings that exist`, () => {
      expect(relativeLinks(page).filter((link) => !resolves(page, link))).to.deep.equal([]);
    });

    it(`${page} names only source paths that exist`, () => {
      const paths = (read(page).match(SOURCE_PATH) ?? [])
        .map((path) => path.replace(/\.$/, ''))
        // Maven's output does not exist until the example has been built.
        .filter((path) => !path.includes('/target/'));
      expect(paths.filter((path) => !exists(path))).to.deep.equal([]);
    });
  }

  it('README.md links to every page of the manual and to the changelog', () => {
    expect(relativeLinks('README.md')).to.include.members([...manual, 'CHANGELOG.md']);
  });
});
