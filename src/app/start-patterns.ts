import type { Log, TopicsPort } from '../../actors/ports.ts';
import { PatternPool } from '../../workers/regex/pattern-pool.ts';
import { TopicPatterns } from '../cluster/topic-patterns.ts';
import type { Config } from '../config/config.ts';
import { systemClock } from '../lib/clock.ts';
import { type Authorizer, allowAll } from '../server/security/authorizer.ts';
import { VisiblePatterns } from '../server/security/visible-patterns.ts';

/** Starts the matching of source topic patterns. `visiblePatterns` exists only if ACLs apply. */
export function startPatterns(
  {
    config,
    topics,
    authorizer,
    log,
  }: { config: Config; topics: TopicsPort; authorizer: Authorizer; log: Log },
  closers: (() => Promise<void>)[],
): { patterns: TopicPatterns; visiblePatterns?: VisiblePatterns | undefined } {
  const patternPool = new PatternPool({ matchesMax: config.patternTopicsMax, log });
  closers.push(() => patternPool.close());
  const patterns = new TopicPatterns({
    topics,
    match: (expressions, names) => patternPool.match(expressions, names),
  });
  if (authorizer === allowAll) return { patterns };
  const visiblePatterns = new VisiblePatterns(patterns, authorizer, systemClock);
  closers.push(async () => visiblePatterns.close());
  return { patterns, visiblePatterns };
}
