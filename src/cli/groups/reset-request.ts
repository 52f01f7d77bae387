/** Parses the options of `groups reset-offsets` and `groups delete-offsets`. */

import type { Command } from 'commander';
import { OFFSET_MAX } from '../../client/offsets.ts';
import { partitionKey } from '../../client/partitions.ts';
import { CommandError, EXIT_USAGE } from '../command-io.ts';
import { listOption } from '../flags.ts';
import { DURATION_FORMS, parseDurationMs, parseIsoTime } from '../parse-time.ts';
import { readOffsetsFile, type Warn } from './offsets-file.ts';

export type ScopeFlags = {
  readonly allInputTopics?: true;
  readonly allTopics?: true;
  readonly topic?: readonly string[];
  readonly inputTopic?: readonly string[];
};

export type ResetFlags = ScopeFlags & {
  readonly toEarliest?: true;
  readonly toLatest?: true;
  readonly toCurrent?: true;
  readonly toOffset?: string;
  readonly shiftBy?: string;
  readonly toDatetime?: string;
  readonly byDuration?: string;
  readonly fromFile?: string;
};

/** Without `partitions`, the whole topic is selected. */
export type TopicSelection = { readonly topic: string; readonly partitions?: readonly number[] };

/** The partitions to reset: all source topics, all with a committed offset, or an explicit list. */
export type ResetScope = 'input' | 'committed' | readonly TopicSelection[];

export type ResetTarget =
  | { readonly kind: 'earliest' | 'latest' | 'current' }
  | { readonly kind: 'offset' | 'shift'; readonly value: bigint }
  | { readonly kind: 'time'; readonly timeMs: number }
  | { readonly kind: 'file'; readonly offsets: ReadonlyMap<string, bigint | null> };

export type ResetRequest = { readonly scope: ResetScope; readonly target: ResetTarget };

/** @throws {CommandError} Unless the flags give exactly one valid scope and one valid target. */
export function parseResetRequest(flags: ResetFlags, nowMs: number, warn?: Warn): ResetRequest {
  const { toOffset, shiftBy, toDatetime, byDuration, fromFile } = flags;
  const file = fromFile === undefined ? undefined : readOffsetsFile(fromFile, warn);
  const target = exactlyOne<ResetTarget>({
    '--to-earliest': flags.toEarliest && { kind: 'earliest' },
    '--to-latest': flags.toLatest && { kind: 'latest' },
    '--to-current': flags.toCurrent && { kind: 'current' },
    '--to-offset': toOffset !== undefined && {
      kind: 'offset',
      value: parseInt64('--to-offset', toOffset, 0n),
    },
    '--shift-by': shiftBy !== undefined && {
      kind: 'shift',
      value: parseInt64('--shift-by', shiftBy, -OFFSET_MAX),
    },
    // Times are clamped to 0, because ListOffsets gives negative timestamps special meanings.
    '--to-datetime': toDatetime !== undefined && {
      kind: 'time',
      timeMs: Math.max(0, parseDatetime(toDatetime)),
    },
    '--by-duration': byDuration !== undefined && {
      kind: 'time',
      timeMs: Math.max(0, nowMs - parseDuration(byDuration)),
    },
    '--from-file': file && {
      kind: 'file',
      offsets: new Map(file.map((entry) => [partitionKey(entry), entry.offset])),
    },
  });
  const scope = exactlyOne<ResetScope>({
    ...scopeChoices(flags),
    '--from-file': file?.map(({ topic, partition }) => ({ topic, partitions: [partition] })),
  });
  return { scope, target };
}

export function addScopeOptions(command: Command): Command {
  return command
    .optionsGroup('Partitions (choose one):')
    .option('--all-input-topics', "the source topics of the group's topology")
    .option('--all-topics', 'every partition that has a committed offset')
    .addOption(
      listOption('--topic <topic[:0,1]>', 'a topic or some of its partitions (repeatable)'),
    )
    .addOption(listOption('--input-topic <topic[:0,1]>', 'the same as --topic'));
}

/** @throws {CommandError} Unless the flags give exactly one valid scope. */
export function parseScope(flags: ScopeFlags): ResetScope {
  return exactlyOne<ResetScope>(scopeChoices(flags));
}

function scopeChoices(flags: ScopeFlags): Record<string, ResetScope | false | undefined> {
  const topics = [...(flags.topic ?? []), ...(flags.inputTopic ?? [])];
  return {
    '--all-input-topics': flags.allInputTopics && 'input',
    '--all-topics': flags.allTopics && 'committed',
    '--topic': topics.length > 0 && topics.map(parseTopicSelection),
  };
}

function exactlyOne<T>(choices: Readonly<Record<string, T | false | undefined>>): T {
  const [choice, ...others] = Object.values(choices).filter(Boolean);
  if (choice && others.length === 0) return choice;
  throw usageError(`Specify exactly one of ${Object.keys(choices).join(', ')}`);
}

function parseTopicSelection(text: string): TopicSelection {
  const [, topic, list] = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text) ?? [];
  if (topic === undefined) throw invalid('--topic', text, 'TOPIC or TOPIC:0,1,2');
  return list === undefined ? { topic } : { topic, partitions: list.split(',').map(Number) };
}

function parseInt64(name: string, text: string, min: bigint): bigint {
  if (/^[+-]?\d{1,19}$/.test(text) && BigInt(text) >= min && BigInt(text) <= OFFSET_MAX)
    return BigInt(text);
  throw invalid(name, text, `an integer from ${min} to ${OFFSET_MAX}`);
}

function parseDatetime(text: string): number {
  const timeMs = parseIsoTime(text);
  if (timeMs !== undefined) return timeMs;
  throw invalid(
    '--to-datetime',
    text,
    'a time such as 2026-01-31T08:00:00.000, with an optional zone',
  );
}

function parseDuration(text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== undefined) return durationMs;
  throw invalid('--by-duration', text, DURATION_FORMS);
}

function invalid(name: string, text: string, expected: string): CommandError {
  return usageError(`Invalid ${name} ${JSON.stringify(text)}: expected ${expected}`);
}

function usageError(message: string): CommandError {
  return new CommandError(message, { exitCode: EXIT_USAGE });
}
