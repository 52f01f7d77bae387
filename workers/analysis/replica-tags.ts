import { at, type InputAndResult } from '../buffer/layout.ts';

/** Compares the rack tags of a task's replicas in a finished assignment. */
export class ReplicaTags {
  readonly #workspace: InputAndResult;

  constructor(workspace: InputAndResult) {
    this.#workspace = workspace;
  }

  /** Whether the member's standby has a tag value that no other replica of the task has. */
  addsTagValue(task: number, member: number): boolean {
    const { tagKeys } = this.#workspace.size;
    for (let tagKey = 0; tagKey < tagKeys; tagKey++)
      if (this.#isNew(task, member, tagKey, member)) return true;
    return false;
  }

  /**
   * Whether moving a standby from the member `former` to `member` improved rack diversity: for some
   * tag key, `member` adds a new value to the task's replicas, whereas `former` would add none.
   */
  improvesDiversity(task: number, member: number, former: number): boolean {
    const { tagKeys } = this.#workspace.size;
    for (let tagKey = 0; tagKey < tagKeys; tagKey++) {
      if (this.#isNew(task, member, tagKey, member) && !this.#isNew(task, former, tagKey, member)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Whether `member` has a value for `tagKey` that no replica of the task has. The standby on the
   * member `excluded` is left out of the comparison.
   */
  #isNew(task: number, member: number, tagKey: number, excluded: number): boolean {
    const { size, active, standby } = this.#workspace;
    const value = this.#valueOf(member, tagKey);
    if (value === -1) return false;
    const owner = at(active, task);
    if (owner !== -1 && this.#valueOf(owner, tagKey) === value) return false;
    for (let slot = task * size.standbysPerTask; slot < (task + 1) * size.standbysPerTask; slot++) {
      const other = at(standby, slot);
      if (other !== -1 && other !== excluded && this.#valueOf(other, tagKey) === value)
        return false;
    }
    return true;
  }

  #valueOf(member: number, tagKey: number): number {
    const { size, processOf, tagValue } = this.#workspace;
    return at(tagValue, at(processOf, member) * size.tagKeys + tagKey);
  }
}
