import type { RefinerState, Slices } from '../model/refinement.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { buildSlice, hasSlice } from './assemble.ts';

/**
 * Builds each member's slice (its target assignment adjusted for warm-ups) on first access. Each
 * heartbeat needs only one slice, so the work for a large group is spread over many requests.
 */
export class LazySlices implements Slices {
  readonly #state: RefinerState;
  readonly #cache: Map<string, TasksByRole>;

  /** @param cache Slices from an earlier state that are still valid. */
  constructor(state: RefinerState, cache: Map<string, TasksByRole> = new Map()) {
    this.#state = state;
    this.#cache = cache;
  }

  has(memberId: string): boolean {
    const member = this.#state.index.memberIndexById.get(memberId);
    return member !== undefined && hasSlice(this.#state, member);
  }

  get(memberId: string): TasksByRole | undefined {
    const cached = this.#cache.get(memberId);
    if (cached !== undefined) return cached;
    const member = this.#state.index.memberIndexById.get(memberId);
    const slice = member === undefined ? undefined : buildSlice(this.#state, member);
    if (slice !== undefined) this.#cache.set(memberId, slice);
    return slice;
  }

  *[Symbol.iterator](): IterableIterator<[string, TasksByRole]> {
    for (const { memberId } of this.#state.index.members) {
      const slice = this.get(memberId);
      if (slice !== undefined) yield [memberId, slice];
    }
  }

  /**
   * Returns the slices for a later refiner state with the same members. Cached slices are carried
   * over, except for the members whose indexes are in `affected`.
   */
  with(nextState: RefinerState, affected: Iterable<number>): LazySlices {
    const cache = new Map(this.#cache);
    for (const member of affected) cache.delete(nextState.index.members[member]?.memberId ?? '');
    return new LazySlices(nextState, cache);
  }
}
