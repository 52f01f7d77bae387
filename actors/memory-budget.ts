import type { GroupEntry } from '../machines/model/group.ts';
import type { MemoryView, Requester } from '../machines/model/group-limits.ts';
import { configBytes, growthBytes } from '../machines/model/group-size.ts';
import type { Clock, Log } from './ports.ts';

/** Existing members may exceed the budget by a quarter, so that newcomers cannot starve them. */
const MEMBER_ALLOWANCE = 1.25;
/** How long a group keeps the room that a departed member freed, so that the member can restart. */
export const RESERVATION_MS = 300_000;
/** Observing classic groups is optional, so it must leave most of the budget to streams groups. */
const OBSERVED_SHARE_MAX = 0.25;
const WARNING_INTERVAL_MS = 60_000;
const GROUPS_LOGGED = 5;

type Reservation = { bytes: number; readonly untilMs: number };

/**
 * Tracks the estimated size of all group state in the process, and decides whether it may grow.
 * State that is loaded from the store is always counted and never refused.
 */
export class MemoryBudget implements MemoryView {
  /** `group.state.max.bytes` */
  readonly limitBytes: number;
  /** The number of times that growth was refused. */
  refusals = 0;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #groupBytes = new Map<string, number>();
  readonly #configBytes = new Map<string, number>();
  /** Ordered by expiry. */
  readonly #reservations = new Map<string, Reservation>();
  #usedBytes = 0;
  #observedBytes = 0;
  #nextWarningMs = Number.NEGATIVE_INFINITY;

  constructor(limitBytes: number, clock: Pick<Clock, 'monotonicMs'>, log: Pick<Log, 'warn'>) {
    this.limitBytes = limitBytes;
    this.#clock = clock;
    this.#log = log;
  }

  /** The estimated size of all groups and group configs, including reserved room. */
  usedBytes(): number {
    const nowMs = this.#clock.monotonicMs();
    for (const [groupId, { untilMs }] of this.#reservations) {
      if (untilMs > nowMs) break;
      this.#release(groupId);
    }
    return this.#usedBytes;
  }

  /** Accounts for the replacement of a group's entry. Undefined stands for an absent group. */
  groupChanged(before: GroupEntry | undefined, after: GroupEntry | undefined): void {
    const groupId = (after ?? before)?.groupId;
    const bytes = growthBytes(before, after);
    if (groupId === undefined || bytes === 0) return;
    this.#set(this.#groupBytes, groupId, (this.#groupBytes.get(groupId) ?? 0) + bytes);
    const reservation = this.#reservations.get(groupId);
    if (after?.group === undefined) {
      this.#release(groupId);
    } else if (bytes < 0 && after.group.members.size < (before?.group?.members.size ?? 0)) {
      const untilMs = this.#clock.monotonicMs() + RESERVATION_MS;
      const reservedBytes = (reservation?.bytes ?? 0) - bytes;
      this.#release(groupId);
      this.#reservations.set(groupId, { bytes: reservedBytes, untilMs });
      this.#usedBytes += reservedBytes;
    } else if (bytes > 0 && reservation !== undefined) {
      const takenBytes = Math.min(bytes, reservation.bytes);
      reservation.bytes -= takenBytes;
      this.#usedBytes -= takenBytes;
    }
  }

  configsChanged(groupId: string, overrides: ReadonlyMap<string, string>): void {
    this.#set(this.#configBytes, groupId, configBytes(groupId, overrides));
  }

  /** Accounts for a change in the size of the observed classic groups. Returns false if it does not fit. */
  reserveObserved(bytes: number): boolean {
    const fits =
      this.usedBytes() + bytes <= this.limitBytes &&
      this.#observedBytes + bytes <= OBSERVED_SHARE_MAX * this.limitBytes;
    if (bytes > 0 && !fits) return false;
    this.#observedBytes += bytes;
    this.#usedBytes += bytes;
    return true;
  }

  findRefusal(groupId: string, bytes: number, requester: Requester): string | undefined {
    if (bytes <= 0) return undefined;
    const usedBytes = this.usedBytes();
    const extraBytes = bytes - (this.#reservations.get(groupId)?.bytes ?? 0);
    return this.#findRefusal(groupId, usedBytes, extraBytes, requester);
  }

  /** Like `findRefusal`, for new config overrides. Those of a stored group count as a member's. */
  findConfigRefusal(groupId: string, overrides: ReadonlyMap<string, string>): string | undefined {
    const bytes = configBytes(groupId, overrides) - (this.#configBytes.get(groupId) ?? 0);
    const requester = this.#groupBytes.has(groupId) ? 'member' : 'newcomer';
    return this.#findRefusal(groupId, this.usedBytes(), bytes, requester);
  }

  /** Stored groups are never refused, so a load can exceed the budget. */
  shardLoaded(): void {
    const usedBytes = this.usedBytes();
    if (usedBytes <= this.limitBytes) return;
    this.#warn({}, `The loaded groups take about ${usedBytes} bytes, ${this.#limitText}`);
  }

  get #limitText(): string {
    return `but the limit is ${this.limitBytes} (group.state.max.bytes)`;
  }

  #findRefusal(
    groupId: string,
    usedBytes: number,
    extraBytes: number,
    requester: Requester,
  ): string | undefined {
    const totalBytes = usedBytes + extraBytes;
    const bytesMax = this.limitBytes * (requester === 'member' ? MEMBER_ALLOWANCE : 1);
    if (extraBytes <= 0 || totalBytes <= bytesMax) return undefined;
    this.refusals++;
    const refusal = `The state of all groups would take about ${totalBytes} bytes, ${this.#limitText}`;
    this.#warn({ groupId }, refusal);
    return refusal;
  }

  #warn(fields: { readonly groupId?: string }, text: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextWarningMs) return;
    this.#nextWarningMs = nowMs + WARNING_INTERVAL_MS;
    const largestGroups = [...this.#groupBytes]
      .sort(([, a], [, b]) => b - a)
      .slice(0, GROUPS_LOGGED)
      .map(([id, bytes]) => ({ groupId: id, bytes }));
    this.#log.warn(
      { ...fields, largestGroups },
      `${text}. Raise the heap limit with --max-old-space-size, or delete the groups of retired applications, which discards their offsets.`,
    );
  }

  #set(sizes: Map<string, number>, groupId: string, bytes: number): void {
    this.#usedBytes += bytes - (sizes.get(groupId) ?? 0);
    if (bytes === 0) sizes.delete(groupId);
    else sizes.set(groupId, bytes);
  }

  #release(groupId: string): void {
    this.#usedBytes -= this.#reservations.get(groupId)?.bytes ?? 0;
    this.#reservations.delete(groupId);
  }
}
