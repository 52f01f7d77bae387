import { expect } from 'chai';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { PLAINTEXT, type SaslLogin } from '../../src/security/client/client-security.ts';
import { SecurityError } from '../../src/security/client/errors.ts';
import { createUpstream } from '../../src/upstream/create-upstream.ts';
import type { UpstreamPool } from '../../src/upstream/pool.ts';
import { errorCode } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';

describe('the upstream pool', () => {
  let cluster: FakeCluster;
  let pool: UpstreamPool;
  let hasToken: boolean;

  beforeEach(async () => {
    hasToken = true;
    cluster = await FakeCluster.open(clock);
    cluster.broker(1).on('SaslHandshake', () => ({ mechanisms: ['OAUTHBEARER'] }));
    const sasl: SaslLogin = {
      mechanism: 'OAUTHBEARER',
      source: 'the token',
      async prepare() {
        if (!hasToken) throw new SecurityError('the token endpoint is down');
        return async () => {};
      },
    };
    const log = new RecordingLogger();
    const security = { ...PLAINTEXT, protocol: 'SASL_PLAINTEXT', sasl } as const;
    ({ pool } = createUpstream({ bootstrap: cluster.nodes(), security, clock, log }));
  });
  afterEach(async () => {
    pool.close();
    await cluster.stop();
  });

  for (const [outcome, error] of [
    ['succeeds', 'NONE'],
    ['is rejected', 'UNSUPPORTED_SASL_MECHANISM'],
  ] as const) {
    it(`keeps suspecting a broker if the login of a connection from before its failure ${outcome}`, async () => {
      await pool.refresh();
      const broker = cluster.broker(1);
      const { intercept } = broker;
      let finishLogin: (() => void) | undefined;
      broker.on('SaslHandshake', async () => {
        await new Promise<void>((resolve) => {
          finishLogin = resolve;
        });
        return { errorCode: errorCode(error), mechanisms: ['OAUTHBEARER'] };
      });
      const earlier = pool.open(1).then(
        () => 'succeeds',
        () => 'is rejected',
      );
      await waitFor('the login', () => finishLogin !== undefined);
      broker.intercept = () => 'close';
      await rejectionOf(pool.open(1));
      broker.intercept = intercept;
      finishLogin?.();
      expect([await earlier, pool.isSuspect(1)]).to.deep.equal([outcome, true]);
      broker.on('SaslHandshake', () => ({ mechanisms: ['OAUTHBEARER'] }));
      await pool.open(1);
      expect(pool.isSuspect(1)).to.equal(false);
    });
  }

  it('notices that its login works again while the shared connection stays open', async () => {
    await pool.refresh();
    hasToken = false;
    await rejectionOf(pool.open(1));
    await pool.probeAll();
    await waitFor('a second attempt', async () => pool.logins().failures > 1 || undefined);
    expect([pool.logins().isFailing, pool.isSuspect(1)]).to.deep.equal([true, false]);
    hasToken = true;
    await pool.probeAll();
    await waitFor('a login', async () => !pool.logins().isFailing || undefined);
  });
});
