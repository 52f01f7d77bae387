import type { Group } from '../../../../machines/model/group.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import type { Diagnosis, Severity } from '../types.ts';
import { namesOf } from '../views/members.ts';
import { drainFindings } from './drain-findings.ts';
import { counted, type DiagnosisInput, toFinding } from './finding.ts';
import { groupFindings } from './group-findings.ts';
import { memberFindings } from './member-findings.ts';
import { migrationFinding } from './migration-finding.ts';
import { placementFindings } from './placement-findings.ts';
import { warmupFinding } from './warmup-finding.ts';

const RANKS: Readonly<Record<Severity, number>> = { error: 0, warning: 1, info: 2, ok: 3 };

/** Orders the most severe first. */
export function bySeverity(a: { severity: Severity }, b: { severity: Severity }): number {
  return RANKS[a.severity] - RANKS[b.severity];
}

/** Explains what a group is waiting for, and reports any other problems that the group has. */
export function* diagnose(input: DiagnosisInput): Work<Diagnosis> {
  const { group } = input;
  // An empty group waits for nothing, whatever transient state its last member left behind.
  if (group.members.size === 0)
    return { severity: 'ok', headline: `${group.state}: the group has no members.`, findings: [] };
  const context = { ...input, names: yield* namesOf(group) };
  const { blocking, degrading } = groupFindings(context);
  const findings = [
    ...blocking,
    ...drainFindings(context),
    ...(yield* memberFindings(context)),
    yield* warmupFinding(context),
    ...placementFindings(context),
    ...degrading,
    migrationFinding(context),
  ]
    .filter((draft) => draft !== undefined)
    .sort(bySeverity)
    .map((draft) => toFinding(draft, context));
  const { severity, text } = findings[0] ?? { severity: 'ok', text: healthyText(group) };
  return { severity, headline: `${group.state}: ${text.replace(/\.$/, '')}.`, findings };
}

function healthyText({ members, targetTaskCount }: Group): string {
  return `${counted(members.size, 'member')} ${members.size === 1 ? 'runs' : 'run'} ${counted(targetTaskCount, 'task')}`;
}
