/** Builds the status that `headgate groups migration` prints. */

import { takeoverAdvice } from '../../../machines/config/streams-group-configs.ts';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import type { Group } from '../../../machines/model/group.ts';
import type { MigrationPhase } from '../../../machines/model/migration.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import type { ConfiguredTopology } from '../../../machines/model/topology.ts';
import type { Work } from '../../lib/time-slicer.ts';
import type { UpstreamMembership } from '../placeholder/upstream-group.ts';
import {
  groupBlocker,
  type Inspection,
  inspectInSteps,
  isClassicApplication,
  policyBlockers,
} from './blockers.ts';
import { DEFAULT_TIMEOUTS, type ObservedMember } from './classic-observer.ts';
import type { PatternConsumers } from './pattern-consumers.ts';
import { assignedInputs } from './rehearsal.ts';
import type { Blocker, MigrationMember, MigrationStatus } from './status.ts';

/** `blockers` are those that the latest attempt found. */
type Context = Pick<MigrationStatus, 'groupId' | 'policy' | 'blockers'> & {
  readonly settings: GroupSettings;
  /** Whether the server applies a takeover timeout. */
  readonly allowsTakeovers: boolean;
  readonly patternConsumers: Pick<PatternConsumers, 'has'>;
};

const NOT_STREAMS = groupBlocker(
  'notStreams',
  'The group is not a Kafka Streams application that uses the classic protocol.',
  'Check the group id, and that no other gateway coordinates the group.',
);
const STANDBY_WARNING =
  'The members have standby tasks, which the migration removes because the group or the server is configured without standbys. To keep them, set streams.num.standby.replicas for the group.';
const TAGS_WARNING =
  'The members have client tags, which do not affect standby placement until the application runs in direct mode, unless you set streams.rack.aware.assignment.tags for the group.';
const STATIC_WARNING =
  'The group has static members. Kafka Streams 4.2 and 4.3 do not start with both group.instance.id and group.protocol=streams.';
const PATTERN_WARNING =
  'The members ask for all topics, so the application has a Pattern as a source. Through the gateway, it does not start with group.protocol=streams. Restart the instances in direct mode instead, and call Headgate.allowPatterns(properties, topology). Or list the topics, and deploy that version first.';
export const UNEQUAL_INPUTS_REMEDIES =
  "Use direct mode, whose Java library reads all partitions. Or give the subtopology's inputs the same partition count, or set max.task.idle.ms=-1 in the application, which then no longer orders its inputs by time. With that setting, auto.offset.reset must be earliest or latest.";
const NO_MEMBERS = 'The group has no members, so the application can start with either protocol.';

/** Checks whether a group that the cluster coordinates is ready for a takeover. */
export function* upstreamGroupStatus(
  group: UpstreamMembership,
  observed: ReadonlyMap<string, ObservedMember>,
  context: Context,
  predicted: readonly Blocker[] = [],
): Work<MigrationStatus> {
  const { groupId, policy, blockers } = context;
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
  const inspection = yield* inspectInSteps(group, observed);
  // An attempt can find more of these kinds, because it has a topology and joins the placeholder.
  const attempted = blockers.filter(
    ({ kind, text }) =>
      (kind === 'incompatible' || kind === 'failure') &&
      !predicted.some((other) => other.text === text),
  );
  const unequal = unequalInputWarnings(inspection);
  return {
    ...status,
    blockers: [
      ...policyBlockers(policy, 'upgrade'),
      ...inspection.blockers,
      ...predicted,
      ...attempted,
    ],
    warnings: [...takeoverWarnings(inspection, context), ...unequal],
    ...(unequal.length > 0 && {
      hasUnequalInputs: true,
      nextStep: `First apply a remedy for the unequal inputs. ${status.nextStep}`,
    }),
  };
}

/** Describes what may go wrong, depending on facts that the gateway cannot see. */
function takeoverWarnings({ members }: Inspection, context: Context): readonly string[] {
  const { settings, patternConsumers } = context;
  const hasStandbys = members.some(({ assignment }) => assignment.standbyTasks.length > 0);
  const hasTags = members.some(({ subscription }) => subscription.clientTags.length > 0);
  return [
    ...(members.some((member) => patternConsumers.has(member)) ? [PATTERN_WARNING] : []),
    ...(hasStandbys && settings.numStandbyReplicas === 0 ? [STANDBY_WARNING] : []),
    ...(hasTags && settings.rackAwareAssignmentTags.length === 0 ? [TAGS_WARNING] : []),
    ...(members.some(({ instanceId }) => instanceId !== null) ? [STATIC_WARNING] : []),
    ...sessionWarnings(members, context),
  ];
}

/** A short session timeout is not carried over, because a takeover has risks that an operator must accept. */
function sessionWarnings(
  members: Inspection['members'],
  { groupId, settings, allowsTakeovers }: Context,
): readonly string[] {
  const { sessionTimeoutMs, takeoverTimeoutMs } = settings;
  const shortestMs = members.reduce(
    (least, member) => Math.min(least, member.sessionTimeoutMs),
    DEFAULT_TIMEOUTS.sessionTimeoutMs,
  );
  const isLost = shortestMs < Math.min(sessionTimeoutMs, DEFAULT_TIMEOUTS.sessionTimeoutMs);
  if (!isLost || takeoverTimeoutMs > 0) return [];
  const advice = allowsTakeovers ? ` ${takeoverAdvice(groupId, shortestMs)}` : '';
  return [
    `The members' session timeout of ${shortestMs / 1000} s does not apply after the migration, so a failed host will pause its tasks for up to ${sessionTimeoutMs / 1000} s.${advice}`,
  ];
}

function unequalInputWarnings({ members, blockers }: Inspection): readonly string[] {
  // The assignments reveal the partition counts only if they are complete.
  return [...assignedInputs(blockers.length === 0 ? members : [])]
    .filter(([, counts]) => new Set(counts.values()).size > 1)
    .map(([subtopologyId, counts]) => {
      const pairs = truncateList([...counts].map(([topic, count]) => `${topic}=${count}`));
      return `Subtopology ${subtopologyId} reads topics with different partition counts (${pairs}). Under the streams protocol, Kafka's client before 4.5 stalls each task whose partition one of them lacks. ${UNEQUAL_INPUTS_REMEDIES} Topics that are joined, or reused as a changelog, need the same count in any case. Kafka Streams 4.5 does not stall, but without direct mode it needs a restart after the narrower topic has grown.`;
    });
}

function topologyWarnings(configured: ConfiguredTopology | undefined): readonly string[] {
  const { ambiguousTopics, toleratedMismatch } = configured ?? {};
  const warnings: string[] = [];
  if (ambiguousTopics !== undefined) {
    warnings.push(
      `The classic assignor may expect another partition count for ${truncateList(ambiguousTopics)}. Unless it created these topics, the application may stop when it returns to the classic protocol.`,
    );
  }
  if (toleratedMismatch !== undefined)
    warnings.push(`${toleratedMismatch}. A join of these topics can miss matches.`);
  return warnings;
}

export function streamsGroupStatus(
  group: Group,
  configured: ConfiguredTopology | undefined,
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
  const warnings = topologyWarnings(configured);
  return { groupId, phase, sinceMs, policy, members, blockers, warnings, nextStep };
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
