import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { projectRoot } from './support/oracle.ts';

const SOURCE_PATH = /(?<![\w./-])(?:src|machines|actors|workers|test|bench|docs|\.ci)\/[\w./-]*/g;
const CITATION = /\bdocs\/[a-z-]+\.md(?:#[a-z0-9-]+)?/g;

/** The pages that lead from nothing to production, in order. */
const ADOPTION_PATH = [
  'README.md',
  'docs/getting-started.md',
  'docs/deployment.md',
  'docs/applications.md',
  'docs/zero-downtime.md',
  'docs/monitoring.md',
];

/** The folders whose messages, comments, alerts and examples cite the manual. */
const CITING_FOLDERS = [
  'src',
  'machines',
  'actors',
  'workers',
  'bench',
  'docs/monitoring',
  'docs/examples',
];

/** What releases cite. Their copies cannot be corrected, so add to this list and never remove. */
const RELEASED_CITATIONS = [
  'docs/admin-api.md',
  'docs/application-changes.md#adding-partitions-to-an-input-topic',
  'docs/application-changes.md#rolling-back',
  'docs/applications.md',
  'docs/applications.md#faster-takeovers',
  'docs/architecture.md',
  'docs/assignors.md',
  'docs/cli.md',
  'docs/client-security.md',
  'docs/console.md',
  'docs/custom-assignors.md',
  'docs/deployment.md',
  'docs/deployment.md#adding-partitions-to-an-input-topic',
  'docs/deployment.md#rolling-back',
  'docs/diagnosis.md',
  'docs/direct-mode.md',
  'docs/direct-mode.md#errors-of-the-kafka-client',
  'docs/direct-mode.md#how-it-works',
  'docs/formats.md',
  'docs/formats.md#direct-mode',
  'docs/gateway-authorization.md',
  'docs/gateway-authorization.md#classic-members',
  'docs/gateway.md',
  'docs/gateway.md#bypassing-the-gateway-without-the-library',
  'docs/gateway.md#placeholders',
  'docs/gateway.md#transactions-of-removed-members',
  'docs/guarantees.md',
  'docs/guarantees.md#promises',
  'docs/high-availability.md',
  'docs/history.md',
  'docs/history.md#paused-task-seconds',
  'docs/kafka-store.md',
  'docs/kubernetes.md',
  'docs/library.md',
  'docs/limits.md',
  'docs/metrics.md',
  'docs/migration.md',
  'docs/mixed-groups.md',
  'docs/mixed-groups.md#hand-back',
  'docs/mixed-groups.md#takeover',
  'docs/monitoring.md',
  'docs/performance.md',
  'docs/performance.md#pauses-during-deployments-and-failures',
  'docs/placement.md#holds',
  'docs/problem-files.md',
  'docs/protocol.md',
  'docs/protocol.md#closed-connections',
  'docs/protocol.md#internal-topics',
  'docs/protocol.md#takeovers',
  'docs/recovery.md',
  'docs/security.md',
  'docs/security.md#log-of-changes',
  'docs/settings.md',
  'docs/topology-descriptions.md',
  'docs/troubleshooting.md#a-drain-does-not-finish',
  'docs/troubleshooting.md#a-record-stops-the-application',
  'docs/zero-downtime.md',
  'docs/zero-downtime.md#kubernetes',
];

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

/** Returns the files in a folder and its subfolders, without Maven's output. */
function filesIn(folder: string): string[] {
  return readdirSync(join(projectRoot, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => !path.includes('/target/') && statSync(join(projectRoot, path)).isFile());
}

describe('documentation', () => {
  for (const page of ['README.md', 'CHANGELOG.md', 'test/README.md', ...manual]) {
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

  it('has an index that links to every other page and to the changelog', () => {
    const linked = relativeLinks('docs/README.md').map((link) => join('docs', link));
    const pages = manual.filter((page) => page !== 'docs/README.md');
    expect(linked).to.include.members([...pages, 'CHANGELOG.md']);
    expect(relativeLinks('README.md')).to.include('docs/README.md');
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
          .filter((citation) => !resolves('README.md', citation))
          .map((citation) => `${path}: ${citation}`),
      );
      expect(broken).to.deep.equal([]);
    });
  }

  it('keeps every page and heading that a release cites', () => {
    const broken = RELEASED_CITATIONS.filter((citation) => !resolves('README.md', citation));
    expect(broken).to.deep.equal([]);
  });
});
