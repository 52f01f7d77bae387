import { expect } from 'chai';
import { isSettingName, settingsByName } from '../../src/config/definitions.ts';
import { ConfigError, type ConfigInput, resolveConfig } from '../../src/config/resolve.ts';
import { brokerSettings, streamsSettings } from '../../src/config/settings/kafka.ts';
import { handleIncrementalAlterConfigs } from '../../src/server/handlers/alter-configs.ts';
import { handleDescribeConfigs } from '../../src/server/handlers/describe-configs.ts';
import { errorName } from '../../src/wire/errors.ts';
import { FakeIo } from '../support/fake-io.ts';
import { incoming } from '../support/server/incoming.ts';
import { standaloneDependencies } from '../support/server/standalone-dependencies.ts';

const INT_MAX = '2147483647';
const LONG_MAX = '9223372036854775807';
const BROKER = 4;
const SET = 0;

type Row = {
  readonly type: 'int' | 'long' | 'boolean' | 'list' | 'string' | 'class';
  /** Null if the setting has no default. */
  readonly defaultValue: string | null;
  /** Boundary or representative values that are valid on their own. */
  readonly valid: readonly string[];
  /** Values that are out of range or of the wrong type. */
  readonly invalid: readonly string[];
  readonly dynamic?: boolean;
};

function number(type: 'int' | 'long', defaultValue: number, min: string, max: string): Row {
  const outOfRange = [String(BigInt(min) - 1n), String(BigInt(max) + 1n)];
  return {
    type,
    defaultValue: String(defaultValue),
    valid: [min, max],
    invalid: [...outOfRange, 'many', '1.5', '', '0x10'],
  };
}

const int = (defaultValue: number, min: string, max = INT_MAX) =>
  number('int', defaultValue, min, max);
const lowest = '-2147483648';
const dynamic = { dynamic: true };

/** An independent copy of Kafka's setting definitions to compare ours with. */
const expected: Readonly<Record<string, Row>> = {
  'group.streams.session.timeout.ms': int(45_000, '1'),
  'group.streams.min.session.timeout.ms': int(45_000, '1'),
  'group.streams.max.session.timeout.ms': int(60_000, '1'),
  'group.streams.heartbeat.interval.ms': int(5_000, '1'),
  // Profile `kafka` has Kafka's default of 5,000.
  'group.streams.min.heartbeat.interval.ms': int(1_000, '1'),
  'group.streams.max.heartbeat.interval.ms': int(15_000, '1'),
  'group.streams.max.size': int(2_147_483_647, '1'),
  'group.streams.num.standby.replicas': int(0, '0'),
  'group.streams.max.standby.replicas': int(2, '0'),
  'group.streams.initial.rebalance.delay.ms': int(3_000, '0'),
  'group.streams.assignment.interval.ms': { ...int(1_000, '0'), ...dynamic },
  'group.streams.min.assignment.interval.ms': int(0, '0'),
  'group.streams.max.assignment.interval.ms': int(15_000, '0'),
  'group.streams.assignors': {
    type: 'list',
    defaultValue: 'sticky,balanced,highly_available',
    valid: ['sticky', ' sticky ', 'highly_available,balanced'],
    invalid: ['', 'sticky,sticky', 'unheard-of', 'sticky,'],
  },
  'group.streams.assignor.offload.enable': {
    type: 'boolean',
    defaultValue: 'true',
    valid: ['true', 'false', 'FALSE'],
    invalid: ['yes', '1', ''],
    ...dynamic,
  },
  'group.streams.task.offset.interval.ms': int(60_000, '1'),
  'group.streams.min.task.offset.interval.ms': int(15_000, '1'),
  'group.streams.num.warmup.replicas': int(2, '0'),
  'group.streams.max.warmup.replicas': int(20, '0'),
  'group.streams.acceptable.recovery.lag': number('long', 10_000, '0', LONG_MAX),
  'group.streams.rack.aware.assignment.tags': {
    type: 'list',
    defaultValue: '',
    valid: ['', 'zone', 'zone, cluster'],
    invalid: ['zone,zone', 'zone,,cluster', ','],
  },
  'group.streams.topology.description.plugin.class': {
    type: 'class',
    defaultValue: null,
    valid: ['', 'plugins/store.mjs'],
    invalid: ['com.example.Plugin'],
  },
  'group.coordinator.rebalance.protocols': {
    type: 'list',
    defaultValue: 'classic,consumer,streams',
    valid: ['classic', 'classic,consumer,share,streams'],
    invalid: ['', 'classic,classic', 'raft'],
  },
  'group.coordinator.threads': int(4, '1'),
  'group.coordinator.background.threads': int(2, '1'),
  'group.coordinator.append.linger.ms': int(-1, '-1'),
  'group.coordinator.cached.buffer.max.bytes': { ...int(1_048_588, '524288'), ...dynamic },
  'offsets.topic.num.partitions': int(50, '1', '65535'),
  'offsets.topic.replication.factor': int(3, '1', '32767'),
  'offsets.topic.segment.bytes': int(104_857_600, '1'),
  'offsets.topic.compression.codec': int(0, lowest),
  'offsets.load.buffer.size': int(5_242_880, '1'),
  'offsets.commit.timeout.ms': int(5_000, '1'),
  'offset.metadata.max.bytes': int(4_096, '0'),
  'offsets.retention.minutes': int(10_080, '1'),
  'offsets.retention.check.interval.ms': number('long', 600_000, '1', INT_MAX),
  'group.min.session.timeout.ms': int(6_000, lowest),
  'group.max.session.timeout.ms': int(1_800_000, lowest),
  'group.initial.rebalance.delay.ms': int(3_000, lowest),
  'group.max.size': int(2_147_483_647, '1'),
  'group.consumer.migration.policy': {
    type: 'string',
    defaultValue: 'bidirectional',
    valid: ['disabled', 'upgrade', 'downgrade', 'BIDIRECTIONAL'],
    invalid: ['', 'sideways'],
  },
  'socket.request.max.bytes': int(104_857_600, '1'),
  'node.id': int(1, '0'),
};

/** Returns the startup errors about the value of one setting. */
function configErrors(name: string, input: ConfigInput): readonly string[] {
  try {
    resolveConfig(input);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.issues.flatMap((issue) => {
      // Ignore conflicts with other settings.
      const isValueError =
        'expected' in issue &&
        isSettingName(name) &&
        issue.expected.startsWith(settingsByName[name].allowed);
      return isValueError ? [`${issue.key} ${issue.actual}`] : [];
    });
  }
  return [];
}

function inputsBySource(
  name: string,
  text: string,
): Readonly<Record<string, [string, ConfigInput]>> {
  const variable = `HEADGATE_${name.toUpperCase().replaceAll('.', '_')}`;
  return {
    file: [name, { properties: { file: 'a.properties', text: `${name}=${text}` } }],
    environment: [variable, { environment: { [variable]: text } }],
    flag: [name, { flags: { [name]: text } }],
  };
}

async function alter(name: string, value: string): Promise<string> {
  const dependencies = await standaloneDependencies();
  const configs = [{ name, configOperation: SET, value }];
  const resources = [{ resourceType: BROKER, resourceName: '1', configs }];
  const handle = handleIncrementalAlterConfigs(dependencies);
  const { responses } = await handle({ resources, validateOnly: true }, incoming(1));
  const { errorCode = 0, errorMessage = null } = responses?.[0] ?? {};
  return errorMessage === null ? errorName(errorCode) : `${errorName(errorCode)} ${errorMessage}`;
}

describe("Kafka's settings", () => {
  it('are all covered by this test', () => {
    const ours = Object.keys({ ...streamsSettings, ...brokerSettings });
    expect(ours.sort()).to.deep.equal(Object.keys(expected).sort());
  });

  for (const [name, row] of Object.entries(expected)) {
    it(`${name}: accepts valid values and rejects invalid ones from every source`, () => {
      for (const text of row.valid) {
        for (const [source, [, input]] of Object.entries(inputsBySource(name, text))) {
          expect(configErrors(name, input), `${source} ${text}`).to.deep.equal([]);
        }
      }
      for (const text of row.invalid) {
        for (const [source, [key, input]] of Object.entries(inputsBySource(name, text))) {
          expect(configErrors(name, input), `${source} ${text}`).to.deep.equal([`${key} ${text}`]);
        }
      }
    });

    it(`${name}: IncrementalAlterConfigs ${row.dynamic ? 'accepts valid changes' : 'reports that a restart is required'}`, async () => {
      const restart = `INVALID_REQUEST Cannot alter configs: ${name} cannot be changed without a restart`;
      const allowed = isSettingName(name) ? settingsByName[name].allowed : '';
      for (const text of row.valid.slice(0, 1)) {
        expect(await alter(name, text), text).to.equal(row.dynamic ? 'NONE' : restart);
      }
      for (const text of row.invalid) {
        const rejection = `INVALID_REQUEST Cannot alter configs: ${name} is "${text}", expected ${allowed}`;
        expect(await alter(name, text), text).to.equal(row.dynamic ? rejection : restart);
      }
    });
  }

  it('appear in DescribeConfigs with their type, default and read-only flag', async () => {
    const request = {
      resources: [{ resourceType: BROKER, resourceName: '1', configurationKeys: null }],
      includeSynonyms: true,
      includeDocumentation: false,
    };
    const handle = handleDescribeConfigs(await standaloneDependencies());
    const { results = [] } = await handle(request, incoming(4));
    const described = new Map((results[0]?.configs ?? []).map((config) => [config.name, config]));
    const types = { boolean: 1, string: 2, int: 3, long: 5, list: 7, class: 8 };
    for (const [name, { type, defaultValue, dynamic: isDynamic = false }] of Object.entries(
      expected,
    )) {
      expect(described.get(name), name).to.deep.equal({
        name,
        value: defaultValue,
        readOnly: !isDynamic,
        configSource: 5,
        isSensitive: false,
        synonyms: defaultValue === null ? [] : [{ name, value: defaultValue, source: 5 }],
        configType: types[type],
        documentation: null,
      });
    }
  });

  it('are printed by headgate config with their value and source', async () => {
    const io = new FakeIo();
    expect(await io.run('config', '--json', '--set', 'group.streams.max.size=7')).to.equal(0);
    const printed: { name: string }[] = JSON.parse(io.output);
    const byName = new Map(printed.map((config) => [config.name, config]));
    for (const [name, { type, defaultValue, dynamic: isDynamic = false }] of Object.entries(
      expected,
    )) {
      const isSet = name === 'group.streams.max.size';
      expect(byName.get(name), name).to.include({
        value: isSet ? '7' : defaultValue,
        source: isSet ? 'flag' : 'default',
        type,
        dynamic: isDynamic,
      });
    }
  });
});
