import type { GroupEntry } from '../model/group.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import { effectiveTopology, hasPatterns } from './resolve-topology.ts';
import { requiredTopics } from './topology.ts';

/**
 * Marks a group for a metadata refresh if one of its required topics changed or was created. If the
 * group has patterns, a change to any other topic marks it for a new search.
 *
 * @returns The updated transient state, or undefined if nothing changes.
 */
export function topicsChanged(
  entry: GroupEntry,
  names: ReadonlySet<string>,
): GroupTransientState | undefined {
  const { group, transient } = entry;
  const topology = group && effectiveTopology(group, transient);
  if (group?.topology === undefined || topology === undefined) return undefined;
  const required = requiredTopics(topology);
  const refreshDue = transient.refreshDue || required.some((name) => names.has(name));
  const { patterns } = transient;
  const searchDue = patterns.due || (hasPatterns(group.topology) && hasOtherTopic(names, required));
  if (refreshDue === transient.refreshDue && searchDue === patterns.due) return undefined;
  return { ...transient, refreshDue, patterns: { ...patterns, due: searchDue } };
}

function hasOtherTopic(names: ReadonlySet<string>, required: readonly string[]): boolean {
  const known = new Set(required);
  return [...names].some((name) => !known.has(name));
}
