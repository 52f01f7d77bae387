import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect } from 'chai';
import type { Command } from 'commander';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { buildProgram } from '../../src/cli/program.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { parseClientOptions } from '../../src/library/client-options.ts';
import { FakeIo } from '../support/fake-io.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

const BROKER_RESOURCE = 4;
const CLIENT_FILE = `# Downloaded from a provider
bootstrap.servers=SASL_SSL://broker.test:9092
security.protocol=sasl_ssl
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
  username='me' password='hunter2';
ssl.protocol=TLSv1.3
acks=all
basic.auth.user.info=me:hunter2
schema.registry.ssl.key.password=\${env:UNSET}
`;

describe('client properties', () => {
  let folder: string;
  let file: string;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    file = join(folder, 'client.properties');
  });
  after(() => rmSync(folder, { recursive: true }));

  function resolve(extraLines: string, environment: Record<string, string> = {}) {
    writeFileSync(file, CLIENT_FILE + extraLines);
    return resolveConfig({
      flags: {
        'upstream.config': file,
        'security.protocol': 'SASL_PLAINTEXT',
        'admin.port': 'off',
      },
      environment,
    });
  }

  async function passwordOf(...args: Parameters<typeof resolve>) {
    let sent = '';
    const exchange = await resolve(...args).config.upstream?.security.sasl?.prepare();
    await exchange?.(async (message) => {
      sent = message;
      return '';
    });
    return sent.replace('\0me\0', '');
  }

  it('supply the addresses and the credentials, and may have unrelated keys', async () => {
    const { config, warnings } = resolve('');
    expect(config.upstream?.bootstrapServers).to.deep.equal([{ host: 'broker.test', port: 9092 }]);
    expect(warnings.join()).not.to.include(file);
    expect(await passwordOf('')).to.equal('hunter2');
    expect(inspect(config, { depth: null, showHidden: true })).not.to.include('hunter2');
  });

  it('take secrets from settings, files and the environment', async () => {
    writeFileSync(join(folder, 'secret'), 'key=a"$&\n');
    const declaration =
      'config.providers.mine.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider';
    expect([
      await passwordOf(`sasl.password=\${env:UNSET}`, {
        HEADGATE_UPSTREAM_SASL_PASSWORD: 'override',
      }),
      await passwordOf(`sasl.jaas.config=M required username=me password="\${env:P}";`, {
        P: 'variable',
      }),
      await passwordOf(`${declaration}\nsasl.password=\${mine:P}`, { P: 'declared' }),
      await passwordOf(`sasl.password=\${file:${folder}/secret:key}`),
      await passwordOf(`sasl.password=\${directory:${folder}:secret}`),
      await passwordOf(`sasl.password=a\${b:c}`),
    ]).to.deep.equal(['override', 'variable', 'declared', 'a"$&', 'key=a"$&', `a\${b:c}`]);
  });

  for (const [line, expected] of [
    ['security.protocol=TLS', 'expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL'],
    ['sasl.mechanism=GSSAPI', 'line 11): expected one of the supported mechanisms'],
    ['sasl.mechanism=OAUTHBEARER', 'needs the URL of a token endpoint'],
    ['sasl.jaas.config=M required\n password="hunter2";', 'a backslash at the end of a line'],
    ['sasl.jaas.config=M required password="hunter2";', 'needs the options username and password'],
    [`sasl.password=\${env:UNSET}`, 'the environment variable UNSET is not set'],
    [`sasl.password=\${env:EMPTY}`, 'refers to is empty'],
    [`config.providers.v.class=a.Vault\nsasl.password=\${v:a:b}`, '"v" is not supported'],
    ['ssl.keystore.location=missing.jks', 'cannot read missing.jks: no such file or directory'],
    ['ssl.keystore.location=a\\\nssl.key.password=hunter2', 'trailing backslash'],
    ['ssl.keystore.location=a\nssl.keystore.key=hunter2', 'remove one of them'],
    ['ssl.keystore.key=hunter2', '0 private keys'],
    ['ssl.keystore.type=PKCS11', 'expected JKS, PKCS12 or PEM'],
    ['ssl.enabled.protocols=TLSv1', 'TLSv1.2 or TLSv1.3'],
    ['ssl.cipher.suites=UNKNOWN', 'none of these suites'],
    [
      'sasl.oauthbearer.token.endpoint.url=https://a.test/?client_secret=hunter2',
      'contain credentials',
    ],
  ] as const) {
    it(`are rejected in one line for ${JSON.stringify(line)}`, () => {
      expect(() => resolve(line, { EMPTY: '' }))
        .to.throw(expected)
        .with.property('message')
        .not.match(/hunter2|\n/);
    });
  }

  it('do not start a standalone server when the addresses are missing', () => {
    expect(() => resolve('bootstrap.servers=')).to.throw("expected the cluster's addresses");
  });

  it('are not taken from an empty file', () => {
    writeFileSync(file, '');
    expect(() => resolveConfig({ flags: { 'upstream.config': file } })).to.throw(
      'the file is empty',
    );
  });

  it('cause a warning if they weaken security or are not understood', () => {
    const { warnings } = resolve(
      'ssl.truststore.locaton=a\nssl.key.passwordhunter2\nssl.endpoint.identification.algorithm=',
    );
    expect(warnings.join())
      .to.match(/line 11\). Did you mean ssl.truststore.location.*line 12.*not verified/)
      .and.not.include('hunter2');
  });

  it('are printed by headgate config without their secrets', async () => {
    writeFileSync(file, CLIENT_FILE);
    const io = new FakeIo();
    for (const format of [[], ['--json']]) {
      await io.run(
        'config',
        '--upstream-config',
        file,
        '--set',
        'security.protocol=SASL_PLAINTEXT',
        '--admin-port=off',
        ...format,
      );
      expect(io.output + io.errors)
        .to.match(/\[hidden\].{1,200}upstream.config/s)
        .and.not.include('hunter2');
    }
  });

  it('are sensitive in DescribeConfigs and absent from the log', async () => {
    const name = 'upstream.sasl.password';
    const { config } = resolveConfig({
      flags: { port: '0', 'admin.port': 'off', store: 'memory', [name]: 'hunter2' },
    });
    const log = new RecordingLogger();
    const running = await startCoordinator(config, { log });
    try {
      const connection = await ClientConnection.open(running.address, { clientId: 'test' });
      const resources = [
        {
          resourceType: BROKER_RESOURCE,
          resourceName: String(config.identity.nodeId),
          configurationKeys: [name],
        },
      ];
      const { results } = await connection.request('DescribeConfigs', {
        resources,
        includeSynonyms: true,
      });
      connection.close();
      expect(results[0]?.configs[0]).to.include({ name, value: null, isSensitive: true });
      expect(inspect([results, log.lines], { depth: null })).not.to.include('hunter2');
    } finally {
      await running.stop();
    }
  });

  it('are accepted by every command that takes --bootstrap', () => {
    const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
    const commandsWith = (flag: string) =>
      all(buildProgram(new FakeIo()))
        .filter(({ options }) => options.some(({ long }) => long === flag))
        .map((command) => command.name());
    expect(commandsWith('--command-config'))
      .to.deep.equal(commandsWith('--bootstrap'))
      .and.include('why');
  });

  it('are validated by the library without being quoted', () => {
    for (const security of [
      'hunter2',
      { password: 'hunter2' },
      { 'sasl.password': ['hunter2'] },
      { 'security.protocol': 'SASL_SSL' },
    ]) {
      expect(() => parseClientOptions({ bootstrap: 'a:1', security: security as object })).to.throw(
        TypeError,
        /^(?!.*hunter2)/,
      );
    }
  });
});
