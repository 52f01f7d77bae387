import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stringify } from 'yaml';
import { projectRoot } from '../oracle.ts';
import { inTemporaryFolder } from '../temporary-folder.ts';
import { type Manifest, parseManifest } from './manifest.ts';

export const CHART = join(projectRoot, 'docs/examples/deployment/chart');
/** Selects the example's values, overridden by those on standard input. */
export const chartFlags = ['--values', join(CHART, 'example-values.yaml'), '--values', '-'];
const TIMEOUT_MS = 120_000;

export type ClientResult = {
  readonly code: number | null;
  readonly out: string;
  readonly errors: string;
};

/** Runs with an empty home folder and environment, so that it cannot find a developer's cluster. */
export function runClient(
  command: 'helm' | 'kubectl',
  args: readonly string[],
  input = '',
): Promise<ClientResult> {
  return inTemporaryFolder(
    (home) =>
      new Promise((resolve) => {
        const env = { PATH: process.env['PATH'], HOME: home };
        const child = execFile(command, args, { env, timeout: TIMEOUT_MS }, (_, out, errors) =>
          resolve({ code: child.exitCode, out, errors }),
        );
        // A command that does not read its input may have exited already.
        child.stdin?.on('error', () => {}).end(input);
      }),
  );
}

/** Renders the chart with the example's values and these. Rejects with Helm's error message. */
export async function renderChart(
  values: object,
  { release = 'headgate', flags = [] }: { release?: string; flags?: readonly string[] } = {},
): Promise<Manifest> {
  const args = ['template', release, CHART, ...chartFlags, ...flags];
  const { code, out, errors } = await runClient('helm', args, stringify(values));
  if (code !== 0) throw new Error(errors);
  return parseManifest(out);
}

/** Returns the blocks of values under a heading of the chart's README. */
export function readmeBlocks(heading: string): readonly string[] {
  const sections = readFileSync(join(CHART, 'README.md'), 'utf8').split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? expect.fail(heading);
  return [...section.matchAll(/^```yaml\n(.*?)^```$/gms)].map(([, block = '']) => block);
}
