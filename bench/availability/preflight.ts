// Checks the machine before a run starts anything.

import { spawnSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { isFree } from '../../test/support/oracle.ts';
import { KAFKA_TOOLS, missingTool } from '../../test/support/prerequisites.ts';
import { UsageError } from '../lib/run-bench.ts';
import type { RunOptions } from './application.ts';
import { type Case, stateBytesOf } from './case.ts';

const PORTS_PER_SERVER = 10;
const PORT_MAX = 65_535;
/** The Java library needs this release. */
const JAVA_MIN = 25;

export function checkTools(): void {
  const missing = missingTool(...KAFKA_TOOLS, 'bash', 'nice');
  if (missing !== undefined) throw new Error(missing);
  for (const tool of ['java', 'javac']) {
    const { status, stdout, stderr } = spawnSync(tool, ['-version'], { encoding: 'utf8' });
    const version = /(?:version "|javac )(\d[\d._]*)/.exec(`${stdout}${stderr}`)?.[1];
    if (status === 0 && Number.parseInt(version ?? '', 10) >= JAVA_MIN) continue;
    const found = version === undefined ? 'reports no version' : `has version ${version}`;
    throw new Error(`${tool} ${found}. Put JDK ${JAVA_MIN} or later first on the PATH.`);
  }
}

/**
 * Checks that the temporary folder has room for the state, all of which stays until the run ends. A case
 * needs its changelogs, and each replica both on an old instance and on a new one.
 */
export function checkDisk(
  cases: readonly Case[],
  options: Pick<RunOptions, 'records' | 'valueBytes'>,
): void {
  const neededBytes = cases.reduce(
    (total, spec) => total + stateBytesOf(spec, options) * (1 + 2 * (1 + spec.standbys)),
    0,
  );
  const { bavail, bsize } = statfsSync(tmpdir());
  if (neededBytes <= bavail * bsize) return;
  throw new Error(
    `The run needs about ${Math.ceil(neededBytes / 1e9)} GB in ${tmpdir()}, which has ${Math.floor((bavail * bsize) / 1e9)} GB free. Set TMPDIR to a folder on a larger disk.`,
  );
}

/** The broker and each case take ten ports, from `first` on. */
export async function checkPorts(first: number, cases: number): Promise<void> {
  const last = first + PORTS_PER_SERVER * (cases + 1) - 1;
  const advice = `The run needs the ports ${first} to ${last}. Choose another first port, as in "npm run compare -- --port 30000".`;
  if (last > PORT_MAX) throw new UsageError(`There is no port ${last}. ${advice}`);
  for (let port = first; port <= last; port++)
    if (!(await isFree(port))) throw new Error(`Port ${port} is in use or not allowed. ${advice}`);
}
