// Option parsing, help and error reporting for the benchmark programs.

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { CommandError, EXIT_USAGE } from '../../src/cli/command-io.ts';
import { parseDurationMs } from '../../src/cli/parse-time.ts';
import { escapeLine, escapeText } from '../../src/lib/escape.ts';
import { tolerateClosedPipes } from '../../src/lib/tolerate-closed-pipes.ts';

const EXIT_FAILURE = 1;
/** Limits the timing samples that one measurement keeps in memory. */
const MAX_SECONDS = 600;

export type BenchOption<T> = {
  readonly description: string;
  /** Describes the valid values. Undefined for a flag, which takes no value. */
  readonly expected: string | undefined;
  readonly defaultValue: T;
  /** Returns undefined if the text is invalid. */
  readonly parse: (text: string) => T | undefined;
  /** The value is a list, to which each occurrence adds. */
  readonly isRepeatable?: true;
};

type Options = Readonly<Record<string, BenchOption<unknown>>>;

export type OptionValues<O extends Options> = {
  readonly [Name in keyof O]: O[Name]['defaultValue'];
};

export type BenchCommand<Values> =
  | { readonly kind: 'run'; readonly values: Values }
  | { readonly kind: 'help'; readonly text: string };

/** An invalid command line. */
export class UsageError extends CommandError {
  constructor(message: string) {
    super(message, { exitCode: EXIT_USAGE });
  }
}

export const JSON_OPTION = flagOption('print JSON instead of a table');

export function flagOption(description: string): BenchOption<boolean> {
  return { description, expected: undefined, defaultValue: false, parse: () => true };
}

export function secondsOption(defaultValue: number, description: string): BenchOption<number> {
  const parse = (text: string) => {
    const seconds = /^\d+(\.\d+)?$/.test(text)
      ? Number(text)
      : (parseDurationMs(text) ?? Number.NaN) / 1_000;
    return seconds <= MAX_SECONDS ? seconds : undefined;
  };
  return { description, expected: `a number from 0 to ${MAX_SECONDS}`, defaultValue, parse };
}

export function countOption<Default extends number | undefined>(
  defaultValue: Default,
  description: string,
  max: number,
  min = 1,
): BenchOption<number | Default> {
  const parse = (text: string) => parseCount(text, min, max);
  return { description, expected: `an integer from ${min} to ${max}`, defaultValue, parse };
}

export function countListOption<Default extends readonly number[] | undefined>(
  defaultValue: Default,
  description: string,
  max: number,
): BenchOption<readonly number[] | Default> {
  const parse = (text: string) => parseList(text, (item) => parseCount(item, 1, max));
  const expected = `comma-separated integers from 1 to ${max}`;
  return { description, expected, defaultValue, parse };
}

export function choiceListOption(
  choices: readonly string[],
  description: string,
): BenchOption<readonly string[] | undefined> {
  const parse = (text: string) => parseList(text, choiceOption(choices, undefined, '').parse);
  const expected = `any of ${choices.join(',')}`;
  return { description, expected, defaultValue: undefined, parse };
}

export function textListOption(
  description: string,
  expected: string,
): BenchOption<readonly string[] | undefined> {
  const parse = (text: string) => parseList(text, textOption(description, expected).parse);
  return { description, expected, defaultValue: undefined, parse };
}

/** Rejects a value that starts with `--`, which is the next option after a forgotten value. */
export function textOption(description: string, expected: string): BenchOption<string | undefined> {
  const parse = (text: string) => (text === '' || text.startsWith('--') ? undefined : text);
  return { description, expected, defaultValue: undefined, parse };
}

export function pathOption(description: string): BenchOption<string | undefined> {
  const parse = (text: string) =>
    /^[^-]/.test(text) && existsSync(dirname(text)) ? text : undefined;
  return {
    description,
    expected: 'a file in an existing directory',
    defaultValue: undefined,
    parse,
  };
}

export function choiceOption<const Choice extends string, Default extends Choice | undefined>(
  choices: readonly Choice[],
  defaultValue: Default,
  description: string,
): BenchOption<Choice | Default> {
  const parse = (text: string) => choices.find((choice) => choice === text);
  return { description, expected: `one of ${choices.join(', ')}`, defaultValue, parse };
}

/**
 * Runs a benchmark with the arguments of this process, and reports any failure in one line.
 *
 * `--help` prints `notes` below the options.
 *
 * @param name A subcommand of `headgate bench`, an npm script such as `bench:compare`, or a file.
 * @param run May throw the reason of `outputClosed` to end quietly once the reader has gone.
 */
export async function runBench<O extends Options>(
  name: string,
  { options, notes }: { readonly options: O; readonly notes: string },
  run: (values: OptionValues<O>, outputClosed: AbortSignal) => Promise<void>,
): Promise<void> {
  const outputClosed = tolerateClosedPipes();
  try {
    const command = parseCommandLine(name, process.argv.slice(2), options, notes);
    if (command.kind === 'help') process.stdout.write(command.text);
    else await run(command.values, outputClosed);
  } catch (error) {
    if (outputClosed.aborted && error === outputClosed.reason) return;
    // Other errors can quote the output of a process, which has several lines.
    const escapeMessage = error instanceof CommandError ? escapeLine : escapeText;
    console.error(escapeMessage(errorMessage(error)));
    process.exitCode = error instanceof CommandError ? error.exitCode : EXIT_FAILURE;
  }
}

/** @throws {UsageError} If an argument is invalid. */
export function parseCommandLine<O extends Options>(
  name: string,
  args: readonly string[],
  options: O,
  notes = '',
): BenchCommand<OptionValues<O>> {
  const tokens = tokenize(args, options);
  if (tokens.some((token) => token.kind === 'option' && ['help', 'h'].includes(token.name))) {
    return { kind: 'help', text: formatHelp(name, options) + (notes && `\n${notes}`) };
  }
  const values: Record<string, unknown> = {};
  for (const token of tokens) {
    if (token.kind === 'option-terminator') continue;
    if (token.kind === 'positional') throw new UsageError(`Unexpected argument "${token.value}"`);
    const option = Object.hasOwn(options, token.name) ? options[token.name] : undefined;
    if (option === undefined) {
      const flags = Object.keys(options).map((key) => `--${key}`);
      throw new UsageError(`Unknown option ${token.rawName}: expected ${flags.join(', ')}`);
    }
    const isRepeated = option.expected !== undefined && Object.hasOwn(values, token.name);
    if (isRepeated && !option.isRepeatable) {
      throw new UsageError(`Cannot use ${token.rawName} more than once`);
    }
    const value = parseValue(token.rawName, token.value, option);
    values[token.name] = isRepeated ? [values[token.name], value].flat() : value;
  }
  for (const [key, { defaultValue }] of Object.entries(options)) values[key] ??= defaultValue;
  return { kind: 'run', values: values as OptionValues<O> };
}

/** Formats a help section of terms and their descriptions. */
export function formatLegend(heading: string, entries: Readonly<Record<string, string>>): string {
  const width = Math.max(...Object.keys(entries).map((term) => term.length));
  const lines = Object.entries(entries).map(([term, text]) => `  ${term.padEnd(width)}  ${text}\n`);
  return `${heading}\n${lines.join('')}`;
}

function tokenize(args: readonly string[], options: Options) {
  const types = Object.entries(options).map(
    ([name, { expected }]) =>
      [name, { type: expected === undefined ? 'boolean' : 'string' }] as const,
  );
  const { tokens } = parseArgs({
    args: [...args],
    options: Object.fromEntries(types),
    tokens: true,
    strict: false,
  });
  return tokens;
}

function parseValue(flag: string, text: string | undefined, option: BenchOption<unknown>): unknown {
  if (option.expected === undefined && text !== undefined) {
    throw new UsageError(`Option ${flag} takes no value`);
  }
  const value = option.parse(text ?? '');
  if (value === undefined) {
    const digits = text?.replace(/(?<=\d)[,_](?=\d{3}(?!\d))/g, '');
    const isGrouped = digits !== undefined && digits !== text && option.parse(digits) !== undefined;
    const advice = isGrouped ? '. Write numbers without a thousands separator' : '';
    throw new UsageError(
      `Cannot use ${flag} "${text ?? ''}": expected ${option.expected}${advice}`,
    );
  }
  return value;
}

function parseCount(text: string, min: number, max: number): number | undefined {
  const count = /^(0|[1-9]\d*)$/.test(text) ? Number(text) : Number.NaN;
  return count >= min && count <= max ? count : undefined;
}

function parseList<T>(text: string, parseItem: (item: string) => T | undefined): T[] | undefined {
  const items = text.split(',').map(parseItem);
  return items.includes(undefined) ? undefined : (items as T[]);
}

function formatHelp(name: string, options: Options): string {
  const entries = Object.entries(options).map(([key, { description, expected, defaultValue }]) => {
    if (expected === undefined) return [`--${key}`, description];
    const defaultText = defaultValue === undefined ? '' : ` (default: ${defaultValue})`;
    return [`--${key} VALUE`, `${description}: ${expected}${defaultText}`];
  });
  const legend = formatLegend('Options:', Object.fromEntries(entries));
  return `Usage: ${commandOf(name)} [options]\n\n${legend}`;
}

function commandOf(name: string): string {
  if (name.endsWith('.js')) return `node ${name}`;
  return /^(bench:|search$)/.test(name) ? `npm run ${name} --` : `headgate bench ${name}`;
}
