import type { GroupSettings } from '../../../machines/model/settings.ts';

/** Kafka's default group settings, keyed by name without the `streams.` prefix. */
export const DEFAULTS: Readonly<Record<string, string>> = {
  'session.timeout.ms': '45000',
  'heartbeat.interval.ms': '5000',
  'num.standby.replicas': '0',
  'initial.rebalance.delay.ms': '3000',
  'assignment.interval.ms': '1000',
  'rack.aware.assignment.tags': '',
  'acceptable.recovery.lag': '10000',
  'task.offset.interval.ms': '60000',
};

/** Parses the value of each setting, keyed as in {@link DEFAULTS}, into `GroupSettings` fields. */
export const SETTINGS: Readonly<Record<string, (value: string) => Partial<GroupSettings>>> = {
  'session.timeout.ms': (value) => ({ sessionTimeoutMs: Number(value) }),
  'heartbeat.interval.ms': (value) => ({ heartbeatIntervalMs: Number(value) }),
  'num.standby.replicas': (value) => ({ numStandbyReplicas: Number(value) }),
  'initial.rebalance.delay.ms': (value) => ({ initialRebalanceDelayMs: Number(value) }),
  'assignment.interval.ms': (value) => ({ assignmentIntervalMs: Number(value) }),
  'rack.aware.assignment.tags': (value) => ({
    rackAwareAssignmentTags: value === '' ? [] : value.split(','),
  }),
  'acceptable.recovery.lag': (value) => ({ acceptableRecoveryLag: BigInt(value) }),
  'task.offset.interval.ms': (value) => ({ taskOffsetIntervalMs: Number(value) }),
  'assignor.name': (value) => ({ assignorName: value, assignorSelected: true }),
};
