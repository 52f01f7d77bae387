/** Options and argument parsers that several commands share. */

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { ADDRESS_VARIABLES } from '../config/entries.ts';
import { type HostPort, parseHostPort } from '../lib/host-port.ts';
import type { CommandIo } from './command-io.ts';
import type { AdminEndpoint } from './fetch-admin.ts';
import { parseDurationMs } from './parse-time.ts';

export const DEFAULT_ADMIN: HostPort = { host: '127.0.0.1', port: 10_093 };
/** Limits the timing samples that one measurement of a benchmark keeps in memory. */
const SECONDS_MAX = 600;

/** Creates a repeatable option whose value is the list of its arguments, or undefined if unused. */
export function listOption(flags: string, description: string): RepeatableOption {
  return new RepeatableOption(flags, description).argParser(
    (value: string, previous: readonly string[] = []) => [...previous, value],
  );
}

export function adminOption(): Option {
  return new Option('--admin <host:port>', 'address or URL of the admin API')
    .argParser(parseAdminAddress)
    .default(DEFAULT_ADMIN, `${DEFAULT_ADMIN.host}:${DEFAULT_ADMIN.port}`);
}

export function bootstrapOption(description: string): Option {
  return new Option('--bootstrap-server, --bootstrap <host:port,..>', description).argParser(
    (text: string) => text.replace(/,\s*$/, '').split(',').map(parseAddress),
  );
}

/**
 * Reads `--admin` and `--bootstrap` from environment variables. If either flag is on the command
 * line, both variables are ignored, because they may refer to a different coordinator.
 */
export function applyAddressVariables(
  command: Command,
  environment: CommandIo['environment'],
): void {
  const variables = Object.entries(ADDRESS_VARIABLES);
  if (variables.some(([name]) => command.getOptionValueSource(name) === 'cli')) return;
  for (const [name, variable] of variables) {
    const parse = command.options.find((option) => option.name() === name)?.parseArg;
    const text = environment[variable];
    if (parse === undefined || !text) continue;
    try {
      command.setOptionValueWithSource(name, parse(text, undefined), 'env');
    } catch (error) {
      command.error(`error: ${variable} is invalid. ${errorMessage(error)}`);
    }
  }
}

/** Parses `host:port`, the admin URL that the server prints at startup, or a URL of the console. */
export function parseAdminAddress(text: string): AdminEndpoint {
  const [, scheme = '', address = '', path = ''] =
    /^(\w+:\/\/)?([^/?#]*)([^?#]*)/.exec(text.trim()) ?? [];
  // Another path may be the prefix of a proxy, without which requests would reach another server.
  if (!/^\/?$|^\/console(\/|$)/.test(path))
    throw new InvalidArgumentError('Expected host:port or a URL without a path. Remove the path.');
  if (/^https:/i.test(scheme))
    return { ...parseAddress(/:\d+$/.test(address) ? address : `${address}:443`), tls: {} };
  return parseAddress(/^http:/i.test(scheme) ? address : scheme + address);
}

export function parseAddress(text: string): HostPort {
  const address = parseHostPort(text.trim());
  if (address === undefined) throw new InvalidArgumentError('Expected host:port.');
  return address;
}

/** A subtopology id can be any string, so only the partition suffix is checked. */
export function parseTaskId(text: string): string {
  if (!/^.+_\d+$/s.test(text))
    throw new InvalidArgumentError('Expected SUBTOPOLOGY_PARTITION, such as 0_2.');
  return text;
}

export function parsePositiveInteger(text: string): number {
  const number = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (number === 0) throw new InvalidArgumentError('Expected an integer from 1 to 999999999.');
  return number;
}

/**
 * Creates a parser for integers from 0 to `max`. It returns a string to keep int64 values exact.
 */
export function boundedIntegerParser(max: number | bigint): (text: string) => string {
  return (text) => {
    if (/^\d{1,19}$/.test(text) && BigInt(text) <= max) return text;
    throw new InvalidArgumentError(`Expected an integer from 0 to ${max}.`);
  };
}

/** Creates a parser for integers. It rejects a leading zero, so that `1,050` is not a valid list. */
export function integerParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^(0|[1-9]\d*)$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    const isGrouped = /(^0|[,_]\d)\d\d$/.test(text);
    const advice = isGrouped ? ' Write numbers without a thousands separator.' : '';
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.${advice}`);
  };
}

/** Creates a parser for comma-separated values. */
export function listParser<T>(parseItem: (text: string) => T): (text: string) => readonly T[] {
  return (text) => text.split(',').map((item) => parseItem(item));
}

export function oneOf<Choice extends string>(choices: readonly Choice[]): (text: string) => Choice {
  return (text) => {
    const choice = choices.find((each) => each === text);
    if (choice === undefined)
      throw new InvalidArgumentError(`Expected one of ${choices.join(', ')}.`);
    return choice;
  };
}

/** Parses the length of a measurement: a number of seconds, or a duration such as `1m30s`. */
export function parseSeconds(text: string): number {
  const seconds = /^\d+(\.\d+)?$/.test(text)
    ? Number(text)
    : (parseDurationMs(text) ?? Number.NaN) / 1_000;
  if (seconds <= SECONDS_MAX) return seconds;
  throw new InvalidArgumentError(`Expected a number from 0 to ${SECONDS_MAX}.`);
}

/** Checks the directory of a file that is written at the end of a long run. */
export function parseOutputFile(text: string): string {
  if (text !== '' && existsSync(dirname(text))) return text;
  throw new InvalidArgumentError('Expected a file in an existing directory.');
}

/** Marks an option as exempt from {@link rejectDuplicateOptions}. */
export class RepeatableOption extends Option {}

/**
 * Makes a command and its subcommands reject a single-valued option that is given twice. By
 * default, Commander silently keeps the last value.
 */
export function rejectDuplicateOptions(command: Command): void {
  for (const option of command.options) {
    const takesValue = option.required || option.optional;
    if (!takesValue || option instanceof RepeatableOption) continue;
    let isGiven = false;
    command.on(`option:${option.name()}`, () => {
      if (isGiven) command.error(`error: option '${option.flags}' may be given only once`);
      isGiven = true;
    });
  }
  for (const subcommand of command.commands) rejectDuplicateOptions(subcommand);
}

/**
 * Makes a command and its subcommands reject an option that stands in place of a `<file>` or
 * `<directory>`, which Commander would take for the name. Only `<file|->` accepts `-`.
 */
export function requireFileNames(command: Command): void {
  for (const option of command.options) {
    const [, kind, orStream] = /<(file|directory)(\|-)?>/.exec(option.flags) ?? [];
    if (kind === undefined) continue;
    command.on(`option:${option.name()}`, (value: string) => {
      const isMissing = value === '-' ? orStream === undefined : /^(--|-h$)/.test(value);
      if (!isMissing) return;
      command.error(
        `error: ${option.long} needs a ${kind} name. Write a name that starts with "-" as ./NAME.`,
      );
    });
  }
  for (const subcommand of command.commands) requireFileNames(subcommand);
}
