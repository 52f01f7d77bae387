import type { ApplicationDefaults } from '../model/application-defaults.ts';
import { type GroupSettings, SILENCEABLE_CAUSES } from '../model/settings.ts';
import {
  DEFAULT_TAKEOVER_TIMEOUT_MS,
  INTERVALS,
  TAKEOVER_HEARTBEAT_INTERVAL_MS,
} from '../model/timing.ts';
import {
  type Bounds,
  type BrokerGroupSettings,
  checkDistinctList,
  isFalse,
  parseInteger,
  parseList,
} from './group-config.ts';
import {
  ACCEPTABLE_RECOVERY_LAG,
  ASSIGNMENT_INTERVAL,
  ASSIGNOR_NAME,
  checkLoadWindow,
  checkTakeoverTimeout,
  configBounds,
  DISCONNECT_TIMEOUT,
  HEARTBEAT_INTERVAL,
  INITIAL_REBALANCE_DELAY,
  LOAD_WINDOW,
  MOVABLE_STORES,
  NUM_STANDBY_REPLICAS,
  NUM_WARMUP_REPLICAS,
  type NumericGroupConfig,
  RACK_AWARE_TAGS,
  SESSION_TIMEOUT,
  SILENCED_CAUSES,
  STANDBY_REQUIRED,
  TAKEOVER_TIMEOUT,
  TASK_OFFSET_INTERVAL,
} from './streams-group-configs.ts';

/**
 * Computes a group's effective settings from its overrides and the broker's defaults.
 *
 * A stored override can be invalid after a restart with different broker settings. A number out of
 * bounds is clamped. An unparsable value or an unregistered assignor is replaced by the default.
 *
 * @param warn Receives a message for the operator about each invalid value.
 */
export function resolveGroupSettings(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): GroupSettings {
  const resolveNumber = (name: NumericGroupConfig, brokerValue: number | bigint): bigint => {
    const override = overrides.get(name);
    const parsed = override === undefined ? undefined : parseInteger(override);
    if (override !== undefined && parsed === undefined) {
      warn(
        `${name} is "${override}", which is not a number: using the broker default ${brokerValue}`,
      );
    }
    const value = parsed ?? BigInt(brokerValue);
    const clamped = clamp(value, configBounds[name](broker));
    if (clamped !== value) warn(`${name} is ${value}, out of bounds: ${clamped} is used`);
    return clamped;
  };

  const sessionTimeoutMs = Number(resolveNumber(SESSION_TIMEOUT, broker.sessionTimeoutMs));
  const numStandbyReplicas = Number(resolveNumber(NUM_STANDBY_REPLICAS, broker.numStandbyReplicas));
  const isStandbyOptional = isFalse(overrides.get(STANDBY_REQUIRED));
  const takeoverTimeoutMs =
    broker.allowsTakeovers && (numStandbyReplicas > 0 || isStandbyOptional)
      ? resolveTakeoverTimeout(broker, overrides, warn)
      : 0;
  const shortIntervalMs = Math.max(TAKEOVER_HEARTBEAT_INTERVAL_MS, broker.heartbeatIntervalMsMin);
  const defaultIntervalMs =
    takeoverTimeoutMs > 0
      ? Math.min(shortIntervalMs, broker.heartbeatIntervalMs)
      : broker.heartbeatIntervalMs;
  const heartbeatIntervalMs = Number(resolveNumber(HEARTBEAT_INTERVAL, defaultIntervalMs));
  if (sessionTimeoutMs <= heartbeatIntervalMs) {
    warn(
      `${SESSION_TIMEOUT} is ${sessionTimeoutMs}, not above ${HEARTBEAT_INTERVAL}, ` +
        `which is ${heartbeatIntervalMs}: members may time out between two heartbeats`,
    );
  }
  const silenced = parseList(overrides.get(SILENCED_CAUSES) ?? '');
  const silencedCauses = SILENCEABLE_CAUSES.filter((cause) => silenced.includes(cause));
  const movableStores = parseList(overrides.get(MOVABLE_STORES) ?? '');
  const limitsDrains = broker.numWarmupReplicasExplicit || overrides.has(NUM_WARMUP_REPLICAS);
  const isDisconnectTimeoutSet =
    broker.disconnectTimeoutExplicit ||
    parseInteger(overrides.get(DISCONNECT_TIMEOUT) ?? '') !== undefined;
  const disconnectTimeoutMs = Number(resolveNumber(DISCONNECT_TIMEOUT, broker.disconnectTimeoutMs));
  const takeoverTimeoutMinMs = INTERVALS.takeover * heartbeatIntervalMs;
  const hasDefaultTakeovers =
    numStandbyReplicas > 0 && allowsDefaultTakeovers(broker, overrides, disconnectTimeoutMs);
  return {
    sessionTimeoutMs,
    disconnectTimeoutMs,
    ...(isDisconnectTimeoutSet && { isDisconnectTimeoutSet }),
    takeoverTimeoutMs: takeoverTimeoutMs && Math.max(takeoverTimeoutMs, takeoverTimeoutMinMs),
    ...(hasDefaultTakeovers && {
      defaultTakeoverTimeoutMs: Math.max(DEFAULT_TAKEOVER_TIMEOUT_MS, takeoverTimeoutMinMs),
    }),
    ...(takeoverTimeoutMs > 0 && isStandbyOptional && { isStandbyOptional }),
    heartbeatIntervalMs,
    numStandbyReplicas,
    numWarmupReplicas: Number(resolveNumber(NUM_WARMUP_REPLICAS, broker.numWarmupReplicas)),
    ...(!limitsDrains && { drainWarmupsMax: broker.numWarmupReplicasMax }),
    acceptableRecoveryLag: resolveNumber(ACCEPTABLE_RECOVERY_LAG, broker.acceptableRecoveryLag),
    taskOffsetIntervalMs: Number(resolveNumber(TASK_OFFSET_INTERVAL, broker.taskOffsetIntervalMs)),
    initialRebalanceDelayMs: Number(
      resolveNumber(INITIAL_REBALANCE_DELAY, broker.initialRebalanceDelayMs),
    ),
    assignmentIntervalMs: Number(resolveNumber(ASSIGNMENT_INTERVAL, broker.assignmentIntervalMs)),
    loadWindowMs: resolveLoadWindow(overrides, warn),
    ...(silencedCauses.length > 0 && { silencedCauses }),
    ...(movableStores.length > 0 && { movableStores }),
    rackAwareAssignmentTags: resolveTags(broker, overrides, warn),
    ...resolveAssignor(broker, overrides, warn),
  };
}

/** Puts an application's defaults in the place of the broker's, except for those that were set explicitly. */
export function withApplicationDefaults(
  broker: BrokerGroupSettings,
  application: ApplicationDefaults,
): BrokerGroupSettings {
  return {
    ...broker,
    ...(!broker.numStandbyReplicasExplicit && {
      numStandbyReplicas: Math.min(application.numStandbyReplicas, broker.numStandbyReplicasMax),
    }),
    ...(!broker.rackAwareAssignmentTagsExplicit && {
      rackAwareAssignmentTags: parseList(application.rackAwareAssignmentTags),
    }),
  };
}

/** Whether a disconnect timeout gives a crashed process more time than the default takeover timeout would. */
export function outlastsDefaultTakeover(disconnectTimeoutMs: number): boolean {
  return disconnectTimeoutMs < 0 || disconnectTimeoutMs > DEFAULT_TAKEOVER_TIMEOUT_MS;
}

/** Whether no setting says how long a silent process keeps its tasks. */
function allowsDefaultTakeovers(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
  disconnectTimeoutMs: number,
): boolean {
  return (
    broker.allowsTakeovers &&
    !(broker.takeoverTimeoutExplicit || overrides.has(TAKEOVER_TIMEOUT)) &&
    !(broker.sessionTimeoutExplicit || overrides.has(SESSION_TIMEOUT)) &&
    !outlastsDefaultTakeover(disconnectTimeoutMs)
  );
}

function resolveTakeoverTimeout(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): number {
  const value = overrides.get(TAKEOVER_TIMEOUT) ?? String(broker.takeoverTimeoutMs);
  const expected = checkTakeoverTimeout(value);
  if (expected === undefined) return Number(value);
  warn(`${TAKEOVER_TIMEOUT} is "${value}", expected ${expected}: 0 is used`);
  return 0;
}

function resolveLoadWindow(
  overrides: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): number {
  const value = overrides.get(LOAD_WINDOW) ?? '0';
  const expected = checkLoadWindow(value);
  if (expected === undefined) return Number(value);
  warn(`${LOAD_WINDOW} is "${value}", expected ${expected}: 0 is used`);
  return 0;
}

function resolveTags(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): readonly string[] {
  const override = overrides.get(RACK_AWARE_TAGS);
  if (override === undefined) return broker.rackAwareAssignmentTags;
  if (checkDistinctList(override) === undefined) return parseList(override);
  warn(
    `${RACK_AWARE_TAGS} is "${override}", which has an empty or duplicate tag: using the broker default`,
  );
  return broker.rackAwareAssignmentTags;
}

function resolveAssignor(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): Pick<GroupSettings, 'assignorName' | 'assignorSelected' | 'assignorMissing'> {
  const requested = overrides.get(ASSIGNOR_NAME)?.trim();
  if (requested !== undefined && broker.assignors.includes(requested)) {
    return { assignorName: requested, assignorSelected: true };
  }
  const assignorName = broker.assignors[0] ?? '';
  const defaults = { assignorName, assignorSelected: broker.assignorsExplicit };
  if (requested === undefined) return defaults;
  warn(`${ASSIGNOR_NAME} is "${requested}", which is not registered: using the default assignor`);
  return { ...defaults, assignorMissing: requested };
}

function clamp(value: bigint, { min, max }: Bounds): bigint {
  if (min !== undefined && value < min) return BigInt(min);
  if (max !== undefined && value > max) return BigInt(max);
  return value;
}
