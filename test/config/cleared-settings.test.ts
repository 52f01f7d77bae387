import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { loadConfig } from '../../src/cli/load-config.ts';
import { loadClientProperties } from '../../src/config/client-properties.ts';
import { settingNames, settingsByName } from '../../src/config/definitions.ts';
import { type Environment, environmentKey } from '../../src/config/entries.ts';
import { ReloadingFiles } from '../../src/security/reloading-files.ts';
import { FakeIo } from '../support/fake-io.ts';

const TOKEN = 'an-admin-token-for-this-test';
const CLIENT = 'bootstrap.servers=localhost:1\nsecurity.protocol=SSL\n';
const SETTINGS = {
  'acl.file': 'acls',
  'admin.token': TOKEN,
  'admin.allowed.hosts': 'headgate.example.com',
  'admin.ssl.certificate.location': 'admin.crt',
  'gateway.client.keys.dir': 'keys',
  'ha.peer.secret': TOKEN,
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'ssl.client.auth': 'required',
  'upstream.bootstrap.servers': 'localhost:1',
  'upstream.config': 'client.properties',
  'upstream.ssl.truststore.location': 'truststore.jks',
  'upstream.ssl.endpoint.identification.algorithm': 'https',
};

describe('clearing a security setting', () => {
  let folder: string;
  let file: string;
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-cleared-'));
    file = join(folder, 'a.properties');
  });
  after(() => rmSync(folder, { recursive: true }));

  function load(text: string, environment: Environment = {}, set: readonly string[] = []) {
    writeFileSync(file, text);
    return loadConfig({ config: file, set }, { environment }).config;
  }

  for (const [name, value] of Object.entries(SETTINGS)) {
    it(`refuses an empty variable or a repeated key for ${name}`, () => {
      const variable = environmentKey(name);
      for (const empty of ['', ' '])
        expect(() => load(`${name}=${value}`, { [variable]: empty })).to.throw(
          `${variable} (environment): the variable is empty, which would clear ${name} (${file}, line 1). Give the variable a value, or unset it. To clear the setting, use "--set ${name}=".`,
        );
      for (const repeated of [`\n${name}=`, `\n${name}`, `\n  ${name} : `, `${name}=\n${name}=`])
        expect(() => load(`${name}=${value}\n${repeated}`)).to.throw(
          `${name} (${file}, line 3): the key is repeated, which would clear the security setting on line 1. Remove one of the lines.`,
        );
    });
  }

  describe("of the check of the brokers' host names, which is on by default", () => {
    const CHECK = 'upstream.ssl.endpoint.identification.algorithm';
    const VARIABLE = environmentKey(CHECK);
    const TLS = 'upstream.bootstrap.servers=localhost:1\nupstream.security.protocol=SSL\n';

    it('refuses an empty variable although no file has the setting', () => {
      for (const empty of ['', ' '])
        expect(() => load(TLS, { [VARIABLE]: empty })).to.throw(
          `${VARIABLE} (environment): the variable is empty, which would clear ${CHECK} (by default "https"). Give the variable a value, or unset it. To clear the setting, use "--set ${CHECK}=".`,
        );
    });

    it('turns the check off with --set or in a file', () => {
      const configs = [
        load(TLS),
        load(TLS, { [VARIABLE]: '' }, [`${CHECK}=`]),
        load(`${TLS}${CHECK}=`),
      ];
      expect(configs.map(({ values }) => values[CHECK])).to.deep.equal(['https', '', '']);
    });
  });

  it('lets no empty variable replace the default of any setting', () => {
    const changed = settingNames.filter((name) => {
      const parsed = settingsByName[name].parse('');
      return parsed && !isDeepStrictEqual(parsed.value, settingsByName[name].defaultFor('kip'));
    });
    expect(changed).not.to.be.empty;
    for (const name of changed)
      expect(() => load('', { [environmentKey(name)]: '' }), name).to.throw('variable is empty');
  });

  it('refuses a repeated key that turns a protection off by name', () => {
    for (const text of [
      'security.protocol=SASL_PLAINTEXT\nsecurity.protocol=plaintext',
      'ssl.client.auth=required\nssl.client.auth=none',
      'ssl.client.auth=required\nssl.client.auth=requested',
      'ssl.client.auth=requested\nssl.client.auth=none',
    ])
      expect(() => load(text)).to.throw('the key is repeated');
  });

  it('refuses a repeated key although an empty variable overrides it', () => {
    expect(() => load('acl.file=a\nacl.file=', { HEADGATE_ACL_FILE: '' })).to.throw(
      `acl.file (${file}, line 2): the key is repeated`,
    );
  });

  it('clears a setting with --set, whatever the other sources say', () => {
    const { values } = load('acl.file=a\nacl.file=', { HEADGATE_ACL_FILE: '' }, ['acl.file=']);
    expect(values['acl.file']).to.equal(undefined);
  });

  it('accepts an empty or repeated entry that clears no protection', () => {
    const text = `acl.file=\nacl.file=/a\nadmin.token=${TOKEN}\nadmin.previous.token=old-${TOKEN}\nssl.client.auth=none\nadvertised.host=a\nadvertised.host=`;
    const { values } = load(text, {
      HEADGATE_ADMIN_PREVIOUS_TOKEN: '',
      HEADGATE_SSL_CLIENT_AUTH: '',
      HEADGATE_HA_PEER_SECRET: '',
    });
    expect([values['acl.file'], values['admin.previous.token']]).to.deep.equal(['/a', undefined]);
  });

  it('protects the properties of a client file, also on a reload', () => {
    const client = join(folder, 'client.properties');
    const check = 'ssl.endpoint.identification.algorithm';
    writeFileSync(client, `${CLIENT}${check}=https\n`);
    expect(() =>
      load(`upstream.config=${client}`, { [environmentKey(`upstream.${check}`)]: '' }),
    ).to.throw(`would clear ${check} (${client}, line 3)`);
    const { files } = loadClientProperties({ file: client }).security;
    writeFileSync(client, `${CLIENT}security.protocol=PLAINTEXT\n`);
    expect(() => loadClientProperties({ file: client })).to.throw('the key is repeated');
    const warnings: string[] = [];
    expect(files).to.be.instanceOf(ReloadingFiles);
    files?.refresh((warning) => warnings.push(warning));
    expect(warnings.join()).to.match(/the previous version stays in use: .*the key is repeated/);
  });

  describe('of the upstream cluster', () => {
    const SERVERS = 'upstream.bootstrap.servers';
    const EMPTY = { [environmentKey(SERVERS)]: ' ' };
    const REASON = `the value is empty, so Headgate would run standalone although the connections to a cluster are configured. Give it the cluster's addresses, or remove it. To run standalone, use "--set ${SERVERS}=".`;
    let connections: readonly string[];
    before(() => {
      const client = join(folder, 'cluster.properties');
      writeFileSync(client, CLIENT);
      connections = [`upstream.config=${client}`, 'upstream.security.protocol=SSL'];
    });

    it('refuses empty addresses if the connections to the cluster are configured', () => {
      for (const text of connections) {
        expect(() => load(text, EMPTY)).to.throw(
          `${environmentKey(SERVERS)} (environment): ${REASON}`,
        );
        expect(() => load(`${text}\n${SERVERS}=`)).to.throw(
          `${SERVERS} (${file}, line 2): ${REASON}`,
        );
      }
    });

    it("reports an empty variable once if it also clears a file's addresses", () => {
      expect(() => load(`${connections[0]}\n${SERVERS}=localhost:1`, EMPTY))
        .to.throw('the variable is empty')
        .with.property('issues')
        .that.has.length(1);
    });

    it('runs standalone with --set, or if no cluster is configured', () => {
      for (const text of connections)
        expect(load(text, EMPTY, [`${SERVERS}=`]).upstream).to.equal(undefined);
      expect(load(`${SERVERS}=`, EMPTY).upstream).to.equal(undefined);
    });

    it('refuses an empty --upstream', async () => {
      const io = new FakeIo();
      expect(await io.run('config', '--check', '--upstream', '')).to.equal(2);
      expect(io.errors).to.contain(
        `--upstream = "" (command line): expected the cluster's addresses`,
      );
    });
  });

  it('refuses an empty flag in place of a file that turns TLS on', async () => {
    const io = new FakeIo();
    expect(await io.run('config', '--check', '--upstream-config', '')).to.equal(2);
    expect(io.errors).to.contain('--upstream-config = "" (command line): expected a file path');
    expect(await io.run('groups', 'list', '--admin', '127.0.0.1:1', '--admin-ca', '')).to.equal(2);
    expect(io.errors).to.contain('Cannot read the file given by --admin-ca');
  });
});
