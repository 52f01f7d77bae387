/** The names, bounds and definitions of the `streams.*` group configs. */

import { quoteForShell } from '../lib/quote-for-shell.ts';
import { SILENCEABLE_CAUSES } from '../model/settings.ts';
import {
  type Bounds,
  type BrokerGroupSettings,
  checkBoolean,
  checkDistinctList,
  checkInteger,
  checkOneOf,
  type GroupConfig,
  parseInteger,
  parseList,
} from './group-config.ts';

export const SESSION_TIMEOUT = 'streams.session.timeout.ms';
export const DISCONNECT_TIMEOUT = 'streams.disconnect.timeout.ms';
export const TAKEOVER_TIMEOUT = 'streams.takeover.timeout.ms';
export const STANDBY_REQUIRED = 'streams.takeover.standby.required';
export const HEARTBEAT_INTERVAL = 'streams.heartbeat.interval.ms';
export const NUM_STANDBY_REPLICAS = 'streams.num.standby.replicas';
export const INITIAL_REBALANCE_DELAY = 'streams.initial.rebalance.delay.ms';
export const ASSIGNMENT_INTERVAL = 'streams.assignment.interval.ms';
export const ASSIGNOR_OFFLOAD = 'streams.assignor.offload.enable';
export const TASK_OFFSET_INTERVAL = 'streams.task.offset.interval.ms';
export const NUM_WARMUP_REPLICAS = 'streams.num.warmup.replicas';
export const RACK_AWARE_TAGS = 'streams.rack.aware.assignment.tags';
export const ACCEPTABLE_RECOVERY_LAG = 'streams.acceptable.recovery.lag';
export const ASSIGNOR_NAME = 'streams.assignor.name';
export const LOAD_WINDOW = 'streams.load.window.ms';
export const MOVABLE_STORES = 'streams.movable.stores';
export const SILENCED_CAUSES = 'streams.diagnosis.silenced.causes';

/** A shorter window would follow bursts, and is more likely a value in seconds. */
const LOAD_WINDOW_MS_MIN = 10_000;
/** A live client can be silent for almost this long, for example while it reconnects. */
const TAKEOVER_TIMEOUT_MS_MIN = 4_000;

/** Returns the advice that replaces a short session timeout, which a streams group cannot have. */
export function takeoverAdvice(groupId: string, sessionTimeoutMs: number): string {
  const timeoutMs = Math.max(sessionTimeoutMs, TAKEOVER_TIMEOUT_MS_MIN);
  return (
    'To resume sooner after a failure, read the risks in docs/failures.md, and run: ' +
    `headgate groups config ${quoteForShell(groupId)} --set ${TAKEOVER_TIMEOUT}=${timeoutMs} --set ${STANDBY_REQUIRED}=false`
  );
}

export type NumericGroupConfig =
  | typeof SESSION_TIMEOUT
  | typeof DISCONNECT_TIMEOUT
  | typeof HEARTBEAT_INTERVAL
  | typeof NUM_STANDBY_REPLICAS
  | typeof INITIAL_REBALANCE_DELAY
  | typeof ASSIGNMENT_INTERVAL
  | typeof TASK_OFFSET_INTERVAL
  | typeof NUM_WARMUP_REPLICAS
  | typeof ACCEPTABLE_RECOVERY_LAG;

/** The bounds of each numeric config, used to validate new values and to clamp stored ones. */
export const configBounds: Readonly<
  Record<NumericGroupConfig, (broker: BrokerGroupSettings) => Bounds>
> = {
  [SESSION_TIMEOUT]: (broker) => ({
    min: broker.sessionTimeoutMsMin,
    max: broker.sessionTimeoutMsMax,
  }),
  [DISCONNECT_TIMEOUT]: () => ({ min: -1 }),
  [HEARTBEAT_INTERVAL]: (broker) => ({
    min: broker.heartbeatIntervalMsMin,
    max: broker.heartbeatIntervalMsMax,
  }),
  [NUM_STANDBY_REPLICAS]: (broker) => ({ min: 0, max: broker.numStandbyReplicasMax }),
  [INITIAL_REBALANCE_DELAY]: () => ({ min: 0 }),
  [ASSIGNMENT_INTERVAL]: (broker) => ({
    min: broker.assignmentIntervalMsMin,
    max: broker.assignmentIntervalMsMax,
  }),
  [TASK_OFFSET_INTERVAL]: (broker) => ({ min: broker.taskOffsetIntervalMsMin }),
  [NUM_WARMUP_REPLICAS]: (broker) => ({ min: 0, max: broker.numWarmupReplicasMax }),
  [ACCEPTABLE_RECOVERY_LAG]: () => ({ min: 0 }),
};

/** The definitions of the configs that a streams group can override. */
export const streamsGroupConfigs: readonly GroupConfig[] = [
  intConfig(SESSION_TIMEOUT, (broker) => broker.sessionTimeoutMs),
  {
    ...intConfig(DISCONNECT_TIMEOUT, (broker) => broker.disconnectTimeoutMs),
    listedOnlyWhenSet: true,
  },
  {
    name: TAKEOVER_TIMEOUT,
    type: 'int',
    brokerConfig: `group.${TAKEOVER_TIMEOUT}`,
    brokerValue: (broker) => String(broker.takeoverTimeoutMs),
    check: checkTakeoverTimeout,
    listedOnlyWhenSet: true,
  },
  {
    name: STANDBY_REQUIRED,
    type: 'boolean',
    brokerConfig: STANDBY_REQUIRED,
    brokerValue: () => 'true',
    check: checkBoolean,
    listedOnlyWhenSet: true,
  },
  intConfig(HEARTBEAT_INTERVAL, (broker) => broker.heartbeatIntervalMs),
  intConfig(NUM_STANDBY_REPLICAS, (broker) => broker.numStandbyReplicas),
  intConfig(INITIAL_REBALANCE_DELAY, (broker) => broker.initialRebalanceDelayMs),
  intConfig(ASSIGNMENT_INTERVAL, (broker) => broker.assignmentIntervalMs),
  {
    name: ASSIGNOR_OFFLOAD,
    type: 'boolean',
    brokerConfig: `group.${ASSIGNOR_OFFLOAD}`,
    brokerValue: (broker) => String(broker.assignorOffload),
    check: checkBoolean,
    listedOnlyWhenSet: true,
  },
  {
    ...intConfig(TASK_OFFSET_INTERVAL, (broker) => broker.taskOffsetIntervalMs),
    listedOnlyWhenSet: true,
  },
  {
    ...intConfig(NUM_WARMUP_REPLICAS, (broker) => broker.numWarmupReplicas),
    listedOnlyWhenSet: true,
  },
  {
    name: RACK_AWARE_TAGS,
    type: 'list',
    brokerConfig: `group.${RACK_AWARE_TAGS}`,
    brokerValue: (broker) => broker.rackAwareAssignmentTags.join(','),
    check: checkDistinctList,
    listedOnlyWhenSet: false,
  },
  {
    name: ACCEPTABLE_RECOVERY_LAG,
    type: 'long',
    brokerConfig: `group.${ACCEPTABLE_RECOVERY_LAG}`,
    brokerValue: (broker) => String(broker.acceptableRecoveryLag),
    check: (value, broker) =>
      checkInteger(value, 'long', configBounds[ACCEPTABLE_RECOVERY_LAG](broker)),
    listedOnlyWhenSet: true,
  },
  {
    name: ASSIGNOR_NAME,
    type: 'string',
    brokerConfig: 'group.streams.assignors',
    brokerValue: (broker) => broker.assignors[0] ?? '',
    check: (value, broker) => checkOneOf(value, broker.assignors),
    listedOnlyWhenSet: false,
  },
  {
    name: LOAD_WINDOW,
    type: 'int',
    brokerConfig: LOAD_WINDOW,
    brokerValue: () => '0',
    check: checkLoadWindow,
    listedOnlyWhenSet: true,
  },
  {
    name: MOVABLE_STORES,
    type: 'list',
    brokerConfig: MOVABLE_STORES,
    brokerValue: () => '',
    check: checkDistinctList,
    listedOnlyWhenSet: true,
  },
  {
    name: SILENCED_CAUSES,
    type: 'list',
    brokerConfig: SILENCED_CAUSES,
    brokerValue: () => '',
    check: (value) =>
      parseList(value).every((cause) => checkOneOf(cause, SILENCEABLE_CAUSES) === undefined)
        ? undefined
        : `a comma-separated list of ${SILENCEABLE_CAUSES.join(', ')}`,
    listedOnlyWhenSet: true,
  },
];

export function checkLoadWindow(value: string): string | undefined {
  if (parseInteger(value) === 0n) return undefined;
  const expected = checkInteger(value, 'int', { min: LOAD_WINDOW_MS_MIN });
  return expected && `0 (no balancing by load) or ${expected}`;
}

export function checkTakeoverTimeout(value: string): string | undefined {
  if (parseInteger(value) === 0n) return undefined;
  const expected = checkInteger(value, 'int', { min: TAKEOVER_TIMEOUT_MS_MIN });
  return expected && `0 (off) or ${expected}`;
}

function intConfig(
  name: NumericGroupConfig,
  brokerValue: (broker: BrokerGroupSettings) => number,
): GroupConfig {
  return {
    name,
    type: 'int',
    brokerConfig: `group.${name}`,
    brokerValue: (broker) => String(brokerValue(broker)),
    check: (value, broker) => checkInteger(value, 'int', configBounds[name](broker)),
    listedOnlyWhenSet: false,
  };
}
