/** Checks that a fault's cause precedes all other findings. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding } from '../../../../src/admin/api/types.ts';
import { WARNING_DUE_MS } from '../../../lag/verdict-cases.ts';
import { POLL_MS, type VerdictResult, type VerdictRun } from './verdict-run.ts';

type IsCause = (finding: Finding) => boolean;

/** Waits for the cause of a fault that has just begun. */
export async function becomesFirst(run: VerdictRun, isCause: IsCause): Promise<VerdictResult> {
  const startMs = Date.now();
  for (; ; await sleep(POLL_MS)) {
    const warnings = await run.warnings();
    const warnedAfterMs = Date.now() - startMs;
    expect(warnedAfterMs, `the time with [${describeFindings(warnings)}]`).to.be.below(
      WARNING_DUE_MS,
    );
    if (warnings.slice(0, 1).some(isCause))
      return { warnedAfterMs, kinds: warnings.map(({ kind }) => kind) };
  }
}

/** Checks every poll for this long, and returns the warnings of all polls. */
export async function staysFirst(
  run: VerdictRun,
  isCause: IsCause,
  durationMs: number,
): Promise<Finding[]> {
  const seen: Finding[] = [];
  for (const endMs = Date.now() + durationMs; Date.now() < endMs; await sleep(POLL_MS)) {
    const warnings = await run.warnings();
    if (!warnings.slice(0, 1).some(isCause))
      expect.fail(`The cause is no longer first in [${describeFindings(warnings)}]`);
    seen.push(...warnings);
  }
  return seen;
}

export function describeFindings(findings: readonly Finding[]): string {
  return [...new Set(findings.map(({ kind, text }) => `${kind}: ${text}`))].join(' | ');
}
