/**
 * Replays the journal to find who held some tasks, and when. Each change of a task must fit the one
 * before it, and the last must fit the live group. Where one does not, entries are missing, and the
 * time since the task's previous change is unknown.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { MemberRef } from '../../../machines/explain/events.ts';
import type { Work } from '../../lib/time-slicer.ts';
import type { Survey } from './survey.ts';
import type { Period } from './types.ts';

type OpenSpan = {
  readonly kind: 'active' | 'warmup' | 'unowned' | 'unknown';
  readonly startMs: number;
  /** The holder or, if the task is unowned, its former owner. */
  readonly member?: MemberRef;
  /** The entries that led to the span, the last of which began it. */
  readonly causes: readonly JournalEntry[];
};

export type Span = OpenSpan & Period & { readonly endedBy?: JournalEntry | undefined };

class Ownership {
  readonly spans: Span[] = [];
  /** The latest entry of the current rebalance that planned a move of the task. */
  plan: readonly JournalEntry[] = [];
  /** Undefined before the first change, and null while the topology lacks the task. */
  #current: OpenSpan | null | undefined;
  readonly #warmups = new Map<string, OpenSpan>();
  readonly #sinceMs: number;

  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  add(kind: 'active' | 'warmup', member: MemberRef, entry: JournalEntry): void {
    const span = { kind, member, startMs: entry.atMs, causes: [...this.plan, entry] };
    if (kind === 'warmup') this.#warmups.set(member.memberId, span);
    else {
      this.close(undefined, entry.atMs, entry);
      this.#current = span;
    }
  }

  remove(kind: 'active' | 'warmup', member: MemberRef, entry: JournalEntry): void {
    if (kind === 'warmup') this.closeWarmup(member, entry.atMs);
    else {
      this.close(member, entry.atMs, entry);
      this.#current = { kind: 'unowned', member, startMs: entry.atMs, causes: [entry] };
    }
  }

  /** A completed rebalance leaves a task without an owner only if the topology no longer has it. */
  settle(): void {
    this.plan = [];
    if (this.#current?.kind === 'unowned') this.#current = null;
  }

  /** Ends the current span, at a time at which the task is known to have this owner, or none. */
  close(owner: MemberRef | undefined, endMs: number, endedBy?: JournalEntry): void {
    const span = this.#current ?? (owner && this.#sinceStart('active', owner));
    if (span === undefined) return;
    const expectedId = span.kind === 'active' ? span.member?.memberId : undefined;
    const fits = this.#current !== null && expectedId === owner?.memberId;
    this.spans.push({ ...span, kind: fits ? span.kind : 'unknown', endMs, endedBy });
  }

  closeWarmup(member: MemberRef, endMs: number): void {
    const span = this.#warmups.get(member.memberId) ?? this.#sinceStart('warmup', member);
    this.#warmups.delete(member.memberId);
    this.spans.push({ ...span, endMs });
  }

  #sinceStart(kind: 'active' | 'warmup', member: MemberRef): OpenSpan {
    return { kind, member, startMs: this.#sinceMs, causes: [] };
  }
}

/** Returns the spans of each task, in the order of their ends. */
export function* replayOwnership(
  { entries, holders, sinceMs, nowMs }: Survey,
  tasks: readonly string[],
): Work<Map<string, readonly Span[]>> {
  const rows = new Map(tasks.map((task) => [task, new Ownership(sinceMs)]));
  for (const entry of entries) {
    const lines = entry.lines?.filter(({ kind }) => kind === 'planned');
    for (const { tasks: planned = [] } of entry.report?.moves ?? lines ?? []) {
      for (const row of planned.map((task) => rows.get(task))) if (row) row.plan = [entry];
    }
    for (const event of entry.events ?? []) {
      if (event.type === 'rebalanceEnded' && event.rebalance.outcome === 'completed')
        for (const row of rows.values()) row.settle();
      if (event.type !== 'tasksChanged') continue;
      for (const kind of ['warmup', 'active'] as const) {
        for (const task of event.removed[kind] ?? [])
          rows.get(task)?.remove(kind, event.member, entry);
        for (const task of event.added[kind] ?? []) rows.get(task)?.add(kind, event.member, entry);
      }
    }
    yield;
  }
  for (const [task, row] of rows) {
    for (const { identity, warmup } of holders)
      if (warmup.has(task)) row.closeWarmup(identity, nowMs);
    row.close(holders.find(({ active }) => active.has(task))?.identity, nowMs);
    yield;
  }
  return new Map([...rows].map(([task, { spans }]) => [task, spans]));
}
