import { errorMessage } from '../../machines/lib/error-message.ts';
import { loadRe2, type Re2 } from './re2.ts';

export type PatternJob = {
  readonly patterns: readonly string[];
  /** Topic names separated by line feeds. One string is faster to transfer than an array. */
  readonly names: string;
  /** The maximum number of topics that one pattern may match. */
  readonly matchesMax: number;
  /** The running time after which the job stops with the status `slow`. */
  readonly budgetMs: number;
};

export type PatternOutcome =
  /** `matches[i]` lists the topics that match pattern `i`, in input order. */
  | { readonly status: 'matched'; readonly matches: readonly (readonly string[])[] }
  /** The pattern is not valid RE2 syntax, or exceeds a limit. */
  | { readonly status: 'invalid'; readonly pattern: string; readonly reason: string }
  | {
      readonly status: 'tooMany';
      readonly pattern: string;
      readonly count: number;
      readonly max: number;
    }
  | { readonly status: 'slow' };

/** The entry point of the `PatternPool` thread. A pattern must match the entire topic name. */
export default async function matchPatterns(job: PatternJob): Promise<PatternOutcome> {
  return matchWith(await loadRe2(), job);
}

export function matchWith(re2: Re2, job: PatternJob): PatternOutcome {
  const deadlineMs = performance.now() + job.budgetMs;
  const { patterns, matchesMax } = job;
  const names = job.names === '' ? [] : job.names.split('\n');
  const sets: PatternSet[] = [];
  for (const pattern of patterns) {
    try {
      sets.push(compile(re2, [pattern]));
    } catch (cause) {
      const reason = errorMessage(cause);
      return { status: 'invalid', pattern, reason };
    }
    if (performance.now() > deadlineMs) return { status: 'slow' };
  }
  const matches =
    matchTogether(re2, patterns, names, deadlineMs) ?? matchSeparately(sets, names, deadlineMs);
  if (matches === 'slow') return { status: 'slow' };
  const overLimitIndex = matches.findIndex((topics) => topics.length > matchesMax);
  if (overLimitIndex < 0) return { status: 'matched', matches };
  const count = matches[overLimitIndex]?.length ?? 0;
  return { status: 'tooMany', pattern: patterns[overLimitIndex] ?? '', count, max: matchesMax };
}

type PatternSet = InstanceType<Re2['Set']>;

/**
 * Compiles patterns for full matches, using RE2's anchor option. Wrapping a pattern in `^(?:...)$`
 * would be unreliable, because syntax such as an unterminated `\Q` can swallow the anchors.
 */
export function compile(re2: Re2, patterns: readonly string[]): PatternSet {
  // Compile a single pattern on its own first, because a set's errors do not describe the cause.
  if (patterns.length === 1) new re2(patterns[0] ?? '', 'u');
  return new re2.Set(patterns, 'u', { anchor: 'both' });
}

/** Matches all patterns in one pass, or returns undefined if they are too large for one set. */
function matchTogether(
  re2: Re2,
  patterns: readonly string[],
  names: readonly string[],
  deadlineMs: number,
): readonly (readonly string[])[] | 'slow' | undefined {
  let set: PatternSet;
  try {
    set = compile(re2, patterns);
  } catch {
    return undefined;
  }
  const matches = patterns.map((): string[] => []);
  const isDone = forEachUntil(names, deadlineMs, (name) => {
    if (!set.test(name)) return;
    for (const index of set.match(name)) matches[index]?.push(name);
  });
  return isDone ? matches : 'slow';
}

function matchSeparately(
  sets: readonly PatternSet[],
  names: readonly string[],
  deadlineMs: number,
): readonly (readonly string[])[] | 'slow' {
  const matches = sets.map((): string[] => []);
  for (const [index, set] of sets.entries()) {
    const isDone = forEachUntil(names, deadlineMs, (name) => {
      if (set.test(name)) matches[index]?.push(name);
    });
    if (!isDone) return 'slow';
  }
  return matches;
}

/** @returns Whether all names were visited before the deadline. */
function forEachUntil(
  names: readonly string[],
  deadlineMs: number,
  visit: (name: string) => void,
): boolean {
  for (const name of names) {
    if (performance.now() > deadlineMs) return false;
    visit(name);
  }
  return true;
}
