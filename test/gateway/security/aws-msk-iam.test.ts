import { expect } from 'chai';
import { reply } from '../../../src/server/api-handler.ts';
import type { SaslExchange } from '../../../src/server/security/listener/sasl-backend.ts';
import { apis, type ResponseInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { SASL_GATEWAY_SETTINGS } from '../../support/fake-kafka/fake-security.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { FakeConnection, incoming } from '../../support/server/incoming.ts';

const SIGNED_REQUEST = Buffer.from('{"x-amz-signature":"0123"}');
const ACCEPTANCE = Buffer.from('{"version":"2020_10_22","request-id":"1"}');

describe('AWS_MSK_IAM through a gateway', () => {
  let cluster: FakeCluster;
  let running: RunningGateway;
  let exchange: SaslExchange;
  let request: ReturnType<typeof incoming>;

  function respondWith(response: ResponseInput<'SaslAuthenticate'>): void {
    cluster.broker(1).on('SaslAuthenticate', () => response);
  }

  beforeEach(async () => {
    const clock = new ManualClock();
    cluster = await FakeCluster.open(clock);
    cluster.broker(1).on('SaslHandshake', () => ({ mechanisms: ['PLAIN', 'AWS_MSK_IAM'] }));
    respondWith({});
    running = await openGateway(cluster, clock, { settings: SASL_GATEWAY_SETTINGS });
    request = incoming(0, new FakeConnection());
    const handshake = await running.gateway.security?.saslBackend.handshake('AWS_MSK_IAM', request);
    exchange = handshake?.exchange ?? expect.fail('The mechanism was refused');
  });
  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  it("logs a client in with the broker's first response and session lifetime", async () => {
    respondWith({ authBytes: ACCEPTANCE, sessionLifetimeMs: 15_000n });
    expect(await exchange.step(SIGNED_REQUEST, request)).to.deep.equal({
      kind: 'authenticated',
      authBytes: ACCEPTANCE,
      principal: 'User:(unknown)',
      sessionLifetimeMs: 15_000,
    });
  });

  it('refuses a client if the broker reports no error, but then serves no request', async () => {
    respondWith({ authBytes: Buffer.from('challenge') });
    cluster.broker(1).intercept = (received, next) =>
      received.apiKey === apis.Metadata.key ? reply('Metadata', received, {}) : next(received);
    const error = await rejectionOf(exchange.step(SIGNED_REQUEST, request));
    expect(String(error)).to.include('did not confirm the login');
  });

  it("passes the broker's refusal on, and guesses no cause", async () => {
    const message = 'Too many connects';
    respondWith({ errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED, errorMessage: message });
    expect(await exchange.step(SIGNED_REQUEST, request)).to.deep.equal({ kind: 'failed', message });
    expect(exchange.remedy?.()).to.equal(undefined);
  });
});
