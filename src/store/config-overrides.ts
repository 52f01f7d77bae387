import { byCodeUnits } from '../../machines/model/ids.ts';
import { type KeyValues, keysUnder } from './key-values.ts';
import { keyOf, prefixes, toJson } from './layout.ts';
import { SerialQueue } from './serial-queue.ts';

/** The resource types that have overrides here. Topic configs are stored with their topic. */
export type OverrideKind = 'broker' | 'group';

/** Kafka's resource type ids, which are part of the stored keys. */
const RESOURCE_TYPES: Readonly<Record<OverrideKind, number>> = { broker: 4, group: 32 };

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
  readonly #values: Readonly<Record<OverrideKind, Map<string, Overrides>>>;
  readonly #listeners: ((kind: OverrideKind, name: string) => void)[] = [];

  private constructor(
    keyValues: KeyValues,
    values: Readonly<Record<OverrideKind, Map<string, Overrides>>>,
  ) {
    this.#keyValues = keyValues;
    this.#values = values;
  }

  /** Loads all stored overrides. Rejects with `StoreError`. */
  static async open(keyValues: KeyValues): Promise<ConfigOverrides> {
    return new ConfigOverrides(keyValues, {
      broker: await readKind(keyValues, 'broker'),
      group: await readKind(keyValues, 'group'),
    });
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

async function readKind(keyValues: KeyValues, kind: OverrideKind): Promise<Map<string, Overrides>> {
  const prefix = keyOf(prefixes.overrides, Buffer.of(RESOURCE_TYPES[kind]));
  const values = new Map<string, Overrides>();
  for await (const entries of keyValues.scan(keysUnder(prefix))) {
    for (const [key, value] of entries) {
      const pairs: [string, string][] = JSON.parse(value.toString('utf8'));
      values.set(key.toString('utf8', prefix.length), new Map(pairs));
    }
  }
  return values;
}
