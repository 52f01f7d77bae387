import { expect } from 'chai';
import { sleep } from '../../../../src/lib/clock.ts';
import type {
  SaslBackend,
  SaslStep,
} from '../../../../src/server/security/listener/sasl-backend.ts';
import { UsersBackend } from '../../../../src/server/security/standalone/users-backend.ts';
import {
  createUserLine,
  parseUsers,
} from '../../../../src/server/security/standalone/users-file.ts';
import { errorName } from '../../../../src/wire/errors.ts';
import {
  AUTHENTICATION_TIMEOUT_MS,
  openSecureListener,
  type SecureListener,
} from '../../../support/security/secure-listener.ts';
import { WireClient } from '../../../support/server/wire-client.ts';
import { waitFor } from '../../../support/wait-for.ts';

const LIFETIME_MS = 60_000;
const CORRELATION_ID_BYTES = 4;

describe('AuthenticationGate', () => {
  let users: UsersBackend;
  let backend: SaslBackend;
  let server: SecureListener;
  let client: WireClient;

  before(async () => {
    const lines = await Promise.all(['alice', 'bob'].map((name) => createUserLine(name, 'right')));
    users = new UsersBackend(() => parseUsers(lines.join('\n')), LIFETIME_MS);
  });
  beforeEach(async () => {
    backend = users;
    server = await openSecureListener({
      backend: { handshake: (...args) => backend.handshake(...args) },
    });
    client = await WireClient.connect(server.port);
  });
  afterEach(() => server.stop());

  const handshake = (mechanism = 'PLAIN', version = 1) =>
    client.request('SaslHandshake', version, { mechanism });
  const authenticate = (text: string) =>
    client.request('SaslAuthenticate', 1, { authBytes: Buffer.from(text) });
  const login = (user = 'alice', password = 'right') => [
    handshake(),
    authenticate(`\0${user}\0${password}`),
  ];
  const halfOfScram = () => [handshake('SCRAM-SHA-256'), authenticate('n,,n=alice,r=nonce')];
  const list = () => client.request('ListGroups', 0, {});
  const largeList = () =>
    client.request('ListGroups', 4, { statesFilter: Array(10).fill('x'.repeat(30_000)) });
  const errorsOf = (frames: Buffer[]) =>
    frames.map((frame) => errorName(frame.readInt16BE(CORRELATION_ID_BYTES)));

  async function pipeline(...requests: Buffer[]) {
    client.write(Buffer.concat(requests));
    return errorsOf(await client.take(requests.length));
  }

  /** Waits for the server to close the connection, and returns the errors of the unread responses. */
  async function expectRejected(reason: string) {
    await waitFor('the failure', () => server.failures.length > 0);
    await server.clock.advance(100);
    await client.closed;
    expect(server.failures.map((failure) => failure.reason)).to.deep.equal([reason]);
    expect(server.served).to.deep.equal([]);
    return errorsOf(client.frames);
  }

  function useStep(step: () => Promise<SaslStep>): void {
    backend = { handshake: async () => ({ mechanisms: ['PLAIN'], exchange: { step } }) };
  }

  it('serves requests of any size that are pipelined behind a successful login', async () => {
    await pipeline(client.request('ApiVersions', 0, {}), ...login(), largeList());
    const expiresAtMs = server.clock.nowMs() + LIFETIME_MS;
    expect(server.served).to.deep.equal([{ principal: 'User:alice', generation: 1, expiresAtMs }]);
  });

  it('reports a slow re-authentication, but not a slow first login', async () => {
    let steps = 0;
    useStep(async () => {
      steps += 1;
      await sleep(server.clock, 5_000);
      const authBytes = Buffer.alloc(0);
      return {
        kind: 'authenticated',
        authBytes,
        principal: 'User:a',
        sessionLifetimeMs: LIFETIME_MS,
      };
    });
    const found = [];
    for (const round of [1, 2]) {
      const responses = pipeline(...login());
      await waitFor('the exchange', () => steps === round);
      for (const ms of [999, 1, 4_000, 1_501]) {
        await server.clock.advance(ms);
        found.push(server.gate.slowLogins.within(1_500));
      }
      expect(await responses).to.deep.equal(['NONE', 'NONE']);
    }
    expect(found).to.deep.equal([false, false, false, false, false, true, true, false]);
  });

  const rejections: [title: string, requests: () => Buffer[], reason: string, errors: string[]][] =
    [
      ['a request before the login', () => [list(), ...login()], 'protocol', []],
      [
        'a wrong password',
        () => login('alice', 'wrong'),
        'credentials',
        ['NONE', 'SASL_AUTHENTICATION_FAILED'],
      ],
      [
        'a second attempt',
        () => [...login('alice', 'wrong'), ...login()],
        'credentials',
        ['NONE', 'SASL_AUTHENTICATION_FAILED'],
      ],
      ['a half-finished SCRAM exchange', halfOfScram, 'protocol', ['NONE', 'NONE']],
      ['a missing handshake', () => login().slice(1), 'protocol', ['ILLEGAL_SASL_STATE']],
      [
        'two handshakes',
        () => [handshake(), ...login()],
        'protocol',
        ['NONE', 'ILLEGAL_SASL_STATE'],
      ],
      [
        'SaslHandshake version 0',
        () => [handshake('PLAIN', 0)],
        'protocol',
        ['UNSUPPORTED_VERSION'],
      ],
      [
        'a disabled mechanism',
        () => [handshake('SCRAM-SHA-512')],
        'mechanism',
        ['UNSUPPORTED_SASL_MECHANISM'],
      ],
      [
        'a mechanism that the backend lacks',
        () => [handshake('OAUTHBEARER')],
        'mechanism',
        ['UNSUPPORTED_SASL_MECHANISM'],
      ],
      [
        'an unfinished re-authentication',
        () => [...login(), handshake()],
        'protocol',
        ['NONE', 'NONE', 'NONE'],
      ],
      [
        'a change of user',
        () => [...login(), ...login('bob')],
        'credentials',
        ['NONE', 'NONE', 'NONE', 'SASL_AUTHENTICATION_FAILED'],
      ],
      [
        'a change of mechanism',
        () => [...login(), ...halfOfScram()],
        'protocol',
        ['NONE', 'NONE', 'ILLEGAL_SASL_STATE'],
      ],
    ];
  for (const [title, requests, reason, errors] of rejections) {
    it(`lets no request through after ${title}`, async () => {
      client.write(Buffer.concat([...requests(), list()]));
      expect(await expectRejected(reason)).to.deep.equal(errors);
    });
  }

  it('closes the connection after a failure even if the client sends nothing more', async () => {
    client.write(Buffer.concat(login('alice', 'wrong')));
    await expectRejected('credentials');
  });

  it('rejects a large frame from its length alone before authentication', async () => {
    client.write(largeList().subarray(0, 10));
    await client.closed;
    expect(server.failures.map(({ reason }) => reason)).to.deep.equal(['protocol']);
    expect(server.failures[0]?.detail).to.contain('allowed before authentication');
  });

  it('does not extend the deadline for ApiVersions requests', async () => {
    await client.call('ApiVersions', 0, {});
    await server.clock.advance(AUTHENTICATION_TIMEOUT_MS - 1);
    await client.call('ApiVersions', 0, {});
    await server.clock.advance(1);
    await expectRejected('timeout');
  });

  it('applies the deadline to re-authentication', async () => {
    await pipeline(...login(), handshake());
    await server.clock.advance(AUTHENTICATION_TIMEOUT_MS);
    await expectRejected('timeout');
  });

  it('starts a re-authentication and its deadline only after earlier requests complete', async () => {
    await pipeline(...login());
    const startedMs = server.clock.nowMs();
    let waitedMs = 0;
    backend = {
      handshake(mechanism) {
        waitedMs = server.clock.nowMs() - startedMs;
        return users.handshake(mechanism);
      },
    };
    const rebalanceTimeoutMs = 3 * AUTHENTICATION_TIMEOUT_MS;
    const responses = pipeline(
      client.request('JoinGroup', 2, { rebalanceTimeoutMs }),
      list(),
      ...login(),
      list(),
    );
    await waitFor('the request', () => server.served.length > 0);
    await server.clock.advance(rebalanceTimeoutMs);
    await responses;
    expect(waitedMs).to.equal(rebalanceTimeoutMs);
    expect(server.served.map(({ generation }) => generation)).to.deep.equal([1, 2]);
  });

  it('closes an expired session at its next request', async () => {
    await pipeline(...login());
    await server.clock.advance(LIFETIME_MS);
    client.write(list());
    await expectRejected('expired');
  });

  it('accepts a late re-authentication, which starts a new session', async () => {
    await pipeline(...login(), list());
    await server.clock.advance(2 * LIFETIME_MS);
    await pipeline(...login());
    await server.clock.advance(LIFETIME_MS - 1);
    await pipeline(list());
    expect(server.served.map(({ generation }) => generation)).to.deep.equal([1, 2]);
    expect(server.failures).to.deep.equal([]);
  });

  it('closes without an error response if the backend has no verdict', async () => {
    useStep(() => Promise.reject(new Error('unreachable')));
    client.write(Buffer.concat([...login(), list()]));
    expect(await expectRejected('unavailable')).to.deep.equal(['NONE']);
  });

  it('ignores a verdict that arrives after the deadline', async () => {
    useStep(async () => {
      await server.clock.advance(AUTHENTICATION_TIMEOUT_MS);
      return {
        kind: 'authenticated',
        authBytes: Buffer.alloc(0),
        principal: 'User:a',
        sessionLifetimeMs: 0,
      };
    });
    client.write(Buffer.concat([...login(), list()]));
    expect(await expectRejected('timeout')).to.deep.equal(['NONE']);
  });

  it('records a client that leaves during the exchange', async () => {
    await pipeline(...halfOfScram());
    client.destroy();
    await expectRejected('protocol');
  });
});
