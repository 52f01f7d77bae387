import { existsSync } from 'node:fs';
import type { ConfigIssue } from './config-error.ts';
import type { Entry } from './entries.ts';

const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^["'“‘].*["'”’]$/, 'quotes are part of the value'],
  [/(^|=)~/, '"~" is not expanded to the home directory'],
  [/\$[{(A-Z]|%[A-Z_]+%/, 'variables and config providers are not expanded'],
  [/(^|\s)#|\s(!|;|\/\/)/, 'a comment must be on its own line'],
  [/;$/, 'the semicolon is part of the value'],
];

/** Returns hints about shell or YAML syntax in a value, which settings do not support. */
export function syntaxHints({ text, property }: Entry): readonly string[] {
  const hints = HINTS.filter(([pattern]) => pattern.test(text.trim())).map(([, hint]) => hint);
  // Ignore the escapes that Java writes to properties files. Any other backslash is probably a
  // Windows path separator.
  if (property?.raw.replace(/\\[\\u:=#! ]/g, '').includes('\\')) {
    hints.push('a backslash starts an escape sequence, so write "\\\\" or "/" in a path');
  }
  return hints;
}

/**
 * Refuses to create a data directory whose name has such syntax. For example, `$VOLUME/data` would
 * put the store below the working directory, which a container loses. A directory that exists may
 * hold a store, so it gets only the hint.
 */
export function dataDirSyntaxIssues(entry: Entry | undefined): readonly ConfigIssue[] {
  const [hint] = entry === undefined ? [] : syntaxHints(entry);
  if (entry === undefined || hint === undefined || existsSync(entry.text.trim())) return [];
  const reason = `${hint}, so the store would be created in the wrong place. Write the plain path. If this name is intended, create the directory first.`;
  return [{ key: entry.key, location: entry.location, actual: null, reason }];
}
