import { expect } from 'chai';
import { nameMembers, withNames } from '../../src/history/member-names.ts';

const IDS = ['jPSVJNdnMVVzp9OxeqT-TQ', 'l4pfA_Y0fc2P81SmCA0Yzg', 'alpha'] as const;
const THREAD = '3f2a9c1b-7d4e-4b1a-9c55-0e8f6a2d1b77-StreamThread-12-consumer';

function namesOf(...clientIds: string[]): string[] {
  const members = clientIds.map((clientId, i) => ({
    memberId: IDS[i] ?? '',
    instanceId: null,
    clientId,
  }));
  return nameMembers(members).map(({ name }) => name);
}

describe('member names', () => {
  it('shortens a Streams client id, and otherwise uses a member id', () => {
    expect(namesOf(`orders-${THREAD}`, '', 'app')).to.deep.equal([
      'orders-3f2a9c1b-t12',
      IDS[1],
      'alpha',
    ]);
  });

  it('keeps the process and thread of a long name', () => {
    expect(namesOf(`${'a'.repeat(200)}-${THREAD}`)[0]).to.match(/^a{16}…a{12}-3f2a9c1b-t12$/);
  });

  it('tells members with the same client id apart', () => {
    expect(namesOf('app', 'app')).to.deep.equal(['app#jPSVJN', 'app#l4pfA_']);
  });

  it('replaces only whole generated ids, and inserts names literally', () => {
    const names = [
      { memberId: IDS[0], name: '$&' },
      { memberId: '1', name: 'pod' },
    ];
    expect(withNames(`${IDS[0]}: epoch 1, ${IDS[0]}x`, names)).to.equal(`$&: epoch 1, ${IDS[0]}x`);
  });
});
