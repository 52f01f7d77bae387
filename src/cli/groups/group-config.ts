import { isFalse, parseList } from '../../../machines/config/group-config.ts';
import { outlastsDefaultTakeover } from '../../../machines/config/resolve-group-settings.ts';
import {
  DISCONNECT_TIMEOUT,
  MOVABLE_STORES,
  NUM_STANDBY_REPLICAS,
  NUM_WARMUP_REPLICAS,
  RACK_AWARE_TAGS,
  SESSION_TIMEOUT,
  SILENCED_CAUSES,
  STANDBY_REQUIRED,
  TAKEOVER_TIMEOUT,
} from '../../../machines/config/streams-group-configs.ts';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import { STANDBYS_PROPERTY, TAGS_PROPERTY } from '../../../machines/model/application-defaults.ts';
import { defaultAssignorFor } from '../../../machines/model/assignors.ts';
import type { Group } from '../../../machines/model/group.ts';
import { DEFAULT_TAKEOVER_TIMEOUT_MS } from '../../../machines/model/timing.ts';
import { agreedProperties } from '../../../machines/state/reported-properties.ts';
import {
  isExactlyOnceThroughout,
  unmovableStores,
  updateReportCounts,
} from '../../../machines/state/reported-stores.ts';
import type { AdminClient, DescribedGroup, GroupConfig } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { NO_STREAMS_GROUPS } from '../../client/connection.ts';
import { nearestName } from '../../config/nearest-name.ts';
import { findUnloggedStores, storeNames } from '../../description/describe-stores.ts';
import { describeUnknownStores } from '../../description/unknown-stores.ts';
import { fromWire } from '../../description/wire-format.ts';
import { escapeLine } from '../../lib/escape.ts';
import { CommandError, EXIT_USAGE } from '../command-io.ts';
import { formatJson, formatTable } from '../output/table.ts';
import type { OutputOptions } from './groups.ts';

/** The GROUP config resource also holds the settings of other group types, which are not shown. */
const STREAMS_PREFIX = 'streams.';

const ASSIGNOR_NAME = 'streams.assignor.name';

/** Sources by the `ConfigSource` code of DescribeConfigs. */
const SOURCES: ReadonlyMap<number, string> = new Map([
  [8, 'group'],
  [2, 'broker (dynamic)'],
  [3, 'all brokers (dynamic)'],
  [4, 'broker'],
  [5, 'default'],
]);

const TOPOLOGY_DEFAULT = 'default for this topology';
const UNDECIDED_DEFAULT = `default (${defaultAssignorFor(true)} for a stateful topology)`;
const DEFAULT_TAKEOVERS = `default (${DEFAULT_TAKEOVER_TIMEOUT_MS} applies, because all members use exactly-once)`;

export type GroupConfigFlags = {
  /** Unparsed `key=value` arguments. */
  readonly set: readonly string[];
  /** The names of the overrides to remove. */
  readonly unset: readonly string[];
};

/** The new value of each changed setting, or null to remove its override. */
type ConfigChanges = ReadonlyMap<string, string | null>;

/** Runs `groups config`: applies any changes, then prints each setting with its source. */
export async function configureGroup(
  client: AdminClient,
  groupId: string,
  { changes, json, io }: OutputOptions & { readonly changes: ConfigChanges },
): Promise<void> {
  const unset = [...changes.keys()].filter((name) => changes.get(name) === null);
  const hasStreamsGroups = await client.hasStreamsGroups();
  const known = await client.groupConfigs(groupId).catch((error: unknown) => {
    if (hasStreamsGroups) throw error;
    throw new CommandError(`Cannot show the group's settings: ${NO_STREAMS_GROUPS}`);
  });
  validateSettingNames(unset, new Set(known.map(({ name }) => name)));
  if (changes.size > 0) await client.alterGroupConfigs(groupId, changes);
  const configs = (await client.groupConfigs(groupId))
    .filter(({ name }) => name.startsWith(STREAMS_PREFIX))
    .map((config) => ({ name: config.name, value: config.value, source: describeSource(config) }));
  const listed = parseList(changes.get(MOVABLE_STORES) ?? '');
  const isTimeoutSet = configs.some(
    (config) => removesEarly(config) && config.source !== 'default',
  );
  const group = await inspectGroup(client, groupId, listed, isTimeoutSet);
  if (group.isMissing) {
    io.err(
      `Streams group "${escapeLine(groupId)}" does not exist yet. These settings apply when it is created. A classic group with this id follows ${SILENCED_CAUSES} already.\n`,
    );
  }
  for (const warning of takeoverWarnings(configs, changes)) io.err(`${warning}\n`);
  if (group.storeWarning !== undefined) io.err(`${escapeLine(group.storeWarning)}\n`);
  const entries = withReports(withAssignorInUse(configs, group), group);
  if (json) io.out(formatJson(entries));
  else {
    const lines = entries.map(({ name, value, source }) => [name, value || '-', source]);
    io.out(formatTable(['SETTING', 'VALUE', 'SOURCE'], lines));
  }
}

type ConfigEntry = {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
};

function describeSource({ value, source, origin }: GroupConfig): string {
  if (origin?.name !== STANDBYS_PROPERTY && origin?.name !== TAGS_PROPERTY)
    return SOURCES.get(source) ?? String(source);
  return origin.value === value
    ? 'application'
    : `application (${origin.value} exceeds the server's limit)`;
}

function takeoverWarnings(configs: readonly ConfigEntry[], changes: ConfigChanges): string[] {
  const settingOf = (key: string) => configs.find(({ name }) => name === key)?.value;
  const hasTimeout = Number(settingOf(TAKEOVER_TIMEOUT)) > 0;
  const isStandbyOptional = isFalse(settingOf(STANDBY_REQUIRED));
  const lacksStandbys = Number(settingOf(NUM_STANDBY_REPLICAS)) === 0;
  const isChanged = [TAKEOVER_TIMEOUT, STANDBY_REQUIRED, NUM_STANDBY_REPLICAS].some((name) =>
    changes.has(name),
  );
  return [
    hasTimeout &&
      !isStandbyOptional &&
      lacksStandbys &&
      `${TAKEOVER_TIMEOUT} has no effect yet, because the group has no standbys. Set ${NUM_STANDBY_REPLICAS} to 1 or more. If the application is stateless or can wait for a restoration, set ${STANDBY_REQUIRED}=false instead.`,
    isChanged &&
      isStandbyOptional &&
      lacksStandbys &&
      `The group has no standbys, so the other instances restore all state of a removed instance, and need room for it. Under exactly-once, even the false removal of a live instance costs that restoration. If the state is large, set ${NUM_STANDBY_REPLICAS} to 1.`,
    isChanged &&
      hasTimeout &&
      (isStandbyOptional || !lacksStandbys) &&
      `${TAKEOVER_TIMEOUT} must exceed an instance's longest pause by 2 s. Otherwise a live instance is removed too, and can then overwrite newer output under at-least-once. A store without a changelog is lost whenever its task moves.`,
    isStandbyOptional &&
      !hasTimeout &&
      `${STANDBY_REQUIRED}=false has no effect yet, because no takeover timeout is set. Set ${TAKEOVER_TIMEOUT} to 4000 or more.`,
  ].filter((warning) => warning !== false);
}

type InspectedGroup = {
  readonly assignor: string | null;
  readonly hasTopology: boolean;
  readonly isMissing: boolean;
  readonly members: DescribedGroup['members'];
  readonly unloggedStores?: Group['unloggedStores'];
  readonly storeWarning?: string | undefined;
};

/**
 * Returns whether the group is missing, and which assignor will compute its next assignment. The
 * assignor is null if the group cannot be described.
 *
 * @param movableStores The names to compare with the group's stores.
 * @param needsStores Whether to read the topology description even without such names.
 */
async function inspectGroup(
  client: AdminClient,
  groupId: string,
  movableStores: readonly string[],
  needsStores: boolean,
): Promise<InspectedGroup> {
  try {
    const description = needsStores || movableStores.length > 0;
    const { group } = await client.describe(groupId, { description });
    const { assignorName, topology, members, topologyDescription } = group;
    const subtopologies = topology?.subtopologies ?? [];
    const hasTopology = subtopologies.length > 0;
    const storeWarning = findUnknownStores(movableStores, group);
    const unloggedStores = topologyDescription
      ? findUnloggedStores(groupId, { subtopologies }, fromWire(topologyDescription))
      : undefined;
    return {
      assignor: assignorName,
      hasTopology,
      isMissing: false,
      members,
      unloggedStores,
      storeWarning,
    };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const isMissing = error.error === 'GROUP_ID_NOT_FOUND';
    return { assignor: null, hasTopology: false, isMissing, members: [] };
  }
}

function findUnknownStores(
  listed: readonly string[],
  { groupId, members, topology, topologyDescription }: DescribedGroup,
): string | undefined {
  if (listed.length === 0) return undefined;
  const unknown = describeUnknownStores(listed, {
    groupId,
    ...countReports(members),
    changelogs: (topology?.subtopologies ?? []).flatMap(({ stateChangelogTopics }) =>
      stateChangelogTopics.map(({ name }) => name),
    ),
    described: topologyDescription ? storeNames(fromWire(topologyDescription)) : undefined,
  });
  return unknown && `${unknown.text}. ${unknown.advice}`;
}

/**
 * Annotates `streams.assignor.name` if the group uses a different assignor. That happens when the
 * topology determines the default, or when the selected assignor is not loaded.
 */
function withAssignorInUse(
  configs: readonly ConfigEntry[],
  { assignor: inUse, hasTopology }: InspectedGroup,
): readonly ConfigEntry[] {
  // Only the profile in which the topology selects the default lists this setting when it is unset.
  const dependsOnTopology = configs.some(
    ({ name, source }) => name === DISCONNECT_TIMEOUT && source === 'default',
  );
  return configs.map((config) => {
    const { name, value, source } = config;
    if (name !== ASSIGNOR_NAME) return config;
    if (!hasTopology && dependsOnTopology && source === 'default')
      return { ...config, source: UNDECIDED_DEFAULT };
    if (inUse === null || inUse === value) return config;
    if (source === 'default') return { name, value: inUse, source: TOPOLOGY_DEFAULT };
    return { ...config, source: `${source} (not available; using ${inUse} instead)` };
  });
}

/** Annotates the settings that the members' reports override, as of a store that is not listed as movable. */
function withReports(
  configs: readonly ConfigEntry[],
  { members, unloggedStores }: InspectedGroup,
): readonly ConfigEntry[] {
  const movableStores = parseList(configs.find(({ name }) => name === MOVABLE_STORES)?.value ?? '');
  const reports = countReports(members);
  const { unlogged, custom } = unmovableStores({ ...reports, unloggedStores }, { movableStores });
  const { numStandbyReplicas = 0, rackAwareAssignmentTags = '' } = agreedProperties(reports);
  const hasDefaultTakeovers =
    unlogged.length + custom.length === 0 &&
    isExactlyOnceThroughout(reports, members.length) &&
    allowDefaultTakeovers(configs);
  return configs.map((config) => {
    const { name, value, source } = config;
    // The value stays 0, because setting the default's value would also shorten the heartbeat interval.
    if (name === TAKEOVER_TIMEOUT && source === 'default' && hasDefaultTakeovers)
      return { ...config, source: DEFAULT_TAKEOVERS };
    const isReplicaCount = name === NUM_WARMUP_REPLICAS || name === NUM_STANDBY_REPLICAS;
    if (isReplicaCount && source !== 'default' && value !== '0' && custom.length > 0)
      return { ...config, source: `${source} (not used; a custom store is not listed as movable)` };
    if (name === NUM_WARMUP_REPLICAS && source === 'default' && custom.length > 0)
      return { name, value: '0', source: 'default for a custom store' };
    const isReported =
      (name === NUM_STANDBY_REPLICAS && numStandbyReplicas > 0) ||
      (name === RACK_AWARE_TAGS && rackAwareAssignmentTags !== '');
    if (isReported && source === 'default') {
      if (custom.length > 0) return { ...config, source: 'default for a custom store' };
      const reported = isReplicaCount ? String(numStandbyReplicas) : rackAwareAssignmentTags;
      return { name, value: reported, source: 'application (from the next heartbeat)' };
    }
    return removesEarly(config) && unlogged.length > 0
      ? { ...config, source: `${source} (not used; a store has no changelog)` }
      : config;
  });
}

function allowDefaultTakeovers(configs: readonly ConfigEntry[]): boolean {
  const configOf = (key: string) => configs.find(({ name }) => name === key);
  return (
    Number(configOf(NUM_STANDBY_REPLICAS)?.value) > 0 &&
    configOf(SESSION_TIMEOUT)?.source === 'default' &&
    !outlastsDefaultTakeover(Number(configOf(DISCONNECT_TIMEOUT)?.value))
  );
}

function removesEarly({ name, value }: ConfigEntry): boolean {
  return (
    (name === TAKEOVER_TIMEOUT && Number(value) > 0) ||
    (name === DISCONNECT_TIMEOUT && Number(value) >= 0)
  );
}

function countReports(members: DescribedGroup['members']): Pick<Group, 'reportCounts'> {
  const reportCounts = members.reduce(
    (counts, member) => updateReportCounts(counts, undefined, member),
    PersistentMap.empty<number>(),
  );
  return { reportCounts };
}

/** Rejects unknown names. Kafka accepts the deletion of an unknown key, which would hide a typo. */
function validateSettingNames(names: readonly string[], known: ReadonlySet<string>): void {
  const unknown = names.find((name) => !known.has(name));
  if (unknown === undefined) return;
  const nearest = nearestName(unknown, [...known]);
  const hint = nearest === undefined ? '' : `. Did you mean ${nearest}?`;
  throw new CommandError(`Cannot unset ${unknown}: unknown group setting${hint}`);
}

const SETTING_NAME = /^[\w.-]+$/;

/** Parses `--set` and `--unset`. A malformed argument is not quoted, because it may be a secret. */
export function parseChanges({ set = [], unset = [] }: Partial<GroupConfigFlags>): ConfigChanges {
  const usageError = (message: string) => new CommandError(message, { exitCode: EXIT_USAGE });
  const changes = new Map<string, string | null>();
  for (const text of set) {
    const separator = text.indexOf('=');
    const name = text.slice(0, separator).trim();
    if (separator < 0 || !SETTING_NAME.test(name))
      throw usageError('Invalid --set: expected key=value');
    if (changes.has(name)) throw usageError(`Cannot set ${name} more than once`);
    changes.set(name, text.slice(separator + 1));
  }
  for (const name of new Set(unset)) {
    if (!SETTING_NAME.test(name)) throw usageError('Invalid --unset: expected a setting name');
    if (changes.has(name)) throw usageError(`Cannot both set and unset ${name}`);
    changes.set(name, null);
  }
  return changes;
}
