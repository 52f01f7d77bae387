import { expect } from 'chai';
import { handleIncrementalAlterConfigs } from '../../../src/server/handlers/alter-configs.ts';
import { handleDescribeConfigs } from '../../../src/server/handlers/describe-configs.ts';
import { incoming } from '../../support/server/incoming.ts';
import {
  standaloneDependencies,
  type TestDependencies,
} from '../../support/server/standalone-dependencies.ts';

const GROUP = 32;
const SET = 0;
const DELETE = 1;
const INVALID_CONFIG = 40;
const SOURCES = { group: 8, byDefault: 5 };
const TYPES = { boolean: 1, string: 2, int: 3, long: 5, list: 7 };
const INT_MAX = '2147483647';
const LONG_MAX = '9223372036854775807';
const SESSION_TIMEOUT = 'streams.session.timeout.ms';

const takeoverAdvice = (timeoutMs: string) =>
  '. To resume sooner after a failure, read the risks in docs/failures.md, and run: headgate groups config g ' +
  `--set streams.takeover.timeout.ms=${timeoutMs} --set streams.takeover.standby.required=false`;

type Row = {
  readonly type: keyof typeof TYPES;
  readonly defaultValue: string;
  readonly good: readonly string[];
  readonly bad: readonly string[];
  /** How the error message describes the valid values. */
  readonly allowed: string;
  /** The broker setting that this config overrides. */
  readonly brokerConfig: string;
  /** The broker setting's default, if it differs from `defaultValue`. */
  readonly brokerDefault?: string;
};

function numericConfig(
  name: string,
  defaultValue: number,
  [min, max]: readonly [string, string],
  type: 'int' | 'long' = 'int',
): [string, Row] {
  const below = String(BigInt(min) - 1n);
  const above = String(BigInt(max) + 1n);
  return [
    name,
    {
      type,
      defaultValue: String(defaultValue),
      good: [min, max, ` ${max} `],
      bad: [below, above, 'many', '1.5', ''],
      allowed: `a whole number from ${min} to ${max}`,
      brokerConfig: `group.${name}`,
    },
  ];
}

/** These values are returned exactly as they were set, as in Kafka. */
const unnormalized: readonly string[] = [
  'streams.acceptable.recovery.lag',
  'streams.assignor.offload.enable',
  'streams.disconnect.timeout.ms',
  'streams.load.window.ms',
  'streams.num.warmup.replicas',
  'streams.takeover.timeout.ms',
  'streams.task.offset.interval.ms',
];

const distinct = 'a comma-separated list of unique, non-empty names';

/** Every streams group config under default broker settings, listed independently of the source. */
const EXPECTED_CONFIGS: ReadonlyMap<string, Row> = new Map([
  numericConfig('streams.disconnect.timeout.ms', 10_000, ['-1', INT_MAX]),
  numericConfig('streams.session.timeout.ms', 45_000, ['45000', '60000']),
  numericConfig('streams.heartbeat.interval.ms', 5_000, ['1000', '15000']),
  numericConfig('streams.num.standby.replicas', 0, ['0', '2']),
  numericConfig('streams.initial.rebalance.delay.ms', 3_000, ['0', INT_MAX]),
  numericConfig('streams.assignment.interval.ms', 1_000, ['0', '15000']),
  numericConfig('streams.task.offset.interval.ms', 60_000, ['15000', INT_MAX]),
  numericConfig('streams.num.warmup.replicas', 2, ['0', '20']),
  numericConfig('streams.acceptable.recovery.lag', 10_000, ['0', LONG_MAX], 'long'),
  [
    'streams.takeover.timeout.ms',
    {
      type: 'int',
      defaultValue: '0',
      good: ['0', '4000', INT_MAX],
      bad: ['-1', '4', '3999', '2147483648', '4s', ''],
      allowed: `0 (off) or a whole number from 4000 to ${INT_MAX}`,
      brokerConfig: 'group.streams.takeover.timeout.ms',
    },
  ],
  [
    'streams.takeover.standby.required',
    {
      type: 'boolean',
      defaultValue: 'true',
      good: ['true', 'FALSE'],
      bad: ['no', '0', ''],
      allowed: 'true or false',
      brokerConfig: 'streams.takeover.standby.required',
    },
  ],
  [
    'streams.load.window.ms',
    {
      type: 'int',
      defaultValue: '0',
      good: ['0', '10000', INT_MAX],
      bad: ['-1', '600', '9999', '2147483648', '10m', ''],
      allowed: `0 (no balancing by load) or a whole number from 10000 to ${INT_MAX}`,
      brokerConfig: 'streams.load.window.ms',
    },
  ],
  [
    'streams.movable.stores',
    {
      type: 'list',
      defaultValue: '',
      good: ['', 'cache', 'cache,counts'],
      bad: ['cache,', 'cache,cache'],
      allowed: 'a comma-separated list of unique, non-empty names',
      brokerConfig: 'streams.movable.stores',
    },
  ],
  [
    'streams.diagnosis.silenced.causes',
    {
      type: 'list',
      defaultValue: '',
      good: ['', 'noFirstCommit', 'noFirstCommit,possibleRestoration'],
      bad: ['stalledTask', 'noFirstCommit,'],
      allowed: 'a comma-separated list of noFirstCommit, possibleRestoration',
      brokerConfig: 'streams.diagnosis.silenced.causes',
    },
  ],
  [
    'streams.assignor.offload.enable',
    {
      type: 'boolean',
      defaultValue: 'true',
      good: ['true', 'FALSE'],
      bad: ['yes', ''],
      allowed: 'true or false',
      brokerConfig: 'group.streams.assignor.offload.enable',
    },
  ],
  [
    'streams.rack.aware.assignment.tags',
    {
      type: 'list',
      defaultValue: '',
      good: ['zone', 'zone, cluster', ' ', ''],
      bad: ['zone,zone', 'zone,,cluster'],
      allowed: distinct,
      brokerConfig: 'group.streams.rack.aware.assignment.tags',
    },
  ],
  [
    'streams.assignor.name',
    {
      type: 'string',
      defaultValue: 'sticky',
      good: ['sticky', ' sticky ', 'balanced', 'highly_available'],
      bad: ['unheard-of', 'STICKY', ''],
      allowed: 'one of sticky, balanced, highly_available',
      brokerConfig: 'group.streams.assignors',
      brokerDefault: 'sticky,balanced,highly_available',
    },
  ],
]);

async function alter(dependencies: TestDependencies, name: string, value: string | null) {
  const configs = [{ name, configOperation: value === null ? DELETE : SET, value }];
  const resources = [{ resourceType: GROUP, resourceName: 'g', configs }];
  const handler = handleIncrementalAlterConfigs(dependencies);
  const { responses = [] } = await handler({ resources, validateOnly: false }, incoming(1));
  return responses.map(({ errorCode, errorMessage }) => [errorCode, errorMessage]);
}

async function describeOne(dependencies: TestDependencies, name: string) {
  const request = {
    resources: [{ resourceType: GROUP, resourceName: 'g', configurationKeys: [name] }],
    includeSynonyms: true,
    includeDocumentation: false,
  };
  const { results = [] } = await handleDescribeConfigs(dependencies)(request, incoming(4));
  return results.flatMap(({ configs = [] }) => configs);
}

describe('group configs', () => {
  it('are all covered by this test', async () => {
    const { results = [] } = await handleDescribeConfigs(await standaloneDependencies())(
      {
        resources: [{ resourceType: GROUP, resourceName: 'g', configurationKeys: null }],
        includeSynonyms: false,
        includeDocumentation: false,
      },
      incoming(4),
    );
    const names = (results[0]?.configs ?? []).map(({ name = '' }) => name);
    const streams = names.filter((name) => name.startsWith('streams.'));
    expect(streams).to.deep.equal([...EXPECTED_CONFIGS.keys()].sort());
  });

  for (const [name, row] of EXPECTED_CONFIGS) {
    const byDefault = {
      name: row.brokerConfig,
      value: row.brokerDefault ?? row.defaultValue,
      source: SOURCES.byDefault,
    };
    const expectedEntry = (value: string | undefined) => ({
      name,
      value: value ?? row.defaultValue,
      readOnly: false,
      configSource: value === undefined ? SOURCES.byDefault : SOURCES.group,
      isSensitive: false,
      synonyms:
        value === undefined ? [byDefault] : [{ name, value, source: SOURCES.group }, byDefault],
      configType: TYPES[row.type],
      documentation: null,
    });

    it(`${name}: accepts boundary values and reverts to the broker's value when deleted`, async () => {
      const dependencies = await standaloneDependencies();
      expect(await describeOne(dependencies, name)).to.deep.equal([expectedEntry(undefined)]);
      for (const value of row.good) {
        expect(await alter(dependencies, name, value), value).to.deep.equal([[0, null]]);
        const [actual] = await describeOne(dependencies, name);
        const normalized = unnormalized.includes(name) ? value : value.replaceAll(' ', '');
        expect(actual, value).to.deep.equal(expectedEntry(normalized));
      }
      expect(await alter(dependencies, name, null)).to.deep.equal([[0, null]]);
      expect(await describeOne(dependencies, name)).to.deep.equal([expectedEntry(undefined)]);
      expect(dependencies.configs.group.overridden()).to.deep.equal([]);
    });

    it(`${name}: rejects invalid values with INVALID_CONFIG and stores nothing`, async () => {
      const dependencies = await standaloneDependencies();
      for (const value of row.bad) {
        const isShortSession = name === SESSION_TIMEOUT && value === '44999';
        const text = `Cannot alter configs: ${name} is "${value}", expected ${row.allowed}${isShortSession ? takeoverAdvice(value) : ''}`;
        expect(await alter(dependencies, name, value), value).to.deep.equal([
          [INVALID_CONFIG, text],
        ]);
      }
      expect(dependencies.configs.group.overridden()).to.deep.equal([]);
    });
  }

  it('advise a valid takeover timeout for a short session, unless the profile has no takeovers', async () => {
    const text = `Cannot alter configs: ${SESSION_TIMEOUT} is "1000", expected a whole number from 45000 to 60000`;
    const dependencies = await standaloneDependencies();
    expect(await alter(dependencies, SESSION_TIMEOUT, '1000')).to.deep.equal([
      [INVALID_CONFIG, text + takeoverAdvice('4000')],
    ]);
    expect(await alter(dependencies, 'streams.takeover.timeout.ms', '4000')).to.deep.equal([
      [0, null],
    ]);
    const likeKafka = await standaloneDependencies({}, { profile: 'kafka' });
    expect(await alter(likeKafka, SESSION_TIMEOUT, '1000')).to.deep.equal([[INVALID_CONFIG, text]]);
  });

  it('reject an unknown name with INVALID_CONFIG and suggest the intended one', async () => {
    const dependencies = await standaloneDependencies();
    const wrong: readonly (readonly [name: string, hint: string])[] = [
      ['streams.sesion.timeout.ms', ' (did you mean streams.session.timeout.ms?)'],
      ['STREAMS.ASSIGNOR.NAME', ' (did you mean streams.assignor.name?)'],
      ['group.streams.assignors', ' (that is a broker setting; use streams.assignor.name)'],
      [
        'group.streams.num.standby.replicas',
        ' (that is a broker setting; use streams.num.standby.replicas)',
      ],
      ['colour', ''],
    ];
    for (const [name, hint] of wrong) {
      expect(await alter(dependencies, name, '50000')).to.deep.equal([
        [INVALID_CONFIG, `Cannot alter configs: unknown group config "${name}"${hint}`],
      ]);
    }
  });
});
