import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type Cluster,
  EXACTLY_ONCE,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { ADMIN_TOKEN_FLAGS } from '../../support/security/admin-token.ts';
import { waitFor } from '../../support/wait-for.ts';
import { awaitOutcomes, Victim } from '../crash-scenarios.ts';
import { defineScenarios, type Scenario } from '../direct/scenarios.ts';
import { useCluster } from '../direct/use-cluster.ts';
import { SASL_PORT_OFFSET } from './site.ts';
import { TAKEOVER_FLAGS } from './watched-group.ts';

const ID = 'late-end';
const OPTIONS = { config: { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS } };
/**
 * In this time, a resumed member learns of its removal. A heartbeat that is fenced just after the
 * commit would meet another fault of the client. See docs/direct-mode.md#errors-of-the-kafka-client.
 */
const REMOVAL_NOTICE_MS = 3_000;
const WAIT = { timeoutMs: 60_000, pause: () => sleep(50) };

/**
 * Delays an EndTxn of instance `a` until Headgate has removed the instance and aborted its transaction.
 * The request is held between the gateway and the broker, where it is never encrypted.
 *
 * @param brokerErrors The errors that the gateway must have replaced.
 */
function lateCommit(brokerErrors: readonly string[]): Scenario {
  return {
    id: ID,
    title: 'makes the thread rejoin, with the default exception handler',
    options: OPTIONS,
    open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, TAKEOVER_FLAGS),
    run(app, gateway) {
      const victim = new Victim(app, gateway, 'gateway', OPTIONS);
      const hasReacted = () =>
        /the thread is being fenced|"uncaught"/.test(victim.problems().join());
      return victim.runBesideSurvivor(async () => {
        gateway.upstream.holdAt('EndTxn', `${ID}-a-`);
        await waitFor('a commit', () => gateway.upstream.isHolding, WAIT);
        victim.signal('SIGSTOP');
        expect(await awaitOutcomes(gateway)).to.deep.equal(['aborted']);
        await app.progresses();
        victim.signal('SIGCONT');
        await sleep(REMOVAL_NOTICE_MS);
        gateway.upstream.release();
        await waitFor('the result of the commit', hasReacted, WAIT);
        expect(victim.problems().join()).to.not.include('"uncaught"');
        await waitFor('a task of a', async () => (await app.partitionsOf('a')).length > 0, WAIT);
        const replaced = gateway.log.flatMap((line) => /brokerError\W+(\w+)/.exec(line)?.[1] ?? []);
        expect(replaced).to.deep.equal(brokerErrors);
      });
    },
  };
}

describe("a commit that follows Headgate's abort on Kafka 4.4", () => {
  const cluster = useCluster('4.4.0', KAFKA_VERSION);
  defineScenarios([lateCommit(['INVALID_TXN_STATE'])], () => cluster());
});

extendedSuite("a commit that follows Headgate's abort on Kafka 3.9", () => {
  const cluster = useCluster('3.9.2', KAFKA_VERSION);
  // Under transaction protocol 1, the broker itself answers with PRODUCER_FENCED.
  defineScenarios([lateCommit([])], () => cluster());
});

extendedSuite("a commit that follows Headgate's abort, with TLS, SASL and ACLs", () => {
  let secure: SecureCluster;
  let cluster: Cluster;

  before(async function () {
    requireKafka(this);
    secure = await startSecureCluster(KAFKA_VERSION);
    await secure.addAcls('headgate', [...GATEWAY_ACLS, ['WRITE', 'TRANSACTIONAL_ID', `${ID}-*`]]);
    await secure.addAcls('alice', applicationAcls(ID, []));
    const { secureBootstrap: brokers, directory: folder } = secure;
    const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
    cluster = { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
  });

  after(async () => {
    await cluster?.client.kill();
    await secure?.stop();
  });

  function open({ folder }: Cluster): Promise<MeteredGateway> {
    const port = Number(secure.addresses[0]?.split(':')[1]) + SASL_PORT_OFFSET;
    return MeteredGateway.behindProxy(folder, `127.0.0.1:${port}`, [
      ...['--upstream-config', join(folder, 'clients/headgate-sasl_plaintext.properties')],
      ...['--set', 'security.protocol=SASL_SSL', ...ADMIN_TOKEN_FLAGS],
      ...['--set', `ssl.certificate.location=${join(folder, 'tls/gateway.crt')}`],
      ...['--set', `ssl.key.location=${join(folder, 'tls/gateway.key')}`],
      ...TAKEOVER_FLAGS,
    ]);
  }
  defineScenarios([{ ...lateCommit(['INVALID_TXN_STATE']), open }], () => cluster);
});
