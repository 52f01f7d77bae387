/**
 * A quota that shrinks: the share of a member is the ceiling of what is left per member left. Whoever reaches it is full and
 * leaves with its share, so exactly the right number of members end at the ceiling and the rest at the floor.
 *
 * Source: assignors 4.
 */
export class Quota {
  /** A member with fewer tasks than this may take one. 0 when there is no member left. */
  limit = 0;
  /** What every member left gets, and how many of them get one more. */
  floor: number;
  remainder: number;
  #members: number;

  constructor(tasks: number, members: number) {
    this.#members = members;
    this.floor = members > 0 ? Math.floor(tasks / members) : 0;
    this.remainder = members > 0 ? tasks % members : 0;
    this.#updateLimit();
  }

  /** Takes note that a member has just come to this many tasks. */
  recordCount(count: number): void {
    if (count !== this.limit) return;
    this.#members -= 1;
    // Who leaves with the ceiling takes one of what is over; who leaves with the floor leaves the others theirs.
    if (this.remainder > 0) this.remainder -= 1;
    this.#updateLimit();
  }

  /** Takes note that one of the tasks went to somebody outside the quota. */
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
 * Returns the task count that every member can reach, whichever member is served first. This is
 * the ceiling if all tentative tasks fit the quota together, and otherwise the floor.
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
