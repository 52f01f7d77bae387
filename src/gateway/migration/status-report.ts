/** Builds the status that `headgate groups migration` prints. */

import type { Group } from '../../../machines/model/group.ts';
import type { MigrationPhase } from '../../../machines/model/migration.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import type { UpstreamMembership } from '../placeholder/upstream-group.ts';
import {
  groupBlocker,
  inspectClassicGroup,
  isClassicApplication,
  policyBlockers,
} from './blockers.ts';
import type { ObservedMember } from './classic-observer.ts';
import type { MigrationMember, MigrationStatus } from './status.ts';

/** `blockers` are those that the latest attempt found. */
type Context = Pick<MigrationStatus, 'groupId' | 'policy' | 'blockers'> & {
  readonly settings: GroupSettings;
};

const NOT_STREAMS = groupBlocker(
  'notStreams',
  'The group is not a Kafka Streams application that uses the classic protocol.',
  'Check the group id, and that no other gateway coordinates the group.',
);
const STANDBY_WARNING =
  'The members have standby tasks, which the migration removes unless you set streams.num.standby.replicas for the group.';
const NO_MEMBERS = 'The group has no members, so the application can start with either protocol.';

/** Checks whether a group that the cluster coordinates is ready for a takeover. */
export function upstreamGroupStatus(
  group: UpstreamMembership,
  observed: ReadonlyMap<string, ObservedMember>,
  { groupId, policy, settings, blockers }: Context,
): MigrationStatus {
  const members = group.members.map(
    ({ memberId, groupInstanceId, clientId, clientHost }): MigrationMember => ({
      memberId,
      instanceId: groupInstanceId,
      clientId,
      clientHost: observed.get(memberId)?.clientHost ?? clientHost,
      protocol: 'classic',
    }),
  );
  const status: MigrationStatus = {
    groupId,
    phase: 'Upstream',
    sinceMs: null,
    policy,
    members,
    blockers: [],
    warnings: [],
    nextStep:
      'The cluster coordinates the group. To migrate it, restart the instances one at a time with group.protocol=streams.',
  };
  if (members.length === 0 && group.placeholder === undefined)
    return { ...status, nextStep: NO_MEMBERS };
  if (!isClassicApplication(group, observed)) return { ...status, blockers: [NOT_STREAMS] };
  const inspection = inspectClassicGroup(group, observed);
  const hasStandbys = inspection.members.some(
    ({ assignment }) => assignment.standbyTasks.length > 0,
  );
  return {
    ...status,
    blockers: [
      ...policyBlockers(policy, 'upgrade'),
      ...inspection.blockers,
      // Only an attempt can find these kinds, because it has a topology and joins the placeholder.
      ...blockers.filter(({ kind }) => kind === 'incompatible' || kind === 'failure'),
    ],
    warnings: hasStandbys && settings.numStandbyReplicas === 0 ? [STANDBY_WARNING] : [],
  };
}

export function streamsGroupStatus(
  group: Group,
  { groupId, policy, settings, blockers }: Context,
): MigrationStatus {
  const { phase, sinceMs } = group.migration ?? ({ phase: 'Native', sinceMs: null } as const);
  const members = [...group.members.values()].map(
    ({ memberId, instanceId, clientId, clientHost, classic }): MigrationMember => ({
      memberId,
      instanceId,
      clientId,
      clientHost,
      protocol: classic === undefined ? 'streams' : 'classic',
    }),
  );
  const nextStep = describeNextStep(phase, members, settings);
  return { groupId, phase, sinceMs, policy, members, blockers, warnings: [], nextStep };
}

function describeNextStep(
  phase: MigrationPhase,
  members: readonly MigrationMember[],
  { sessionTimeoutMs }: GroupSettings,
): string {
  if (phase === 'TakingOver') return 'Wait until the gateway has taken over the group.';
  if (phase === 'HandingBack') return 'Wait until every member has rejoined the upstream group.';
  if (members.length === 0) return NO_MEMBERS;
  const classicCount = members.filter(({ protocol }) => protocol === 'classic').length;
  if (classicCount === 0)
    return 'Nothing remains to be done: all members use the streams protocol.';
  if (classicCount < members.length)
    return 'Continue the rolling restart until all members use the same protocol.';
  return `The hand-back starts ${sessionTimeoutMs / 1000} s after the last streams member left. Use --hand-back to start it now.`;
}
