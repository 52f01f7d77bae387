/**
 * An immutable map with string keys, implemented as a hash array mapped trie (HAMT).
 *
 * Each level of the trie consumes five bits of the key's 32-bit hash. `get`, `set` and `delete`
 * take O(log32 n) time. An update copies only the path to the changed leaf and shares the rest, so
 * a snapshot or rollback of a group needs only a reference to the old map. Comparing two versions
 * with {@link forEachChange} is cheap, because shared subtrees are skipped.
 *
 * Iteration order depends only on the keys, not on the history of updates. It is otherwise
 * arbitrary, so sort any output that users see. Values must not be `undefined`.
 */
export class PersistentMap<V> {
  readonly size: number;
  readonly #root: Node<V> | undefined;

  private constructor(root: Node<V> | undefined, size: number) {
    this.#root = root;
    this.size = size;
  }

  static readonly #empty = new PersistentMap<never>(undefined, 0);

  static empty<V>(): PersistentMap<V> {
    return PersistentMap.#empty as PersistentMap<V>;
  }

  /** If a key is repeated, its last value wins. */
  static from<V>(entries: Iterable<readonly [string, V]>): PersistentMap<V> {
    const keys: string[] = [];
    const values: V[] = [];
    for (const [key, value] of entries) {
      keys.push(key);
      values.push(value);
    }
    return PersistentMap.empty<V>().setAll(keys, values);
  }

  get(key: string): V | undefined {
    return this.#root === undefined ? undefined : find(this.#root, key, hashOf(key), 0);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** Returns this map if the key already has an identical value. */
  set(key: string, value: V): PersistentMap<V> {
    const leaf: Leaf<V> = { kind: 'leaf', hash: hashOf(key), key, value };
    addedKeys = 0;
    const root = insert(this.#root, leaf, 0);
    return root === this.#root ? this : new PersistentMap(root, this.size + addedKeys);
  }

  /**
   * Sets each `keys[i]` to `values[i]`. Equivalent to repeated {@link set} calls, but avoids
   * copying the same branches repeatedly.
   */
  setAll(keys: readonly string[], values: readonly V[]): PersistentMap<V> {
    if (keys.length > BATCH_MAX) {
      const first = this.setAll(keys.slice(0, BATCH_MAX), values);
      return first.setAll(keys.slice(BATCH_MAX), values.slice(BATCH_MAX));
    }
    const leaves = keys.map((key, index): Leaf<V> => {
      return { kind: 'leaf', hash: hashOf(key), key, value: values[index] as V };
    });
    addedKeys = 0;
    const root = insertAll(this.#root, sortInTrieOrder(leaves), 0, leaves.length, 0);
    return root === this.#root ? this : new PersistentMap(root, this.size + addedKeys);
  }

  /** Returns this map if the key is absent. */
  delete(key: string): PersistentMap<V> {
    if (this.#root === undefined || this.get(key) === undefined) return this;
    return new PersistentMap(remove(this.#root, hashOf(key), key, 0), this.size - 1);
  }

  /**
   * Calls `callback`, in arbitrary order, for each key that was added, removed or changed in
   * `after`. If one map derives from the other, the cost is proportional to the number of changes.
   */
  forEachChange(after: PersistentMap<V>, callback: ChangeCallback<V>): void {
    diff(this.#root, after.#root, 0, callback);
  }

  /** Visits every entry. This is faster than the iterators. */
  forEach(callback: (key: string, value: V) => void): void {
    if (this.#root !== undefined) visit(this.#root, ({ key, value }) => callback(key, value));
  }

  entries(): IterableIterator<[string, V]> {
    return walk(this.#root, ({ key, value }) => [key, value]);
  }

  keys(): IterableIterator<string> {
    return walk(this.#root, ({ key }) => key);
  }

  values(): IterableIterator<V> {
    return walk(this.#root, ({ value }) => value);
  }

  [Symbol.iterator](): IterableIterator<[string, V]> {
    return this.entries();
  }
}

/** Receives a key with its old and new values. A value is undefined where the key is absent. */
export type ChangeCallback<V> = (key: string, before: V | undefined, after: V | undefined) => void;

type Leaf<V> = {
  readonly kind: 'leaf';
  readonly hash: number;
  readonly key: string;
  readonly value: V;
};
/** Two or more keys with the same 32-bit hash. */
type Collision<V> = {
  readonly kind: 'collision';
  readonly hash: number;
  readonly leaves: readonly Leaf<V>[];
};
/**
 * A sparse array of up to 32 children. Bit `d` of `bitmap` is set if there is a child for the
 * five-bit hash digit `d`. That child's index is the number of set bits below `d`.
 */
type Branch<V> = {
  readonly kind: 'branch';
  readonly bitmap: number;
  readonly children: readonly Node<V>[];
};
type Node<V> = Leaf<V> | Collision<V> | Branch<V>;

const DIGIT_BITS = 5;
const DIGIT_MASK = 31;
/** Batches smaller than this are inserted one leaf at a time. */
const BULK_MIN = 4;

/** A second return value of `insert`: the number of new keys. Reset it before each update. */
let addedKeys = 0;

/** A heartbeat looks up the same member id in several maps, so the last hash is cached. */
let lastKey = '';
let lastHash = 0;

function hashOf(key: string): number {
  if (key !== lastKey) lastHash = computeHash(key);
  // Keep the latest of two equal strings, so that the next comparison is one of references.
  lastKey = key;
  return lastHash;
}

function computeHash(key: string): number {
  let hash = 0;
  for (let index = 0; index < key.length; index++)
    hash = (Math.imul(hash, 31) + key.charCodeAt(index)) | 0;
  // Mix the bits. The low bits select the first branch, and the loop above (Java's string hash)
  // distributes them poorly.
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x45d9f3b);
  return (hash ^ (hash >>> 16)) | 0;
}

/** Counts the set bits of a 32-bit integer by summing them in parallel. */
function popcount(bits: number): number {
  let count = bits - ((bits >>> 1) & 0x55555555);
  count = (count & 0x33333333) + ((count >>> 2) & 0x33333333);
  return Math.imul((count + (count >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** @param shift The number of hash bits consumed above `root`. */
function find<V>(root: Node<V>, key: string, hash: number, shift: number): V | undefined {
  let node: Node<V> | undefined = root;
  for (let levelShift = shift; node !== undefined; levelShift += DIGIT_BITS) {
    if (node.kind === 'leaf') return node.key === key ? node.value : undefined;
    if (node.kind === 'collision') return node.leaves.find((leaf) => leaf.key === key)?.value;
    const bit = 1 << ((hash >>> levelShift) & DIGIT_MASK);
    if ((node.bitmap & bit) === 0) return undefined;
    node = node.children[popcount(node.bitmap & (bit - 1))];
  }
  return undefined;
}

/** Returns `node` itself if the key already has an identical value. */
function insert<V>(node: Node<V> | undefined, leaf: Leaf<V>, shift: number): Node<V> {
  if (node === undefined) {
    addedKeys++;
    return leaf;
  }
  if (node.kind === 'branch') return insertIntoBranch(node, leaf, shift);
  const existing = node.kind === 'leaf' ? node : node.leaves.find(({ key }) => key === leaf.key);
  if (existing?.key === leaf.key) {
    if (existing.value === leaf.value) return node;
    return node.kind === 'leaf'
      ? leaf
      : newCollision(node.leaves.map((other) => (other === existing ? leaf : other)));
  }
  addedKeys++;
  if (node.hash !== leaf.hash) return split(node, leaf, shift);
  return newCollision([...(node.kind === 'leaf' ? [node] : node.leaves), leaf]);
}

function insertIntoBranch<V>(branch: Branch<V>, leaf: Leaf<V>, shift: number): Branch<V> {
  const { bitmap, children } = branch;
  const bit = 1 << ((leaf.hash >>> shift) & DIGIT_MASK);
  const index = popcount(bitmap & (bit - 1));
  const child = (bitmap & bit) === 0 ? undefined : children[index];
  const newChild = insert(child, leaf, shift + DIGIT_BITS);
  if (newChild === child) return branch;
  return {
    kind: 'branch',
    bitmap: bitmap | bit,
    children:
      child === undefined ? children.toSpliced(index, 0, newChild) : children.with(index, newChild),
  };
}

/** Sorts leaves into traversal order. The sort is stable, so a repeated key's last value wins. */
function sortInTrieOrder<V>(leaves: readonly Leaf<V>[]): Leaf<V>[] {
  const ranks = new Float64Array(leaves.length);
  for (let index = 0; index < leaves.length; index++) {
    ranks[index] = rankOf((leaves[index] as Leaf<V>).hash) * BATCH_MAX + index;
  }
  ranks.sort();
  return leaves.map((_, index) => leaves[(ranks[index] as number) % BATCH_MAX] as Leaf<V>);
}

/**
 * The maximum number of leaves in one sort. `sortInTrieOrder` packs a 32-bit rank and a leaf's
 * index into the 53-bit precision of a double, which leaves 21 bits for the index.
 */
const BATCH_MAX = 2 ** 21;

/**
 * Reverses the hash's five-bit digits, so that numeric order equals traversal order. The last digit
 * has only two bits, hence the multiplication by 4.
 */
function rankOf(hash: number): number {
  let rank = 0;
  let shift = 0;
  for (; shift + DIGIT_BITS <= 32; shift += DIGIT_BITS)
    rank = (rank << DIGIT_BITS) | ((hash >>> shift) & DIGIT_MASK);
  return (rank >>> 0) * 4 + (hash >>> shift);
}

/** Scratch space for the children of the branches that `insertAll` is building. */
const childStack: Node<unknown>[] = [];

/**
 * Inserts the leaves at indexes `from` to `to` (exclusive), which must be in traversal order.
 * Returns `node` itself if nothing changes.
 */
function insertAll<V>(
  node: Node<V> | undefined,
  leaves: readonly Leaf<V>[],
  from: number,
  to: number,
  shift: number,
): Node<V> | undefined {
  const branch = node?.kind === 'branch' ? node : undefined;
  const isTerminal = node !== undefined && branch === undefined;
  const first = leaves[from] as Leaf<V>;
  if (isTerminal || to - from < BULK_MIN || first.hash === leaves[to - 1]?.hash) {
    let tree = node;
    for (let index = from; index < to; index++)
      tree = insert(tree, leaves[index] as Leaf<V>, shift);
    return tree;
  }
  let bitmap = 0;
  let isSame = true;
  let next = from;
  let childIndex = 0;
  const base = childStack.length;
  for (let digit = 0; digit <= DIGIT_MASK; digit++) {
    const bit = 1 << digit;
    const before = ((branch?.bitmap ?? 0) & bit) === 0 ? undefined : branch?.children[childIndex++];
    const start = next;
    while (next < to && (((leaves[next] as Leaf<V>).hash >>> shift) & DIGIT_MASK) === digit) next++;
    const child =
      start === next ? before : insertAll(before, leaves, start, next, shift + DIGIT_BITS);
    isSame &&= child === before;
    if (child === undefined) continue;
    childStack.push(child);
    bitmap |= bit;
  }
  const children = childStack.splice(base) as Node<V>[];
  return isSame ? node : { kind: 'branch', bitmap, children };
}

/** Sorts the leaves by key, so that iteration order is independent of insertion order. */
function newCollision<V>(leaves: Leaf<V>[]): Collision<V> {
  const sorted = leaves.sort((a, b) => (a.key < b.key ? -1 : 1));
  return { kind: 'collision', hash: sorted[0]?.hash ?? 0, leaves: sorted };
}

/** Creates branches down to the first digit at which the two hashes differ. */
function split<V>(node: Leaf<V> | Collision<V>, leaf: Leaf<V>, shift: number): Branch<V> {
  const nodeDigit = (node.hash >>> shift) & DIGIT_MASK;
  const leafDigit = (leaf.hash >>> shift) & DIGIT_MASK;
  if (nodeDigit === leafDigit) {
    return {
      kind: 'branch',
      bitmap: 1 << nodeDigit,
      children: [split(node, leaf, shift + DIGIT_BITS)],
    };
  }
  return {
    kind: 'branch',
    bitmap: (1 << nodeDigit) | (1 << leafDigit),
    children: nodeDigit < leafDigit ? [node, leaf] : [leaf, node],
  };
}

/** Removes a key, which must be present. Returns undefined if the node becomes empty. */
function remove<V>(node: Node<V>, hash: number, key: string, shift: number): Node<V> | undefined {
  if (node.kind === 'leaf') return undefined;
  if (node.kind === 'collision') {
    const rest = node.leaves.filter((leaf) => leaf.key !== key);
    return rest.length === 1 ? rest[0] : { ...node, leaves: rest };
  }
  const bit = 1 << ((hash >>> shift) & DIGIT_MASK);
  const index = popcount(node.bitmap & (bit - 1));
  const child = node.children[index];
  if (child === undefined) return node;
  const newChild = remove(child, hash, key, shift + DIGIT_BITS);
  if (newChild !== undefined) {
    // Collapse a branch with a single leaf, so that the trie's shape depends only on its keys.
    if (node.children.length === 1 && newChild.kind !== 'branch') return newChild;
    return {
      kind: 'branch',
      bitmap: node.bitmap,
      children: node.children.with(index, newChild),
    };
  }
  if (node.children.length === 1) return undefined;
  const children = node.children.toSpliced(index, 1);
  const only = children[0];
  if (children.length === 1 && only !== undefined && only.kind !== 'branch') return only;
  return { kind: 'branch', bitmap: node.bitmap & ~bit, children };
}

/** Keeps its own stack, because nested generators would pass each result through every level. */
function* walk<V, T>(root: Node<V> | undefined, select: (leaf: Leaf<V>) => T): IterableIterator<T> {
  const stack: Node<V>[] = [];
  for (let node = root; node !== undefined; node = stack.pop()) {
    if (node.kind === 'leaf') yield select(node);
    else {
      const children = node.kind === 'branch' ? node.children : node.leaves;
      for (let index = children.length - 1; index >= 0; index--)
        stack.push(children[index] as Node<V>);
    }
  }
}

function diff<V>(
  before: Node<V> | undefined,
  after: Node<V> | undefined,
  shift: number,
  callback: ChangeCallback<V>,
): void {
  if (before === after) return;
  if (before === undefined || after === undefined) {
    if (after !== undefined) visit(after, ({ key, value }) => callback(key, undefined, value));
    else if (before !== undefined)
      visit(before, ({ key, value }) => callback(key, value, undefined));
    return;
  }
  if (before.kind === 'branch' && after.kind === 'branch') {
    diffBranches(before, after, shift, callback);
    return;
  }
  // This is the common case: the value of an existing key changed.
  if (before.kind === 'leaf' && after.kind === 'leaf' && before.key === after.key) {
    if (before.value !== after.value) callback(after.key, before.value, after.value);
    return;
  }
  // At least one side is a leaf or a collision, so there are no shared subtrees to skip.
  visit(after, ({ key, hash, value }) => {
    const previous = find(before, key, hash, shift);
    if (previous !== value) callback(key, previous, value);
  });
  visit(before, ({ key, hash, value }) => {
    if (find(after, key, hash, shift) === undefined) callback(key, value, undefined);
  });
}

function diffBranches<V>(
  before: Branch<V>,
  after: Branch<V>,
  shift: number,
  callback: ChangeCallback<V>,
): void {
  if (before.bitmap === after.bitmap) {
    const oldChildren = before.children;
    const newChildren = after.children;
    for (let index = 0; index < oldChildren.length; index++) {
      if (oldChildren[index] !== newChildren[index])
        diff(oldChildren[index], newChildren[index], shift + DIGIT_BITS, callback);
    }
    return;
  }
  let beforeIndex = 0;
  let afterIndex = 0;
  for (let bits = before.bitmap | after.bitmap; bits !== 0; bits &= bits - 1) {
    const bit = bits & -bits;
    const oldChild = (before.bitmap & bit) === 0 ? undefined : before.children[beforeIndex++];
    const newChild = (after.bitmap & bit) === 0 ? undefined : after.children[afterIndex++];
    if (oldChild !== newChild) diff(oldChild, newChild, shift + DIGIT_BITS, callback);
  }
}

function visit<V>(node: Node<V>, callback: (leaf: Leaf<V>) => void): void {
  if (node.kind === 'leaf') callback(node);
  else if (node.kind === 'collision') for (const leaf of node.leaves) callback(leaf);
  else for (const child of node.children) visit(child, callback);
}
