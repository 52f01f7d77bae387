import { isDeepStrictEqual } from 'node:util';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { type Entry, type KeyValues, keysUnder } from './key-values.ts';
import { keyOf, prefixes, toJson } from './layout.ts';
import { SerialQueue } from './serial-queue.ts';

/** The resource types that have overrides here. Topic configs are stored with their topic. */
export type OverrideKind = 'broker' | 'group';

/** Kafka's resource type ids, which are part of the stored keys. */
const RESOURCE_TYPES: Readonly<Record<OverrideKind, number>> = { broker: 4, group: 32 };

/** The name follows the prefix and the resource type in a key. */
const NAME_OFFSET = 2;
const NO_OVERRIDES: ReadonlyMap<string, string> = new Map();

/** Unparsed config values by name. */
export type Overrides = ReadonlyMap<string, string>;

/**
 * Stores dynamic config overrides for a broker, for all brokers (the name '') and for groups. A
 * group's overrides exist independently of the group. Reads come from memory and see only durable
 * values.
 */
export class ConfigOverrides {
  readonly #keyValues: KeyValues;
  readonly #changes = new SerialQueue();
  readonly #values: Readonly<Record<OverrideKind, Map<string, Overrides>>> = {
    broker: new Map(),
    group: new Map(),
  };
  readonly #listeners: ((kind: OverrideKind, name: string) => void)[] = [];

  /** Starts without any overrides. */
  constructor(keyValues: KeyValues) {
    this.#keyValues = keyValues;
  }

  /** Loads all stored overrides. Rejects with `StoreError`. */
  static async open(keyValues: KeyValues): Promise<ConfigOverrides> {
    const overrides = new ConfigOverrides(keyValues);
    for (const kind of ['broker', 'group'] as const) {
      const range = keysUnder(keyOf(prefixes.overrides, Buffer.of(RESOURCE_TYPES[kind])));
      const entries: Entry[] = [];
      for await (const chunk of keyValues.scan(range)) entries.push(...chunk);
      overrides.replace(kind, entries);
    }
    return overrides;
  }

  /**
   * Replaces the overrides in memory with entries that are already stored, and reports the changes.
   *
   * @param isCovered selects the resources to remove if they have no entry.
   */
  replace(
    kind: OverrideKind,
    entries: readonly Entry[],
    isCovered = (_name: string) => true,
  ): void {
    const values = this.#values[kind];
    const stored = new Map(entries.map(decodeEntry));
    for (const name of new Set([...[...values.keys()].filter(isCovered), ...stored.keys()])) {
      const updated = stored.get(name);
      if (isDeepStrictEqual(updated, values.get(name))) continue;
      if (updated === undefined) values.delete(name);
      else values.set(name, updated);
      for (const listener of this.#listeners) listener(kind, name);
    }
  }

  /** Returns a resource's overrides. The map is the same object until they change. */
  of(kind: OverrideKind, name: string): Overrides {
    return this.#values[kind].get(name) ?? NO_OVERRIDES;
  }

  /** Returns the sorted names of the resources that have overrides. */
  names(kind: OverrideKind): readonly string[] {
    return [...this.#values[kind].keys()].sort(byCodeUnits);
  }

  /**
   * Applies changes atomically. A null value removes an override, and removing the last one removes
   * the resource. Calls are serialized, so nothing changes between validation and the write.
   *
   * @param options.validate receives the complete updated set and returns an error to reject it.
   * @returns the validation error, if any.
   * @throws `StoreError` if the write fails.
   */
  alter<TError>(
    kind: OverrideKind,
    name: string,
    changes: ReadonlyMap<string, string | null>,
    options: {
      readonly validate: (updated: Overrides) => TError | undefined;
      readonly validateOnly: boolean;
    },
  ): Promise<TError | undefined> {
    return this.#changes.run(async () => {
      const updated = withChanges(this.of(kind, name), changes);
      const error = options.validate(updated);
      if (error !== undefined || options.validateOnly) return error;
      await this.#persist(kind, name, updated);
      for (const listener of this.#listeners) listener(kind, name);
      return undefined;
    });
  }

  /** Registers a listener that is called after a change becomes visible. */
  onChange(listener: (kind: OverrideKind, name: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Calls the listener with the overrides of every group, now and whenever they change. */
  followGroups(listener: (groupId: string, overrides: Overrides) => void): void {
    for (const [groupId, overrides] of this.#values.group) listener(groupId, overrides);
    this.onChange((kind, name) => {
      if (kind === 'group') listener(name, this.of(kind, name));
    });
  }

  async #persist(kind: OverrideKind, name: string, updated: Overrides): Promise<void> {
    const key = keyOf(
      prefixes.overrides,
      Buffer.of(RESOURCE_TYPES[kind]),
      Buffer.from(name, 'utf8'),
    );
    if (updated.size === 0) {
      await this.#keyValues.write([{ type: 'del', key }], { sync: true });
      this.#values[kind].delete(name);
    } else {
      const value = toJson([...updated]);
      await this.#keyValues.write([{ type: 'put', key, value }], { sync: true });
      this.#values[kind].set(name, updated);
    }
  }
}

/** Returns a copy of the overrides with the changes applied. A null value removes an override. */
export function withChanges(
  before: Overrides,
  changes: ReadonlyMap<string, string | null>,
): Overrides {
  const after = new Map(before);
  for (const [name, value] of changes) {
    if (value === null) after.delete(name);
    else after.set(name, value);
  }
  return after;
}

function decodeEntry([key, value]: Entry): [name: string, Overrides] {
  const pairs: [string, string][] = JSON.parse(value.toString('utf8'));
  return [key.toString('utf8', NAME_OFFSET), new Map(pairs)];
}
