/** Finds the misspelled names in `streams.movable.stores`, for the diagnosis and the command line. */

import { MOVABLE_STORES } from '../../machines/config/streams-group-configs.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import type { Group } from '../../machines/model/group.ts';
import { hasStoreReports, reportedStores } from '../../machines/state/reported-stores.ts';
import { TOPIC_NAME_LENGTH_MAX } from '../cluster/topic-name.ts';
import { nearestName } from '../config/nearest-name.ts';

/** These limit the work of comparing names, which come from clients. */
const SUGGESTIONS_MAX = 3;
const CANDIDATES_MAX = 100;

export type StoreEvidence = Pick<Group, 'groupId' | 'reportCounts'> & {
  readonly changelogs: readonly string[];
  /** All stores of the topology description. Undefined if there is no current one. */
  readonly described: readonly string[] | undefined;
};

/**
 * Returns undefined if every name is known, or if nothing shows the application's stores. Members
 * report only the stores that need a listing, so only a description proves that one does not exist.
 */
export function describeUnknownStores(
  listed: readonly string[],
  evidence: StoreEvidence,
): { readonly text: string; readonly advice: string } | undefined {
  const { groupId, described } = evidence;
  if (described === undefined && !hasStoreReports(evidence)) return undefined;
  const { unlogged, custom } = reportedStores(evidence);
  const known = new Set([...unlogged, ...custom, ...(described ?? [])]);
  const changelogs = new Set(evidence.changelogs);
  const unknown = listed.filter(
    (name) => !known.has(name) && !changelogs.has(`${groupId}-${name}-changelog`),
  );
  if (unknown.length === 0) return undefined;
  const names = truncateList(unknown.map((name) => `"${name}"`));
  const reason =
    described === undefined
      ? 'no member reports a store of that name that prevents drains'
      : 'the application has no store of that name';
  const candidates = [...known].slice(0, CANDIDATES_MAX);
  const questions = unknown.slice(0, SUGGESTIONS_MAX).flatMap((name) => {
    const nearest = name.length > TOPIC_NAME_LENGTH_MAX ? undefined : nearestName(name, candidates);
    return nearest === undefined ? [] : [`Did you mean "${nearest}" instead of "${name}"?`];
  });
  return {
    text: `${MOVABLE_STORES} lists ${names}, but ${reason}`,
    advice: [...questions, 'Correct the list, unless it is meant for another version.'].join(' '),
  };
}
