import { expect } from 'chai';
import { authorizationId } from '../../../src/gateway/security/kerberos.ts';
import { wrapToken } from '../../support/fake-kafka/fake-kerberos.ts';
import { fc } from '../../support/fast-check.ts';

describe('authorizationId', () => {
  it('reads the name of a plain Wrap token only', () => {
    const changed = (offset: number, value: number) =>
      wrapToken('a@B').fill(value, offset, offset + 1);
    const tokens = [
      wrapToken('a@B'),
      wrapToken(''),
      changed(0, 0x60),
      changed(2, 2),
      changed(4, 1),
      changed(7, 12),
    ];
    expect(tokens.map(authorizationId)).to.deep.equal(['a@B', ...Array(5).fill(undefined)]);
  });

  it('never reads beyond a damaged token', async () => {
    await fc.assert(
      fc.property(fc.nat(40), fc.uint8Array({ maxLength: 30 }), (length, tail) => {
        const token = Buffer.concat([wrapToken('a@B').subarray(0, length), tail]);
        expect(authorizationId(token)?.length ?? 0).to.be.at.most(Math.max(0, token.length - 20));
      }),
    );
  });
});
