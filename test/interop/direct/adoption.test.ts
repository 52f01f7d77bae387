import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  startDirectClient,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extended } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { projectRoot } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';

const ID = 'orders';
const INSTANCES = ['1', '2'];
const CLASSIC = { 'group.protocol': 'classic' };
const WAIT = { timeoutMs: 120_000, pause: () => sleep(1_000) };

type Properties = Readonly<Record<string, string>>;

extended(() => {
  // Each test continues with the running application that the previous one has left.
  describe('the three steps of docs/migration.md, with SASL_SSL and ACLs', function () {
    this.bail(true);
    let secure: SecureCluster;
    let headgate: MeteredGateway;
    let app: DirectApplication;
    const cleanUps: (() => unknown)[] = [];

    /** Returns the page's properties under a heading, without those that name one instance. */
    function propertiesUnder(heading: string): Properties {
      const page = readFileSync(join(projectRoot, 'docs/applications.md'), 'utf8');
      const pattern = new RegExp(`^## ${heading}$.*?^\`\`\`properties\n(.*?)\n\`\`\`$`, 'ms');
      const lines = (pattern.exec(page)?.[1] ?? expect.fail(`"${heading}" has no properties`))
        .replace('headgate.example.com:9092', headgate.bootstrap)
        .replace('broker1:9092,broker2:9092', secure.secureBootstrap)
        .split('\n')
        .filter((line) => !/^(#|client\.id=|state\.dir=)/.test(line));
      return Object.fromEntries(lines.map((line) => line.split('=')));
    }

    /** Runs a subcommand of `headgate groups` for the application, and expects it to succeed. */
    async function groups(subcommand: string, ...flags: readonly string[]): Promise<string> {
      const command = new HeadgateProcess(['groups', subcommand, ID, ...flags]);
      const exitCode = await command.exited;
      const output = [...command.out, ...command.err].join('\n');
      expect(exitCode, output).to.equal(0);
      return output;
    }

    const admin = () => ['--admin', headgate.admin];
    const login = (user: string) => [
      ...['--bootstrap', headgate.bootstrap],
      ...['--command-config', secure.clientConfig(user)],
    ];

    async function shows(text: RegExp, subcommand: string, ...flags: readonly string[]) {
      let output = '';
      const poll = async () => {
        output = await groups(subcommand, ...admin(), ...flags);
        return text.test(output);
      };
      await waitFor(`${text} in "groups ${subcommand}"`, poll, { ...WAIT, details: () => output });
    }

    const isStable = () => shows(/\bStable\b/, 'describe', ...login('alice'));

    async function keepsStandby(): Promise<void> {
      await app.group('a standby on each instance', ({ members }) =>
        members.every(({ assigned }) => assigned.standby.length > 0),
      );
      expect(await groups('config', ...login('bob'))).to.match(
        /standby.replicas +1 +application$/m,
      );
    }

    async function start(name: string, config: Properties): Promise<void> {
      await app.start(name, { config, stateDir: join(app.cluster.folder, name) });
      const isRunning = async () =>
        String((await app.metrics(name, 'stream-metrics'))['state']) === 'RUNNING';
      await waitFor(`instance ${name} to run`, isRunning, WAIT);
    }

    async function restartAll(config: Properties, settle?: () => Promise<void>): Promise<void> {
      for (const name of INSTANCES) {
        await app.close(name);
        await start(name, config);
        await settle?.();
        await app.progresses();
      }
    }

    before(async function () {
      requireKafka(this);
      secure = await startSecureCluster(KAFKA_VERSION);
      cleanUps.push(() => secure.stop());
      await secure.addAcls('headgate', GATEWAY_ACLS);
      await secure.addAcls('alice', applicationAcls(ID, []));
      await secure.addAcls('bob', [['DESCRIBE_CONFIGS', 'GROUP', ID]]);
      const brokers = secure.secureBootstrap;
      const folder = mkdtempSync(join(tmpdir(), 'headgate-adoption-'));
      cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
      const client = startDirectClient(brokers, { clientConfig: secure.clientConfig('admin') });
      cleanUps.push(() => client.kill());
      headgate = await MeteredGateway.open(folder, secure.gatewayFlags);
      cleanUps.push(() => headgate.close());

      const cluster = { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
      const config = { ...withoutLibrary(brokers), ...EXACTLY_ONCE, 'num.standby.replicas': 1 };
      app = new DirectApplication(ID, cluster, headgate, { shape: 'count', config });
      await app.createTopics();
      await app.feed(4);
      await Promise.all(INSTANCES.map((name) => start(name, CLASSIC)));
      await app.progresses();
    });

    afterEach(function () {
      if (this.currentTest?.isFailed()) console.log(app.problems().join('\n'));
    });

    after(async () => {
      for (const cleanUp of cleanUps.reverse()) await cleanUp();
    });

    it('step 1 shows the lag and the rebalances of a classic application', async () => {
      await restartAll({ ...propertiesUnder('Through the gateway'), ...CLASSIC });
      await shows(/^Lag: \d/m, 'lag');
      await shows(/orders-2/, 'why');
      await shows(/orders +Upstream +2 +0 /, 'migration');
    });

    it('step 2 migrates it, after which an instance can be drained', async () => {
      await groups('migration', ...admin(), '--check');
      await restartAll(propertiesUnder('Through the gateway'), isStable);
      await shows(/orders +Hosted +0 +2 /, 'migration');
      await keepsStandby();
      await groups('drain', ...admin(), '--client-id', 'orders-1');
      expect(await app.partitionsOf('1')).to.deep.equal([]);
    });

    it('step 3 keeps it processing while Headgate is down', async () => {
      await restartAll(propertiesUnder('In direct mode'), isStable);
      await shows(/ direct .* direct /s, 'members', ...login('alice'));
      await app.settled(INSTANCES.length);
      await keepsStandby();
      await app.borrows(...INSTANCES);
      await headgate.kill();
      for (const name of INSTANCES) await app.metricBecomes(name, 'headgate-available', 0);
      await app.progresses();
      await headgate.start();
      for (const name of INSTANCES) await app.metricBecomes(name, 'headgate-available', 1);
    });

    it('the way back from step 3 returns it to the gateway', async () => {
      await restartAll(propertiesUnder('Through the gateway'), isStable);
      const { members } = await app.settled(INSTANCES.length);
      expect(members.map(({ isDirect }) => isDirect)).to.deep.equal([false, false]);
      await keepsStandby();
    });

    it('the way back from step 2 returns its group to the brokers', async () => {
      expect(await groups('migration', ...admin())).not.to.match(/^Warning: .*repartition/m);
      await restartAll({ ...propertiesUnder('Through the gateway'), ...CLASSIC }, isStable);
      await groups('migration', ...admin(), '--hand-back');
      await shows(/orders +Upstream +2 +0 /, 'migration');
      await app.progresses();
    });

    it('the way back from step 1 leaves it running without Headgate', async () => {
      await restartAll(CLASSIC);
      await headgate.kill();
      await app.progresses();
    });

    it('has counted every record exactly once, and no thread has failed', async () => {
      await app.expectExactOutput();
      expect(app.events('uncaught')).to.deep.equal([]);
    });
  });
});
