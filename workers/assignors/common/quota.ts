/**
 * A per-member task limit that divides tasks evenly.
 *
 * The limit starts at ceil(tasks / members) and drops to the floor once `tasks % members` members
 * have reached it. With 10 tasks and 4 members, the first two members to reach 3 tasks keep them,
 * and the limit then becomes 2.
 */
export class Quota {
  /** A member may receive a task while it has fewer than this. It is 0 once all are full. */
  limit = 0;
  /** The share of each member that is not yet full, rounded down. */
  floor: number;
  /** How many more members may reach `floor + 1`. */
  remainder: number;
  #members: number;

  constructor(tasks: number, members: number) {
    this.#members = members;
    this.floor = members > 0 ? Math.floor(tasks / members) : 0;
    this.remainder = members > 0 ? tasks % members : 0;
    this.#updateLimit();
  }

  /** Records that a member has just reached the given task count. */
  recordCount(count: number): void {
    if (count !== this.limit) return;
    this.#members -= 1;
    if (this.remainder > 0) this.remainder -= 1;
    this.#updateLimit();
  }

  /** Deducts a task that went to a member to which the quota does not apply. */
  removeTask(): void {
    if (this.#members === 0) return;
    if (this.remainder > 0) {
      this.remainder -= 1;
    } else {
      this.floor -= 1;
      this.remainder = this.#members - 1;
    }
    this.#updateLimit();
  }

  #updateLimit(): void {
    if (this.#members <= 0) {
      this.floor = 0;
      this.remainder = 0;
    }
    this.limit = this.remainder > 0 ? this.floor + 1 : this.floor;
  }
}

/**
 * Returns the task count that any member can reach without exceeding the quota, regardless of the
 * order in which members receive their tasks. The count is `floor + 1` if all the additional tasks
 * fit the quota together, and otherwise `floor`.
 *
 * @param counted The tasks already counted for each member.
 * @param tentative The additional tasks that each member would receive.
 */
export function guaranteedShare(
  { floor, remainder }: Quota,
  counted: Int32Array,
  tentative: Int32Array,
): number {
  let membersAboveFloor = 0;
  let maxTotal = 0;
  for (let m = 0; m < tentative.length; m++) {
    const additional = tentative[m] as number;
    const total = (counted[m] as number) + additional;
    if (total <= floor || additional === 0) continue;
    membersAboveFloor++;
    if (total > maxTotal) maxTotal = total;
  }
  return membersAboveFloor <= remainder && maxTotal <= floor + 1 ? floor + 1 : floor;
}
