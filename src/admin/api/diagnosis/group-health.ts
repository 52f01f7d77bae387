import { MemberNames } from '../../../history/member-names.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import type { GroupHealth } from '../../../observe/per-group-metrics.ts';
import { diagnose } from './diagnose.ts';
import type { DiagnosisInput } from './finding.ts';

const NO_NAMES = new MemberNames();

/** Reduces a group's diagnosis to the values of its metrics. */
export function* groupHealth(input: DiagnosisInput): Work<GroupHealth> {
  const { group, observed } = input;
  const { severity, findings } = yield* diagnose(input, NO_NAMES);
  // Other `info` findings come and go with every rebalance.
  const lasting = findings.filter(
    (finding) => finding.severity !== 'info' || finding.kind === 'lagUnknown',
  );
  const distinct = new Map(
    lasting.map(({ kind, severity }) => [`${kind} ${severity}`, { kind, severity }]),
  );
  const lagRecords = observed?.lag?.records ?? null;
  const stalled = observed?.lag?.progress.stalled ?? 0;
  return {
    groupId: group.groupId,
    severity,
    findings: [...distinct.values()],
    members: group.members.size,
    lagRecords,
    behindMs: observed?.lag?.behindMs ?? null,
    stalledTasks: lagRecords === null && stalled === 0 ? null : stalled,
  };
}
