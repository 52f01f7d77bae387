/** Checks of ACL fields that are well-formed, but may not match what they appear to. */

import { BlockList, isIPv6 } from 'node:net';
import { isLegalTopicName } from '../../../../machines/topology/topology.ts';
import { TEMPLATE_TOKEN } from '../../../config/own-secrets.ts';
import { isValidUserName } from './users-file.ts';

export type Mistake = {
  /** False if the field can match, although probably not what its author meant. */
  readonly matchesNothing: boolean;
  readonly cause: string;
};

const ATTRIBUTE = String.raw`[\w.-]+=(?! )(?:\\.|[^,+\\])*(?<![^\\] )`;
/** A certificate's subject in the format of a principal, without spaces around the separators. */
const SUBJECT = new RegExp(`^${ATTRIBUTE}(?:[,+]${ATTRIBUTE})*$`, 'su');
const SECOND_PRINCIPAL = /(?<!\\)[,;] *User:/i;
const INVISIBLE = /[\p{C}\p{Default_Ignorable_Code_Point}]/u;
/** Real names such as `$Default`, `Orders$inner` and `caf%C3%A9` do not match. */
const VARIABLE = anyOf(
  /\$(?=[{(]|[A-Z_][A-Z\d_]+\b)|(?<![\p{L}\d])\$(?=[a-z])/u,
  /\{(?=\{)|(?<!\\)<(?=[^<>]*>)|%(?=[A-Z_]{3,}%)/u,
  TEMPLATE_TOKEN,
);
/** List separators and quotation marks that the syntax of a subject does not use. */
const PUNCTUATION = /[|，；、`\p{Pi}\p{Pf}]|'$/u;
/** Adds the other list separators, wildcards, and the start of a quotation, a list or a pattern. */
const UNUSUAL = anyOf(INVISIBLE, VARIABLE, PUNCTUATION, /[,;*]|^['[^]/u);
const UNUSUAL_IN_USER = anyOf(UNUSUAL, /^(?:User|user|USER):/u);
/** A group usually ends its line, so a `#` is probably a comment that lacks its space. */
const UNUSUAL_IN_GROUP = anyOf(UNUSUAL, /#/u);
/** A subject has commas and escaped semicolons, and that of a wildcard certificate has `=*.`. */
const UNUSUAL_IN_SUBJECT = anyOf(
  INVISIBLE,
  VARIABLE,
  PUNCTUATION,
  /(?<!\\);|(?!(?<==)\*\.)\*|(?<==)'/u,
);

const NEVER_A_CLIENT = new BlockList();
NEVER_A_CLIENT.addAddress('0.0.0.0');
NEVER_A_CLIENT.addAddress('255.255.255.255');
NEVER_A_CLIENT.addSubnet('224.0.0.0', 4);
NEVER_A_CLIENT.addAddress('::', 'ipv6');
NEVER_A_CLIENT.addSubnet('ff00::', 8, 'ipv6');

/** @param name What follows `User:`, other than the wildcard. */
export function checkPrincipal(name: string, isQuoted: boolean): Mistake | undefined {
  const canBeUser = name === 'ANONYMOUS' || isValidUserName(name);
  if (SECOND_PRINCIPAL.test(name)) {
    const cause = `"User:${name}" names more than one principal. Write one rule per principal.`;
    return { matchesNothing: !(isQuoted && canBeUser), cause };
  }
  if (SUBJECT.test(name)) return checkFreeName('user', name, isQuoted, UNUSUAL_IN_SUBJECT);
  if (canBeUser) return checkFreeName('user', name, isQuoted, UNUSUAL_IN_USER);
  if (name.includes('='))
    return unmatchable(
      `"${name}" is not a certificate's subject. Write it as in "CN=ops,O=Acme Ltd", without spaces around "," and "=", and with "\\" before a "," or "+" in a value.`,
    );
  const character = /[\s\p{C}]|^#/u.exec(name)?.[0];
  const reason = character === undefined ? 'its length' : describe(character);
  return unmatchable(`"${name}" cannot be a user's name, because of ${reason}.`);
}

export function checkGroup(name: string, isQuoted: boolean): Mistake | undefined {
  return checkFreeName('group', name, isQuoted, UNUSUAL_IN_GROUP);
}

/** Almost any text can name a group or a user, so quotes confirm an unusual one. */
function checkFreeName(
  subject: 'user' | 'group',
  name: string,
  isQuoted: boolean,
  unusual: RegExp,
): Mistake | undefined {
  const found = isQuoted ? undefined : unusual.exec(name)?.[0];
  if (found === undefined) return undefined;
  const part = [...found].length === 1 ? describe(found) : `"${found}"`;
  const cause = `"${name}" is read as the name of one ${subject}, including ${part}. If that is intended, put the field in straight double quotes.`;
  return { matchesNothing: false, cause };
}

export function checkTopic(name: string, isPrefix: boolean): Mistake | undefined {
  // The names "." and ".." are illegal, but a topic's name may begin with them.
  if (isLegalTopicName(name) || (isPrefix && isLegalTopicName(`${name}_`))) return undefined;
  const character = /[^\w.-]/u.exec(name)?.[0];
  return unmatchable(
    character === undefined
      ? `"${name}" cannot be a topic's name, which has at most 249 characters and is not "." or "..".`
      : `"${name}" contains ${describe(character)}, but a topic's name has only letters, digits, ".", "_" and "-". Write one rule per topic.`,
  );
}

/** @param address An IP address, as written. */
export function checkHost(address: string): Mistake | undefined {
  if (isLinkLocal(address) && !address.includes('%'))
    return unmatchable(`the link-local address ${address} needs an interface, as in fe80::1%eth0.`);
  if (NEVER_A_CLIENT.check(address, isIPv6(address) ? 'ipv6' : 'ipv4'))
    return unmatchable(`no client connects from ${address}. Omit the host to match every address.`);
  return undefined;
}

/** A client's address of this kind ends in the name of the interface on which it arrived. */
export function isLinkLocal(address: string): boolean {
  return /^fe[89ab][\da-f]:/i.test(address);
}

function anyOf(...patterns: readonly RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join('|'), 'u');
}

function unmatchable(cause: string): Mistake {
  return { matchesNothing: true, cause };
}

/** Gives the code point of a character that is invisible or could be mistaken for another. */
function describe(character: string): string {
  if (/[!-~]/.test(character)) return `the character ${JSON.stringify(character)}`;
  const code = character.codePointAt(0) ?? 0;
  return `the character U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}
