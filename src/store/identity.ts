import type { Entry, KeyValues } from './key-values.ts';
import { keyOf, prefixes, toJson } from './layout.ts';
import { StoreError } from './store-error.ts';
import { generateUuid, type RandomBytes } from './uuid.ts';

/** The deployment mode that a store was created for. */
export type Mode = 'standalone' | 'gateway';

/** The identity of this node, which persists across restarts. */
export type Identity = {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly mode: Mode;
};

/** The identity as stored in JSON. `upstream` is the id of the cluster that a gateway serves. */
type IdentityRecord = Partial<Identity & { readonly upstream: string; readonly storeId: string }>;

const DEFAULT_NODE_ID = 1;

/**
 * Loads the node's identity, creating it on first use. A configured cluster id or node id replaces
 * the stored one. The mode cannot change, because it determines whether topics and offsets are
 * stored locally or upstream.
 *
 * @param options.dataDir names the store in error messages.
 * @throws `StoreError` with fault `wrongMode`, without writing anything.
 */
export async function loadIdentity(
  keyValues: KeyValues,
  options: {
    readonly random: RandomBytes;
    readonly mode: Mode;
    readonly dataDir: string;
    readonly clusterId?: string | undefined;
    readonly nodeId?: number | undefined;
  },
): Promise<Identity> {
  const { mode, dataDir } = options;
  // An older store has no mode and adopts the one that it is opened in.
  const previous = await readIdentityRecord(keyValues);
  if (previous.mode !== undefined && previous.mode !== mode) {
    const reason = `it was created in ${previous.mode} mode, but Headgate is running in ${mode} mode`;
    const text = `Cannot open the store in ${dataDir}: ${reason}. Use a different --data-dir.`;
    throw new StoreError('wrongMode', text);
  }
  const identity = {
    clusterId: options.clusterId ?? previous.clusterId ?? generateUuid(options.random),
    nodeId: options.nodeId ?? previous.nodeId ?? DEFAULT_NODE_ID,
    mode,
  };
  const hasChanged = (Object.keys(identity) as (keyof Identity)[]).some(
    (name) => identity[name] !== previous[name],
  );
  if (hasChanged) await writeRecord(keyValues, { ...previous, ...identity });
  return identity;
}

/**
 * Binds a gateway's store to the upstream cluster that holds its groups' topics and offsets.
 *
 * @throws `StoreError` with fault `wrongCluster` if the store is bound to another cluster.
 */
export async function bindToCluster(
  keyValues: KeyValues,
  { clusterId, dataDir }: { readonly clusterId: string; readonly dataDir: string },
): Promise<void> {
  const previous = await readIdentityRecord(keyValues);
  if (previous.upstream === clusterId) return;
  if (previous.upstream !== undefined) {
    const reason = `it belongs to cluster ${previous.upstream}, but the upstream cluster is ${clusterId}`;
    const text = `Cannot use the store in ${dataDir}: ${reason}. Use a different --data-dir.`;
    throw new StoreError('wrongCluster', text);
  }
  await writeRecord(keyValues, { ...previous, upstream: clusterId });
}

/** Loads the store's random id, creating it on first use. Backups and copies share it. */
export async function loadStoreId(keyValues: KeyValues, random: RandomBytes): Promise<string> {
  const previous = await readIdentityRecord(keyValues);
  if (previous.storeId !== undefined) return previous.storeId;
  const storeId = generateUuid(random);
  await writeRecord(keyValues, { ...previous, storeId });
  return storeId;
}

/** Returns the identity entry for a new store that continues a gateway's existing one. */
export function encodeGatewayIdentity(ids: {
  readonly upstream: string;
  readonly storeId: string;
}): Entry {
  const record: IdentityRecord = { mode: 'gateway', ...ids };
  return [keyOf(prefixes.identity), toJson(record)];
}

export async function readIdentityRecord(keyValues: KeyValues): Promise<IdentityRecord> {
  const stored = await keyValues.get(keyOf(prefixes.identity));
  return stored === undefined ? {} : JSON.parse(stored.toString('utf8'));
}

function writeRecord(keyValues: KeyValues, record: IdentityRecord): Promise<void> {
  const key = keyOf(prefixes.identity);
  return keyValues.write([{ type: 'put', key, value: toJson(record) }], { sync: true });
}
