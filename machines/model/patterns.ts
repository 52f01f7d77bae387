/** State and messages for resolving source topic patterns (regular expressions) to topics. */

import type { Topology } from './topology.ts';

/** The topics that a pattern matches, sorted by name. */
export type PatternMatch = { readonly pattern: string; readonly topics: readonly string[] };

/** The result of matching patterns against all topics in the cluster. */
export type PatternSearch =
  | {
      readonly kind: 'found';
      /** The version of the topic list that was searched. Newer lists have higher versions. */
      readonly topicsVersion: number;
      readonly matches: readonly PatternMatch[];
    }
  /** The patterns are invalid or unsupported. */
  | {
      readonly kind: 'refused';
      readonly error: 'INVALID_REGULAR_EXPRESSION' | 'INVALID_REQUEST';
      readonly reason: string;
    }
  /** The patterns are valid, but their matches cannot be used. */
  | { readonly kind: 'unusable'; readonly reason: string }
  /** The search failed temporarily and should be retried. */
  | { readonly kind: 'failed'; readonly reason: string };

/** A search request. The outcome echoes the incarnation and epoch, to detect stale results. */
export type PatternQuery = {
  readonly incarnation: number;
  readonly topologyEpoch: number;
  readonly patterns: readonly string[];
};

/** The response to a {@link PatternQuery}. */
export type SearchOutcome = {
  readonly incarnation: number;
  readonly topologyEpoch: number;
  readonly search: PatternSearch;
};

/** The latest search result for a topology's patterns. Temporary failures do not replace it. */
export type ResolvedPatterns = {
  readonly topologyEpoch: number;
  readonly topicsVersion: number;
  readonly matches: readonly PatternMatch[];
  /** Why the patterns could not be resolved, or undefined on success. */
  readonly fault: string | undefined;
  /** The topology with the matched topics added as sources, as of the last metadata refresh. */
  readonly topology: Topology;
  /** The name of a topic that the patterns of two subtopologies both match, if there is one. */
  readonly conflict: string | undefined;
};

/** A group's pattern resolution state. It is transient and is rebuilt after a load. */
export type GroupPatterns = {
  /** The previous result stays in effect while a new search is running. */
  readonly resolved: ResolvedPatterns | undefined;
  /** Topics may have been created or deleted since the last search began. */
  readonly due: boolean;
  /** A search is in progress. */
  readonly searching: boolean;
  /** Wall-clock time at which the last search began. */
  readonly searchedAtMs: number | undefined;
  /** The last search failed. */
  readonly failed: boolean;
};

export const NO_PATTERNS: GroupPatterns = {
  resolved: undefined,
  due: false,
  searching: false,
  searchedAtMs: undefined,
  failed: false,
};
