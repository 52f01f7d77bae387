/**
 * Identifies a timer by a name, or by the member whose session it measures. The member's ids stay
 * separate, because joining them would copy and hash both strings on every heartbeat.
 */
export type TimerKey = string | { readonly groupId: string; readonly memberId: string };

/** A map whose {@link TimerKey}s are compared by value. */
export class TimerMap<V> {
  /** Timers that have a name are stored under the group id `undefined`. */
  readonly #byGroup = new Map<string | undefined, Map<string, V>>();

  get size(): number {
    return [...this.#byGroup.values()].reduce((sum, { size }) => sum + size, 0);
  }

  get(key: TimerKey): V | undefined {
    return this.#byGroup.get(groupOf(key))?.get(nameOf(key));
  }

  set(key: TimerKey, value: V): void {
    this.#byGroup.getOrInsertComputed(groupOf(key), () => new Map()).set(nameOf(key), value);
  }

  delete(key: TimerKey): void {
    const values = this.#byGroup.get(groupOf(key));
    values?.delete(nameOf(key));
    if (values?.size === 0) this.#byGroup.delete(groupOf(key));
  }

  clear(): void {
    this.#byGroup.clear();
  }
}

function groupOf(key: TimerKey): string | undefined {
  return typeof key === 'string' ? undefined : key.groupId;
}

function nameOf(key: TimerKey): string {
  return typeof key === 'string' ? key : key.memberId;
}
