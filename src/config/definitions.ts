import type { Setting } from './setting.ts';
import { adminSettings } from './settings/admin.ts';
import { assignmentSettings } from './settings/assignment.ts';
import { gatewaySettings } from './settings/gateway.ts';
import { highAvailabilitySettings } from './settings/high-availability.ts';
import { brokerSettings, streamsSettings } from './settings/kafka.ts';
import { limitSettings } from './settings/limits.ts';
import { listenerSecuritySettings } from './settings/listener-security.ts';
import { protocolSettings } from './settings/protocol.ts';
import { serverSettings } from './settings/server.ts';
import { storageSettings } from './settings/storage.ts';
import { upstreamSecuritySettings } from './settings/upstream-security.ts';

/** A section of the settings reference. */
export type SettingSection = {
  readonly title: string;
  readonly settings: Readonly<Record<string, Setting<unknown>>>;
};

/** All settings. Validation, help, the docs and DescribeConfigs are derived from this table. */
export const definitions = {
  ...serverSettings,
  ...gatewaySettings,
  ...storageSettings,
  ...highAvailabilitySettings,
  ...listenerSecuritySettings,
  ...upstreamSecuritySettings,
  ...adminSettings,
  ...limitSettings,
  ...protocolSettings,
  ...assignmentSettings,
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

/** The sections in the order of `docs/reference/settings.md`. */
export const sections: readonly SettingSection[] = [
  { title: 'Server', settings: serverSettings },
  { title: 'Gateway', settings: gatewaySettings },
  { title: 'Storage', settings: storageSettings },
  { title: 'High availability', settings: highAvailabilitySettings },
  { title: 'Listener security', settings: listenerSecuritySettings },
  { title: 'Upstream security', settings: upstreamSecuritySettings },
  { title: 'Admin API and monitoring', settings: adminSettings },
  { title: 'Limits', settings: limitSettings },
  { title: 'Protocol', settings: protocolSettings },
  { title: 'Assignment and task moves', settings: assignmentSettings },
  { title: 'Streams groups', settings: streamsSettings },
  { title: 'Broker', settings: brokerSettings },
];
