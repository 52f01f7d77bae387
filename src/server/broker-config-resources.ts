import type { Config, ResolvedSetting } from '../config/config.ts';
import { findConflicts } from '../config/constraints.ts';
import {
  isSettingName,
  type SettingName,
  type SettingValues,
  settingNames,
  settingsByName,
} from '../config/definitions.ts';
import { nearestName } from '../config/nearest-name.ts';
import { alterOverrides } from './alter-overrides.ts';
import type { BrokerSynonym } from './group-config-resources.ts';
import type { ConfigEntry, ConfigResources, Outcome, OverrideStore } from './ports.ts';

export type BrokerConfigDependencies = {
  readonly overrides: OverrideStore;
  /** The configuration resolved at startup. */
  readonly config: Pick<Config, 'settings' | 'values' | 'behaviour'>;
  readonly nodeId: number;
  /** True in gateway mode, where every broker id refers to this node's configuration. */
  readonly representsAllBrokers: boolean;
};

/** The resource name of the cluster-wide defaults. */
const ALL_BROKERS = '';

export type BrokerConfigResources = ConfigResources & {
  /** Returns a setting's value from each source that defines it, highest precedence first. */
  synonyms(name: string): readonly BrokerSynonym[];
};

/**
 * Exposes this node's settings as BROKER config resources. A per-node override takes precedence
 * over a cluster-wide override, which takes precedence over the startup configuration.
 *
 * As in Kafka, altering a static setting, or setting an invalid or conflicting value, returns
 * INVALID_REQUEST. An unknown setting returns INVALID_CONFIG.
 */
export function brokerConfigResources(
  dependencies: BrokerConfigDependencies,
): BrokerConfigResources {
  const { overrides, representsAllBrokers } = dependencies;
  const { settings, values, behaviour } = dependencies.config;
  const thisNode = String(dependencies.nodeId);
  const resolved = new Map<string, ResolvedSetting>(
    settings.map((setting) => [setting.name, setting]),
  );

  function synonymsOf(name: string): readonly BrokerSynonym[] {
    if (!isSettingName(name)) return [];
    const startup = resolved.get(name);
    const staticValue = startup?.source === 'default' ? null : (startup?.text ?? null);
    const row = settingsByName[name];
    const candidates = [
      { value: overrides.of('broker', thisNode).get(name), source: 'DYNAMIC_BROKER_CONFIG' },
      {
        value: overrides.of('broker', ALL_BROKERS).get(name),
        source: 'DYNAMIC_DEFAULT_BROKER_CONFIG',
      },
      { value: staticValue, source: 'STATIC_BROKER_CONFIG' },
      { value: row.format(row.defaultFor(behaviour.profile)), source: 'DEFAULT_CONFIG' },
    ] as const;
    return candidates.flatMap(({ value, source }) =>
      value === undefined || value === null ? [] : [{ name, value, source }],
    );
  }

  function describeSetting(name: SettingName): ConfigEntry {
    const { type, dynamic, about } = settingsByName[name];
    const synonyms = synonymsOf(name);
    return {
      name,
      value: normalizeValue(name, synonyms[0]?.value),
      source: synonyms[0]?.source ?? 'DEFAULT_CONFIG',
      type,
      readOnly: !dynamic,
      sensitive: type === 'password',
      synonyms,
      documentation: about,
    };
  }

  function isListed({ name, source }: ConfigEntry): boolean {
    const onlyWhenSet = isSettingName(name) && settingsByName[name].listedOnlyWhenSet;
    return behaviour.listAllConfigs || !onlyWhenSet || source !== 'DEFAULT_CONFIG';
  }

  /** The cluster-wide resource lists only the overrides that were set on it. */
  function describeClusterDefault([name, value]: readonly [string, string]): ConfigEntry[] {
    if (!isSettingName(name)) return [];
    const source = 'DYNAMIC_DEFAULT_BROKER_CONFIG';
    return [{ ...describeSetting(name), value, source, synonyms: [{ name, value, source }] }];
  }

  function storageName(name: string): string {
    return representsAllBrokers && name !== ALL_BROKERS ? thisNode : name;
  }

  return {
    synonyms: synonymsOf,
    describe: (resource) => {
      const name = storageName(resource);
      if (name === ALL_BROKERS)
        return [...overrides.of('broker', name)].flatMap(describeClusterDefault);
      if (name !== thisNode) return undefined;
      return settings.map((setting) => describeSetting(setting.name)).filter(isListed);
    },
    overrides: (resource) => overrides.of('broker', storageName(resource)),
    alter: async (resource, changes, { validateOnly }) => {
      const name = storageName(resource);
      for (const key of changes.keys()) {
        if (!isSettingName(key)) return unknownSetting(key);
        if (!settingsByName[key].dynamic)
          return invalidRequest(`${key} cannot be changed without a restart`);
      }
      // A node inherits the cluster-wide overrides, so they are validated together with its own.
      const clusterDefaults = name === ALL_BROKERS ? [] : [...overrides.of('broker', ALL_BROKERS)];
      return alterOverrides(overrides, {
        kind: 'broker',
        name,
        changes,
        validateOnly,
        validate: (proposed) =>
          validate(new Map([...clusterDefaults, ...proposed]), values, changes),
      });
    },
    overridden: () => overrides.names('broker'),
  };
}

/** Returns a value in canonical form, for example without whitespace or a leading plus sign. */
function normalizeValue(name: SettingName, text: string | undefined): string | null {
  if (text === undefined) return null;
  const parsed = settingsByName[name].parse(text.trim());
  return parsed === undefined ? text : settingsByName[name].format(parsed.value);
}

/**
 * Returns an error if a changed value is invalid or conflicts with another setting.
 *
 * Unchanged overrides are not rejected. A restart with a different configuration may have made them
 * invalid, and that must not block unrelated changes.
 */
function validate(
  proposed: ReadonlyMap<string, string>,
  startup: SettingValues,
  changes: ReadonlyMap<string, string | null>,
): Outcome | undefined {
  const values: Record<string, unknown> = { ...startup };
  for (const [key, text] of proposed) {
    if (!isSettingName(key)) continue;
    const parsed = settingsByName[key].parse(text.trim());
    if (parsed === undefined) {
      if (!changes.has(key)) continue;
      return invalidRequest(`${key} is "${text}", expected ${settingsByName[key].allowed}`);
    }
    values[key] = parsed.value;
  }
  // The cast is safe because each value was produced by its own setting's parser.
  const conflict = findConflicts(values as SettingValues).find(({ keys }) =>
    keys.some((key) => changes.has(key)),
  );
  if (conflict === undefined) return undefined;
  return invalidRequest(
    `${conflict.keys[0]} is "${conflict.actual}", expected ${conflict.expected}`,
  );
}

function unknownSetting(key: string): Outcome {
  const nearest = nearestName(key, settingNames);
  const hint = nearest === undefined ? '' : `. Did you mean "${nearest}"?`;
  const message = `Cannot alter configs: unknown setting "${key}"${hint}`;
  return { error: 'INVALID_CONFIG', message };
}

function invalidRequest(reason: string): Outcome {
  return { error: 'INVALID_REQUEST', message: `Cannot alter configs: ${reason}` };
}
