/** Validates and describes the configs of a GROUP resource. */

import {
  type ApplicationDefaults,
  NO_APPLICATION_DEFAULTS,
  STANDBYS_PROPERTY,
  TAGS_PROPERTY,
} from '../model/application-defaults.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Behaviour } from '../model/profile.ts';
import { foreignGroupConfigs } from './foreign-group-configs.ts';
import {
  type BrokerGroupSettings,
  type GroupConfig,
  type GroupConfigType,
  normalizeValue,
} from './group-config.ts';
import { resolveGroupSettings, withApplicationDefaults } from './resolve-group-settings.ts';
import {
  HEARTBEAT_INTERVAL,
  NUM_STANDBY_REPLICAS,
  RACK_AWARE_TAGS,
  SESSION_TIMEOUT,
  streamsGroupConfigs,
  TAKEOVER_TIMEOUT,
} from './streams-group-configs.ts';

/** All group configs by name, including those of consumer and share groups. */
export const groupConfigs: ReadonlyMap<string, GroupConfig> = new Map(
  [...streamsGroupConfigs, ...foreignGroupConfigs].map((config) => [config.name, config]),
);

/** An invalid config value, with a description of what was expected. */
export type ConfigViolation = {
  readonly key: string;
  readonly actual: string;
  readonly expected: string;
};

/**
 * Validates a change to a group's overrides, including the rule that the session timeout must
 * exceed the heartbeat interval. That rule compares the effective values.
 *
 * Unchanged overrides are not validated. A restart with different bounds or assignors can make one
 * invalid, and that must not block changes to the group's other configs.
 *
 * @param overrides The complete set of overrides after the change.
 * @param changed The names of the configs being set or deleted.
 * @returns The violations, or an empty list if the change is valid.
 */
export function validateGroupConfigs(
  overrides: ReadonlyMap<string, string>,
  broker: BrokerGroupSettings,
  changed: Pick<ReadonlySet<string>, 'has'>,
): readonly ConfigViolation[] {
  const violations = [...overrides].flatMap(([key, actual]): ConfigViolation[] => {
    if (!changed.has(key)) return [];
    const config = groupConfigs.get(key);
    const expected = config === undefined ? 'a known group config' : config.check(actual, broker);
    return expected === undefined ? [] : [{ key, actual, expected }];
  });
  if (violations.length > 0) return violations;
  if (!changed.has(SESSION_TIMEOUT) && !changed.has(HEARTBEAT_INTERVAL)) return [];
  const effective = resolveGroupSettings(broker, overrides, () => {});
  if (effective.sessionTimeoutMs > effective.heartbeatIntervalMs) return [];
  const expected = `more than ${HEARTBEAT_INTERVAL}, which is ${effective.heartbeatIntervalMs}`;
  return [{ key: SESSION_TIMEOUT, actual: String(effective.sessionTimeoutMs), expected }];
}

/** The origin of a value, as reported by DescribeConfigs. */
export type ConfigSource =
  | 'GROUP_CONFIG'
  | 'DYNAMIC_BROKER_CONFIG'
  | 'DYNAMIC_DEFAULT_BROKER_CONFIG'
  | 'STATIC_BROKER_CONFIG'
  | 'DEFAULT_CONFIG';

export type ConfigSynonym = {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSource;
};

/** One DescribeConfigs entry. Group configs are never read-only or sensitive. */
export type DescribedConfig = {
  readonly name: string;
  readonly value: string;
  readonly type: GroupConfigType;
  readonly source: ConfigSource;
  /** In order of precedence, starting with the effective value. */
  readonly synonyms: readonly ConfigSynonym[];
};

/**
 * Describes a group's configs, sorted by name. The group does not have to exist.
 *
 * @param input.names The configs to describe, or all if null or empty. Unknown names are ignored.
 * @param input.brokerSynonyms Returns the values of a broker config in order of precedence. If it
 *   returns none, the config is reported with its default.
 */
export function describeGroupConfigs(input: {
  readonly overrides: ReadonlyMap<string, string>;
  readonly broker: BrokerGroupSettings;
  readonly application?: ApplicationDefaults;
  readonly brokerSynonyms: (brokerConfig: string) => readonly ConfigSynonym[];
  readonly names: readonly string[] | null;
  readonly behaviour: Behaviour;
}): readonly DescribedConfig[] {
  const { overrides, application, brokerSynonyms, names, behaviour } = input;
  const broker = application ? withApplicationDefaults(input.broker, application) : input.broker;
  const requested = names === null || names.length === 0 ? undefined : new Set(names);
  const derived = derivedValues(broker, overrides);
  return [...groupConfigs.values()]
    .filter(({ name }) => requested === undefined || requested.has(name))
    .sort((a, b) => byCodeUnits(a.name, b.name))
    .flatMap((config) => {
      const { name, type, brokerConfig } = config;
      const brokerValue = config.brokerValue(broker);
      const inherited = synonymsOrDefault(brokerConfig, config.brokerValue(input.broker));
      const override = formatOverride(config, overrides.get(name));
      const groupSynonyms: readonly ConfigSynonym[] =
        override === undefined ? [] : [{ name, value: override, source: 'GROUP_CONFIG' }];
      const synonyms = [
        ...groupSynonyms,
        ...inherited.filter(({ source }) => source !== 'DEFAULT_CONFIG'),
        ...applicationSynonyms(name, application),
        ...inherited.filter(({ source }) => source === 'DEFAULT_CONFIG'),
      ];
      const source = synonyms[0]?.source ?? 'DEFAULT_CONFIG';
      const isListed =
        behaviour.listAllConfigs || !config.listedOnlyWhenSet || source !== 'DEFAULT_CONFIG';
      const value = derived.get(name) ?? override ?? brokerValue;
      return isListed ? [{ name, value, type, source, synonyms }] : [];
    });

  function synonymsOrDefault(brokerConfig: string, brokerValue: string): readonly ConfigSynonym[] {
    const inherited = brokerSynonyms(brokerConfig);
    if (inherited.length > 0) return inherited;
    return [{ name: brokerConfig, value: brokerValue, source: 'DEFAULT_CONFIG' }];
  }
}

/** Kafka has no source for an application's default, so only the name of its property tells it apart. */
function applicationSynonyms(
  name: string,
  { numStandbyReplicas, rackAwareAssignmentTags } = NO_APPLICATION_DEFAULTS,
): readonly ConfigSynonym[] {
  const source = 'DEFAULT_CONFIG';
  if (name === NUM_STANDBY_REPLICAS && numStandbyReplicas > 0)
    return [{ name: STANDBYS_PROPERTY, value: String(numStandbyReplicas), source }];
  if (name === RACK_AWARE_TAGS && rackAwareAssignmentTags !== '')
    return [{ name: TAGS_PROPERTY, value: rackAwareAssignmentTags, source }];
  return [];
}

/** The takeover timeout and the heartbeat interval depend on each other. */
function derivedValues(
  broker: BrokerGroupSettings,
  overrides: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const { takeoverTimeoutMs, heartbeatIntervalMs } = resolveGroupSettings(
    broker,
    overrides,
    () => {},
  );
  if (takeoverTimeoutMs === 0) return new Map();
  return new Map([
    [TAKEOVER_TIMEOUT, String(takeoverTimeoutMs)],
    [HEARTBEAT_INTERVAL, String(heartbeatIntervalMs)],
  ]);
}

/** Normalizes an override, except for the configs that Kafka 4.4.0 returns verbatim. */
function formatOverride(
  { type, listedOnlyWhenSet }: GroupConfig,
  override: string | undefined,
): string | undefined {
  if (override === undefined || listedOnlyWhenSet) return override;
  return normalizeValue(override, type);
}
