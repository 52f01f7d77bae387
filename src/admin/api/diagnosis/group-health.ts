import type { LagSample } from '../../../lag/types.ts';
import type { GroupHealth } from '../../../observe/per-group-metrics.ts';
import type { Diagnosis } from '../types.ts';

/** Reduces a group's diagnosis to the values of its metrics. */
export function groupHealth(
  groupId: string,
  { severity, findings }: Diagnosis,
  members: number | null,
  lag: Omit<LagSample, 'tasks'> | undefined,
): GroupHealth {
  // Other `info` findings come and go with every rebalance.
  const lasting = findings.filter(
    (finding) => finding.severity !== 'info' || finding.kind === 'lagUnknown',
  );
  const distinct = new Map(
    lasting.map(({ kind, severity }) => [`${kind} ${severity}`, { kind, severity }]),
  );
  const lagRecords = lag?.records ?? null;
  const stalled = lag?.progress.stalled ?? 0;
  const mayHang = lasting.some(({ kind }) => kind === 'neverCommitted');
  return {
    groupId,
    severity,
    findings: [...distinct.values()],
    members,
    lagRecords,
    deletedRecords: lag?.deletedRecords,
    behindMs: mayHang ? null : (lag?.behindMs ?? null),
    stalledTasks: lagRecords === null && stalled === 0 ? null : stalled,
  };
}
