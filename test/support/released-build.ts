import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Context } from 'mocha';
import { MAVEN_ENVIRONMENT } from './direct/java-library.ts';
import { oracleEnvironment } from './oracle.ts';
import { skipOrFail } from './prerequisites.ts';

const COMMITS = {
  ee3d0091: 'ee3d0091f9bf8da92a3f4c5fa3ac6d7c0ab00dfe',
  ac4f76cc: 'ac4f76ccc45e0539af0f701700d3c51b5751065b',
  '489bb8ff': '489bb8ff19eec2d71969dedf404887d5a5e87092',
  '3a794f68': '3a794f689d4bbfc2e112ca29650582ac0e822b1c',
  '5cdea609': '5cdea6092aa61a75177540076a04e20812d079ff',
  ac2a8417: 'ac2a8417b4f8d6268b54a1e847ac9482b2fc7ea4',
  '23163e9f': '23163e9f3ef8d4daccb2267f32d5ad681f9980d7',
  '281fcec5': '281fcec54f8364f4d58b8d2a68ddd495812fc783',
  e852b251: 'e852b251725df02cbae4a16fff95909567fb605a',
  '51049178': '510491786c5d5b14232470aef129b1bd19f18702',
  '1429e910': '1429e9103b0d9b1a35e414f79c34500f28d53579',
};
export type Release = keyof typeof COMMITS;
/** The releases that lend no identity, oldest first. */
export const RELEASES: readonly Release[] = ['ee3d0091', 'ac4f76cc'];
/** Version 0.3.0, the first release with direct mode and the Java library. */
export const DIRECT_RELEASE: Release = '489bb8ff';
/** Version 0.4.0, the first release with topology updates, journal blocks and the Helm chart. */
export const UPDATES_RELEASE: Release = '3a794f68';
/** Version 0.5.0, the first release that stores earlier topologies and returns to them. */
export const RETURNS_RELEASE: Release = '5cdea609';
/** Version 0.6.0, the first release with the takeover timeout. */
export const TAKEOVER_RELEASE: Release = 'ac2a8417';
/** Version 0.7.0, the first release with optional standbys and unfinished drains. */
export const OPTIONAL_STANDBY_RELEASE: Release = '23163e9f';
/** Version 0.8.0, the first release that stores the pauses of single tasks. */
export const TIMELINE_RELEASE: Release = '281fcec5';
/** Version 0.9.0, the first release that stores the marks of refused drains and the progress of a pause. */
export const REFUSED_DRAIN_RELEASE: Release = 'e852b251';
/** Version 0.9.2, with which the tests and the benchmarks compare this checkout. */
export const LAST_RELEASE: Release = '1429e910';
/** The releases with direct mode and the Java library, oldest first. */
export const DIRECT_RELEASES: readonly Release[] = [
  DIRECT_RELEASE,
  UPDATES_RELEASE,
  RETURNS_RELEASE,
  TAKEOVER_RELEASE,
  OPTIONAL_STANDBY_RELEASE,
  TIMELINE_RELEASE,
  REFUSED_DRAIN_RELEASE,
  LAST_RELEASE,
];
/** The releases whose instances must be able to run beside those of this checkout, oldest first. */
export const ALL_RELEASES: readonly Release[] = [...RELEASES, ...DIRECT_RELEASES];
const PROJECT_ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** The cache is inside the checkout, so that the release finds the installed packages. */
const CACHE = join(PROJECT_ROOT, '.build');
const SOURCES = ['package.json', 'tsconfig.json', 'actors', 'machines', 'src', 'workers'];

const run = promisify(execFile);

/** Whether `release` is `first` or a later release. */
export function isSince(release: Release, first: Release): boolean {
  return ALL_RELEASES.indexOf(release) >= ALL_RELEASES.indexOf(first);
}

/** Skips the test or suite, with a notice, in a shallow clone or a source archive. */
export function skipWithoutRelease(test: Context, release: Release = LAST_RELEASE): void {
  const found = spawnSync('git', ['cat-file', '-e', COMMITS[release]], { cwd: PROJECT_ROOT });
  if (found.status !== 0) skipOrFail(test, `the Git history lacks the released commit ${release}`);
}

/** Builds a release from the Git history on first use, and returns its directory. */
export function releasedBuild(release: Release = LAST_RELEASE): Promise<string> {
  return buildOnce(release, COMMITS[release], SOURCES, async (cwd) => {
    await run(join(PROJECT_ROOT, 'node_modules/.bin/tsc'), ['--noCheck'], { cwd });
    await run(process.execPath, ['src/build/bundle-console.mjs'], { cwd });
  });
}

/** Returns the entry point of a release, for `HeadgateProcess`. */
export async function releasedMainFile(release: Release = LAST_RELEASE): Promise<string> {
  return join(await releasedBuild(release), 'dist/src/main.js');
}

/** Builds the Java library of a release from the Git history on first use, and returns its jar. */
export async function releasedLibraryJar(release: Release = LAST_RELEASE): Promise<string> {
  const root = await buildOnce(release, `${COMMITS[release]}-java`, ['src/java'], async (cwd) => {
    const env = { ...oracleEnvironment, ...MAVEN_ENVIRONMENT };
    await run('mvn', ['-q', '-B', '-f', 'src/java', '-Dmaven.test.skip', 'package'], { cwd, env });
  });
  const target = join(root, 'src/java/target');
  const jar = (await readdir(target)).find((file) => file.endsWith('.jar'));
  if (jar === undefined) throw new Error(`Maven has built no jar in ${target}`);
  return join(target, jar);
}

/** Unpacks and builds `sources` of a release in the cache's folder `name`, unless that exists. */
async function buildOnce(
  release: Release,
  name: string,
  sources: readonly string[],
  build: (cwd: string) => Promise<void>,
): Promise<string> {
  const root = join(CACHE, name);
  if (existsSync(root)) return root;
  await mkdir(CACHE, { recursive: true });
  const cwd = await mkdtemp(join(CACHE, 'unfinished-'));
  try {
    const output = `--output=${join(cwd, 'source.tar')}`;
    const archive = ['archive', output, COMMITS[release], ...sources];
    await run('git', archive, { cwd: PROJECT_ROOT }).catch((cause: unknown) => {
      throw new Error(
        `Cannot read the released commit ${release} from the Git history. ` +
          'Run the tests in a full clone, or run "git fetch --unshallow".',
        { cause },
      );
    });
    await run('tar', ['-xf', 'source.tar'], { cwd });
    await build(cwd);
    // Another test process may have finished the same build first.
    await rename(cwd, root).catch((error: unknown) => {
      if (!existsSync(root)) throw error;
    });
    return root;
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
