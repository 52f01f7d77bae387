/**
 * Protects a store without a changelog in an application that does not report its stores, and for
 * which only the topology description shows one.
 *
 * This concerns only static members. They keep their tasks through a restart, so a drain would lose
 * a store that would otherwise survive. A dynamic member's tasks move when it stops anyway.
 */

import { truncateList } from '../lib/truncate-list.ts';
import type { DescribedStores } from '../model/described-stores.ts';
import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import {
  describeUnmovableStores,
  hasStoreReports,
  type UnmovableStoresText,
} from '../state/reported-stores.ts';

/** A description can have any number of stores. The next refusal names the remaining ones. */
const STORES_PER_COMMAND_MAX = 50;

/** Whether the topology description can prevent a drain in the group. A report overrides it. */
export function dependsOnDescription(group: Group): boolean {
  return group.staticMembers.size > 0 && !hasStoreReports(group);
}

/** Says why the group's static members cannot be drained. Undefined without evidence for that. */
export function describeStaticLoss(
  group: Group,
  stores: DescribedStores | undefined,
  settings: Pick<GroupSettings, 'movableStores'>,
): UnmovableStoresText | undefined {
  if (stores === undefined || stores.topology !== group.topology || !dependsOnDescription(group))
    return undefined;
  const listed = new Set(settings.movableStores);
  const isUnlisted = (name: string): boolean => !listed.has(name);
  const unlogged = stores.unlogged.filter(isUnlisted);
  const candidates = stores.ambiguous.flatMap(({ names, changelogs }) => {
    const unlisted = names.filter(isUnlisted);
    return unlisted.length > changelogs ? unlisted : [];
  });
  const names = [...unlogged, ...candidates].slice(0, STORES_PER_COMMAND_MAX);
  const text = describeUnmovableStores(group.groupId, { unlogged: names, custom: [] }, settings);
  if (text === undefined) return undefined;
  const subjects = [
    ...(unlogged.length === 1 ? [`its store ${quote(unlogged)}`] : []),
    ...(unlogged.length > 1 ? [`its stores ${quote(unlogged)}`] : []),
    ...(candidates.length > 0 ? [`at least one of its stores ${quote(candidates)}`] : []),
  ];
  const cause = `its topology description shows no changelog for ${subjects.join(' and for ')}, which a static member keeps through a restart but loses in a drain`;
  return { ...text, cause };
}

function quote(names: readonly string[]): string {
  return truncateList(names.map((name) => `"${name}"`));
}
