import { expect } from 'chai';
import { clientProof, deriveScramKeys } from '../../../../src/security/scram.ts';
import { UsersBackend } from '../../../../src/server/security/standalone/users-backend.ts';
import {
  createUserLine,
  parseUsers,
} from '../../../../src/server/security/standalone/users-file.ts';
import { fc } from '../../../support/fast-check.ts';
import { incoming } from '../../../support/server/incoming.ts';

const MECHANISM = 'SCRAM-SHA-256';
const USER = 'ä=b,c';
const ESCAPED = 'ä=3Db=2Cc';
const PASSWORD = ' pä ss ';

describe('UsersBackend', () => {
  let line: string;
  let backend: UsersBackend;

  before(async () => {
    line = await createUserLine(USER, PASSWORD);
    backend = new UsersBackend(() => parseUsers(line), 0);
  });

  async function begin(mechanism: string) {
    const { exchange } = await backend.handshake(mechanism);
    return async (text: string) => exchange?.step(Buffer.from(text), incoming(1));
  }

  async function scram(name: string, password: string, edit = (final: string) => final) {
    const step = await begin(MECHANISM);
    const bare = `n=${name},r=client`;
    const challenge = await step(`n,,${bare}`);
    const message = challenge?.kind === 'challenge' ? challenge.authBytes.toString() : '';
    const [nonce, salt = '', iterations] = message.split(',').map((field) => field.slice(2));
    const keys = await deriveScramKeys(
      MECHANISM,
      password,
      Buffer.from(salt, 'base64'),
      Number(iterations),
    );
    const final = edit(`c=biws,r=${nonce}`);
    const proof = clientProof(MECHANISM, keys, `${bare},${message},${final}`);
    return { salt, result: await step(`${final},p=${proof.toString('base64')}`) };
  }

  it('rejects a PLAIN login if its user is removed while the password is checked', async () => {
    let text = line;
    const { exchange } = await new UsersBackend(() => parseUsers(text), 0).handshake('PLAIN');
    const verdict = exchange?.step(Buffer.from(`\0${USER}\0${PASSWORD}`), incoming(1));
    text = '';
    expect((await verdict)?.kind).to.equal('failed');
  });

  it('accepts names and passwords with special characters', async () => {
    const expected = { kind: 'authenticated', principal: `User:${USER}` };
    expect((await scram(ESCAPED, PASSWORD)).result).to.include(expected);
    expect(await (await begin('PLAIN'))(`${USER}\0${USER}\0${PASSWORD}`)).to.include(expected);
  });

  it('answers an unknown user like a wrong password, and does not log its name', async () => {
    const known = await scram(ESCAPED, 'wrong');
    const unknown = await scram('nobody', 'wrong');
    expect(known.result?.kind).to.equal('failed');
    expect(unknown.result).to.deep.equal(known.result);
    for (const [mechanism, message, user] of [
      [MECHANISM, `n,,n=${ESCAPED},r=client`, USER],
      [MECHANISM, 'n,,n=nobody,r=client', undefined],
      ['PLAIN', `\0${USER}\0wrong`, USER],
      ['PLAIN', '\0nobody\0wrong', undefined],
    ] as const) {
      const { exchange } = await backend.handshake(mechanism);
      await exchange?.step(Buffer.from(message), incoming(1));
      expect(exchange?.claimedUser?.()).to.equal(user);
    }
    expect(unknown.salt)
      .to.equal((await scram('nobody', 'x')).salt)
      .and.have.length(known.salt.length);
  });

  it('rejects a valid proof for another nonce or channel binding', async () => {
    for (const edit of [
      (final: string) => `${final}x`,
      (final: string) => final.replace('biws', 'eSws'),
    ]) {
      expect((await scram(ESCAPED, PASSWORD, edit)).result?.kind).to.equal('failed');
    }
  });

  it('does not let one user act as another', async () => {
    expect(await (await begin('PLAIN'))(`admin\0${USER}\0${PASSWORD}`)).to.include({
      kind: 'failed',
    });
    expect(await (await begin(MECHANISM))(`n,a=admin,n=${ESCAPED},r=x`)).to.include({
      kind: 'failed',
    });
  });

  it('fails arbitrary messages without throwing', async () => {
    const unit = fc.constantFrom(
      'n,,',
      'n=',
      ESCAPED,
      ',r=',
      'c=biws',
      ',p=',
      '=',
      ',',
      '\0',
      'AAAA',
      '\n',
    );
    const property = fc.property(fc.string({ unit }), async (text) => {
      expect(await (await begin('PLAIN'))(text)).to.include({ kind: 'failed' });
      expect(await (await begin(MECHANISM))(`n,,n=${text}`)).not.to.include({
        kind: 'authenticated',
      });
      const step = await begin(MECHANISM);
      await step(`n,,n=${ESCAPED},r=x`);
      expect(await step(`c=biws,r=${text}`)).to.include({ kind: 'failed' });
    });
    await fc.assert(property, { numRuns: 200 });
  });

  it('rejects a damaged users file without quoting it', async () => {
    const message = /^line 1: expected a user name and salted credentials\. [\w "]+\.$/;
    const property = fc.property(
      fc.integer({ min: USER.length + 1, max: line.length }),
      fc.string(),
      (position, text) => {
        expect(() => parseUsers(`${line.slice(0, position)}!${text}`)).to.throw(message);
      },
    );
    await fc.assert(property);
    expect(() => parseUsers(line.slice(0, -8))).to.throw(message);
    expect(() => parseUsers(line.replace('8192', '99999999'))).to.throw(message);
    expect(() => parseUsers(`${line}\n${line}`)).to.throw(
      'line 2: the user is already defined on line 1',
    );
  });
});
