import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { GroupStateResponse } from '../../src/admin/views.ts';
import {
  type Coordinator,
  DirectApplication,
  EXACTLY_ONCE,
  SLOW_FEED,
  startDirectClient,
} from '../support/direct/direct-application.ts';
import { libraryJar } from '../support/direct/java-library.ts';
import { extended, extendedSuite } from '../support/extended.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import type { LoadClient } from '../support/kafka/load-client.ts';
import { applicationAcls, GATEWAY_ACLS, STORE_ACLS } from '../support/kafka/secure-cluster.ts';
import { freePorts, oracleHome } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';
import {
  type AwsSandbox,
  HOST_NAMES,
  openAwsSandbox,
  type Profile,
} from './aws-iam/aws-sandbox.ts';
import {
  fetchAwsLibrary,
  type IamBroker,
  type Mechanism,
  REFUSED_HOST,
  SESSION_MS,
  startIamBroker,
} from './aws-iam/iam-broker.ts';
import { DrainingProcess } from './direct/draining-process.ts';
import { MavenApplication } from './direct/maven-application.ts';

const MECHANISMS = ['AWS_MSK_IAM', 'OAUTHBEARER'] as const;
const [FIRST_HOST, SECOND_HOST] = INSTANCE_HOSTS;
/** The shape `count` has a repartition topic. */
const OPTIONS = { shape: 'count', config: EXACTLY_ONCE, ...SLOW_FEED };
const WAIT = { timeoutMs: 90_000, pause: () => sleep(100) };

type CleanUp = () => unknown;

async function runAll(cleanUps: CleanUp[]): Promise<void> {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
}

const linesWith = (log: readonly string[], text: string): readonly string[] =>
  log.filter((line) => line.includes(text));

const membership = ({ groupEpoch, members }: GroupStateResponse): object => ({
  groupEpoch,
  memberIds: members.map(({ memberId }) => memberId).sort(),
});

describe('AWS IAM', () => {
  const afterAll: CleanUp[] = [];
  const afterTest: CleanUp[] = [];
  let folder: string;
  let aws: AwsSandbox;

  function renewToken(file: string, accessKey: string, secret?: string): HeadgateProcess {
    const script = aws.renewToken(file, accessKey, secret);
    afterTest.push(() => script.kill('SIGKILL'));
    return script;
  }
  const newTokenFile = (): string => join(mkdtempSync(join(folder, 'token-')), 'token');

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-iam-'));
    afterAll.push(() => rmSync(folder, { recursive: true, force: true }));
    aws = await openAwsSandbox(folder);
    afterAll.push(() => aws.close());
  });
  afterEach(async () => {
    await runAll(afterTest);
    expect(aws.requests, "the requests of AWS's libraries").to.deep.equal([]);
  });
  after(() => runAll(afterAll));

  extendedSuite("the example's script", () => {
    it('logs a failure, keeps the previous token, and renews it a minute later', async () => {
      const file = newTokenFile();
      writeFileSync(file, 'previous');
      mkdirSync(`${file}.new`);
      const script = renewToken(file, 'headgate');
      await script.waitForLine(script.err, /^Cannot renew the token in .*EISDIR/);
      expect(readFileSync(file, 'utf8')).to.equal('previous');

      rmSync(`${file}.new`, { recursive: true });
      await waitFor('the next token', () => readFileSync(file, 'utf8') !== 'previous', WAIT);
      const url = new URL(Buffer.from(readFileSync(file, 'utf8'), 'base64url').toString());
      expect(url.searchParams.get('X-Amz-Credential')).to.match(/^headgate\/\d+\/eu-west-1\//);
      expect(await script.kill('SIGTERM')).to.equal(0);
    });
  });

  describe('on a broker that verifies signatures', () => {
    let broker: IamBroker;
    let client: LoadClient;
    /** The class path of Headgate's Java library and AWS's. */
    let jar: string;

    before(async function () {
      requireKafka(this);
      const awsLibrary = fetchAwsLibrary(folder);
      // The broker must have started, and be known to the clean-up, before a failed download counts.
      awsLibrary.catch(() => {});
      broker = await startIamBroker(folder);
      afterAll.push(() => broker.stop());
      jar = [libraryJar(), await awsLibrary].join(delimiter);
      client = startDirectClient(broker.adminAddress, { jar });
      afterAll.push(() => client.kill());
      await broker.addAcls('headgate', GATEWAY_ACLS);
    });

    /** Starts one instance with the default store. It is not ready until it has a token. */
    async function serve(tokenFile: string, host: string = FIRST_HOST) {
      const port = await freePorts(4);
      const server = HeadgateProcess.serveWithDefaults(
        mkdtempSync(join(folder, 'data-')),
        ...broker.gatewayFlags(tokenFile),
        ...['--set', `host=${host}`, '--port', `${port + 1}`, '--admin-port', `${port}`],
      );
      afterTest.push(() => server.kill('SIGKILL'));
      return { server, bootstrap: `${host}:${port + 1}`, admin: `127.0.0.1:${port}` };
    }

    async function startGateway(host?: string): ReturnType<typeof serve> {
      const tokenFile = newTokenFile();
      renewToken(tokenFile, 'headgate');
      const gateway = await serve(tokenFile, host);
      await gateway.server.ready();
      return gateway;
    }

    /**
     * Grants alice the application's rights, and bob the same without READ on the group. Bob can
     * find the coordinator, so the denial comes from Headgate's check and not from the broker.
     */
    async function createApplication(id: string, mechanism: Mechanism, coordinator: Coordinator) {
      const acls = applicationAcls(id, []);
      await broker.addAcls('alice', acls);
      await broker.addAcls('bob', [...acls, ['READ', 'GROUP', id, 'DENY']]);
      const clientConfig = broker.clientConfig(mechanism, 'alice');
      const cluster = { brokers: broker.address, folder, client, clientConfig };
      const app = new DirectApplication(id, cluster, coordinator, OPTIONS);
      afterTest.push(() => app.stop());
      return app;
    }

    async function runAndDrain(id: string, mechanism: Mechanism, coordinator: Coordinator) {
      const app = await createApplication(id, mechanism, coordinator);
      await app.createTopics();
      const options = { ...OPTIONS, jar, clientConfig: app.cluster.clientConfig };
      const drained = await DrainingProcess.start(app, coordinator.bootstrap, 'a', options);
      afterTest.push(() => drained.kill());
      await Promise.all([app.start('b'), app.feed(4)]);
      const group = await app.settled(2);
      expect(group.members.map(({ isDirect }) => isDirect)).to.deep.equal([true, true]);

      await app.start('intruder', { clientConfig: broker.clientConfig(mechanism, 'bob') });
      const denial = await client.waitFor('the denial', () => app.events('uncaught')[0]);
      expect(JSON.stringify(denial)).to.include('GroupAuthorizationException');
      await app.close('intruder');
      expect(membership(await app.settled(2))).to.deep.equal(membership(group));

      await drained.waitFor('its tasks', () => drained.activeTasks.length > 0);
      await app.progresses();
      const expectTasksKept = app.watchTasks('b');
      expect(await drained.terminate()).to.include({ isSafe: true });
      await drained.event('closed');
      await app.progresses();
      await app.expectExactOutput();
      expectTasksKept();
      expect(app.events('uncaught')).to.deep.equal([denial]);
      const topics = await client.call('topics', { prefix: id });
      expect(JSON.stringify(topics)).to.include(`${id}-regroup-repartition`);
    }

    it('runs and drains an application with AWS_MSK_IAM, and denies its group to another principal', async () => {
      const gateway = await startGateway();
      await runAndDrain('single', 'AWS_MSK_IAM', gateway);
      expect(broker.logins()).to.include.members([
        'OAUTHBEARER headgate kafka.eu-west-1.amazonaws.com',
        `AWS_MSK_IAM alice ${HOST_NAMES[FIRST_HOST]}`,
        'AWS_MSK_IAM alice broker.test',
      ]);
      const log = gateway.server.err;
      expect(linesWith(log, 'Authentication failed')).to.deep.equal([]);
      expect(linesWith(log, 'Authorization denied')[0]).to.include('User:(unknown)');
    });

    extended(() => {
      /** Sends a request with a new JVM, and resolves if the login has succeeded. */
      async function logIn(address: string, mechanism: Mechanism, profile: Profile): Promise<void> {
        const clientConfig = broker.clientConfig(mechanism, profile);
        const user = startDirectClient(address, { jar, clientConfig });
        await user.call('ping', {}).finally(() => user.kill());
      }

      for (const mechanism of MECHANISMS) {
        it(`refuses a wrong secret with ${mechanism}`, async () => {
          const { bootstrap, server } = await startGateway();
          const error = await rejectionOf(logIn(bootstrap, mechanism, 'wrong-secret'));
          expect(String(error))
            .to.include('SaslAuthenticationException')
            .and.include(mechanism === 'OAUTHBEARER' ? 'invalid_token' : 'does not match');
          await server.waitForLine(server.err, /Authentication failed/);
          expect(server.err.join('\n')).not.to.match(/x-amz-|auth=Bearer/i);
        });
      }

      it("passes on the broker's refusal of a host name, and accepts OAUTHBEARER from that client", async () => {
        const { bootstrap, server } = await startGateway(REFUSED_HOST);
        const error = await rejectionOf(logIn(bootstrap, 'AWS_MSK_IAM', 'alice'));
        const refusal = 'The host refused.test is not allowed';
        expect(String(error)).to.include(refusal);
        expect(await server.waitForLine(server.err, /Authentication failed/)).to.include(refusal);
        await logIn(bootstrap, 'OAUTHBEARER', 'alice');
      });

      it('waits for a token file that does not exist yet, and for a valid token in it', async () => {
        const tokenFile = newTokenFile();
        const { server } = await serve(tokenFile);
        await server.waitForLine(server.err, /cannot read the token file/);
        const script = renewToken(tokenFile, 'headgate', 'another-secret');
        await server.waitForLine(server.err, /the broker rejected the credentials.*invalid_token/);
        expect(server.out).to.deep.equal([]);
        await script.kill('SIGTERM');
        renewToken(tokenFile, 'headgate');
        await server.ready();
      });

      it("passes the manual's check, which lists only the application's topics", async () => {
        const gateway = await startGateway();
        const app = await createApplication('check', 'AWS_MSK_IAM', gateway);
        await app.createTopics();
        await client.call('createTopics', { topics: { hidden: 1 } });
        const tool = new MavenApplication([
          ...['-cp', [join(oracleHome, KAFKA_VERSION, 'lib/*'), jar].join(delimiter)],
          ...['org.apache.kafka.tools.TopicCommand', '--bootstrap-server', gateway.bootstrap],
          ...['--command-config', broker.clientConfig('AWS_MSK_IAM', 'alice'), '--list'],
        ]);
        await tool.during(async () => {
          expect(await tool.exitCode()).to.equal(0);
          expect(tool.log.split('\n')).to.include(app.input).and.not.include('hidden');
        });
      });

      describe('with two instances', () => {
        const principals = ['headgate', 'headgate-renewed'] as const;
        let tokenFile: string;
        let instances: InstanceSet;
        let coordinator: Coordinator;
        let script: HeadgateProcess;

        before(async () => {
          for (const user of principals)
            await broker.addAcls(user, [...GATEWAY_ACLS, ...STORE_ACLS]);
          tokenFile = newTokenFile();
          script = aws.renewToken(tokenFile, principals[0]);
          await waitFor('the token', () => existsSync(tokenFile), WAIT);
          const secret = ['--set', 'ha.peer.secret=a-secret-for-this-test'];
          const flags = [...broker.gatewayFlags(tokenFile), ...secret];
          instances = await InstanceSet.create({ flags, hasBalancer: false });
          await instances.start(FIRST_HOST, SECOND_HOST);
          await instances.settled();
          coordinator = {
            bootstrap: instances.bootstrap,
            admin: instances.adminAddress(FIRST_HOST),
          };
        });
        after(() => Promise.all([script?.kill('SIGKILL'), instances?.destroy()]));

        for (const mechanism of MECHANISMS) {
          it(`runs and drains an application with ${mechanism}, and denies its group to another principal`, async () => {
            await runAndDrain(mechanism.toLowerCase(), mechanism, coordinator);
            expect(linesWith(instances.log, 'Authentication failed')).to.deep.equal([]);
          });
        }

        it("removes no member when Headgate's principal changes", async () => {
          const app = await createApplication('renewed', 'AWS_MSK_IAM', coordinator);
          await app.run('a', 'b');
          const group = await app.settled(2);
          const expectTasksKept = app.watchTasks('a', 'b');

          await script.kill('SIGTERM');
          script = aws.renewToken(tokenFile, principals[1]);
          const isRenewed = () => linesWith(broker.logins(), principals[1]).length > 0;
          await waitFor('a login of the new principal', isRenewed, WAIT);
          // Every connection re-authenticates within a session, and a member's session lasts 45 s.
          await sleep(SESSION_MS + 45_000);
          expect(linesWith(instances.log, 'Cannot change principals')).not.to.be.empty;
          expect(linesWith(instances.log, 'Authentication failed')).to.deep.equal([]);
          await instances.settled();
          expect(membership(await app.settled(2))).to.deep.equal(membership(group));
          await app.progresses();
          await app.expectExactOutput();
          expectTasksKept();
          expect(app.events('uncaught')).to.deep.equal([]);
        });
      });
    });
  });
});
