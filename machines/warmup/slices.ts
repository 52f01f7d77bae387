import type { RefinerState, Slices } from '../model/refinement.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { buildSlice, hasSlice } from './assemble.ts';

/**
 * Builds each member's slice (its target assignment adjusted for warm-ups) on first access. Each
 * heartbeat needs only one slice, so the work for a large group is spread over many requests.
 */
export class LazySlices implements Slices {
  readonly #state: RefinerState;
  readonly #cache = new Map<string, TasksByRole>();

  constructor(state: RefinerState) {
    this.#state = state;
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
}
