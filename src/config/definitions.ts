import { headgateSettings } from './headgate-settings.ts';
import { ownershipSettings } from './ownership-settings.ts';
import type { Setting } from './setting.ts';
import { gatewaySecuritySettings } from './settings/gateway.ts';
import { peerSettings } from './settings/high-availability.ts';
import { brokerSettings, streamsSettings } from './settings/kafka.ts';
import { listenerSecuritySettings } from './settings/listener-security.ts';
import { upstreamSecuritySettings } from './settings/upstream-security.ts';

/** A section of the settings reference. */
export type SettingSection = {
  readonly title: string;
  readonly settings: Readonly<Record<string, Setting<unknown>>>;
};

/** All settings. Validation, help, the docs and DescribeConfigs are derived from this table. */
export const definitions = {
  ...headgateSettings,
  ...upstreamSecuritySettings,
  ...listenerSecuritySettings,
  ...ownershipSettings,
  ...peerSettings,
  ...gatewaySecuritySettings,
  ...streamsSettings,
  ...brokerSettings,
} as const;

export type SettingName = keyof typeof definitions;

/** The parsed value of every setting. */
export type SettingValues = {
  readonly [Name in SettingName]: (typeof definitions)[Name] extends Setting<infer T> ? T : never;
};

/** {@link definitions} with the value types erased, for code that handles any setting. */
export const settingsByName: Readonly<Record<SettingName, Setting<unknown>>> = definitions;

export const settingNames = Object.keys(definitions) as readonly SettingName[];

export function isSettingName(name: string): name is SettingName {
  return Object.hasOwn(definitions, name);
}

/** The sections in the order of `docs/settings.md`. */
export const sections: readonly SettingSection[] = [
  { title: 'Headgate', settings: headgateSettings },
  { title: 'Upstream security', settings: upstreamSecuritySettings },
  { title: 'Listener security', settings: listenerSecuritySettings },
  { title: 'Failure detection', settings: ownershipSettings },
  { title: 'Connections between instances', settings: peerSettings },
  { title: 'Gateway authorization', settings: gatewaySecuritySettings },
  { title: 'Streams groups', settings: streamsSettings },
  { title: 'Broker', settings: brokerSettings },
];
