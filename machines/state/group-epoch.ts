/** Bumps the group epoch and tracks the assignment configs that are stored with it. */

import { ApiError } from '../model/errors.ts';
import { byCodeUnits, MAX_EPOCH } from '../model/ids.ts';
import type { Behaviour } from '../model/profile.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { KeyValue } from '../model/topology.ts';
import { RACK_AWARE_TAGS_KEY, storedTags } from './client-tags.ts';
import type { DecisionBuilder } from './decision-builder.ts';
import { writeGroupMetadata } from './group-metadata.ts';
import { sameKeyValues } from './member-fields.ts';

const STANDBY_KEY = 'num.standby.replicas';
const ASSIGNOR_KEY = 'assignor.name';

/**
 * Caches {@link assignmentConfigs} by settings object and `assignorNameIsConfig`. A settings object
 * is replaced only when a value changes, so almost every heartbeat hits the cache.
 */
const configCache = new WeakMap<GroupSettings, Map<boolean, readonly KeyValue[]>>();

/** Returns the effective assignment configs in their stored form, sorted by key. */
export function assignmentConfigs(
  settings: GroupSettings,
  behaviour: Behaviour,
): readonly KeyValue[] {
  const withAssignor = behaviour.assignorNameIsConfig;
  const cached = configCache.get(settings)?.get(withAssignor);
  if (cached !== undefined) return cached;
  const configs = [{ key: STANDBY_KEY, value: String(settings.numStandbyReplicas) }];
  if (settings.rackAwareAssignmentTags.length > 0) {
    configs.push({ key: RACK_AWARE_TAGS_KEY, value: settings.rackAwareAssignmentTags.join(',') });
  }
  // An unavailable assignor still counts as selected, so that losing it causes no rebalance.
  const selected = settings.assignorSelected ? settings.assignorName : undefined;
  const value = settings.assignorMissing ?? selected;
  if (withAssignor && value !== undefined) configs.push({ key: ASSIGNOR_KEY, value });
  configs.sort((a, b) => byCodeUnits(a.key, b.key));
  configCache.getOrInsertComputed(settings, () => new Map()).set(withAssignor, configs);
  return configs;
}

/**
 * Returns the keys whose stored value differs from the effective one.
 *
 * With `assignorNameIsConfig`, an absent key equals its default and unknown keys are ignored, so an
 * upgrade causes no rebalance. Otherwise every difference counts, as in Apache Kafka.
 */
export function changedConfigs(
  stored: readonly KeyValue[],
  settings: GroupSettings,
  behaviour: Behaviour,
): readonly string[] {
  const configs = assignmentConfigs(settings, behaviour);
  if (sameKeyValues(stored, configs)) return NO_KEYS;
  const current = new Map(configs.map(({ key, value }) => [key, value]));
  const before = new Map(stored.map(({ key, value }) => [key, value]));
  if (!behaviour.assignorNameIsConfig) {
    const keys = new Set([...current.keys(), ...before.keys()]);
    return [...keys].filter((key) => current.get(key) !== before.get(key));
  }
  return [STANDBY_KEY, RACK_AWARE_TAGS_KEY, ASSIGNOR_KEY].filter((key) => {
    const defaultValue = key === STANDBY_KEY ? '0' : '';
    return (current.get(key) ?? defaultValue) !== (before.get(key) ?? defaultValue);
  });
}

const NO_KEYS: readonly string[] = [];

/**
 * Increments the group epoch and writes the group metadata record.
 *
 * @param reasons At least one reason, for the journal.
 * @param values Other fields to change in the same record.
 * @throws ApiError COORDINATOR_NOT_AVAILABLE if the epoch would overflow.
 */
export function bumpGroupEpoch(
  builder: DecisionBuilder,
  reasons: readonly string[],
  values: {
    readonly metadataHash?: bigint;
    readonly validatedTopologyEpoch?: number;
    readonly lastAssignmentConfigs?: readonly KeyValue[];
  } = {},
): void {
  const { group } = builder;
  if (group.groupEpoch >= MAX_EPOCH) throw new ApiError('COORDINATOR_NOT_AVAILABLE', null);
  writeGroupMetadata(builder, { ...values, groupEpoch: group.groupEpoch + 1 });
  builder.explainEpoch(reasons);
}

/**
 * Overrides the settings with the group's stored assignment configs, for an assignor run that a
 * timer starts. An absent key means the default. If the profile does not store the assignor name,
 * the current one is used.
 *
 * @param stored Must have been written by this process, so that the assignor it names is either
 *   registered or equal to `settings.assignorMissing`.
 */
export function withStoredConfigs(
  settings: GroupSettings,
  stored: readonly KeyValue[],
  behaviour: Behaviour,
): GroupSettings {
  const storedValue = (configKey: string) => stored.find(({ key }) => key === configKey)?.value;
  const standbys = storedValue(STANDBY_KEY);
  const assignor = storedValue(ASSIGNOR_KEY);
  const isMissing = assignor !== undefined && assignor === settings.assignorMissing;
  return {
    ...settings,
    numStandbyReplicas: standbys === undefined ? 0 : Number(standbys),
    rackAwareAssignmentTags: storedTags(stored),
    ...(behaviour.assignorNameIsConfig && !isMissing
      ? {
          assignorName: assignor ?? settings.assignorName,
          assignorSelected: assignor !== undefined,
        }
      : {}),
  };
}
