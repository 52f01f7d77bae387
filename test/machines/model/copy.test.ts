import { expect } from 'chai';
import * as copies from '../../../machines/model/copy.ts';
import * as empty from '../../../machines/model/empty.ts';

/** Gives each field a distinct value, so that a field that is copied from another one is noticed. */
function expectSpread<T extends object>(
  copy: (value: T, changes: Partial<T>) => T,
  template: T,
  ...optional: (keyof T)[]
): void {
  for (const keys of [Object.keys(template), [...Object.keys(template), ...optional]]) {
    const value = Object.freeze(Object.fromEntries(keys.map((key) => [key, key]))) as T;
    for (const key of keys) {
      const changes = { [key]: undefined } as Partial<T>;
      expect(copy(value, changes)).to.deep.equal({ ...value, ...changes });
    }
  }
}

describe('copies of group state', () => {
  it('equal an object spread, with and without optional fields', () => {
    expectSpread(copies.copyEntry, empty.emptyGroupEntry('g'));
    expectSpread(copies.copyGroup, empty.newGroup('g'), 'migration');
    expectSpread(copies.copyMember, empty.newMember('m'), 'classic');
    expectSpread(copies.copyTransient, empty.newTransientState(1), 'runFailure');
    expectSpread(copies.copyMemberTransient, empty.INITIAL_MEMBER_TRANSIENT, 'offer');
  });
});
