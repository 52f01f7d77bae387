import { createPrivateKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { readKeyStore, readTrustStore } from '../../../src/security/keystore/read-store.ts';
import { KeyStoreError } from '../../../src/security/keystore/store-contents.ts';
import { extended, IS_EXTENDED } from '../../support/extended.ts';
import { fc } from '../../support/fast-check.ts';
import { createAuthority, writeIdentity } from '../../support/security/certificates.ts';
import {
  KEY_PASSWORD,
  runTool,
  STORE_PASSWORD,
  writeStores,
} from '../../support/security/key-stores.ts';

describe('stores written by openssl and keytool', () => {
  const root = createAuthority();
  const intermediate = root.intermediate('Intermediate');
  const leaf = intermediate.issue('leaf', { keyType: 'rsa' });
  let folder: string;
  const read = (name: string) => readFileSync(join(folder, name));
  const exportStore = (options: string) =>
    runTool(folder, `openssl pkcs12 -export -in leaf.crt -inkey leaf.key -out a.p12 ${options}`);

  function expectIdentity(name: string, password?: string, keyPassword?: string): void {
    const { key, chain } = readKeyStore(read(name), password, keyPassword);
    expect(key.equals(createPrivateKey(leaf.key))).to.equal(true);
    expect(chain.map(String)).to.deep.equal([leaf.cert, intermediate.cert]);
  }

  /** A damaged store is rejected, unless the damage leaves the key intact. */
  async function fuzz(name: string, keyPassword?: string): Promise<void> {
    const original = read(name);
    const expected = createPrivateKey(leaf.key);
    const damage = fc.property(
      fc.nat(original.length - 1),
      fc.nat(255),
      fc.boolean(),
      (offset, byte, isCut) => {
        const bytes = Buffer.from(original)
          .fill(byte, offset, offset + 1)
          .subarray(0, isCut ? offset : undefined);
        try {
          return readKeyStore(bytes, undefined, keyPassword).key.equals(expected);
        } catch (error) {
          return error instanceof KeyStoreError;
        }
      },
    );
    await fc.assert(damage, { numRuns: IS_EXTENDED ? 1_000 : 100 });
  }

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    writeIdentity(folder, 'ca', root);
    writeIdentity(folder, 'leaf', { key: leaf.key, cert: leaf.cert + intermediate.cert });
  });
  after(() => rmSync(folder, { recursive: true }));

  for (const options of [
    '-iter 2048',
    '-legacy',
    '-legacy -descert',
    '-macalg sha512',
    '-nomac',
    '-keypbe NONE -certpbe NONE',
  ]) {
    it(`reads PKCS12 written with ${options}, with a non-ASCII or empty password`, async () => {
      for (const password of ['pässwörd€', undefined]) {
        await exportStore(`${options} -passout pass:${password ?? ''}`);
        expectIdentity('a.p12', password);
      }
    });
  }

  it('tells a wrong store password from a wrong key password', async () => {
    await exportStore('-passout pass:right');
    expect(() => expectIdentity('a.p12', 'wrong')).to.throw('the password is wrong');
    expect(() => expectIdentity('a.p12')).to.throw('the password is wrong or missing');
    expect(() => expectIdentity('a.p12', 'right', 'wrong')).to.throw('of the private key');
  });

  it('reads PEM with bag attributes and an encrypted key', async () => {
    await exportStore('-passout pass:right');
    await runTool(
      folder,
      'openssl pkcs12 -in a.p12 -passin pass:right -passout pass:other -out a.pem',
    );
    expectIdentity('a.pem', undefined, 'other');
  });

  it('survives damage to a PKCS12 store', async () => {
    await exportStore('-iter 1 -passout pass:');
    await fuzz('a.p12');
  });

  extended(() => {
    describe('keytool', () => {
      before(() => writeStores(folder, 'leaf'));

      it('reads an RSA key and its chain', () => {
        expectIdentity('key.p12', STORE_PASSWORD);
        expectIdentity('key.jks', STORE_PASSWORD, KEY_PASSWORD);
        expect(() => expectIdentity('key.jks', STORE_PASSWORD)).to.throw('of the private key');
        expect(() => expectIdentity('key.jks', 'wrong')).to.throw('the password is wrong');
      });

      it('reads a JKS trust store without its password', () => {
        expect(readTrustStore(read('trust.jks')).map(String)).to.deep.equal([root.cert]);
      });

      it("reads a generated key in Java 8's PKCS12 format, and rejects a second key", async () => {
        const generate = `keytool -J-Dkeystore.pkcs12.legacy -genkeypair -keyalg EC -dname CN=old -keystore old.p12 -storepass ${STORE_PASSWORD}`;
        const subject = () => readKeyStore(read('old.p12'), STORE_PASSWORD).chain[0]?.subject;
        await runTool(folder, generate);
        expect(subject()).to.equal('CN=old');
        await runTool(folder, `${generate} -alias second`);
        expect(subject).to.throw('2 private keys');
      });

      it('survives damage to a JKS store', () => fuzz('key.jks', KEY_PASSWORD));
    });
  });
});
