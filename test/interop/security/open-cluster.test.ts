/** Follows "A cluster that allows everyone by default" of docs/security.md, beside an application without ACLs. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import {
  type Cluster,
  DirectApplication,
  EXACTLY_ONCE,
  SLOW_FEED,
  startDirectClient,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import { type SecureCluster, startSecureCluster } from '../../support/kafka/secure-cluster.ts';
import { projectRoot } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from '../direct/rollout.ts';

const STORE_TOPICS = ['headgate-state', 'headgate-journal'];
/** A classic instance stays in its group for its session after it has closed. */
const CLASSIC = { 'group.protocol': 'classic', 'session.timeout.ms': 10_000 };

describe('a cluster that allows everyone by default', function () {
  this.timeout(300_000);
  let secure: SecureCluster;
  let tools: KafkaTools;
  let cluster: Cluster;
  let gateway: MeteredGateway;
  let bystander: DirectApplication;

  /** Runs the ACL commands of a section of the manual. */
  async function grant(heading: string): Promise<void> {
    const [, section = ''] = readFileSync(join(projectRoot, 'docs/security.md'), 'utf8')
      .replaceAll('broker1:9093', secure.secureBootstrap)
      .replaceAll('admin.properties', secure.clientConfig('admin'))
      .split(`# ${heading}\n`);
    const [, shared, commands = ''] =
      /^acls="kafka-acls\.sh (.*)"\n((?:\$acls .*\n)+)/m.exec(section) ?? expect.fail(heading);
    for (const command of commands.trim().split('\n')) {
      const args = command.replace('$acls', `${shared}`).replaceAll("'", '').split(' ');
      const { code, output } = await tools.run('kafka-acls', args);
      expect(code, output).to.equal(0);
    }
  }

  const applicationOf = (user: string, id: string, config: object) =>
    new DirectApplication(id, { ...cluster, clientConfig: secure.clientConfig(user) }, gateway, {
      ...SLOW_FEED,
      config,
    });

  before(async function () {
    requireKafka(this);
    secure = await startSecureCluster(KAFKA_VERSION, { 'allow.everyone.if.no.acl.found': 'true' });
    tools = new KafkaTools();
    const brokers = secure.secureBootstrap;
    const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
    cluster = { brokers, folder: secure.directory, client };
    bystander = new DirectApplication(
      'payments',
      { ...cluster, clientConfig: secure.clientConfig('bob') },
      { bootstrap: '', admin: '' },
      { ...SLOW_FEED, config: { ...EXACTLY_ONCE, ...withoutLibrary(brokers), ...CLASSIC } },
    );
    await bystander.createTopics();
    await bystander.feed(4);
    await bystander.start('a');
    await bystander.progresses();
    await grant('A cluster that allows everyone by default');
    const store = ['--set', 'store=kafka', '--set', 'ha.peer.secret=a-secret-for-this-test'];
    gateway = await MeteredGateway.open(cluster.folder, [...secure.gatewayFlags, ...store]);
  });

  after(async () => {
    tools?.close();
    await Promise.all([cluster?.client.kill(), gateway?.close()]);
    await secure?.stop();
  });

  it('migrates and drains an exactly-once application, while another one keeps running', async () => {
    const app = applicationOf('alice', 'orders', EXACTLY_ONCE);
    await app.createTopics();
    await app.feed(4);
    await app.start('classic', { config: { ...withoutLibrary(cluster.brokers), ...CLASSIC } });
    await app.progresses();
    await app.close('classic');
    await Promise.all([app.start('a'), app.start('b')]);
    await app.settled(2);
    await app.progresses();

    const flags = ['--client-id', 'orders-a', '--admin', gateway.admin];
    const drain = new HeadgateProcess(['groups', 'drain', app.id, ...flags]);
    expect(await drain.exited, drain.err.join('\n')).to.equal(0);
    expect(await app.partitionsOf('b')).to.have.members([0, 1]);
    await app.close('a');
    await Promise.all([app.progresses(), bystander.progresses()]);
    await app.expectExactOutput();
    await app.stop();
    expect([...app.events('uncaught'), ...bystander.events('uncaught')]).to.deep.equal([]);
  });

  it("lets neither application read Headgate's store", async () => {
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000 }];
    const topics = STORE_TOPICS.map((topic) => ({ topic, partitions }));
    const errorsOf = async (user: string) => {
      const broker = await secure.connect(user);
      const { responses } = await broker
        .call('Fetch', 12, { topics })
        .finally(() => broker.destroy());
      return responses.map((topic) => topic.partitions[0]?.errorCode);
    };
    const denied = STORE_TOPICS.map(() => ERROR_CODES.TOPIC_AUTHORIZATION_FAILED);
    expect(await Promise.all(['alice', 'bob', 'headgate'].map(errorsOf))).to.deep.equal([
      denied,
      denied,
      STORE_TOPICS.map(() => ERROR_CODES.NONE),
    ]);
  });

  it('stops the other application with the commands for a cluster that denies by default', async () => {
    await grant('Securing a gateway');
    const failure = await waitFor('its failure', () => bystander.events('uncaught')[0], WAIT);
    expect(JSON.stringify(failure)).to.match(/(Group|Topic)AuthorizationException/);
  });

  describe("when another principal has a wildcard for topics, beside Headgate's", () => {
    async function kafkaAcls(...args: readonly string[]): Promise<string> {
      const admin = ['--command-config', secure.clientConfig('admin')];
      const server = ['--bootstrap-server', secure.secureBootstrap];
      const { code, output } = await tools.run('kafka-acls', [...server, ...admin, ...args]);
      expect(code, output).to.equal(0);
      return output;
    }

    async function principalsOnWildcard(type: string): Promise<string[]> {
      const listed = await kafkaAcls('--list', `--${type}`, '*');
      return [...new Set(listed.match(/(?<=principal=User:)\w+/g))].sort();
    }

    async function deleteWildcard(type: string, ...operations: readonly string[]): Promise<void> {
      const flags = operations.flatMap((operation) => ['--operation', operation]);
      const acl = ['--allow-principal', 'User:headgate', ...flags];
      await kafkaAcls('--remove', '--force', ...acl, `--${type}`, '*');
      const isDeleted = async () => !(await principalsOnWildcard(type)).includes('headgate');
      await waitFor('the deletion', isDeleted, WAIT);
    }

    before(() => secure.addAcls('alice', [['ALL', 'TOPIC', '*']]));

    it("runs a new application after the changelog's step, which deletes only the wildcard for groups", async () => {
      expect(await principalsOnWildcard('topic')).to.deep.equal(['alice', 'headgate']);
      expect(await principalsOnWildcard('group')).to.deep.equal(['headgate']);
      await deleteWildcard('group', 'Read');
      const app = applicationOf('alice', 'refunds', EXACTLY_ONCE);
      await app.run('a');
      await app.expectExactOutput();
      await app.stop();
    });

    it('is locked out if its wildcard for topics is deleted too', async () => {
      await deleteWildcard('topic', 'Describe', 'DescribeConfigs');
      const app = applicationOf('alice', 'invoices', EXACTLY_ONCE);
      await app.createTopics();
      await app.start('a');
      const failure = await waitFor('its failure', () => app.events('uncaught')[0], WAIT);
      expect(JSON.stringify(failure)).to.contain('TopicAuthorizationException');
    });
  });
});
