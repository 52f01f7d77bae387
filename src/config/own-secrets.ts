/**
 * Checks the secrets that Headgate itself verifies. Any text works as such a secret, so a mistake
 * fails nowhere and leaves a value that can be guessed. A wrong upstream password needs no check,
 * because the broker rejects it.
 */

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type SettingName, settingsByName } from './definitions.ts';

const REMEDY = 'Generate a secret with "openssl rand -hex 32".';

const OWN_SECRETS: ReadonlySet<SettingName> = new Set([
  'admin.token',
  'admin.previous.token',
  'admin.read.token',
  'ha.peer.secret',
  'ha.peer.previous.secret',
]);

/** Hexadecimal or padded Base64 text, which may begin with a slash. */
const GENERATED = /^([\da-f]{32,}|[a-z\d+/]+==?)$/i;

/** A whole value that a template engine, a shell or the reader of a manual should have replaced. */
export const TEMPLATE_TOKEN = /^(%\w+%|#?\{.*\}#?|<.*>|`.*`|__[A-Z_]+__|@+[\w.-]+@+)$/;

/** What shells, config providers, Kubernetes, template engines and secret managers replace. */
const REFERENCES = [
  /^\\?\$+[{(]/,
  /\$\{[\w.-]+(:[^}]*)?\}|\$\([A-Z_]+\)|[-_]\$[A-Z_]{3,}$/,
  /^\\?\$+[A-Za-z_][\w$:./-]*$/,
  TEMPLATE_TOKEN,
  /^(env|file|dir|directory|vault|arn):|^[a-z][a-z\d+]*:\/\/|^@Microsoft\.KeyVault\(/,
];

const ROOTED_PATH = /^@?(~|\.\.?|[A-Za-z]:)?[/\\][\w .~:@/\\-]*$/;
const RELATIVE_PATH = /^[a-z\d_.-]+(\/[a-z\d_.-]+)+$/;

/**
 * Returns why a value cannot be one of Headgate's own secrets, without quoting it.
 *
 * @param text The value after its references have been expanded.
 * @param file The properties file that has the setting, if any.
 */
export function ownSecretProblem(
  name: SettingName,
  text: string,
  file: string | undefined,
): string | undefined {
  if (!OWN_SECRETS.has(name) || text === '') return undefined;
  const mistake = GENERATED.test(text) ? undefined : findMistake(text, file);
  if (mistake !== undefined) return `${mistake} ${REMEDY}`;
  const { parse, allowed } = settingsByName[name];
  return parse(text) === undefined ? `expected ${allowed}. ${REMEDY}` : undefined;
}

function findMistake(text: string, file: string | undefined): string | undefined {
  // Quotes and a trailing comment are part of a property's value, and must not hide the mistake.
  const value = text
    .replace(/\s#.*/s, '')
    .trim()
    .replace(/^["'“‘](.*)["'”’]$/, '$1');
  if (REFERENCES.some((pattern) => pattern.test(value)))
    return `the value looks like a reference that was not expanded, and would itself be the secret. Write \${env:NAME}, \${file:PATH:KEY} or \${directory:PATH:FILE}.`;
  const namesFile = value !== '' && existsSync(resolve(dirname(file ?? '.'), value));
  if (namesFile || looksLikePath(value))
    return `the value looks like a file's path, which would itself be the secret. To read the file, write \${directory:PATH:FILE}.`;
  return undefined;
}

/** A path is recognized without its file, which may be missing or hidden from this process. */
function looksLikePath(value: string): boolean {
  // Base64 without padding can begin with a slash too, but about 40% of its characters are capitals.
  const isBase64 = /^[a-z\d/]+$/i.test(value) && value.replace(/[^A-Z]/g, '').length >= 4;
  return !isBase64 && (ROOTED_PATH.test(value) || RELATIVE_PATH.test(value));
}
