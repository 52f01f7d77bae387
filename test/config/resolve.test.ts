import { resolve } from 'node:path';
import { expect } from 'chai';
import { COORDINATOR_DEFAULTS } from '../../bench/coordinator-defaults.ts';
import { resolveGroupSettings } from '../../machines/config/resolve-group-settings.ts';
import { settingNames, settingsByName } from '../../src/config/definitions.ts';
import {
  ConfigError,
  type ConfigInput,
  formatIssue,
  resolveConfig,
} from '../../src/config/resolve.ts';
import { fc } from '../support/fast-check.ts';

const valuesOf = (input: ConfigInput) => resolveConfig(input).config.values;

function configErrors(input: ConfigInput): readonly string[] {
  try {
    resolveConfig(input);
  } catch (error) {
    if (error instanceof ConfigError) return error.issues.map(formatIssue);
    throw error;
  }
  return [];
}

const file = (text: string) => ({ file: 'a.properties', text });

describe('resolveConfig()', () => {
  it('returns the defaults for empty input', () => {
    const { config, warnings } = resolveConfig({});
    expect(warnings).to.deep.equal([]);
    expect(config.listen).to.deep.equal({ host: '127.0.0.1', port: 9092 });
    expect(config.admin).to.deep.equal({ host: '127.0.0.1', port: 10_093 });
    expect(config.upstream).to.equal(undefined);
    expect(config.coordinator).to.deep.equal({
      ...COORDINATOR_DEFAULTS,
      offsetsStoredUpstream: false,
      storesDescriptions: true,
    });
    expect(config.settings.every(({ source }) => source === 'default')).to.equal(true);
  });

  it('gives precedence to flags, then the environment, the file and the default', () => {
    const input = {
      properties: file('port=1\nhost=file\ndata.dir=file\nnode.id=4'),
      environment: { HEADGATE_PORT: '2', HEADGATE_HOST: 'environment', PATH: '/bin' },
      flags: { port: '3' },
    };
    const { config } = resolveConfig(input);
    expect(config.listen).to.deep.equal({ host: 'environment', port: 3 });
    expect(config.store.dataDir).to.equal(resolve('file'));
    const sources = Object.fromEntries(config.settings.map(({ name, source }) => [name, source]));
    expect(sources).to.include({
      port: 'flag',
      host: 'environment',
      'data.dir': 'file',
      store: 'default',
    });
  });

  it('reports every error with its key, value and valid values', () => {
    const errors = configErrors({
      properties: file('group.streams.max.size=many\nport=70000\nnot.a.setting.at.all=1'),
      environment: { HEADGATE_STORE: 'disk' },
      flags: { 'group.streams.sesion.timeout.ms': '1', 'protocol.profile': 'kip2' },
    });
    expect(errors).to.deep.equal([
      'group.streams.max.size = "many" (a.properties, line 1): expected an integer from 1 to 2147483647',
      'port = "70000" (a.properties, line 2): expected an integer from 0 to 65535',
      'not.a.setting.at.all (a.properties, line 3): unknown setting',
      'HEADGATE_STORE = "disk" (environment): expected level, kafka or memory',
      'group.streams.sesion.timeout.ms (command line): unknown setting. ' +
        'Did you mean group.streams.session.timeout.ms?',
      'protocol.profile = "kip2" (command line): expected kip or kafka',
    ]);
  });

  it('explains how to set a per-group setting', () => {
    const flags = { 'streams.assignor.name': 'sticky', 'consumer.session.timeout.ms': '1' };
    expect(configErrors({ flags })).to.deep.equal([
      'streams.assignor.name (command line): this is a per-group setting. ' +
        'Use "headgate groups config GROUP --set", or set group.streams.assignors for all groups.',
      'consumer.session.timeout.ms (command line): this is a per-group setting. Use "headgate groups config GROUP --set".',
    ]);
  });

  it('suggests the closest name for a misspelled environment variable', () => {
    expect(configErrors({ environment: { HEADGATE_DATA_DIT: 'x' } })).to.deep.equal([
      'HEADGATE_DATA_DIT (environment): unknown setting. Did you mean HEADGATE_DATA_DIR?',
    ]);
  });

  it('suggests a prefix if no full name is close', () => {
    const environment = { HEADGATE_GROUP_STREAM_X: '1' };
    expect(configErrors({ environment, flags: { 'grop.streams.x': '1' } })).to.deep.equal([
      'HEADGATE_GROUP_STREAM_X (environment): unknown setting. Did you mean a name that starts with "HEADGATE_GROUP_STREAMS_"?',
      'grop.streams.x (command line): unknown setting. Did you mean a name that starts with "group.streams."?',
    ]);
  });

  it('reports an invalid value even if it is overridden', () => {
    expect(configErrors({ properties: file('port=x'), flags: { port: '1' } })).to.have.length(1);
  });

  it('reports the line of a syntax error along with other errors', () => {
    expect(
      configErrors({ properties: file('a=1\nb=\\uzzzz'), flags: { port: 'x' } }),
    ).to.deep.equal([
      'Syntax error (a.properties, line 2): Escape "\\u" must be followed by four hexadecimal digits',
      'port = "x" (command line): expected an integer from 0 to 65535',
    ]);
  });

  it('ignores unused Kafka settings with one warning', () => {
    const { warnings } = resolveConfig({
      properties: file('log.dirs=/tmp\nzookeeper.connect=\nlistener.name.ssl.ssl.key.password=x'),
      environment: { HEADGATE_PROCESS_ROLES: 'broker' },
    });
    expect(warnings).to.deep.equal([
      'Ignoring Kafka settings that do not apply to Headgate: HEADGATE_PROCESS_ROLES, listener.name.ssl.ssl.key.password, log.dirs (use data.dir), zookeeper.connect',
    ]);
  });

  it('takes defaults from the profile and lets individual settings override them', () => {
    const kafka = resolveConfig({ flags: { 'protocol.profile': 'kafka' } }).config;
    expect(kafka.behaviour).to.include({
      profile: 'kafka',
      fenceRemovesMember: false,
      acceptStaleTopologyJoin: true,
      resolveSourceTopicRegex: false,
    });
    expect(kafka.coordinator).to.include({
      assignorResponseWaitMs: 10_000,
      handoverHeartbeatIntervalMs: 0,
    });
    const switched = resolveConfig({
      flags: { 'protocol.profile': 'kafka', 'fence.removes.member': 'TRUE' },
    }).config;
    expect(switched.behaviour.fenceRemovesMember).to.equal(true);
  });

  describe('constraints between settings', () => {
    const prefix = 'group.streams.';
    const cases: readonly (readonly [string, Record<string, string>, readonly string[]])[] = [
      [
        'a session timeout above its maximum',
        { 'session.timeout.ms': '60001' },
        ['session.timeout.ms = "60001": at most group.streams.max.session.timeout.ms (60000)'],
      ],
      [
        'a session timeout below its minimum',
        { 'session.timeout.ms': '44999' },
        ['session.timeout.ms = "44999": at least group.streams.min.session.timeout.ms (45000)'],
      ],
      [
        'a minimum above maximum',
        {
          'min.heartbeat.interval.ms': '16000',
          'heartbeat.interval.ms': '16000',
          'max.heartbeat.interval.ms': '15000',
        },
        [
          'min.heartbeat.interval.ms = "16000": at most group.streams.max.heartbeat.interval.ms (15000)',
          'heartbeat.interval.ms = "16000": at most group.streams.max.heartbeat.interval.ms (15000)',
        ],
      ],
      [
        'a heartbeat interval not below the session timeout',
        { 'heartbeat.interval.ms': '45000', 'max.heartbeat.interval.ms': '50000' },
        ['heartbeat.interval.ms = "45000": less than group.streams.session.timeout.ms (45000)'],
      ],
      [
        'more standbys than allowed',
        { 'num.standby.replicas': '3' },
        ['num.standby.replicas = "3": at most group.streams.max.standby.replicas (2)'],
      ],
      [
        'an assignment interval above its maximum',
        { 'assignment.interval.ms': '15001' },
        [
          'assignment.interval.ms = "15001": at most group.streams.max.assignment.interval.ms (15000)',
        ],
      ],
      [
        'a task offset interval below its minimum',
        { 'task.offset.interval.ms': '14999' },
        [
          'task.offset.interval.ms = "14999": at least group.streams.min.task.offset.interval.ms (15000)',
        ],
      ],
      [
        'more warm-ups than allowed',
        { 'max.warmup.replicas': '1' },
        ['num.warmup.replicas = "2": at most group.streams.max.warmup.replicas (1)'],
      ],
    ];
    for (const [title, settings, expected] of cases) {
      it(`rejects ${title}`, () => {
        const flags = Object.fromEntries(
          Object.entries(settings).map(([key, value]) => [prefix + key, value]),
        );
        const errors = configErrors({ flags }).map((text) =>
          text
            .replace(/^group\.streams\./, '')
            .replace(/ \((command line|default)\): expected /, ': '),
        );
        expect(errors).to.deep.equal(expected);
      });
    }

    it('rejects a wildcard host without advertised.host', () => {
      expect(configErrors({ flags: { host: '0.0.0.0' } })).to.deep.equal([
        'host = "0.0.0.0" (command line): expected a non-wildcard address, or the name that clients connect to in advertised.host or HEADGATE_ADVERTISED_HOST (not set)',
      ]);
      expect(configErrors({ flags: { host: '::', 'advertised.host': 'me' } })).to.deep.equal([]);
    });

    it('rejects the same address for clients and the admin server', () => {
      expect(configErrors({ flags: { port: '10093' } })).to.deep.equal([
        'admin.port = "10093" (default): expected a port other than the client port (10093)',
      ]);
      const apart = { port: '10093', 'admin.host': '::1' };
      expect(configErrors({ flags: apart })).to.deep.equal([]);
      expect(configErrors({ flags: { port: '0', 'admin.port': '0' } })).to.deep.equal([]);
    });

    it('skips a constraint if one of its values is invalid', () => {
      const flags = {
        'group.streams.session.timeout.ms': '10000',
        'group.streams.min.session.timeout.ms': 'x',
      };
      expect(configErrors({ flags })).to.have.length(1);
    });
  });

  it('trims list entries and rejects duplicate or empty ones', () => {
    const tags = 'group.streams.rack.aware.assignment.tags';
    expect(valuesOf({ flags: { [tags]: ' zone , cluster' } })[tags]).to.deep.equal([
      'zone',
      'cluster',
    ]);
    expect(configErrors({ flags: { [tags]: 'a, b,a' } })).to.deep.equal([
      `${tags} = "a, b,a" (command line): "a" appears more than once; expected a comma-separated list of unique names`,
    ]);
    expect(configErrors({ flags: { [tags]: 'a,,b' } })).to.have.length(1);
  });

  it('parses address lists and rejects invalid ones', () => {
    const read = (text: string) => valuesOf({ flags: { 'gateway.addresses': text } });
    expect([...(read('1=a:1, 2=[::1]:2')['gateway.addresses'] ?? [])]).to.deep.equal([
      [1, { host: 'a', port: 1 }],
      [2, { host: '::1', port: 2 }],
    ]);
    for (const text of ['1=a', 'a:1', '1=a:1,1=b:1', '1=a:1,2=a:1', '1=a:99999']) {
      expect(configErrors({ flags: { 'gateway.addresses': text } }), text).to.have.length(1);
    }
    const { config } = resolveConfig({ flags: { 'upstream.bootstrap.servers': 'a:1,b:2' } });
    expect(config.upstream?.security.protocol).to.equal('PLAINTEXT');
    expect(config.upstream).to.deep.equal({
      security: config.upstream?.security,
      bootstrapServers: [
        { host: 'a', port: 1 },
        { host: 'b', port: 2 },
      ],
      metadataPollMs: 5000,
      topicListPollMs: 30_000,
      placeholderSessionTimeoutMs: undefined,
      lendsIdentity: true,
      failFast: false,
      authorization: { cacheMs: 30_000, isApacheKafka: false },
      allowsSharedIdentity: false,
      clientKeysDir: undefined,
      gatewayAddresses: new Map(),
      advertisedAddresses: new Map(),
      portBase: undefined,
    });
    for (const text of ['a', 'a:0', 'http://a:1', ',', 'a:1,,']) {
      expect(configErrors({ flags: { 'upstream.bootstrap.servers': text } }), text).to.have.length(
        1,
      );
    }
  });

  it('records whether the assignors were set explicitly', () => {
    const group = (flags: Record<string, string>) => resolveConfig({ flags }).config.group;
    expect(group({})).to.include({ assignorsExplicit: false, sessionTimeoutMs: 45_000 });
    expect(group({ 'group.streams.assignors': 'sticky' })).to.include({ assignorsExplicit: true });
    expect(configErrors({ flags: { 'group.streams.assignors': '' } })).to.have.length(1);
  });

  it('records whether the disconnect timeout was set, even to its default', () => {
    const isSet = (flags: Record<string, string>, overrides: Record<string, string> = {}) => {
      const { group } = resolveConfig({ flags }).config;
      const settings = resolveGroupSettings(group, new Map(Object.entries(overrides)), () => {});
      return settings.isDisconnectTimeoutSet === true;
    };
    expect({
      byDefault: isSet({}),
      onServer: isSet({ 'group.streams.disconnect.timeout.ms': '10000' }),
      onGroup: isSet({}, { 'streams.disconnect.timeout.ms': '10000' }),
      unparsable: isSet({}, { 'streams.disconnect.timeout.ms': 'soon' }),
    }).to.deep.equal({ byDefault: false, onServer: true, onGroup: true, unparsable: false });
  });

  it('validates custom assignors and resolves their paths according to the source', () => {
    const text = 'assignors.modules=mine=lib/mine.mjs, other=/opt/other.mjs';
    const inFile = resolveConfig({ properties: { file: '/etc/headgate/a.properties', text } });
    expect(inFile.config.assignor.modules).to.deep.equal([
      { name: 'mine', file: '/etc/headgate/lib/mine.mjs' },
      { name: 'other', file: '/opt/other.mjs' },
    ]);
    const inFlag = resolveConfig({
      flags: { 'assignors.modules': 'mine=lib/mine.mjs' },
      properties: { file: '/etc/headgate/a.properties', text },
    });
    expect(inFlag.config.assignor.modules).to.deep.equal([
      { name: 'mine', file: resolve('lib/mine.mjs') },
    ]);
    const many = Array.from({ length: 17 }, (_, i) => `m${i}=m.mjs`).join();
    for (const wrong of ['mine', 'mine=', '=a.mjs', 'a b=a.mjs', 'sticky=a.mjs', 'a=1,a=2', many]) {
      expect(configErrors({ flags: { 'assignors.modules': wrong } }), wrong).to.have.length(1);
    }
    expect(configErrors({ flags: { 'assignors.modules': 'mine=a.mjs,a b=c.mjs' } })[0]).to.match(
      /: "a b" is not a valid name \(1 to 64 letters, digits, "\.", "-" or "_"\); expected a comma-separated list of up to 16 name=path/,
    );
  });

  it('enables all custom assignors unless group.streams.assignors is set', () => {
    const custom = { 'assignors.modules': 'mine=a.mjs,other=b.mjs' };
    const group = (flags: Record<string, string>) => {
      const { assignors, assignorsExplicit } = resolveConfig({ flags }).config.group;
      return { assignors, assignorsExplicit };
    };
    expect(group(custom)).to.deep.equal({
      assignors: ['sticky', 'balanced', 'highly_available', 'mine', 'other'],
      assignorsExplicit: false,
    });
    expect(group({ ...custom, 'group.streams.assignors': 'mine,sticky' })).to.deep.equal({
      assignors: ['mine', 'sticky'],
      assignorsExplicit: true,
    });
    expect(
      configErrors({ flags: { ...custom, 'group.streams.assignors': 'mine,theirs' } }),
    ).to.deep.equal([
      'group.streams.assignors = "mine,theirs" (command line): unknown assignor "theirs"; ' +
        'expected a non-empty, comma-separated list of unique assignor names ' +
        '(sticky, balanced, highly_available or a name from assignors.modules) (mine=a.mjs,other=b.mjs)',
    ]);
  });

  it('disables the admin server with "off"', () => {
    expect(resolveConfig({ flags: { 'admin.port': 'off' } }).config.admin).to.equal(undefined);
    expect(configErrors({ flags: { 'admin.port': 'on' } })).to.deep.equal([
      'admin.port = "on" (command line): expected an integer from 0 to 65535, or off',
    ]);
  });

  it('throws only ConfigError for arbitrary values', async () => {
    const text = fc.oneof(
      fc.string({ maxLength: 6 }),
      fc.constantFrom('0', '-1', '1', '45000', 'true', 'off', 'a:1', '99999999999999999999', ''),
    );
    await fc.assert(
      fc.property(fc.dictionary(fc.constantFrom(...settingNames), text), (flags) => {
        try {
          resolveConfig({ flags });
        } catch (error) {
          expect(error).to.be.instanceOf(ConfigError);
        }
      }),
    );
  });
});

describe('setting definitions', () => {
  for (const profile of ['kip', 'kafka'] as const) {
    it(`accept their own defaults (${profile})`, () => {
      for (const name of settingNames) {
        const row = settingsByName[name];
        const value = row.defaultFor(profile);
        const text = row.format(value) ?? '';
        expect(row.parse(text), name).to.deep.equal({ value });
      }
    });
  }

  it('each have a description that ends with a period', () => {
    for (const name of settingNames) expect(settingsByName[name].about, name).to.match(/^\S.*\.$/);
  });
});
