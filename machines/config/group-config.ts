/**
 * Types, parsers and value checks for group configs. Each `check` function returns undefined for a
 * valid value, and otherwise a description of the expected value.
 */

import { unreachable } from '../model/errors.ts';

/** The broker-level defaults and bounds for the settings that a group can override. */
export type BrokerGroupSettings = {
  readonly sessionTimeoutMs: number;
  /** Whether `group.streams.session.timeout.ms` was set explicitly. */
  readonly sessionTimeoutExplicit: boolean;
  readonly sessionTimeoutMsMin: number;
  readonly sessionTimeoutMsMax: number;
  readonly disconnectTimeoutMs: number;
  /** Whether `group.streams.disconnect.timeout.ms` was set explicitly. */
  readonly disconnectTimeoutExplicit: boolean;
  readonly takeoverTimeoutMs: number;
  /** Whether `group.streams.takeover.timeout.ms` was set explicitly, even to 0. */
  readonly takeoverTimeoutExplicit: boolean;
  /** False in the `kafka` profile, which ignores the takeover timeout. */
  readonly allowsTakeovers: boolean;
  readonly heartbeatIntervalMs: number;
  readonly heartbeatIntervalMsMin: number;
  readonly heartbeatIntervalMsMax: number;
  readonly numStandbyReplicas: number;
  /** Whether `group.streams.num.standby.replicas` was set explicitly. It then overrides an application's. */
  readonly numStandbyReplicasExplicit: boolean;
  readonly numStandbyReplicasMax: number;
  readonly initialRebalanceDelayMs: number;
  readonly assignmentIntervalMs: number;
  readonly assignmentIntervalMsMin: number;
  readonly assignmentIntervalMsMax: number;
  readonly assignorOffload: boolean;
  readonly taskOffsetIntervalMs: number;
  readonly taskOffsetIntervalMsMin: number;
  readonly numWarmupReplicas: number;
  /** Whether `group.streams.num.warmup.replicas` was set explicitly. It then limits drains too. */
  readonly numWarmupReplicasExplicit: boolean;
  readonly numWarmupReplicasMax: number;
  readonly acceptableRecoveryLag: bigint;
  readonly rackAwareAssignmentTags: readonly string[];
  /** Whether `group.streams.rack.aware.assignment.tags` was set explicitly. It then overrides an application's. */
  readonly rackAwareAssignmentTagsExplicit: boolean;
  /** The names of the registered assignors. There is at least one, and the first is the default. */
  readonly assignors: readonly string[];
  /**
   * Whether `group.streams.assignors` was set explicitly. If it was, its first entry is the default
   * assignor for every group, regardless of the group's topology.
   */
  readonly assignorsExplicit: boolean;
};

export type GroupConfigType = 'boolean' | 'int' | 'long' | 'string' | 'list';

/** The definition of one group config. */
export type GroupConfig = {
  readonly name: string;
  readonly type: GroupConfigType;
  /**
   * The name of the broker config that supplies the default. If there is no such broker config,
   * this field equals `name`.
   */
  readonly brokerConfig: string;
  /** Returns the broker-level value as a string. */
  readonly brokerValue: (broker: BrokerGroupSettings) => string;
  /** Returns undefined if `value` is valid, and otherwise describes the expected value. */
  readonly check: (value: string, broker: BrokerGroupSettings) => string | undefined;
  /** Kafka 4.4.0 lists this config only if it is set on the group or the broker. */
  readonly listedOnlyWhenSet: boolean;
};

const INT32 = { min: -(2n ** 31n), max: 2n ** 31n - 1n };
const INT64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };

/** An inclusive range. An omitted bound defaults to the limit of the config's type. */
export type Bounds = {
  readonly min?: number | bigint | undefined;
  readonly max?: number | bigint | undefined;
};

export function checkInteger(
  value: string,
  type: 'int' | 'long',
  bounds: Bounds,
): string | undefined {
  const typeBounds = type === 'int' ? INT32 : INT64;
  const min = BigInt(bounds.min ?? typeBounds.min);
  const max = BigInt(bounds.max ?? typeBounds.max);
  const number = parseInteger(value);
  if (number !== undefined && number >= min && number <= max) return undefined;
  return `a whole number from ${min} to ${max}`;
}

export function checkBoolean(value: string): string | undefined {
  return ['true', 'false'].includes(value.trim().toLowerCase()) ? undefined : 'true or false';
}

export function isFalse(value: string | null | undefined): boolean {
  return value?.trim().toLowerCase() === 'false';
}

export function checkDistinctList(value: string): string | undefined {
  const entries = parseList(value);
  const isValid = !entries.includes('') && new Set(entries).size === entries.length;
  return isValid ? undefined : 'a comma-separated list of unique, non-empty names';
}

export function checkOneOf(value: string, allowed: readonly string[]): string | undefined {
  return allowed.includes(value.trim()) ? undefined : `one of ${allowed.join(', ')}`;
}

/** Returns the canonical form of a valid value. For example, " +05" becomes "5". */
export function normalizeValue(value: string, type: GroupConfigType): string {
  switch (type) {
    case 'int':
    case 'long':
      return String(parseInteger(value) ?? value);
    case 'boolean':
      return value.trim().toLowerCase();
    case 'list':
      return parseList(value).join(',');
    case 'string':
      return value.trim();
    default:
      return unreachable(type);
  }
}

/** Splits a comma-separated list and trims each entry. A blank string is an empty list. */
export function parseList(text: string): readonly string[] {
  return text.trim() === '' ? [] : text.split(',').map((entry) => entry.trim());
}

/** Parses a decimal integer, ignoring surrounding whitespace. Returns undefined if invalid. */
export function parseInteger(text: string): bigint | undefined {
  return /^[+-]?[0-9]+$/.test(text.trim()) ? BigInt(text.trim()) : undefined;
}
