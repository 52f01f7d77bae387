import type { Log, SettingsPort } from '../../actors/ports.ts';
import type { BrokerGroupSettings } from '../../machines/config/group-config.ts';
import { resolveGroupSettings } from '../../machines/config/resolve-group-settings.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { brokerGroupSettings } from '../config/broker-group-settings.ts';
import type { Config } from '../config/config.ts';
import { rows, type SettingName, type SettingValues, settingNames } from '../config/definitions.ts';
import type { ConfigOverrides } from '../store/config-overrides.ts';

const ASSIGNMENT_INTERVAL = 'group.streams.assignment.interval.ms';
/** The name that stands for all brokers. */
const ALL_BROKERS = '';

/**
 * The settings of groups in force: what a group overrides, else the broker's (GC-1). Groups without overrides share one
 * object, so that to ask for every heartbeat costs a look-up.
 */
export class EffectiveGroupSettings implements SettingsPort {
  readonly #config: Config;
  readonly #overrides: ConfigOverrides;
  readonly #nodeId: string;
  readonly #log: Log;
  readonly #byGroup = new Map<string, GroupSettings>();
  #broker: BrokerGroupSettings;
  #defaults: GroupSettings;

  constructor(dependencies: {
    config: Config;
    overrides: ConfigOverrides;
    nodeId: number;
    log: Log;
  }) {
    const { config, overrides, nodeId, log } = dependencies;
    this.#config = config;
    this.#overrides = overrides;
    this.#nodeId = String(nodeId);
    this.#log = log;
    this.#broker = this.#resolveBroker();
    this.#defaults = this.#resolve(new Map());
    for (const groupId of overrides.names('group')) this.#refreshGroup(groupId);
    overrides.onChange((kind, name) => {
      if (kind === 'group') this.#refreshGroup(name);
      else this.#refreshBroker();
    });
  }

  group(groupId: string): GroupSettings {
    return this.#byGroup.get(groupId) ?? this.#defaults;
  }

  /** The broker's own values in force. */
  broker(): BrokerGroupSettings {
    return this.#broker;
  }

  /** The values of the start, below the dynamic ones that were set since. */
  #resolveBroker(): BrokerGroupSettings {
    const { values, group } = this.#config;
    const broker = brokerGroupSettings({ ...values, ...this.#dynamicValues() }, group);
    const { assignmentIntervalMs, assignmentIntervalMsMin, assignmentIntervalMsMax } = broker;
    const clampedMs = Math.min(
      Math.max(assignmentIntervalMs, assignmentIntervalMsMin),
      assignmentIntervalMsMax,
    );
    if (clampedMs === assignmentIntervalMs) return broker;
    // Brought back to its bounds, not refused (BC-4).
    this.#warn(
      `${ASSIGNMENT_INTERVAL} is ${assignmentIntervalMs}, out of bounds: ${clampedMs} is used`,
    );
    return { ...broker, assignmentIntervalMs: clampedMs };
  }

  /** Set on this node, else on all; what a later version does not take any more counts as not set. */
  #dynamicValues(): Partial<SettingValues> {
    const entries = settingNames.flatMap((name): [SettingName, unknown][] => {
      if (!rows[name].dynamic) return [];
      const nodeValue = this.#overrides.of('broker', this.#nodeId).get(name);
      const text = nodeValue ?? this.#overrides.of('broker', ALL_BROKERS).get(name);
      if (text === undefined) return [];
      const parsed = rows[name].parse(text.trim());
      if (parsed !== undefined) return [[name, parsed.value]];
      this.#warn(`${name} is "${text}", wanted ${rows[name].allowed}: it counts as not set`);
      return [];
    });
    // Each value was made by its own row, which is what the type says.
    return Object.fromEntries(entries) as Partial<SettingValues>;
  }

  #warn(text: string): void {
    this.#log.warn({}, `Setting of the broker: ${text}`);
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
      this.#log.warn({ groupId }, `Setting of a group: ${text}`),
    );
  }
}
