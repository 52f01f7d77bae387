import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ownSecretProblem } from '../../src/config/own-secrets.ts';
import { ConfigError, type ConfigInput, resolveConfig } from '../../src/config/resolve.ts';
import { FakeIo } from '../support/fake-io.ts';
import { fc } from '../support/fast-check.ts';

const NAMES = [
  'admin.token',
  'admin.previous.token',
  'admin.read.token',
  'ha.peer.secret',
  'ha.peer.previous.secret',
] as const;
const VALID = { 'admin.token': 'an-admin-token-for-this-test' };

const MISTAKES = {
  'a reference that was not expanded': [
    ...[`\${HEADGATE_ADMIN_TOKEN}`, '$HEADGATE_ADMIN_TOKEN', '$headgate_admin_token', '$TOKEN'],
    ...[
      `\${directroy:/etc/headgate:admin-token}`,
      `\${ENV:HEADGATE_TOKEN}`,
      '${env:HEADGATE_TOKEN',
    ],
    ...[
      `\${HEADGATE_TOKEN:-changeme}`,
      `"\${HEADGATE_TOKEN}"`,
      `production-\${TOKEN}`,
      '$$HEADGATE_TOKEN_1',
    ],
    ...['$(HEADGATE_ADMIN_TOKEN)', '$(openssl rand -hex 32)', '`cat /etc/headgate/token`'],
    ...[
      '%HEADGATE_ADMIN_TOKEN%',
      '$env:HEADGATE_TOKEN',
      '{{.Values.adminToken}}',
      '<your-token-goes-here>',
    ],
    ...['{env:HEADGATE_TOKEN}', 'env:HEADGATE_ADMIN_TOKEN', 'file:///etc/headgate/token'],
    ...['op://production/headgate/token', 'vault:secret/data/headgate#token'],
    ...['arn:aws:secretsmanager:eu-west-1:111122223333:secret:headgate', 'production-$TOKEN'],
    '@Microsoft.KeyVault(VaultName=production;SecretName=headgate)',
    ...['#{HeadgatePeerSecret}#', '__HEADGATE_PEER_SECRET__', '@headgate.peer.secret@'],
    ...['@@HEADGATE_PEER_SECRET@@', '$PEER_SECRET # from the vault', '"$PEER_SECRET" # quoted'],
  ],
  "a file's path": [
    ...['/etc/headgate/admin-token', '/etc/headgate/admintoken', '/run/secrets/ADMIN_TOKEN'],
    ...['./secrets/admin-token', '~/.headgate/admin-token', 'secrets/headgate/token'],
    ...['C:\\headgate\\admin-token', '@/etc/headgate/token', "'/etc/headgate/admin-token'"],
    '/run/secrets/peer # mounted by Compose',
  ],
};

function errorOf(input: ConfigInput): string | undefined {
  try {
    resolveConfig(input);
    return undefined;
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
}

describe("Headgate's own secrets", () => {
  let folder: string;
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-secrets-'));
  });
  after(() => rmSync(folder, { recursive: true }));

  for (const [mistake, values] of Object.entries(MISTAKES)) {
    it(`refuses ${mistake}, and neither quotes it nor calls it missing`, () => {
      for (const name of NAMES) {
        for (const value of values) {
          expect(errorOf({ flags: { ...VALID, [name]: value } }), value)
            .to.contain(`${name} (command line): the value looks like ${mistake}`)
            .and.contain('openssl rand -hex 32')
            .and.not.contain(value)
            .and.not.match(/is required|unless admin.token is set/);
        }
      }
    });
  }

  it('checks the value that a variable or a file supplies', () => {
    writeFileSync(join(folder, 'token'), '$HEADGATE_ADMIN_TOKEN\n');
    const environment = { TOKEN: '$(HEADGATE_ADMIN_TOKEN)' };
    for (const reference of [`\${env:TOKEN}`, `\${directory:${folder}:token}`])
      expect(errorOf({ flags: { 'admin.token': reference }, environment })).to.contain(
        'not expanded',
      );
  });

  it('refuses the name of a file that exists, also beside the properties file', () => {
    const file = join(folder, 'headgate.properties');
    const properties = { file, text: 'admin.token=headgate-admin-token' };
    expect(errorOf({ properties })).to.equal(undefined);
    writeFileSync(join(folder, 'headgate-admin-token'), '');
    expect(errorOf({ properties })).to.contain(
      `(${file}, line 1): the value looks like a file's path`,
    );
  });

  it('fails config --check for a weak peer secret, and says how to replace it', async () => {
    const io = new FakeIo();
    const check = (name: string, value: string) =>
      io.run('config', '--check', '--set', `${name}=${value}`);
    for (const name of ['ha.peer.secret', 'ha.peer.previous.secret']) {
      for (const value of [
        'x',
        '0123456789abcde',
        `\${PEER_SECRET}`,
        '/etc/headgate/peer-secret',
      ]) {
        expect(await check(name, value)).to.equal(2);
        expect(io.errors).to.contain(name).and.contain('openssl rand -hex 32');
      }
      expect(await check(name, '0123456789abcdef')).to.equal(0);
    }
  });

  it('accepts every output of "openssl rand -hex 32" and "-base64 32"', async () => {
    const bytes = fc
      .uint8Array({ minLength: 32, maxLength: 32 })
      .map((array) => Buffer.from(array));
    const likePath = fc.stringMatching(/^\/[a-z/]{41}[cgkosw]=$/);
    const secrets = fc.oneof(
      bytes.map((buffer) => buffer.toString('hex')),
      bytes.map((buffer) => buffer.toString('base64')),
      bytes.map((buffer) => `/${buffer.toString('base64').slice(1)}`),
      likePath,
    );
    const property = fc.property(secrets, fc.constantFrom(...NAMES), (secret, name) => {
      const text = `admin.token=${VALID['admin.token']}\n${name}=${secret}\n`;
      const { config } = resolveConfig({ properties: { file: 'a.properties', text } });
      expect(config.values[name]?.reveal()).to.equal(secret);
    });
    await fc.assert(property, { numRuns: 400 });
  });

  it('accepts other random secrets', () => {
    for (const secret of [
      '/kQ7xT2mVb9RzLw4/Hn8YcP3sJd6FgA1',
      '$2b$10$N9qo8uLOickgx2ZMRZoMye',
      '$k9!Tz{4m#Qw^7pL&2x',
      '3f2504e0-4f89-41d3-9a0c-0305e82c3301',
    ])
      expect(ownSecretProblem('ha.peer.secret', secret, undefined), secret).to.equal(undefined);
  });

  it('leaves a password alone that someone else has chosen', () => {
    for (const password of ['$Password', '/etc/passwd', 'x'])
      expect(ownSecretProblem('upstream.sasl.password', password, undefined)).to.equal(undefined);
  });
});
