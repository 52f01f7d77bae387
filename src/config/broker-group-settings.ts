import type { BrokerGroupSettings } from '../../machines/config/group-config.ts';
import type { SettingValues } from './definitions.ts';

/**
 * Extracts the broker-level defaults and bounds of the settings that a group can override.
 *
 * @param explicit Whether these settings were set. That matters even if a value equals its default.
 */
export function brokerGroupSettings(
  values: SettingValues,
  explicit: Pick<
    BrokerGroupSettings,
    | 'assignorsExplicit'
    | 'disconnectTimeoutExplicit'
    | 'numStandbyReplicasExplicit'
    | 'numWarmupReplicasExplicit'
    | 'rackAwareAssignmentTagsExplicit'
    | 'sessionTimeoutExplicit'
    | 'takeoverTimeoutExplicit'
  >,
): BrokerGroupSettings {
  return {
    sessionTimeoutMs: values['group.streams.session.timeout.ms'],
    sessionTimeoutExplicit: explicit.sessionTimeoutExplicit,
    sessionTimeoutMsMin: values['group.streams.min.session.timeout.ms'],
    sessionTimeoutMsMax: values['group.streams.max.session.timeout.ms'],
    disconnectTimeoutMs: values['group.streams.disconnect.timeout.ms'],
    disconnectTimeoutExplicit: explicit.disconnectTimeoutExplicit,
    takeoverTimeoutMs: values['group.streams.takeover.timeout.ms'],
    takeoverTimeoutExplicit: explicit.takeoverTimeoutExplicit,
    allowsTakeovers: values['protocol.profile'] === 'kip',
    heartbeatIntervalMs: values['group.streams.heartbeat.interval.ms'],
    heartbeatIntervalMsMin: values['group.streams.min.heartbeat.interval.ms'],
    heartbeatIntervalMsMax: values['group.streams.max.heartbeat.interval.ms'],
    numStandbyReplicas: values['group.streams.num.standby.replicas'],
    numStandbyReplicasExplicit: explicit.numStandbyReplicasExplicit,
    numStandbyReplicasMax: values['group.streams.max.standby.replicas'],
    initialRebalanceDelayMs: values['group.streams.initial.rebalance.delay.ms'],
    assignmentIntervalMs: values['group.streams.assignment.interval.ms'],
    assignmentIntervalMsMin: values['group.streams.min.assignment.interval.ms'],
    assignmentIntervalMsMax: values['group.streams.max.assignment.interval.ms'],
    assignorOffload: values['group.streams.assignor.offload.enable'],
    taskOffsetIntervalMs: values['group.streams.task.offset.interval.ms'],
    taskOffsetIntervalMsMin: values['group.streams.min.task.offset.interval.ms'],
    numWarmupReplicas: values['group.streams.num.warmup.replicas'],
    numWarmupReplicasExplicit: explicit.numWarmupReplicasExplicit,
    numWarmupReplicasMax: values['group.streams.max.warmup.replicas'],
    acceptableRecoveryLag: values['group.streams.acceptable.recovery.lag'],
    rackAwareAssignmentTags: values['group.streams.rack.aware.assignment.tags'],
    rackAwareAssignmentTagsExplicit: explicit.rackAwareAssignmentTagsExplicit,
    assignors: values['group.streams.assignors'],
    assignorsExplicit: explicit.assignorsExplicit,
  };
}
