import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { groupToken } from '../../src/admin/group-token.ts';
import { Secret } from '../../src/lib/secret.ts';
import { startCoordinator } from '../../src/library/embedded.ts';
import { FakeIo } from '../support/fake-io.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { ADMIN_TOKEN } from '../support/security/admin-token.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import {
  type InProcessServer,
  type Settings,
  startInProcess,
} from '../support/server/in-process-server.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';

const READ_TOKEN = 'read-token-of-the-tests';

describe('the tokens of the HTTP ports', function () {
  this.timeout(30_000);
  let folder: string;
  let server: InProcessServer | undefined;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
  });
  afterEach(async () => {
    await server?.stop();
    server = undefined;
    rmSync(folder, { recursive: true });
  });

  function write(name: string, text: string): string {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  }
  const sasl = () => ({
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.users.file': write('users', ''),
  });
  function certificates(clientAuth: string): Settings {
    const authority = createAuthority();
    const { cert, key } = writeIdentity(folder, 'server', authority.issue('server'));
    return {
      'security.protocol': 'SSL',
      'ssl.certificate.location': cert,
      'ssl.key.location': key,
      'ssl.client.auth': clientAuth,
      'ssl.ca.location': write('ca', authority.cert),
    };
  }

  /** Returns the URLs of the two ports. */
  async function start(settings: Settings) {
    write('admin', ADMIN_TOKEN);
    write('read', READ_TOKEN);
    server = await startInProcess(
      {
        store: 'memory',
        'metrics.port': '0',
        'admin.token': `\${directory:${folder}:admin}`,
        'admin.read.token': `\${directory:${folder}:read}`,
        ...settings,
      },
      { processMetrics: false },
    );
    const line = server.log.lines.find(({ text }) => text.startsWith('Serving metrics'));
    const { address } = (line ?? expect.fail('no metrics port')).fields as { address: string };
    return { admin: server.adminUrl, metrics: `http://${address}` };
  }
  const get = (url: string, token?: string, method = 'GET') =>
    fetch(url, { method, headers: token ? { authorization: `Bearer ${token}` } : {} });
  const statusOf = async (...request: Parameters<typeof get>) => (await get(...request)).status;

  for (const [name, clients] of [
    ['SASL', sasl],
    ['required certificates', () => certificates('required')],
  ] as const) {
    it(`guard the metrics on both ports, but not the health checks, with ${name}`, async () => {
      const ports = await start(clients());
      const ofGroup = groupToken(new Secret(ADMIN_TOKEN), 'orders');
      for (const [port, url] of Object.entries(ports)) {
        const tokens = [undefined, 'wrong', ofGroup, READ_TOKEN, ADMIN_TOKEN];
        const statuses = tokens.map((token) => statusOf(`${url}/metrics`, token));
        expect(await Promise.all(statuses), port).to.deep.equal([401, 401, 401, 200, 200]);
        for (const path of ['/metrics/', '//metrics', '/%6detrics', '/metrics?a'])
          expect(await statusOf(url + path, undefined, 'HEAD'), path).to.equal(401);
        for (const path of ['/health/live', '/health/ready'])
          expect(await statusOf(url + path), path).to.equal(200);
        const samples = parseSamples(await (await get(`${url}/metrics`, READ_TOKEN)).text());
        expect(samples).to.include({
          [`headgate_authentication_failures_total{port="${port}",reason="credentials"}`]: 2,
        });
      }
      expect(await (await get(`${ports.metrics}/metrics`)).text()).to.contain('admin.read.token');
      expect(await statusOf(`${ports.metrics}/store/backup`, ADMIN_TOKEN)).to.equal(404);
      expect(await statusOf(`${ports.admin}/store/backup`)).to.equal(401);
    });
  }

  it('leave the metrics port open if clients need not authenticate', async () => {
    const { admin, metrics } = await start(certificates('requested'));
    expect(await statusOf(`${admin}/metrics`)).to.equal(401);
    expect(await statusOf(`${metrics}/metrics`)).to.equal(200);
    // A scraper can get its token before the server requires one.
    expect(await statusOf(`${metrics}/metrics`, 'any')).to.equal(200);
  });

  it('are reloaded without an admin port, and stay in force if their file is emptied', async () => {
    const url = `${(await start({ ...sasl(), 'admin.port': 'off' })).metrics}/metrics`;
    const renewed = `${READ_TOKEN}-renewed`;
    write('read', renewed);
    await waitFor('the new token', async () => (await statusOf(url, renewed)) === 200);
    write('admin', '');
    await waitFor('the failed reload', () =>
      server?.log.texts('warn').some((text) => text.startsWith('Cannot reload admin.token')),
    );
    const statuses = [undefined, READ_TOKEN, renewed].map((token) => statusOf(url, token));
    expect(await Promise.all(statuses)).to.deep.equal([401, 401, 200]);
  });

  it('are demanded alike by serve, config --check and the library', async () => {
    for (const settings of [{ 'admin.host': '0.0.0.0' }, sasl()]) {
      const flags = Object.entries(settings).map((entry) => `--set=${entry.join('=')}`);
      for (const command of [['serve'], ['config', '--check']]) {
        const io = new FakeIo();
        expect(await io.run(...command, ...flags)).to.equal(2);
        expect(io.errors).to.contain('a token is required');
      }
      expect(String(await rejectionOf(startCoordinator({ settings })))).to.contain(
        'a token is required',
      );
    }
  });
});
