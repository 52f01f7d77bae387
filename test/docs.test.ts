import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { MarkdownPages } from './support/markdown-pages.ts';
import { projectRoot } from './support/oracle.ts';

const SOURCE_PATH = /(?<![\w./-])(?:src|machines|actors|workers|test|bench|docs|\.ci)\/[\w./-]*/g;
const CITATION = /\bdocs\/[A-Za-z/-]+\.md(?:#[a-z0-9-]+)?/g;

/** The pages that lead from nothing to production, in order. */
const ADOPTION_PATH = [
  'README.md',
  'docs/getting-started.md',
  'docs/deployment.md',
  'docs/applications.md',
  'docs/zero-downtime.md',
  'docs/failures.md',
  'docs/monitoring.md',
];

/** The folders whose messages, comments, alerts and examples cite the manual. */
const CITING_FOLDERS = [
  'src',
  'machines',
  'actors',
  'workers',
  'bench',
  'test',
  'docs/monitoring',
  'docs/examples',
];

/**
 * What the released example files cite. Users copy those files, so these places must stay. If one has to
 * move, name its new place in the changelog. Other citations ship with their own manual.
 */
const RELEASED_CITATIONS = [
  'docs/applications.md#a-new-application',
  'docs/deployment.md',
  'docs/failures.md#a-crash-or-a-failed-host',
  'docs/monitoring.md',
  'docs/operations.md',
  'docs/reference/assignors.md#custom-assignors',
  'docs/reference/gateway.md#one-port-with-sni',
  'docs/reference/settings.md',
  'docs/reference/topology-descriptions.md#custom-stores',
  'docs/security.md',
  'docs/zero-downtime.md',
  'docs/zero-downtime.md#adapting-the-examples',
  'docs/zero-downtime.md#the-costs-of-a-long-drain',
];

const pages = new MarkdownPages(projectRoot);
const manual = pages.under('docs').filter((page) => !page.startsWith('docs/examples/'));

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');
const exists = (path: string): boolean => existsSync(join(projectRoot, path));

/** Returns the files in a folder and its subfolders, without Maven's output. */
function filesIn(folder: string): string[] {
  return readdirSync(join(projectRoot, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => !path.includes('/target/') && statSync(join(projectRoot, path)).isFile());
}

describe('documentation', () => {
  const nested = ['docs', 'test', 'bench'].flatMap((folder) => pages.under(folder));
  for (const page of ['README.md', 'CHANGELOG.md', 'SECURITY.md', ...nested]) {
    it(`${page} links only to files and headings that exist`, () => {
      expect(pages.brokenLinks(page)).to.deep.equal([]);
    });
  }

  for (const page of ['README.md', 'CHANGELOG.md', 'test/README.md', ...manual]) {
    it(`${page} names only source paths that exist`, () => {
      const paths = (read(page).match(SOURCE_PATH) ?? [])
        .map((path) => path.replace(/\.$/, ''))
        // Maven's output does not exist until the example has been built.
        .filter((path) => !path.includes('/target/'));
      expect(paths.filter((path) => !exists(path))).to.deep.equal([]);
    });
  }

  it('has an index that links to every other page and to the changelog', () => {
    const linked = pages.links('docs/README.md').map((link) => join('docs', link));
    const others = manual.filter((page) => page !== 'docs/README.md');
    expect(linked).to.include.members([...others, 'CHANGELOG.md']);
    expect(pages.links('README.md')).to.include('docs/README.md');
  });

  it('leads from the README to production with its "Next" links', () => {
    const nextPages = ADOPTION_PATH.slice(0, -1).map((page) => {
      const [, link = ''] = /^Next: \[[^\]]+\]\(([^)]+)\)/m.exec(read(page)) ?? [];
      return join(dirname(page), link);
    });
    expect(nextPages).to.deep.equal(ADOPTION_PATH.slice(1));
  });

  for (const folder of CITING_FOLDERS) {
    it(`has every page and heading that ${folder}/ cites`, () => {
      const broken = filesIn(folder).flatMap((path) =>
        (read(path).match(CITATION) ?? [])
          .filter((citation) => !pages.resolves('README.md', citation))
          .map((citation) => `${path}: ${citation}`),
      );
      expect(broken).to.deep.equal([]);
    });
  }

  it('keeps every page and heading that a released example cites', () => {
    const broken = RELEASED_CITATIONS.filter((citation) => !pages.resolves('README.md', citation));
    expect(broken).to.deep.equal([]);
  });
});
