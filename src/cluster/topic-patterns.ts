import type { PatternsPort, TopicList, TopicsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { PatternSearch } from '../../machines/model/patterns.ts';
import type { PatternOutcome } from '../../workers/regex/pattern-thread.ts';

export type TopicPatternsDependencies = {
  readonly topics: Pick<TopicsPort, 'listAll' | 'ensureKnown'>;
  /** Matches each pattern against whole, newline-separated names. Rejects on transient failure. */
  readonly match: (patterns: readonly string[], names: string) => Promise<PatternOutcome>;
};

/** The cache is cleared when it reaches either of these limits. */
const CACHED_SEARCHES_MAX = 1_000;
const CACHED_MATCHES_MAX = 1_000_000;

/**
 * Resolves source topic patterns to topic names. Members of an application send the same patterns,
 * so results are cached until the topic list changes.
 */
export class TopicPatterns implements PatternsPort {
  readonly #deps: TopicPatternsDependencies;
  /** The version of the topic list to which the following fields belong. */
  #version = -1;
  #names = '';
  readonly #searches = new Map<string, Promise<PatternSearch>>();
  /**
   * The searches that have timed out once. High load can cause a single timeout, so patterns are
   * rejected only if they time out again.
   */
  readonly #timedOutOnce = new Set<string>();
  /** Deduplicates the strings in results, which arrive from the worker thread as copies. */
  #internedNames = new Map<string, string>();
  #cachedMatchCount = 0;

  constructor(deps: TopicPatternsDependencies) {
    this.#deps = deps;
  }

  async search(patterns: readonly string[]): Promise<PatternSearch> {
    try {
      this.#useTopicList(await this.#deps.topics.listAll());
      const result = await this.#cachedSearch(patterns);
      if (result.kind !== 'found') return result;
      const names = result.matches.flatMap(({ topics }) => topics);
      if (await this.#deps.topics.ensureKnown(names)) return result;
      // A topic without metadata would appear to be missing, and the group would lose its tasks.
      return { kind: 'failed', reason: 'Cannot fetch metadata for some matching topics' };
    } catch (cause) {
      return { kind: 'failed', reason: errorMessage(cause) };
    }
  }

  #useTopicList({ version, names }: TopicList): void {
    if (version === this.#version) return;
    this.#version = version;
    this.#names = names.join('\n');
    this.#internedNames = new Map(names.map((name) => [name, name]));
    this.#clearCache();
  }

  #clearCache(): void {
    this.#searches.clear();
    this.#timedOutOnce.clear();
    this.#cachedMatchCount = 0;
  }

  #cachedSearch(patterns: readonly string[]): Promise<PatternSearch> {
    const key = JSON.stringify(patterns);
    const cached = this.#searches.get(key);
    if (cached !== undefined) return cached;
    const cacheSize = this.#searches.size + this.#timedOutOnce.size;
    if (cacheSize >= CACHED_SEARCHES_MAX || this.#cachedMatchCount >= CACHED_MATCHES_MAX) {
      this.#clearCache();
    }
    const version = this.#version;
    const internedNames = this.#internedNames;
    const search = this.#deps.match(patterns, this.#names).then((outcome) => {
      if (outcome.status === 'slow' && !this.#timedOutOnce.has(key)) {
        this.#timedOutOnce.add(key);
        throw new Error('The source topic patterns took too long to match');
      }
      if (outcome.status !== 'matched') return toSearchResult(patterns, outcome, version);
      const matches = outcome.matches.map((topics) =>
        topics.map((name) => internedNames.get(name) ?? name),
      );
      if (version === this.#version) {
        this.#cachedMatchCount += matches.reduce((count, { length }) => count + length, 0);
      }
      return toSearchResult(patterns, { ...outcome, matches }, version);
    });
    this.#searches.set(key, search);
    // Do not cache failures.
    search.catch(() => this.#searches.get(key) === search && this.#searches.delete(key));
    return search;
  }
}

function toSearchResult(
  patterns: readonly string[],
  outcome: PatternOutcome,
  topicsVersion: number,
): PatternSearch {
  switch (outcome.status) {
    case 'matched': {
      const matches = patterns.map((pattern, index) => ({
        pattern,
        topics: outcome.matches[index] ?? [],
      }));
      return { kind: 'found', topicsVersion, matches };
    }
    case 'invalid':
      return {
        kind: 'refused',
        error: 'INVALID_REGULAR_EXPRESSION',
        reason: `source topic pattern ${JSON.stringify(outcome.pattern)} is invalid: ${outcome.reason}`,
      };
    case 'tooMany':
      return {
        kind: 'unusable',
        reason: `pattern ${outcome.pattern} matches ${outcome.count} topics; the maximum is ${outcome.max}`,
      };
    case 'slow':
      return {
        kind: 'refused',
        error: 'INVALID_REGULAR_EXPRESSION',
        reason: 'the source topic patterns take too long to match',
      };
  }
}
