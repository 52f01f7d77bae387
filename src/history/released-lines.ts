/**
 * Reads the journal entries that the releases 0501eca and ee3d0091 wrote, which have no `lines`.
 * This is the only code that matches the journal's sentences. The patterns describe stored data, so
 * they must not follow changes to the current wording.
 */

import type { LineFacts } from '../../machines/model/line-facts.ts';
import { containsWord } from './contains-word.ts';

const PATTERNS: readonly (readonly [LineFacts['kind'], RegExp])[] = [
  ['plannedStandby', /^Target of epoch \d+: standbys? of /],
  ['planned', /^Target of epoch \d+: /],
  ['warmup', /^Warm-ups of epoch /],
  ['assigned', /^Member \S+ was assigned /],
  ['revoked', /^Member \S+ revoked /],
];

/** Returns the kind of a line, or undefined if the line does not name the task. */
export function releasedLineKind(text: string, task: string): LineFacts['kind'] | undefined {
  if (!containsWord(text, task)) return undefined;
  return PATTERNS.find(([, pattern]) => pattern.test(text))?.[0] ?? 'note';
}
