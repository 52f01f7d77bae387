import { createHash } from 'node:crypto';
import { byCodeUnits } from '../../../../machines/model/ids.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { HttpError } from '../../http-error.ts';
import type { Subject } from '../live-updates.ts';
import type { ClassicGroupListResponse, ClassicGroupResponse, ClassicGroupRow } from '../types.ts';

type Dependencies = Pick<AdminDependencies, 'classic' | 'migrations' | 'clock'>;

export function* classicGroupList(
  { classic, clock }: Dependencies,
  search: string,
  limit: number,
): Work<ClassicGroupListResponse> {
  const rows = yield* mapInSteps(classic?.groupIds().sort(byCodeUnits) ?? [], (groupId) => {
    const group = classic?.group(groupId);
    return group && groupId.toLowerCase().includes(search.toLowerCase())
      ? [toRow(groupId, group, clock.nowMs())]
      : [];
  });
  const groups = rows.flat();
  return { total: groups.length, groups: groups.slice(0, limit) };
}

export function* classicGroupView(
  { classic, migrations, clock }: Dependencies,
  groupId: string,
): Work<ClassicGroupResponse> {
  const group = classic?.group(groupId);
  if (group === undefined)
    throw new HttpError(404, `No classic Streams group "${groupId}" is being observed`);
  const { recorder, contacts } = group;
  return {
    ...toRow(groupId, group, clock.nowMs()),
    probingAtMs: recorder.members.size === 0 ? null : (recorder.generation?.probingAtMs ?? null),
    migrationNotice: migrations?.waitingMessage(groupId) ?? null,
    unownedTasks: recorder.handovers.unownedTasks,
    assignment: yield* mapInSteps([...recorder.members.values()], (member) => ({
      ...recorder.identityOf(member),
      seenAtMs: contacts.get(member.memberId)?.seenAtMs ?? null,
      active: member.active,
      standby: member.standby,
    })),
  };
}

/** Returns a text that changes with the classic groups that a console shows. */
export function* classicRevision(dependencies: Dependencies, subject: Subject): Work<string> {
  const { classic, clock } = dependencies;
  const hash = createHash('sha256');
  yield* mapInSteps(subject === null ? (classic?.groupIds() ?? []) : [subject], (groupId) => {
    const group = classic?.group(groupId);
    if (group)
      hash.update(JSON.stringify([toRow(groupId, group, clock.nowMs()), group.contacts.size]));
  });
  return hash.digest('base64');
}

function toRow(groupId: string, group: ObservedGroup, nowMs: number): ClassicGroupRow {
  const members = [...group.recorder.members.values()];
  return {
    groupId,
    state: stateOf(group, nowMs),
    generation: group.recorder.generation?.generationId ?? 0,
    members: members.length,
    processes: new Set(members.map(({ processId }) => processId)).size,
    tasks: members.reduce((sum, { active }) => sum + active.length, 0),
  };
}

function stateOf(group: ObservedGroup, nowMs: number): ClassicGroupRow['state'] {
  if (group.recorder.members.size === 0) return 'Empty';
  if (group.mayHaveExpired(nowMs)) return 'Silent';
  return group.isRebalancing ? 'Rebalancing' : 'Stable';
}
