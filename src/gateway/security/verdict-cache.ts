import type { Operation, ResourceType, Right } from '../../security/authorize.ts';

/**
 * Whether the upstream cluster allows one operation on one resource, as found by a probe request.
 */
export type Verdict = {
  readonly isAllowed: boolean;
  /** When the probe was sent, in monotonic time. */
  readonly atMs: number;
  /** The generation of the SASL session in which the probe was sent. */
  readonly generation: number;
};

const BYTES_MAX = 1024 * 1024;
/** The estimated size of an entry, excluding the resource name. */
const ENTRY_BYTES = 100;

type ByOperation = { [O in Operation]?: Map<string, Verdict> };

/**
 * The latest verdicts for one client connection. Callers decide whether an entry is recent enough.
 *
 * A handler reads its verdicts some time after they were stored, so `set` never evicts an entry.
 * Instead, `AuthorizationLayer` clears an oversized cache between requests.
 */
export class VerdictCache {
  /** Nested, so that a lookup does not have to build a key. */
  #verdicts: Record<ResourceType, ByOperation> = { GROUP: {}, TOPIC: {}, CLUSTER: {} };
  #bytes = 0;
  /** A member repeats one lookup for every heartbeat. Any change to the cache resets this. */
  #lastLookup: (Right & { readonly verdict: Verdict | undefined }) | undefined;

  get isOversized(): boolean {
    return this.#bytes > BYTES_MAX;
  }

  get(operation: Operation, type: ResourceType, name: string): Verdict | undefined {
    const last = this.#lastLookup;
    if (last?.operation === operation && last.type === type && last.name === name)
      return last.verdict;
    const verdict = this.#verdicts[type][operation]?.get(name);
    this.#lastLookup = { operation, type, name, verdict };
    return verdict;
  }

  set({ operation, type, name }: Right, verdict: Verdict): void {
    const byName = this.#verdicts[type][operation] ?? new Map<string, Verdict>();
    this.#verdicts[type][operation] = byName;
    if (!byName.has(name)) this.#bytes += ENTRY_BYTES + name.length;
    byName.set(name, verdict);
    this.#lastLookup = undefined;
  }

  clear(): void {
    this.#verdicts = { GROUP: {}, TOPIC: {}, CLUSTER: {} };
    this.#bytes = 0;
    this.#lastLookup = undefined;
  }
}
