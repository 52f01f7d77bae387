import { createHash } from 'node:crypto';
import { byCodeUnits } from '../../../../machines/model/ids.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { GroupHealth } from '../../../observe/per-group-metrics.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { HttpError } from '../../http-error.ts';
import { diagnoseClassic } from '../diagnosis/diagnose-classic.ts';
import { bySeverity } from '../diagnosis/finding.ts';
import { groupHealth } from '../diagnosis/group-health.ts';
import { groupVerdict } from '../diagnosis/group-verdict.ts';
import type { Subject } from '../live-updates.ts';
import type {
  ClassicGroupListResponse,
  ClassicGroupResponse,
  ClassicGroupRow,
  Diagnosis,
} from '../types.ts';
import { lagSummary, troubledTasks } from './lag.ts';

type Dependencies = Pick<
  AdminDependencies,
  | 'coordinator'
  | 'classic'
  | 'migrations'
  | 'observer'
  | 'behaviour'
  | 'outage'
  | 'refusals'
  | 'settings'
  | 'lag'
  | 'clock'
>;
type Summary = { readonly row: ClassicGroupRow; readonly diagnosis: Diagnosis };

export function* classicGroupList(
  dependencies: Dependencies,
  search: string,
  limit: number,
): Work<ClassicGroupListResponse> {
  const groups: ClassicGroupRow[] = [];
  for (const groupId of dependencies.classic?.subjectIds().sort(byCodeUnits) ?? []) {
    const isMatch = groupId.toLowerCase().includes(search.toLowerCase());
    const summary = isMatch ? yield* summarize(groupId, dependencies) : undefined;
    if (summary !== undefined) groups.push(summary.row);
    yield;
  }
  return { total: groups.length, groups: groups.sort(bySeverity).slice(0, limit) };
}

export function* classicGroupView(
  dependencies: Dependencies,
  groupId: string,
): Work<ClassicGroupResponse> {
  const { classic, migrations } = dependencies;
  const group = classic?.group(groupId);
  const summary = yield* summarize(groupId, dependencies);
  if (summary === undefined)
    throw new HttpError(404, `No classic Streams group "${groupId}" is being observed`);
  const recorder = group?.recorder;
  return {
    ...summary.row,
    diagnosis: summary.diagnosis,
    ...(yield* troubledTasks(groupId, dependencies)),
    probingAtMs: recorder?.members.size ? (recorder.generation?.probingAtMs ?? null) : null,
    migrationNotice: migrations?.waitingMessage(groupId) ?? null,
    unownedTasks: recorder?.handovers.unownedTasks ?? [],
    assignment:
      group === undefined
        ? []
        : yield* mapInSteps([...group.recorder.members.values()], (member) => ({
            ...group.recorder.identityOf(member),
            seenAtMs: group.contacts.get(member.memberId)?.seenAtMs ?? null,
            active: member.active,
            standby: member.standby,
          })),
  };
}

export function* classicHealth(
  groupId: string,
  dependencies: Dependencies,
): Work<GroupHealth | undefined> {
  const summary = yield* summarize(groupId, dependencies);
  if (summary === undefined) return undefined;
  const members = summary.row.state === 'Unknown' ? null : summary.row.members;
  return groupHealth(groupId, summary.diagnosis, members, dependencies.lag.total(groupId));
}

/** Returns a text that changes with the classic groups that a console shows. */
export function* classicRevision(dependencies: Dependencies, subject: Subject): Work<string> {
  const { classic } = dependencies;
  const hash = createHash('sha256');
  for (const groupId of subject === null ? (classic?.subjectIds() ?? []) : [subject]) {
    const summary = yield* summarize(groupId, dependencies);
    if (summary) hash.update(JSON.stringify([summary.row, classic?.group(groupId)?.contacts.size]));
    yield;
  }
  return hash.digest('base64');
}

function* summarize(groupId: string, dependencies: Dependencies): Work<Summary | undefined> {
  const { classic, lag, clock } = dependencies;
  if (classic?.subject(groupId) === undefined) return undefined;
  const group = classic.group(groupId);
  const members = [...(group?.recorder.members.values() ?? [])];
  const state = stateOf(group, clock.nowMs());
  const diagnosis = yield* diagnoseClassic(groupId, group, state, dependencies);
  const sample = lag.total(groupId);
  const tasks = members.reduce((sum, { active }) => sum + active.length, 0);
  const sampledTasks = Object.values(sample?.progress ?? {}).reduce((sum, count) => sum + count, 0);
  const unownedTasks = group?.recorder.handovers.unownedTasks.length ?? 0;
  const row = {
    groupId,
    state,
    generation: group?.recorder.generation?.generationId ?? 0,
    members: members.length,
    processes: new Set(members.map(({ processId }) => processId)).size,
    tasks,
    totalTasks: Math.max(tasks, sampledTasks || tasks + unownedTasks),
    severity: diagnosis.severity,
    verdict: groupVerdict(state, diagnosis.findings, sample),
    headline: diagnosis.headline,
    ...lagSummary(lag, groupId),
  };
  return { row, diagnosis };
}

function stateOf(group: ObservedGroup | undefined, nowMs: number): ClassicGroupRow['state'] {
  if (group === undefined) return 'Unknown';
  if (group.recorder.members.size === 0) return 'Empty';
  if (group.mayHaveExpired(nowMs)) return 'Silent';
  return group.isRebalancing ? 'Rebalancing' : 'Stable';
}
