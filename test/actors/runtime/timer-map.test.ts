import { expect } from 'chai';
import { type TimerKey, TimerMap } from '../../../actors/runtime/timer-map.ts';

describe('TimerMap', () => {
  it('compares keys by value and keeps names, groups and members apart', () => {
    const keys = (): TimerKey[] => [
      'c',
      { groupId: '', memberId: 'c' },
      { groupId: 'ab', memberId: 'c' },
      { groupId: 'a', memberId: 'bc' },
      { groupId: 'a', memberId: 'c' },
    ];
    const map = new TimerMap<number>();
    for (const [index, key] of keys().entries()) map.set(key, index);
    map.delete({ groupId: 'a', memberId: 'bc' });
    expect(keys().map((key) => map.get(key))).to.deep.equal([0, 1, 2, undefined, 4]);
    expect(map.size).to.equal(4);
  });
});
