import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../../src/client/connection.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import { formatHostPort, type HostPort } from '../../../src/lib/host-port.ts';
import { errorName } from '../../../src/wire/errors.ts';
import { extended } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { freePorts, run } from '../../support/oracle.ts';
import { ADMIN_TOKEN_FLAGS, fetchWithToken } from '../../support/security/admin-token.ts';
import { clientSecurityOf } from '../../support/security/client-security.ts';
import { runTool } from '../../support/security/key-stores.ts';
import { waitFor } from '../../support/wait-for.ts';

export type RotationFixture = {
  readonly directory: () => string;
  readonly addressOf: (listener: 'SSL' | 'SASL_PLAINTEXT') => HostPort;
  /** Sets the SCRAM-SHA-256 password of user `admin`, whose sessions last `sessionMs`. */
  readonly setPassword: (password: string) => Promise<void>;
  readonly sessionMs: number;
};

const TOPIC = 'in-app';
const CLIENT_LOGIN = {
  'security.protocol': 'SASL_PLAINTEXT',
  'sasl.mechanism': 'PLAIN',
  'sasl.username': 'admin',
  'sasl.password': 'admin-secret',
};

/** Registers the tests that change a running gateway's password and key store. */
export function rotationCases({
  directory,
  addressOf,
  setPassword,
  sessionMs,
}: RotationFixture): void {
  const cleanUps: (() => unknown)[] = [];
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
  });

  async function serve(name: string, settings: Record<string, string>) {
    const adminPort = await freePorts(1);
    const flags = Object.entries(settings).flatMap((pair) => ['--set', pair.join('=')]);
    const gateway = HeadgateProcess.serve(
      join(directory(), name),
      '--admin-port',
      `${adminPort}`,
      ...ADMIN_TOKEN_FLAGS,
      ...flags,
    );
    cleanUps.push(() => gateway.kill('SIGKILL'));
    const address = await gateway.ready();
    return {
      address,
      logged: (pattern: RegExp) => gateway.waitForLine(gateway.err, pattern),
      log: () => gateway.err.join('\n'),
      get: (path: string) => fetchWithToken(`http://127.0.0.1:${adminPort}${path}`),
      async connect(properties: Record<string, string> = {}) {
        const security = clientSecurityOf(properties);
        const connection = await ClientConnection.open(address, { clientId: 'test', security });
        cleanUps.push(() => connection.close());
        return connection;
      },
    };
  }

  rotatePassword('level');
  extended(() => rotatePassword('kafka'));

  function rotatePassword(store: string): void {
    it(`rotates a SCRAM password in either order, with store=${store}`, async () => {
      const install = (password: string) => writeFileSync(join(directory(), 'password'), password);
      await setPassword('first');
      install('first');
      const gateway = await serve(`rotating-${store}`, {
        store,
        'ha.peer.secret': 'the-secret-of-this-deployment',
        'security.protocol': 'SASL_PLAINTEXT',
        'upstream.bootstrap.servers': formatHostPort(addressOf('SASL_PLAINTEXT')),
        'upstream.security.protocol': 'SASL_PLAINTEXT',
        'upstream.sasl.mechanism': 'SCRAM-SHA-256',
        'upstream.sasl.username': 'admin',
        'upstream.sasl.password': `\${directory:${directory()}:password}`,
        'upstream.metadata.poll.ms': '500',
      });
      const hasMetric = (line: string) =>
        waitFor(
          line,
          async () =>
            (await (await gateway.get('/metrics')).text()).includes(`\nheadgate_${line}\n`) ||
            undefined,
          { timeoutMs: 30_000 },
        );
      const groupId = `rotating-${store}`;
      const member = new ScriptedMember(await gateway.connect(CLIENT_LOGIN), {
        groupId,
        topics: [TOPIC],
      });
      await waitFor('the join', async () => (await member.join()).errorCode === 0 || undefined);
      const heartbeat = () =>
        waitFor(
          'a heartbeat response',
          async () => {
            const error = errorName((await member.heartbeat()).errorCode);
            return error.startsWith('COORDINATOR') ? undefined : error;
          },
          { timeoutMs: 30_000 },
        );

      install('second');
      await gateway.logged(/the previous ones stay in use/);
      await setPassword('second');
      await sleep(sessionMs);
      expect(await heartbeat()).to.equal('NONE');
      expect(gateway.log()).not.to.match(/Unloading all shards/);

      await setPassword('third');
      await hasMetric('upstream_login_failing 1');
      await hasMetric('upstream_reachable 0');
      if (store === 'kafka') await hasMetric('lease_held 0');
      expect((await gateway.get('/health/ready')).status).to.equal(200);
      const client = await gateway.connect(CLIENT_LOGIN);
      const { topics } = await client.request('Metadata', { topics: [{ name: TOPIC }] });
      expect(topics[0]).to.include({ name: TOPIC, errorCode: 0 });
      if (store === 'kafka') {
        const settings = Object.entries({
          ...CLIENT_LOGIN,
          'auto.offset.reset': 'earliest',
        }).flatMap((pair) => ['-X', pair.join('=')]);
        const consumer = [
          '-b',
          formatHostPort(gateway.address),
          ...settings,
          '-c',
          '1',
          '-G',
          'plain',
          TOPIC,
        ];
        const { code, output } = await run('kcat', consumer, { timeoutMs: 30_000 });
        expect(code, output).to.equal(0);
        const { groups } = await client.request(
          'OffsetFetch',
          { groups: [{ groupId: 'plain', topics: null }] },
          { version: 8 },
        );
        expect(groups[0]?.topics.map(({ name }) => name)).to.deep.equal([TOPIC]);
      }

      install('third');
      await hasMetric('upstream_reachable 1');
      if (store === 'kafka') await hasMetric('lease_held 1');
      expect(await heartbeat()).to.equal('NONE');
    });
  }

  it('presents a key store that is replaced together with its password', async () => {
    const mount = join(directory(), 'mount');
    /** Swaps a link to a folder, as Kubernetes does for a mounted Secret. */
    async function publish(user: string): Promise<void> {
      const folder = join(directory(), `store-${user}`);
      mkdirSync(folder);
      writeFileSync(join(folder, 'user.password'), `password-of-${user}`);
      await runTool(
        folder,
        `openssl pkcs12 -export -in ../tls/${user}.crt -inkey ../tls/${user}.key -passout file:user.password -out user.p12`,
      );
      symlinkSync(folder, `${mount}.next`);
      renameSync(`${mount}.next`, mount);
    }
    await publish('bob');
    const gateway = await serve('rotating-store', {
      'gateway.allow.shared.identity': 'true',
      'upstream.bootstrap.servers': formatHostPort(addressOf('SSL')),
      'upstream.security.protocol': 'SSL',
      'upstream.ssl.truststore.location': join(directory(), 'tls/ca.crt'),
      'upstream.ssl.keystore.location': join(mount, 'user.p12'),
      'upstream.ssl.keystore.password': `\${directory:${mount}:user.password}`,
    });
    const clusterRights = async () =>
      (
        await (
          await gateway.connect()
        ).request('DescribeCluster', { includeClusterAuthorizedOperations: true })
      ).clusterAuthorizedOperations;
    expect(await clusterRights()).to.equal(0);
    await publish('admin');
    await gateway.logged(/Reloaded the upstream credentials/);
    expect(await clusterRights()).to.be.above(0);
    expect(await (await gateway.get('/metrics')).text()).to.match(
      /certificate_expiry_timestamp_seconds\{port="upstream"\} \d+/,
    );
  });
}
