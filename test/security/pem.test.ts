import { createPrivateKey } from 'node:crypto';
import { expect } from 'chai';
import { readKeyStore, readTrustStore } from '../../src/security/keystore/read-store.ts';
import { createAuthority } from '../support/security/certificates.ts';

describe('PEM stores', () => {
  const authority = createAuthority();
  const { key, cert } = authority.issue('leaf');

  for (const [type, cipher] of [
    ['pkcs8', 'aes-256-cbc'],
    ['sec1', 'aes-128-cbc'],
    ['sec1', 'des-ede3-cbc'],
  ] as const) {
    it(`reads a ${type} key under ${cipher} with any line breaks, and orders its chain`, () => {
      const text =
        authority.cert +
        createPrivateKey(key).export({ type, cipher, format: 'pem', passphrase: 'right' }) +
        cert;
      for (const lineBreak of ['\n', '\r\n', ' ', '', '\\n']) {
        const { chain } = readKeyStore(Buffer.from(text.replaceAll('\n', lineBreak)), 'right');
        expect(chain.map(String)).to.deep.equal([cert, authority.cert]);
      }
      expect(() => readKeyStore(Buffer.from(text))).to.throw('password of the private key');
    });
  }

  it('says what is wrong with a store', () => {
    expect(() => readKeyStore(Buffer.from(cert))).to.throw('0 private keys');
    expect(() => readKeyStore(Buffer.from(key + authority.cert))).to.throw(
      'no certificate matches',
    );
    expect(() => readTrustStore(Buffer.from(key))).to.throw('no certificate');
    expect(() => readTrustStore(Buffer.from(cert + cert.slice(0, 200)))).to.throw('damaged');
  });
});
