import { expect } from 'chai';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import { fc } from '../../support/fast-check.ts';

/** A small key space makes repeats likely. `Aa` and `BB` have the same hash, forcing collisions. */
const key = fc.oneof(
  fc.array(fc.constantFrom('Aa', 'BB'), { maxLength: 4 }).map((blocks) => blocks.join('')),
  fc.nat({ max: 60 }).map((number) => `k${number}`),
);
const change = fc.record({ key, value: fc.option(fc.nat()) });

function applyChanges(changes: readonly { key: string; value: number | null }[]) {
  const plain = new Map<string, number>();
  let map = PersistentMap.empty<number>();
  for (const change of changes) {
    if (change.value === null) {
      plain.delete(change.key);
      map = map.delete(change.key);
    } else {
      plain.set(change.key, change.value);
      map = map.set(change.key, change.value);
    }
  }
  return { plain, map };
}

function setAll(map: PersistentMap<number>, entries: readonly (readonly [string, number])[]) {
  return map.setAll(
    entries.map(([name]) => name),
    entries.map(([, value]) => value),
  );
}

describe('PersistentMap', () => {
  it('reports exactly the keys that differ between two maps', async () => {
    await fc.assert(
      fc.property(
        fc.array(change, { maxLength: 80 }),
        fc.array(change, { maxLength: 20 }),
        fc.array(change, { maxLength: 80 }),
        fc.boolean(),
        (first, more, other, related) => {
          const before = applyChanges(first);
          const after = applyChanges(related ? [...first, ...more] : other);
          const changes = new Map<string, unknown>();
          before.map.forEachChange(after.map, (changed, oldValue, newValue) => {
            expect(changes.has(changed)).to.equal(false);
            changes.set(changed, { was: oldValue, is: newValue });
          });
          const expected = new Map<string, unknown>();
          for (const name of new Set([...before.plain.keys(), ...after.plain.keys()])) {
            const [oldValue, newValue] = [before.plain.get(name), after.plain.get(name)];
            if (oldValue !== newValue) expected.set(name, { was: oldValue, is: newValue });
          }
          expect(changes).to.deep.equal(expected);
        },
      ),
    );
  });

  it('gives the same result for setAll() as for repeated set()', async () => {
    const entry = fc.tuple(key, fc.nat({ max: 3 }));
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 80 }), fc.array(entry), (before, entries) => {
        const { plain, map } = applyChanges(before);
        const all = setAll(map, entries);
        expect(new Map(all)).to.deep.equal(new Map([...plain, ...entries]));
        expect(all.size).to.equal(new Map([...plain, ...entries]).size);
        const oneByOne = entries.reduce((result, [name, value]) => result.set(name, value), map);
        expect([...all]).to.deep.equal([...oneByOne]);
        expect(setAll(map, [...plain])).to.equal(map);
      }),
    );
  });

  it('behaves like a Map', async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 80 }), key, (changes, other) => {
        const { plain, map } = applyChanges(changes);
        expect(map.size).to.equal(plain.size);
        expect(new Map(map)).to.deep.equal(plain);
        expect(new Set(map.keys())).to.deep.equal(new Set(plain.keys()));
        expect([...map.values()].sort()).to.deep.equal([...plain.values()].sort());
        expect(map.get(other)).to.equal(plain.get(other));
        expect(map.has(other)).to.equal(plain.has(other));
      }),
    );
  });

  it('iterates in an order that is independent of the update history', async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 80 }), (changes) => {
        const { plain, map } = applyChanges(changes);
        expect([...map]).to.deep.equal([...PersistentMap.from([...plain].reverse())]);
      }),
    );
  });

  it('leaves the original unchanged after an update', async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), fc.array(change), (before, after) => {
        const { map } = applyChanges(before);
        const entries = [...map];
        for (const name of after) {
          if (name.value === null) map.delete(name.key);
          else map.set(name.key, name.value);
        }
        expect([...map]).to.deep.equal(entries);
      }),
    );
  });

  it('returns the same instance when nothing changes', () => {
    const map = PersistentMap.from([['a', 1]]);
    expect(map.set('a', 1)).to.equal(map);
    expect(map.delete('b')).to.equal(map);
  });

  it('grows to 20,000 keys and shrinks again', () => {
    const keys = Array.from({ length: 20_000 }, (_, index) => `member-${index}`);
    const map = PersistentMap.from(keys.map((name, index) => [name, index] as const));
    expect(map.size).to.equal(20_000);
    expect(keys.every((name, index) => map.get(name) === index)).to.equal(true);
    const remaining = keys.slice(0, 19_990).reduce((rest, name) => rest.delete(name), map);
    expect([...remaining.keys()].sort()).to.deep.equal(keys.slice(19_990).sort());
  });
});
