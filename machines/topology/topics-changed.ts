import type { GroupEntry } from '../model/group.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import { effectiveTopology, hasPatterns } from './resolve-topology.ts';
import { requiredTopics } from './topology.ts';

/**
 * Marks a group to look at its topics again when one of them changed; they count by name, also before they exist
 * (TOP-12, H-4). A group with patterns is to search anew when any other topic changed: it may be one that was made or
 * deleted.
 *
 * @returns the transient state with the marks; undefined when there is nothing to mark.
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
  const searchDue = patterns.due || (hasPatterns(group.topology) && hasOther(names, required));
  if (refreshDue === transient.refreshDue && searchDue === patterns.due) return undefined;
  return { ...transient, refreshDue, patterns: { ...patterns, due: searchDue } };
}

function hasOther(names: ReadonlySet<string>, required: readonly string[]): boolean {
  const known = new Set(required);
  return [...names].some((name) => !known.has(name));
}
