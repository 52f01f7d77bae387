/**
 * Reads what the Java library reports about an application in the client tags of each join, and
 * derives the stores that restrict how a group's tasks may move. See docs/internals/formats.md.
 *
 * For example, a member with the tags `headgate.store.counts=unlogged` and
 * `headgate.store.cache=unlogged` reports two stores. If `streams.movable.stores` is `cache`, only
 * `counts` is unmovable. Any member's report counts for its group. While no member reports its stores,
 * those without a changelog in the topology description count as reported.
 */

import { parseList } from '../config/group-config.ts';
import { MOVABLE_STORES } from '../config/streams-group-configs.ts';
import { quoteForShell } from '../lib/quote-for-shell.ts';
import { truncateList } from '../lib/truncate-list.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { GroupSettings } from '../model/settings.ts';
import { NO_TASKS, type TasksByRole } from '../model/tasks.ts';
import type { KeyValue } from '../model/topology.ts';
import { isPropertyTag, propertyKey } from './reported-properties.ts';

export const GUARANTEE_TAG = 'headgate.processing.guarantee';
export const STORE_TAG_PREFIX = 'headgate.store.';

const AT_LEAST_ONCE = 'at_least_once';
const EXACTLY_ONCE = 'exactly_once_v2';

/** The sorted names of stores, by kind. Members that disagree can put a name into both lists. */
export type Stores = {
  /** Kafka's persistent stores without a changelog. A move loses their contents. */
  readonly unlogged: readonly string[];
  /** Logged stores that are none of Kafka's. Instances may share their contents. */
  readonly custom: readonly string[];
  /** Some of `unlogged` have a changelog, but the topology description does not show which. */
  readonly isAmbiguous?: true;
};

type Reporter = Pick<Member, 'clientTags'>;
type Reports = Pick<Group, 'reportCounts'>;
type Evidence = Pick<Group, 'reportCounts' | 'unloggedStores'>;
type Movable = Pick<GroupSettings, 'movableStores'>;

const NO_STORES: Stores = { unlogged: [], custom: [] };
const NO_TAGS: readonly KeyValue[] = [];

const cache = new WeakMap<object, Movable & { readonly stores: Stores }>();
const withoutReplicas = new WeakMap<GroupSettings, GroupSettings>();

/** Whether a client tag belongs to the library's report, and not to the application. */
export function isReportTag(tag: KeyValue): boolean {
  return tag.key === GUARANTEE_TAG || tag.key.startsWith(STORE_TAG_PREFIX) || isPropertyTag(tag);
}

/** Whether the member reports its stores. A member that connects through the gateway does not. */
export function reportsStores({ clientTags }: Reporter): boolean {
  return clientTags.some((tag) => tag.key === GUARANTEE_TAG && reportKey(tag) !== undefined);
}

/** Whether any member reports its stores. */
export function hasStoreReports({ reportCounts }: Reports): boolean {
  return reportCounts.has(AT_LEAST_ONCE) || reportCounts.has(EXACTLY_ONCE);
}

/** Whether a member reports exactly-once, and none reports at-least-once. */
export function reportsExactlyOnce({ reportCounts }: Reports): boolean {
  return reportCounts.has(EXACTLY_ONCE) && !reportCounts.has(AT_LEAST_ONCE);
}

/** Whether every member reports exactly-once. A member without the library reports nothing. */
export function isExactlyOnceThroughout({ reportCounts }: Reports, memberCount: number): boolean {
  return reportCounts.get(EXACTLY_ONCE) === memberCount;
}

/** Returns the stores that any member reports, including those that are listed as movable. */
export function reportedStores({ reportCounts }: Reports): Stores {
  const keys = [...reportCounts.keys()].sort(byCodeUnits);
  const namesOf = (kind: keyof Stores): readonly string[] =>
    keys.filter((key) => key.startsWith(`${kind}:`)).map((key) => key.slice(kind.length + 1));
  return { unlogged: namesOf('unlogged'), custom: namesOf('custom') };
}

/** Returns the stores that are not listed as movable. The result is cached for heartbeats. */
export function unmovableStores(group: Evidence, settings: Movable): Stores {
  const { reportCounts, unloggedStores } = group;
  const described = unloggedStores?.length && !hasStoreReports(group) ? unloggedStores : undefined;
  if (described === undefined && reportCounts.size === 0) return NO_STORES;
  const { movableStores } = settings;
  const cached = cache.get(described ?? reportCounts);
  if (cached !== undefined && cached.movableStores === movableStores) return cached.stores;
  const listed = new Set(movableStores);
  const unlisted = (names: readonly string[]) => names.filter((name) => !listed.has(name));
  let stores: Stores;
  if (described === undefined) {
    const { unlogged, custom } = reportedStores(group);
    stores = { unlogged: unlisted(unlogged), custom: unlisted(custom) };
  } else {
    const sets = described.filter(({ names, changelogs }) => unlisted(names).length > changelogs);
    stores = {
      unlogged: [...new Set(sets.flatMap(({ names }) => unlisted(names)))].sort(byCodeUnits),
      custom: [],
      ...(sets.some(({ changelogs }) => changelogs > 0) && { isAmbiguous: true }),
    };
  }
  cache.set(described ?? reportCounts, { ...(movableStores && { movableStores }), stores });
  return stores;
}

/** Whether the group has an unmovable store of either kind, so that it cannot be drained. */
export function hasUnmovableStore(group: Evidence, settings: Movable): boolean {
  const { unlogged, custom } = unmovableStores(group, settings);
  return unlogged.length + custom.length > 0;
}

/** Whether the group has an unmovable store without a changelog, so that its tasks stay on their processes. */
export function hasUnloggedStore(group: Evidence, settings: Movable): boolean {
  return unmovableStores(group, settings).unlogged.length > 0;
}

/** Whether the group has an unmovable custom store, which rules out standbys and warm-ups whatever is set. */
export function forbidsReplicas(group: Evidence, settings: Movable): boolean {
  return unmovableStores(group, settings).custom.length > 0;
}

/**
 * Removes the replicas that an unmovable custom store rules out. A target can still have them if it
 * predates the store's first report, and a restarted member inherits that target.
 */
export function withoutForbiddenReplicas(
  group: Evidence,
  settings: Movable,
  tasks: TasksByRole,
): TasksByRole {
  if (!forbidsReplicas(group, settings)) return tasks;
  return { active: tasks.active, standby: NO_TASKS, warmup: NO_TASKS };
}

/** Returns the settings that decisions use. Equal inputs give the same object, which other caches rely on. */
export function settingsForStores(group: Evidence, settings: GroupSettings): GroupSettings {
  if (!forbidsReplicas(group, settings)) return settings;
  return withoutReplicas.getOrInsertComputed(settings, () => ({
    ...settings,
    numStandbyReplicas: 0,
    numWarmupReplicas: 0,
    drainWarmupsMax: 0,
    // As in any group without standbys, a takeover timeout applies only if it requires none.
    takeoverTimeoutMs: settings.isStandbyOptional ? settings.takeoverTimeoutMs : 0,
  }));
}

export type UnmovableStoresText = {
  /** A clause about the group, without a capital or a full stop. */
  readonly cause: string;
  /** A sentence that ends with `command`, if that helps. It has no full stop, which would be pasted with it. */
  readonly remedy: string;
  /** Lists the stores as movable, together with those that are listed already. */
  readonly command: string;
};

/** Says why a group with these unmovable stores cannot be drained. Undefined if there are none. */
export function describeUnmovableStores(
  groupId: string,
  { unlogged, custom, isAmbiguous }: Stores,
  { movableStores = [] }: Movable,
): UnmovableStoresText | undefined {
  const causes: string[] = [];
  const conditions: string[] = [];
  if (unlogged.length > 0) {
    const [verb, object] = unlogged.length === 1 || isAmbiguous ? ['has', 'it'] : ['have', 'them'];
    const subject = `${isAmbiguous ? 'at least one of ' : ''}${storesText(unlogged)}`;
    causes.push(`${subject} ${verb} no changelog, so a move would lose ${object}`);
    conditions.push('such a store may be lost');
  }
  if (custom.length > 0) {
    const [verb, object] = custom.length === 1 ? ['is', 'it'] : ['are', 'them'];
    causes.push(
      `${storesText(custom)} ${verb} none of Kafka's, so a warm-up would corrupt ${object} if instances share a database`,
    );
    conditions.push('each instance has its own copy of a custom store');
  }
  if (causes.length === 0) return undefined;
  const names = new Set([...movableStores, ...unlogged, ...custom]);
  const setting = quoteForShell(`${MOVABLE_STORES}=${[...names].join(',')}`);
  const command = `headgate groups config ${quoteForShell(groupId)} --set ${setting}`;
  // Kafka validates the name of a store only as a part of its changelog's name.
  const unlistable = unlogged.find((name) => parseList(name)[0] !== name);
  const remedy =
    unlistable === undefined
      ? `If ${conditions.join(' and ')}, allow drains with: ${command}`
      : `${MOVABLE_STORES} cannot hold the name "${unlistable}", so stop without a drain, or rename that store`;
  return { cause: causes.join(', and '), remedy, command };
}

/** Updates `Group.reportCounts` for a member that joins, changes or goes. */
export function updateReportCounts(
  counts: Group['reportCounts'],
  before: Reporter | undefined,
  after: Reporter | undefined,
): Group['reportCounts'] {
  if (before?.clientTags === after?.clientTags) return counts;
  const added = adjustCounts(counts, after?.clientTags ?? NO_TAGS, 1);
  return adjustCounts(added, before?.clientTags ?? NO_TAGS, -1);
}

function adjustCounts(
  counts: Group['reportCounts'],
  tags: readonly KeyValue[],
  delta: 1 | -1,
): Group['reportCounts'] {
  let adjusted = counts;
  for (const tag of tags) {
    const key = reportKey(tag);
    if (key === undefined) continue;
    const count = (adjusted.get(key) ?? 0) + delta;
    adjusted = count === 0 ? adjusted.delete(key) : adjusted.set(key, count);
  }
  return adjusted;
}

/** Returns undefined for any other tag, and for a value that only a later library may send. */
function reportKey(tag: KeyValue): string | undefined {
  const { key, value } = tag;
  if (key === GUARANTEE_TAG)
    return value === AT_LEAST_ONCE || value === EXACTLY_ONCE ? value : undefined;
  const isStore = key.startsWith(STORE_TAG_PREFIX) && (value === 'unlogged' || value === 'custom');
  return isStore ? `${value}:${key.slice(STORE_TAG_PREFIX.length)}` : propertyKey(tag);
}

function storesText(names: readonly string[]): string {
  const quoted = truncateList(names.map((name) => `"${name}"`));
  return `its ${names.length === 1 ? 'store' : 'stores'} ${quoted}`;
}
