import { expect } from 'chai';
import { ConfigOverrides } from '../../src/store/config-overrides.ts';
import type { KeyValues } from '../../src/store/key-values.ts';
import { StoreError } from '../../src/store/store-error.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { ScriptedKeyValues } from '../support/store/scripted-key-values.ts';

const acceptAll = { validate: () => undefined, validateOnly: false };
const set = (...pairs: [string, string | null][]) => new Map(pairs);

async function readAll(keyValues: KeyValues) {
  const overrides = await ConfigOverrides.open(keyValues);
  return (['broker', 'group'] as const).flatMap((kind) =>
    overrides.names(kind).map((name) => [kind, name, [...overrides.of(kind, name)]]),
  );
}

describe('ConfigOverrides', () => {
  it('persists overrides separately for each resource type and name', async () => {
    const keyValues = new ScriptedKeyValues();
    const overrides = await ConfigOverrides.open(keyValues);
    await overrides.alter('group', '1', set(['a', '1'], ['__proto__', 'x']), acceptAll);
    await overrides.alter('broker', '1', set(['b', '2']), acceptAll);
    await overrides.alter('broker', '', set(['c', '3']), acceptAll);
    expect(await readAll(keyValues)).to.deep.equal([
      ['broker', '', [['c', '3']]],
      ['broker', '1', [['b', '2']]],
      [
        'group',
        '1',
        [
          ['a', '1'],
          ['__proto__', 'x'],
        ],
      ],
    ]);
    expect(keyValues.writes.map(({ sync }) => sync)).to.deep.equal([true, true, true]);
  });

  it('removes a resource when its last override is removed', async () => {
    const keyValues = new ScriptedKeyValues();
    const overrides = await ConfigOverrides.open(keyValues);
    await overrides.alter('group', 'g', set(['a', '1'], ['b', '2']), acceptAll);
    await overrides.alter('group', 'g', set(['a', null]), acceptAll);
    expect(overrides.names('group')).to.deep.equal(['g']);
    await overrides.alter('group', 'g', set(['b', null], ['never set', null]), acceptAll);
    expect(overrides.names('group')).to.deep.equal([]);
    expect([...overrides.of('group', 'g')]).to.deep.equal([]);
    expect(await readAll(keyValues)).to.deep.equal([]);
  });

  it('alter() validates the complete set and stores nothing if it is rejected', async () => {
    const keyValues = new ScriptedKeyValues();
    const overrides = await ConfigOverrides.open(keyValues);
    await overrides.alter('group', 'g', set(['a', '1']), acceptAll);
    const validated: unknown[] = [];
    const error = await overrides.alter('group', 'g', set(['b', '2']), {
      validate: (updated) => {
        validated.push([...updated]);
        return 'too many';
      },
      validateOnly: false,
    });
    expect(error).to.equal('too many');
    expect(validated).to.deep.equal([
      [
        ['a', '1'],
        ['b', '2'],
      ],
    ]);
    expect(await readAll(keyValues)).to.deep.equal([['group', 'g', [['a', '1']]]]);
  });

  it('alter() stores nothing with validateOnly', async () => {
    const keyValues = new ScriptedKeyValues();
    const overrides = await ConfigOverrides.open(keyValues);
    const options = { validate: () => undefined, validateOnly: true };
    expect(await overrides.alter('group', 'g', set(['a', '1']), options)).to.equal(undefined);
    expect(overrides.names('group')).to.deep.equal([]);
    expect(keyValues.writes).to.have.length(0);
  });

  it('alter() serializes concurrent calls', async () => {
    const overrides = await ConfigOverrides.open(new ScriptedKeyValues());
    const sizes: number[] = [];
    await Promise.all(
      ['a', 'b', 'c'].map((name) =>
        overrides.alter('group', 'g', set([name, 'x']), {
          validate: (updated) => {
            sizes.push(updated.size);
            return undefined;
          },
          validateOnly: false,
        }),
      ),
    );
    expect(sizes).to.deep.equal([1, 2, 3]);
  });

  it('neither exposes nor announces a failed write, and accepts later ones', async () => {
    const keyValues = new ScriptedKeyValues();
    const overrides = await ConfigOverrides.open(keyValues);
    const notifications: string[] = [];
    overrides.onChange((kind, name) => {
      notifications.push(`${kind} ${name}: ${[...overrides.of(kind, name)].join(' ')}`);
    });
    keyValues.failNext();
    const failing = rejectionOf(overrides.alter('group', 'g', set(['a', '1']), acceptAll));
    const succeeding = overrides.alter('group', 'h', set(['b', '2']), acceptAll);
    expect(await failing).to.be.instanceOf(StoreError);
    await succeeding;
    expect(overrides.names('group')).to.deep.equal(['h']);
    expect(notifications).to.deep.equal(['group h: b,2']);
  });

  it('of() returns the same map until the resource changes', async () => {
    const overrides = await ConfigOverrides.open(new ScriptedKeyValues());
    await overrides.alter('group', 'g', set(['a', '1']), acceptAll);
    const before = overrides.of('group', 'g');
    await overrides.alter('group', 'h', set(['a', '1']), acceptAll);
    expect(overrides.of('group', 'g')).to.equal(before);
    expect(overrides.of('group', 'none')).to.equal(overrides.of('broker', 'none'));
  });
});
