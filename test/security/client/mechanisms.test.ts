import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { createClientSecurity } from '../../../src/security/client/create-security.ts';
import { TokenCache } from '../../../src/security/client/oauth/token-cache.ts';
import { scramExchange } from '../../../src/security/client/scram-exchange.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { createAuthority } from '../../support/security/certificates.ts';
import { startTokenServer } from '../../support/security/token-server.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

describe('the SCRAM client', () => {
  const clientNonce = 'rOprNGfwEbeRWgbNEkqO';
  const nonce = `${clientNonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0`;
  const challenge = `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`;
  const signature = 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=';

  async function exchange(...responses: string[]): Promise<string[]> {
    const sent: string[] = [];
    const logIn = scramExchange(
      'SCRAM-SHA-256',
      { username: 'user', password: 'pencil' },
      () => clientNonce,
    );
    await logIn(async (message) => responses[sent.push(message) - 1] ?? '');
    return sent;
  }

  it('reproduces the example in RFC 7677', async () => {
    expect(await exchange(challenge, signature)).to.deep.equal([
      `n,,n=user,r=${clientNonce}`,
      `c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
    ]);
  });

  for (const [problem, first, final, expected] of [
    ['a wrong signature', challenge, signature.replace('6', '7'), 'did not prove'],
    ['a missing signature', challenge, '', 'did not prove'],
    ['another nonce', challenge.replace('rOp', 'xyz'), signature, 'invalid SCRAM challenge'],
    ['too few iterations', challenge.replace('4096', '1'), signature, 'asked for 1 '],
    ['too many iterations', `${challenge}0000`, signature, 'asked for 40960000 '],
  ] as const) {
    it(`rejects ${problem}`, async () => {
      expect(String(await rejectionOf(exchange(first, final)))).to.include(expected);
    });
  }
});

describe('the OAUTHBEARER client', () => {
  const credentials = 'clientId=id clientSecret=hunter2';
  const issue = (token: string) => [200, { access_token: token, expires_in: 100 }] as const;
  const presented = (token: string) => [`n,,\x01auth=Bearer ${token}\x01\x01`];
  let clock: ManualClock;
  let response: readonly [number, unknown];
  let server: Awaited<ReturnType<typeof startTokenServer>>;

  /** Returns a function that logs in and resolves to the messages sent. */
  function loginWith(url: string | undefined, jaasOptions: string) {
    const properties = new Map([
      ['sasl.mechanism', 'OAUTHBEARER'],
      ['sasl.oauthbearer.token.endpoint.url', url],
      ['sasl.jaas.config', `M required ${jaasOptions};`],
    ]);
    const { sasl } = createClientSecurity(
      'SASL_PLAINTEXT',
      { get: (name) => properties.get(name), nameOf: String },
      clock,
    );
    return async (brokerResponse = '') => {
      const sent: string[] = [];
      const exchange = await sasl?.prepare();
      await exchange?.(async (message) => {
        sent.push(message);
        return brokerResponse;
      });
      return sent;
    };
  }

  beforeEach(async () => {
    [clock, response] = [new ManualClock(), issue('first')];
    server = await startTokenServer(() => response);
  });
  afterEach(() => server.close());

  it('shares one token between logins, and sends the scope and the extensions', async () => {
    const logIn = loginWith(server.url, `${credentials} scope="a b" extension_pool='p-1'`);
    await Promise.all([logIn(), logIn()]);
    await clock.advance(70_000);
    expect(await logIn()).to.deep.equal(presented('first\x01pool=p-1'));
    expect(server.requests).to.deep.equal([
      { credentials: 'id:hunter2', form: 'grant_type=client_credentials&scope=a+b' },
    ]);
  });

  it('refreshes a token early, and uses it until it expires if the endpoint fails', async () => {
    const logIn = loginWith(server.url, credentials);
    await logIn();
    response = issue('second');
    await clock.advance(80_000);
    expect(await logIn()).to.deep.equal(presented('second'));
    response = [503, {}];
    await clock.advance(80_000);
    expect(await logIn()).to.deep.equal(presented('second'));
    await clock.advance(20_000);
    expect(String(await rejectionOf(logIn()))).to.include('HTTP 503');
  });

  it('waits only a second for a hanging endpoint while its token is valid', async () => {
    const tokens = [{ token: 'first', lifetimeMs: 100_000 }];
    const cache = new TokenCache(async () => tokens.pop() ?? new Promise(() => undefined), clock);
    await cache.get();
    await clock.advance(80_000);
    const [token] = await Promise.all([cache.get(), clock.advance(1_000)]);
    expect(token).to.equal('first');
  });

  it('treats an error document as a rejection, and replaces the token', async () => {
    const logIn = loginWith(server.url, credentials);
    expect(String(await rejectionOf(logIn('{"status":"invalid_token"}')))).to.include(
      'rejected the token',
    );
    response = issue('second');
    await clock.advance(1_000);
    expect(await logIn()).to.deep.equal(presented('second'));
  });

  for (const [status, body, expected] of [
    [
      401,
      { error: 'invalid_client', error_description: 'hunter2' },
      'invalid_client). Check the client id',
    ],
    [400, { error: 'hunter2' }, 'no token (HTTP 400)'],
    [200, null, 'no token (HTTP 200)'],
    [200, { access_token: 'hunter2\x01' }, 'malformed'],
    [200, 'hunter2'.repeat(200_000), 'too large'],
  ] as const) {
    it(`reports "${expected}" without quoting the response`, async () => {
      response = [status, body];
      expect(String(await rejectionOf(loginWith(server.url, credentials)())))
        .to.include(expected)
        .and.not.include('hunter2');
    });
  }

  it('verifies an HTTPS endpoint with the trust store in the JAAS options', async () => {
    const authority = createAuthority();
    server.close();
    server = await startTokenServer(() => response, authority.issue('issuer'));
    expect(String(await rejectionOf(loginWith(server.url, credentials)()))).to.include(
      'ssl.truststore.location',
    );
    const trust = `ssl.truststore.certificates=${JSON.stringify(authority.cert)}`;
    expect(await loginWith(server.url, `${credentials} ${trust}`)()).to.deep.equal(
      presented('first'),
    );
  });

  it('reads a token file for every login', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'token');
      const logIn = loginWith(`file://${file}`, '');
      expect(String(await rejectionOf(logIn()))).to.include('no such file');
      writeFileSync(file, `a.${btoa('{"exp":1}')}.`);
      expect(String(await rejectionOf(logIn()))).to.include('expired on Thu, 01 Jan 1970');
      writeFileSync(file, 'renewed\r\n');
      expect(await logIn()).to.deep.equal(presented('renewed'));
    }));

  it("builds Kafka's unsecured tokens", async () => {
    const options =
      'unsecuredLoginStringClaim_sub=me unsecuredLoginListClaim_scope="|a|b" unsecuredLoginNumberClaim_n="7"';
    const [, claims = ''] = String(await loginWith(undefined, options)()).split('.');
    expect(JSON.parse(String(Buffer.from(claims, 'base64url')))).to.deep.equal({
      sub: 'me',
      scope: ['a', 'b'],
      n: 7,
      iat: 1_000,
      exp: 4_600,
    });
  });
});
