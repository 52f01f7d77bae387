import type { Log, SettingsPort } from '../../actors/ports.ts';
import type { BrokerGroupSettings } from '../../machines/config/group-config.ts';
import {
  resolveGroupSettings,
  withApplicationDefaults,
} from '../../machines/config/resolve-group-settings.ts';
import {
  type ApplicationDefaults,
  NO_APPLICATION_DEFAULTS,
} from '../../machines/model/application-defaults.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { brokerGroupSettings } from '../config/broker-group-settings.ts';
import type { Config } from '../config/config.ts';
import {
  type SettingName,
  type SettingValues,
  settingNames,
  settingsByName,
} from '../config/definitions.ts';
import type { ConfigOverrides } from '../store/config-overrides.ts';

const ASSIGNMENT_INTERVAL = 'group.streams.assignment.interval.ms';
/** The resource name under which Kafka keeps cluster-wide broker defaults. */
const ALL_BROKERS = '';

/** Returns undefined if this instance has no such group. */
type StoredDefaults = (groupId: string) => ApplicationDefaults | undefined;

/**
 * Caches each group's effective settings: its overrides on top of the broker's settings and the
 * application's defaults. Groups with neither share one object, and a heartbeat costs only map lookups.
 */
export class EffectiveGroupSettings implements SettingsPort {
  readonly #config: Config;
  readonly #overrides: ConfigOverrides;
  readonly #nodeId: string;
  readonly #log: Log;
  readonly #storedDefaults: StoredDefaults | undefined;
  readonly #byGroup = new Map<string, GroupSettings>();
  /** By the settings that the group would have without the application's defaults. */
  readonly #byApplication = new WeakMap<
    GroupSettings,
    WeakMap<ApplicationDefaults, GroupSettings>
  >();
  #broker: BrokerGroupSettings;
  #defaults: GroupSettings;

  constructor(dependencies: {
    config: Config;
    overrides: ConfigOverrides;
    nodeId: number;
    log: Log;
    storedDefaults?: StoredDefaults;
  }) {
    const { config, overrides, nodeId, log } = dependencies;
    this.#config = config;
    this.#overrides = overrides;
    this.#nodeId = String(nodeId);
    this.#log = log;
    this.#storedDefaults = dependencies.storedDefaults;
    this.#broker = this.#resolveBroker();
    this.#defaults = this.#resolve(new Map());
    for (const groupId of overrides.names('group')) this.#refreshGroup(groupId);
    overrides.onChange((kind, name) => {
      if (kind === 'group') this.#refreshGroup(name);
      else this.#refreshBroker();
    });
  }

  group(groupId: string, application = this.application(groupId)): GroupSettings {
    const configured = this.#byGroup.get(groupId) ?? this.#defaults;
    if (application === NO_APPLICATION_DEFAULTS) return configured;
    const variants = this.#byApplication.getOrInsertComputed(configured, () => new WeakMap());
    return variants.getOrInsertComputed(application, () =>
      // The overrides have caused their warnings already.
      resolveGroupSettings(
        withApplicationDefaults(this.#broker, application),
        this.#overrides.of('group', groupId),
        () => {},
      ),
    );
  }

  /** Returns the application's defaults that a group has durably stored. */
  application(groupId: string): ApplicationDefaults {
    return this.#storedDefaults?.(groupId) ?? NO_APPLICATION_DEFAULTS;
  }

  /** Returns the broker's effective settings. */
  broker(): BrokerGroupSettings {
    return this.#broker;
  }

  /** Applies the dynamic broker overrides to the startup configuration. */
  #resolveBroker(): BrokerGroupSettings {
    const { values, group } = this.#config;
    const broker = brokerGroupSettings({ ...values, ...this.#dynamicValues() }, group);
    const { assignmentIntervalMs, assignmentIntervalMsMin, assignmentIntervalMsMax } = broker;
    const clampedMs = Math.min(
      Math.max(assignmentIntervalMs, assignmentIntervalMsMin),
      assignmentIntervalMsMax,
    );
    if (clampedMs === assignmentIntervalMs) return broker;
    // The bounds may have changed since the value was stored, so clamp it instead of failing.
    this.#warn(
      `${ASSIGNMENT_INTERVAL} is ${assignmentIntervalMs}, which is out of range; using ${clampedMs}`,
    );
    return { ...broker, assignmentIntervalMs: clampedMs };
  }

  /** Prefers this node's override to the cluster-wide one, and ignores values that do not parse. */
  #dynamicValues(): Partial<SettingValues> {
    const entries = settingNames.flatMap((name): [SettingName, unknown][] => {
      if (!settingsByName[name].dynamic) return [];
      const nodeValue = this.#overrides.of('broker', this.#nodeId).get(name);
      const text = nodeValue ?? this.#overrides.of('broker', ALL_BROKERS).get(name);
      if (text === undefined) return [];
      const parsed = settingsByName[name].parse(text.trim());
      if (parsed !== undefined) return [[name, parsed.value]];
      this.#warn(`${name} is "${text}", expected ${settingsByName[name].allowed}; ignoring it`);
      return [];
    });
    // The cast is safe because each value comes from its own setting's parser.
    return Object.fromEntries(entries) as Partial<SettingValues>;
  }

  #warn(text: string): void {
    this.#log.warn({}, `Broker setting: ${text}`);
  }

  #refreshBroker(): void {
    this.#broker = this.#resolveBroker();
    this.#defaults = this.#resolve(new Map());
    for (const groupId of this.#overrides.names('group')) this.#refreshGroup(groupId);
  }

  #refreshGroup(groupId: string): void {
    const overrides = this.#overrides.of('group', groupId);
    if (overrides.size === 0) this.#byGroup.delete(groupId);
    else this.#byGroup.set(groupId, this.#resolve(overrides, groupId));
  }

  #resolve(overrides: ReadonlyMap<string, string>, groupId?: string): GroupSettings {
    return resolveGroupSettings(this.#broker, overrides, (text) =>
      this.#log.warn({ groupId }, `Group setting: ${text}`),
    );
  }
}
