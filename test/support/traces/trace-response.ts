/** Formats the output of trace commands. `README.md` in this folder describes the notation. */

import type { AssignmentProblem } from '../../../machines/model/assignment.ts';
import type { Group } from '../../../machines/model/group.ts';
import type { CurrentAssignment, Member } from '../../../machines/model/member.ts';
import type { ActiveTaskList, TaskOffset } from '../../../machines/model/tasks.ts';
import type { KeyValue } from '../../../machines/model/topology.ts';
import type {
  DescribedGroup,
  EndpointToPartitions,
  HeartbeatResponse,
} from '../../../machines/state/commands.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import type { Outcome } from '../machines/in-memory-coordinator.ts';
import { writeTasks } from '../machines/task-notation.ts';
import { STATUS_CODES } from './recorded-wire.ts';

/** Formats a step's response, records and resulting group. `name` is empty if no member waits. */
export function showOutcome(
  name: string,
  { response, records }: Outcome,
  group: Group | undefined,
): readonly string[] {
  const lines: string[] = [];
  if (response !== undefined) lines.push(showResponse(name, response));
  else if (name !== '') lines.push(`${name} deferred`);
  return [...lines, ...showRecords(records), showGroup(group)];
}

export function showRecords(records: readonly GroupRecord[]): readonly string[] {
  return [`records: ${records.length === 0 ? 'none' : records.map(showRecord).join(', ')}`];
}

export function showGroup(group: Group | undefined): string {
  if (group === undefined) return 'group: none';
  return `group: ${group.state.toLowerCase()} ${group.groupEpoch}/${group.assignmentEpoch}`;
}

/** Formats each member's stored state, epochs, assigned tasks and tasks pending revocation. */
export function showMembers(group: Group | undefined): readonly string[] {
  return sortedMembers(group).map((member) => {
    const { memberId, memberEpoch, previousMemberEpoch, assigned, pendingRevocation } = member;
    const revoking = showPendingRevocation(member);
    return [
      `${memberId}: ${STATE_LABELS[member.state]} ${memberEpoch}/${previousMemberEpoch}`,
      `act{${showTasksWithEpochs(assigned.active)}} stb{${showTasksOrBlank(assigned.standby)}}`,
      `wrm{${showTasksOrBlank(assigned.warmup)}}`,
      revoking === ''
        ? 'rev{}'
        : `rev{${showTasksWithEpochs(pendingRevocation.active)}|${revoking.split('|')[1]}}`,
    ].join(' ');
  });
}

/** Formats the input of an assignor run. */
export function showProblem(problem: AssignmentProblem): readonly string[] {
  const tasks = problem.subtopologies.map(
    ({ subtopologyId, taskCount, stateful }) =>
      `${subtopologyId}x${taskCount}${stateful ? ' stateful' : ''}`,
  );
  return [
    `problem: ${tasks.join(', ')}, topology ${problem.topologyEpoch}, standbys ${problem.numStandbyReplicas}`,
    ...problem.members.map((member) => {
      const assigned = [member.active, member.standby, member.warmup].map(writeTasks).join('|');
      const fields = showFields([
        [
          'topology',
          member.topologyEpoch === problem.topologyEpoch ? null : `${member.topologyEpoch}`,
        ],
        ['instance', member.instanceId],
        ['rack', member.rackId],
        ['process', member.processId],
        ['tags', showTags(member.clientTags)],
        ['offsets', showOffsets(member.taskOffsets)],
        ['ends', showOffsets(member.taskEndOffsets)],
      ]);
      return `  ${member.memberId} has ${assigned}${fields}`;
    }),
  ];
}

/** Formats a StreamsGroupDescribe result with one line per member, omitting default values. */
export function showDescribed(described: DescribedGroup): readonly string[] {
  if (described.error !== 'NONE') return [`described: ${described.error}`];
  const { groupState, groupEpoch, assignmentEpoch, topology } = described;
  const subtopologies = (topology?.subtopologies ?? []).map((subtopology) => {
    const infos = [...subtopology.repartitionSourceTopics, ...subtopology.stateChangelogTopics];
    return [
      ...subtopology.sourceTopics,
      ...infos.map((item) => `${item.name}:${item.partitions}`),
    ].join(' ');
  });
  return [
    `described: ${groupState} ${groupEpoch}/${assignmentEpoch}, topology ${topology?.epoch}: ${subtopologies.join(' | ')}`,
    ...described.members.map(({ assignment, targetAssignment, ...member }) => {
      const assigned = [assignment.activeTasks, assignment.standbyTasks, assignment.warmupTasks];
      const target = [targetAssignment.activeTasks, targetAssignment.standbyTasks];
      const fields = showFields([
        ['topology', member.topologyEpoch === topology?.epoch ? null : `${member.topologyEpoch}`],
        ['instance', member.instanceId],
        ['rack', member.rackId],
        ['process', member.processId === `p${member.memberId}` ? null : member.processId],
        ['client', member.clientId === `client-${member.memberId}` ? null : member.clientId],
        ['host', member.clientHost === '/127.0.0.1' ? null : member.clientHost],
        [
          'endpoint',
          member.userEndpoint && `${member.userEndpoint.host}:${member.userEndpoint.port}`,
        ],
        ['tags', showTags(member.clientTags)],
        ['offsets', showOffsets(member.taskOffsets)],
        ['ends', showOffsets(member.taskEndOffsets)],
      ]);
      const lists = `has ${assigned.map(writeTasks).join('|')} target ${target.map(writeTasks).join('|')}`;
      return `  ${member.memberId} epoch=${member.memberEpoch} ${lists}${fields}`;
    }),
  ];
}

function showResponse(name: string, response: HeartbeatResponse): string {
  if (response.error !== 'NONE') return `${name} error=${response.error}`;
  const fields = [`${name} epoch=${response.memberEpoch}`];
  const { activeTasks, standbyTasks, warmupTasks } = response;
  if (activeTasks === null) fields.push('tasks=-');
  else {
    fields.push(`active=${writeTasks(activeTasks)}`);
    fields.push(`standby=${writeTasks(standbyTasks ?? [])}`);
    fields.push(`warmup=${writeTasks(warmupTasks ?? [])}`);
  }
  if (response.statuses.length > 0) {
    fields.push(`status=[${response.statuses.map(({ status }) => STATUS_CODES[status])}]`);
  }
  const isLeave = response.memberEpoch < 0;
  const defaults = isLeave ? UNSET_INTERVALS : DEFAULT_INTERVALS;
  for (const [word, value, expected] of [
    ['interval', response.heartbeatIntervalMs, defaults.heartbeat],
    ['offset-interval', response.taskOffsetIntervalMs, defaults.offsets],
    ['lag', Number(response.acceptableRecoveryLag), defaults.lag],
  ] as const) {
    if (value !== expected) fields.push(`${word}=${value}`);
  }
  if (response.partitionsByUserEndpoint !== null) {
    const entries = response.partitionsByUserEndpoint.map(showEndpoint);
    fields.push(`iq=${response.endpointInformationEpoch} endpoints=[${entries.join(' ')}]`);
  }
  return fields.join(' ');
}

const DEFAULT_INTERVALS = { heartbeat: 5000, offsets: 60_000, lag: 10_000 };
const UNSET_INTERVALS = { heartbeat: 0, offsets: 0, lag: -1 };

function showEndpoint(entry: EndpointToPartitions): string {
  const [active, standby] = [entry.activePartitions, entry.standbyPartitions].map((topics) =>
    writeTasks(topics.map(({ topic, partitions }) => ({ subtopologyId: topic, partitions }))),
  );
  return `${entry.userEndpoint.host}:${entry.userEndpoint.port}=${active}|${standby}`;
}

function showRecord(record: GroupRecord): string {
  switch (record.type) {
    case 'memberMetadata':
      return `${record.value === null ? '-' : ''}member ${record.memberId}`;
    case 'topology':
      return record.value === null ? '-topology' : `topology ${record.value.epoch}`;
    case 'groupMetadata':
      return record.value === null ? '-group' : `group ${record.value.groupEpoch}`;
    case 'targetMember':
      return `${record.value === null ? '-' : ''}target ${record.memberId}`;
    case 'targetMetadata':
      return record.value === null
        ? '-target-epoch'
        : `target-epoch ${record.value.assignmentEpoch}`;
    case 'offsetCommit':
      return `${record.value === null ? '-' : ''}offset ${record.topic}-${record.partition}`;
    case 'migration':
    case 'classicMember':
    case 'drainMark':
      return `${record.value === null ? '-' : ''}${record.type}`;
    case 'currentAssignment': {
      if (record.value === null) return `-current ${record.memberId}`;
      const { memberEpoch, previousMemberEpoch, state } = record.value;
      const revoking = showPendingRevocation(record.value);
      const suffix =
        state === 'unreleasedTasks'
          ? ' unreleased'
          : revoking === ''
            ? ''
            : ` revoking ${revoking}`;
      return `current ${record.memberId} ${memberEpoch}/${previousMemberEpoch}${suffix}`;
    }
  }
}

const STATE_LABELS: Readonly<Record<CurrentAssignment['state'], string>> = {
  stable: 'STABLE',
  unrevokedTasks: 'UNREVOKED',
  unreleasedTasks: 'UNRELEASED',
  unknown: 'UNKNOWN',
};

function showPendingRevocation({
  pendingRevocation: { active, standby, warmup },
}: CurrentAssignment): string {
  if (active.length + standby.length + warmup.length === 0) return '';
  const roles = warmup.length === 0 ? [active, standby] : [active, standby, warmup];
  return roles.map(writeTasks).join('|');
}

/** Formats active tasks grouped by assignment epoch, as in `0:[0-1]@2`. */
function showTasksWithEpochs(tasks: ActiveTaskList): string {
  return tasks
    .map(({ subtopologyId, partitions, assignmentEpochs }) => {
      const byEpoch = new Map<number, number[]>();
      partitions.forEach((partition, index) => {
        const epoch = assignmentEpochs[index] ?? Number.NaN;
        byEpoch.set(epoch, [...(byEpoch.get(epoch) ?? []), partition]);
      });
      return [...byEpoch]
        .map(([epoch, list]) => `${writeTasks([{ subtopologyId, partitions: list }])}@${epoch}`)
        .join(';');
    })
    .join(';');
}

function showTasksOrBlank(tasks: Parameters<typeof writeTasks>[0]): string {
  return tasks.length === 0 ? '' : writeTasks(tasks);
}

/** Formats each non-null field as ` name=value`. */
function showFields(fields: readonly (readonly [name: string, value: string | null])[]): string {
  return fields.map(([name, value]) => (value === null ? '' : ` ${name}=${value}`)).join('');
}

function showTags(tags: readonly KeyValue[]): string | null {
  return tags.length === 0 ? null : tags.map(({ key, value }) => `${key}:${value}`).join(',');
}

function showOffsets(offsets: readonly TaskOffset[]): string | null {
  if (offsets.length === 0) return null;
  return offsets.map((item) => `${item.subtopologyId}_${item.partition}:${item.offset}`).join(',');
}

function sortedMembers(group: Group | undefined): readonly Member[] {
  return [...(group?.members.values() ?? [])].sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
}
