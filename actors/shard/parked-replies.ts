import type { HeartbeatResponse } from '../../machines/state/commands.ts';
import type { DeferredHeartbeat } from '../../machines/state/decision.ts';

/** A heartbeat whose answer waits for the run it started (OFF-8). */
export type Deferral = {
  readonly groupId: string;
  readonly heartbeat: DeferredHeartbeat;
  /** More than one when the member asked again meanwhile: all get the same answer. */
  readonly replies: ((response: HeartbeatResponse) => void)[];
};

/** At most one heartbeat per group waits: a group has one run in flight, and only what started it waits for it. */
export class ParkedReplies {
  readonly #byGroup = new Map<string, Deferral>();

  get size(): number {
    return this.#byGroup.size;
  }

  /** A further heartbeat of the member that waits takes over the wait; the older request gets the same answer. */
  park(
    groupId: string,
    held: DeferredHeartbeat,
    reply: (response: HeartbeatResponse) => void,
  ): void {
    const parked = this.#byGroup.get(groupId);
    const waits = parked?.heartbeat.run === held.run ? parked : undefined;
    const replies = [...(waits?.replies ?? []), reply];
    const joined = held.joined || (waits?.heartbeat.joined ?? false);
    const created = held.created || (waits?.heartbeat.created ?? false);
    this.#byGroup.set(groupId, { groupId, heartbeat: { ...held, joined, created }, replies });
  }

  get(groupId: string): Deferral | undefined {
    return this.#byGroup.get(groupId);
  }

  /** The parked heartbeat of this very run, taken out. */
  take(groupId: string, run: number): Deferral | undefined {
    const parked = this.#byGroup.get(groupId);
    if (parked === undefined || parked.heartbeat.run !== run) return undefined;
    this.#byGroup.delete(groupId);
    return parked;
  }

  /** Takes out whatever of this group waits. */
  takeAny(groupId: string): Deferral | undefined {
    const parked = this.#byGroup.get(groupId);
    this.#byGroup.delete(groupId);
    return parked;
  }

  takeAll(): Deferral[] {
    const all = [...this.#byGroup.values()];
    this.#byGroup.clear();
    return all;
  }
}
