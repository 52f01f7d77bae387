/** Reads from a group's journal what the group waited for after each entry. */

import type { JournalEntry } from '../../actors/ports.ts';
import type { EventOf, Wait } from '../../machines/explain/events.ts';
import { mapInSteps, type Work } from '../lib/time-slicer.ts';
import type { SequencedEntry } from '../store/journal/journal-reader.ts';
import { waitText } from './wait-text.ts';

/** `ended` is the last step of a rebalance, and `idle` is any step outside one. */
export type StepWaits =
  { readonly waits: readonly Wait[]; readonly isSampled: boolean } | 'ended' | 'idle' | 'unknown';

/**
 * Returns the waits after each of these consecutive entries. This release records waits with the start
 * of every rebalance, so an earlier release wrote any rebalance that starts without them.
 *
 * @param incompleteUntilMs The time up to which an entry that changed the waits may be missing.
 */
export function* stepWaits(
  entries: readonly JournalEntry[],
  incompleteUntilMs: number | null,
): Work<StepWaits[]> {
  const result: StepWaits[] = [];
  let waits: StepWaits = 'unknown';
  for (const [index, entry] of entries.entries()) {
    if (hasLostEntries(entries[index - 1], entry)) waits = 'unknown';
    const isComplete = incompleteUntilMs === null || entry.atMs > incompleteUntilMs;
    waits = isComplete ? waitsAfter(entry, waits) : 'unknown';
    result.push(entry.protocol === 'classic' ? 'idle' : waits);
    yield;
  }
  return result;
}

/**
 * Adds the sentences of their waits to consecutive entries.
 *
 * @param latest The group's latest entries, among which may be those just before the first.
 */
export function* withWaits(
  entries: readonly SequencedEntry[],
  latest: readonly SequencedEntry[],
  incompleteUntilMs: number | null,
): Work<(SequencedEntry & { readonly waits: string[] })[]> {
  const earlier = latest.filter(({ sequence }) => sequence < (entries[0]?.sequence ?? 0));
  const steps = yield* stepWaits([...earlier, ...entries], incompleteUntilMs);
  return yield* mapInSteps(entries.entries(), ([index, entry]) => ({
    ...entry,
    waits: waitSentences(steps[earlier.length + index] as StepWaits),
  }));
}

/** A crash of Headgate loses its latest entries without a record, so only the next entry shows the loss. */
function hasLostEntries(previous: JournalEntry | undefined, entry: JournalEntry): boolean {
  if (previous === undefined) return false;
  const { events = [], groupEpoch, state } = entry;
  const bumps = events.filter(({ type }) => type === 'epochBumped').length;
  const transition = events.find((event) => event.type === 'stateChanged');
  return groupEpoch - bumps > previous.groupEpoch || (transition?.from ?? state) !== previous.state;
}

function waitsAfter({ events, state }: JournalEntry, before: StepWaits): StepWaits {
  if (state === 'Empty' || state === 'NotReady' || state === 'Dead') return 'idle';
  if (events === undefined) return 'unknown';
  const changed = events.find((event) => event.type === 'waitsChanged');
  if (changed !== undefined) return applyChange(changed, before);
  const starts = events.some(({ type }) => type === 'rebalanceStarted');
  if (events.some(({ type }) => type === 'rebalanceEnded'))
    return starts || before !== 'unknown' ? 'ended' : 'unknown';
  if (starts) return 'unknown';
  return before === 'ended' ? 'idle' : before;
}

function applyChange(changed: EventOf<'waitsChanged'>, before: StepWaits): StepWaits {
  const earlier = typeof before === 'string' ? [] : before.waits;
  const waits = changed.waits.map((wait) =>
    typeof wait === 'string' ? earlier.find(({ reason }) => reason === wait) : wait,
  );
  const isSampled = changed.isSampled === true;
  return waits.every((wait) => wait !== undefined) ? { waits, isSampled } : 'unknown';
}

/** Returns the sentences with which a step begins, causes first. */
export function waitSentences(step: StepWaits): string[] {
  if (step === 'idle') return [];
  if (step === 'ended') return ['Nothing waits any more.'];
  if (step === 'unknown')
    return ['The waits are unknown: entries are missing, or an earlier release wrote them.'];
  return [
    // A sentence that begins with a member's name keeps its case.
    ...step.waits.map((wait) => `${waitText(wait).replace(/^waiting /, 'Waiting ')}.`),
    ...(step.isSampled ? ['These waits are sampled, so they can lag behind this step.'] : []),
  ];
}
