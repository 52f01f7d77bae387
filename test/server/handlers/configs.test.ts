import { expect } from 'chai';
import type { Profile } from '../../../machines/model/profile.ts';
import {
  handleAlterConfigs,
  handleIncrementalAlterConfigs,
} from '../../../src/server/handlers/alter-configs.ts';
import { handleDescribeConfigs } from '../../../src/server/handlers/describe-configs.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { MemoryKeyValues } from '../../../src/store/memory-key-values.ts';
import { incoming } from '../../support/server/incoming.ts';
import type { TestDependencies } from '../../support/server/standalone-dependencies.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const TOPIC = 2;
const BROKER = 4;
const GROUP = 32;
const SET = 0;
const DELETE = 1;
const APPEND = 2;
const SUBTRACT = 3;
const STANDBYS = 'streams.num.standby.replicas';
const WARMUPS = 'streams.num.warmup.replicas';
const TAGS = 'streams.rack.aware.assignment.tags';
const INTERVAL = 'group.streams.assignment.interval.ms';

const denying = (...denied: readonly string[]): Authorizer => ({
  allows: (_, operation, type, name) => !denied.includes(`${operation} ${type} ${name}`),
});

type ConfigChange = readonly [name: string, operation: number, value: string | null];
type Resource = readonly [type: number, name: string, steps: readonly ConfigChange[]];

async function alter(
  dependencies: TestDependencies,
  resources: readonly Resource[],
  options: { readonly validateOnly?: boolean; readonly authorizer?: Authorizer } = {},
) {
  const { validateOnly = false, authorizer = dependencies.authorizer } = options;
  const request = {
    validateOnly,
    resources: resources.map(([resourceType, resourceName, changes]) => ({
      resourceType,
      resourceName,
      configs: changes.map(([name, configOperation, value]) => ({ name, configOperation, value })),
    })),
  };
  const handler = handleIncrementalAlterConfigs({ ...dependencies, authorizer });
  const { responses = [] } = await handler(request, incoming(1));
  return responses.map(({ errorCode }) => errorCode);
}

/** Returns the resource's error code, or the value and source of each config. */
async function describeOne(
  dependencies: TestDependencies,
  resource: readonly [type: number, name: string, keys: readonly string[] | null],
  authorizer: Authorizer = dependencies.authorizer,
) {
  const [resourceType, resourceName, configurationKeys] = resource;
  const request = {
    resources: [{ resourceType, resourceName, configurationKeys }],
    includeSynonyms: false,
    includeDocumentation: false,
  };
  const handler = handleDescribeConfigs({ ...dependencies, authorizer });
  const { results = [] } = await handler(request, incoming(4));
  const { errorCode = 0, configs = [] } = results[0] ?? {};
  if (errorCode !== 0) return errorCode;
  return Object.fromEntries(
    configs.map(({ name, value, configSource }) => [name, [value, configSource]]),
  );
}

describe('handleDescribeConfigs()', () => {
  it("returns the broker's values for a group without overrides (13.5)", async () => {
    const dependencies = await standaloneDependencies({}, { settings: { [INTERVAL]: '0' } });
    const interval = 'streams.assignment.interval.ms';
    expect(
      await describeOne(dependencies, [GROUP, 'g', [STANDBYS, interval, 'unknown']]),
    ).to.deep.equal({
      [STANDBYS]: ['0', 5],
      [interval]: ['0', 4],
    });
  });

  it('returns every field of a config, with synonyms only on request', async () => {
    const dependencies = await standaloneDependencies();
    await alter(dependencies, [[GROUP, 'g', [[STANDBYS, SET, '1']]]]);
    const resources = [{ resourceType: GROUP, resourceName: 'g', configurationKeys: [STANDBYS] }];
    const describeConfig = (all: boolean) =>
      handleDescribeConfigs(dependencies)(
        { resources, includeSynonyms: all, includeDocumentation: all },
        incoming(4),
      );
    const row = {
      name: STANDBYS,
      value: '1',
      readOnly: false,
      configSource: 8,
      isSensitive: false,
      synonyms: [],
      configType: 3,
      documentation: null,
    };
    const result = { errorMessage: '', resourceType: GROUP, resourceName: 'g' };
    expect(await describeConfig(false)).to.deep.equal({ results: [{ ...result, configs: [row] }] });
    const synonyms = [
      { name: STANDBYS, value: '1', source: 8 },
      { name: 'group.streams.num.standby.replicas', value: '0', source: 5 },
    ];
    expect(await describeConfig(true)).to.deep.equal({
      results: [{ ...result, configs: [{ ...row, synonyms }] }],
    });
  });

  it('returns all configs when the key list is null or empty', async () => {
    const dependencies = await standaloneDependencies();
    const all = await describeOne(dependencies, [GROUP, 'g', null]);
    expect(Object.keys(all)).to.include.members([STANDBYS, WARMUPS, TAGS]);
    expect(await describeOne(dependencies, [GROUP, 'g', []])).to.deep.equal(all);
  });

  it('omits some group configs unless overridden in the kafka profile', async () => {
    const dependencies = await standaloneDependencies({}, { profile: 'kafka' });
    const keys = [STANDBYS, WARMUPS];
    expect(await describeOne(dependencies, [GROUP, 'g', keys])).to.deep.equal({
      [STANDBYS]: ['0', 5],
    });
    await alter(dependencies, [[GROUP, 'g', [[WARMUPS, SET, '3']]]]);
    expect(await describeOne(dependencies, [GROUP, 'g', keys])).to.deep.equal({
      [STANDBYS]: ['0', 5],
      [WARMUPS]: ['3', 8],
    });
  });

  it('accepts unrelated changes after a restart invalidates a stored override', async () => {
    const keyValues = new MemoryKeyValues();
    const before = await standaloneDependencies(
      {},
      {
        keyValues,
        settings: {
          'assignors.modules': 'custom=./custom.mjs',
          'group.streams.max.standby.replicas': '5',
          'group.streams.max.assignment.interval.ms': '30000',
        },
      },
    );
    const customAssignor: ConfigChange = ['streams.assignor.name', SET, 'custom'];
    expect(
      await alter(before, [
        [GROUP, 'orders', [customAssignor, [STANDBYS, SET, '5']]],
        [BROKER, '1', [[INTERVAL, SET, '20000']]],
      ]),
    ).to.deep.equal([0, 0]);
    const after = await standaloneDependencies({}, { keyValues });
    const bufferMax = 'group.coordinator.cached.buffer.max.bytes';
    expect(
      await alter(after, [
        [GROUP, 'orders', [[WARMUPS, SET, '3']]],
        [BROKER, '1', [[bufferMax, SET, '600000']]],
      ]),
    ).to.deep.equal([0, 0]);
    expect(
      await alter(after, [
        [GROUP, 'orders', [customAssignor]],
        [BROKER, '1', [[INTERVAL, SET, '20000']]],
      ]),
    ).to.deep.equal([40, 42]);
    expect(Object.fromEntries(after.configs.group.overrides('orders'))).to.deep.equal({
      'streams.assignor.name': 'custom',
      [STANDBYS]: '5',
      [WARMUPS]: '3',
    });
  });

  it('omits six broker settings unless they are set in the kafka profile', async () => {
    const rare = [
      'group.streams.acceptable.recovery.lag',
      'group.streams.assignor.offload.enable',
      'group.streams.max.warmup.replicas',
      'group.streams.min.task.offset.interval.ms',
      'group.streams.num.warmup.replicas',
      'group.streams.task.offset.interval.ms',
    ];
    const listed = async (profile: Profile, settings: Readonly<Record<string, string>>) => {
      const dependencies = await standaloneDependencies({}, { profile, settings });
      await alter(dependencies, [
        [BROKER, '1', [['group.streams.assignor.offload.enable', SET, 'true']]],
      ]);
      return Object.keys(await describeOne(dependencies, [BROKER, '1', rare])).sort();
    };
    expect(await listed('kip', {})).to.deep.equal(rare);
    expect(await listed('kafka', {})).to.deep.equal(['group.streams.assignor.offload.enable']);
    const settings = { 'group.streams.num.warmup.replicas': '3' };
    expect(await listed('kafka', settings)).to.deep.equal([
      'group.streams.assignor.offload.enable',
      'group.streams.num.warmup.replicas',
    ]);
  });

  it('validates per-node and cluster-wide overrides and explains the error', async () => {
    const dependencies = await standaloneDependencies(
      {},
      { settings: { 'group.streams.max.assignment.interval.ms': '5000' } },
    );
    const alterOne = async (
      node: string,
      value: string,
      { name = INTERVAL, validateOnly = false } = {},
    ) => {
      const handler = handleIncrementalAlterConfigs(dependencies);
      const configs = [{ name, configOperation: SET, value }];
      const resources = [{ resourceType: BROKER, resourceName: node, configs }];
      const { responses } = await handler({ resources, validateOnly }, incoming(1));
      return [responses?.[0]?.errorCode, responses?.[0]?.errorMessage];
    };
    const tooLong = [
      42,
      `Cannot alter configs: ${INTERVAL} is "5001", expected at most group.streams.max.assignment.interval.ms (5000)`,
    ];
    expect(await alterOne('1', '5001')).to.deep.equal(tooLong);
    expect(await alterOne('', '5001')).to.deep.equal(tooLong);
    expect(await alterOne('', '5001', { validateOnly: true })).to.deep.equal(tooLong);
    const misspelt = 'group.streams.asignment.interval.ms';
    expect(await alterOne('1', '1', { name: misspelt })).to.deep.equal([
      40,
      `Cannot alter configs: unknown setting "${misspelt}". Did you mean "${INTERVAL}"?`,
    ]);
    expect(await alterOne('', '5000')).to.deep.equal([0, null]);
    expect(await alterOne('1', '4000')).to.deep.equal([0, null]);
  });

  it('returns INVALID_REQUEST for an empty group id', async () => {
    expect(await describeOne(await standaloneDependencies(), [GROUP, '', null])).to.equal(42);
  });

  it('describes a topic, or returns UNKNOWN_TOPIC_OR_PARTITION', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { in: 1 } });
    await alter(dependencies, [[TOPIC, 'in', [['cleanup.policy', SET, 'compact']]]]);
    expect(
      await describeOne(dependencies, [TOPIC, 'in', ['cleanup.policy', 'retention.ms']]),
    ).to.deep.equal({
      'cleanup.policy': ['compact', 1],
      'retention.ms': ['604800000', 5],
    });
    expect(await describeOne(dependencies, [TOPIC, 'none', null])).to.equal(3);
  });

  it('describes this node and the cluster defaults, and returns INVALID_REQUEST for other nodes and types', async () => {
    const dependencies = await standaloneDependencies(
      {},
      { settings: { 'group.streams.max.size': '7' } },
    );
    const keys = [INTERVAL, 'group.streams.max.size', 'group.streams.num.standby.replicas'];
    expect(await describeOne(dependencies, [BROKER, '1', keys])).to.deep.equal({
      [INTERVAL]: ['1000', 5],
      'group.streams.max.size': ['7', 4],
      'group.streams.num.standby.replicas': ['0', 5],
    });
    expect(await describeOne(dependencies, [BROKER, '', null])).to.deep.equal({});
    await alter(dependencies, [[BROKER, '', [[INTERVAL, SET, '20']]]]);
    expect(await describeOne(dependencies, [BROKER, '', null])).to.deep.equal({
      [INTERVAL]: ['20', 3],
    });
    expect(await describeOne(dependencies, [BROKER, '1', [INTERVAL]])).to.deep.equal({
      [INTERVAL]: ['20', 3],
    });
    await alter(dependencies, [[BROKER, '1', [[INTERVAL, SET, '30']]]]);
    expect(await describeOne(dependencies, [BROKER, '1', [INTERVAL]])).to.deep.equal({
      [INTERVAL]: ['30', 2],
    });
    expect(await describeOne(dependencies, [BROKER, '2', null])).to.equal(42);
    expect(await describeOne(dependencies, [16, 'x', null])).to.equal(42);
  });

  it('returns the authorization error that matches the resource type', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { in: 1 } });
    const denied = denying(
      'DESCRIBE_CONFIGS GROUP g',
      'DESCRIBE_CONFIGS TOPIC in',
      'DESCRIBE_CONFIGS CLUSTER kafka-cluster',
    );
    expect(await describeOne(dependencies, [GROUP, 'g', null], denied)).to.equal(30);
    expect(await describeOne(dependencies, [TOPIC, 'in', null], denied)).to.equal(29);
    expect(await describeOne(dependencies, [BROKER, '1', null], denied)).to.equal(31);
  });
});

describe('handleIncrementalAlterConfigs()', () => {
  it('returns the error codes recorded from Kafka for each operation', async () => {
    const dependencies = await standaloneDependencies();
    const alterOne = async (...changes: ConfigChange[]) =>
      (await alter(dependencies, [[GROUP, 'g', changes]]))[0];
    expect(await alterOne([STANDBYS, DELETE, null])).to.equal(0);
    expect(await alterOne([TAGS, APPEND, 'zone'])).to.equal(40);
    expect(await alterOne([TAGS, SUBTRACT, 'zone'])).to.equal(40);
    expect(await alterOne([STANDBYS, APPEND, '1'])).to.equal(40);
    expect(await alterOne([STANDBYS, SET, null])).to.equal(42);
    expect(await alterOne([STANDBYS, SET, '1'], [STANDBYS, SET, '2'])).to.equal(42);
    expect(await alterOne([STANDBYS, 7, '1'])).to.equal(-1);
    expect(await alterOne()).to.equal(0);
    expect(await alterOne(['unknown', SET, '1'])).to.equal(40);
    expect(await alter(dependencies, [[GROUP, '', [[STANDBYS, SET, '1']]]])).to.deep.equal([42]);
    expect(dependencies.configs.group.overridden()).to.deep.equal([]);
  });

  it('rejects both entries of a duplicate resource and alters the others', async () => {
    const dependencies = await standaloneDependencies();
    const twice: Resource = [GROUP, 'g', [[STANDBYS, SET, '1']]];
    const other: Resource = [GROUP, 'h', [[STANDBYS, SET, '1']]];
    expect(await alter(dependencies, [twice, other, twice])).to.deep.equal([42, 0, 42]);
    expect(dependencies.configs.group.overridden()).to.deep.equal(['h']);
  });

  it('alters a resource atomically', async () => {
    const dependencies = await standaloneDependencies();
    const changes: ConfigChange[] = [
      [STANDBYS, SET, '1'],
      [WARMUPS, SET, '99'],
    ];
    expect(await alter(dependencies, [[GROUP, 'g', changes]])).to.deep.equal([40]);
    expect(await describeOne(dependencies, [GROUP, 'g', [STANDBYS]])).to.deep.equal({
      [STANDBYS]: ['0', 5],
    });
  });

  it('changes nothing with validateOnly', async () => {
    const dependencies = await standaloneDependencies();
    const validate = (value: string) =>
      alter(dependencies, [[GROUP, 'g', [[STANDBYS, SET, value]]]], { validateOnly: true });
    expect(await validate('1')).to.deep.equal([0]);
    expect(await validate('9')).to.deep.equal([40]);
    expect(dependencies.configs.group.overridden()).to.deep.equal([]);
  });

  it('accepts only valid values for dynamic settings of this node', async () => {
    const dependencies = await standaloneDependencies();
    const alterOne = async (name: string, value: string, node = '1') =>
      (await alter(dependencies, [[BROKER, node, [[name, SET, value]]]]))[0];
    expect(await alterOne(INTERVAL, '20')).to.equal(0);
    expect(await alterOne(INTERVAL, 'soon')).to.equal(42);
    expect(await alterOne(INTERVAL, '-1')).to.equal(42);
    expect(await alterOne(INTERVAL, '15001')).to.equal(42);
    expect(await alterOne(INTERVAL, ' 7 ')).to.equal(0);
    expect(await describeOne(dependencies, [BROKER, '1', [INTERVAL]])).to.deep.equal({
      [INTERVAL]: ['7', 2],
    });
    expect(await alter(dependencies, [[BROKER, '1', [[INTERVAL, 9, '7']]]])).to.deep.equal([42]);
    expect(await alterOne('group.streams.num.standby.replicas', '1')).to.equal(42);
    expect(await alterOne('unknown', '1')).to.equal(40);
    expect(await alterOne(INTERVAL, '20', '2')).to.equal(42);
    expect(await alter(dependencies, [[8, '1', []]])).to.deep.equal([42]);
  });

  it('appends to and subtracts from a list-valued topic config', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { in: 1 } });
    const policy = async (operation: number, value: string) => {
      const codes = await alter(dependencies, [
        [TOPIC, 'in', [['cleanup.policy', operation, value]]],
      ]);
      const described = await describeOne(dependencies, [TOPIC, 'in', ['cleanup.policy']]);
      return [
        codes[0],
        typeof described === 'number' ? described : described['cleanup.policy']?.[0],
      ];
    };
    expect(await policy(APPEND, 'compact')).to.deep.equal([0, 'delete,compact']);
    expect(await policy(APPEND, 'compact')).to.deep.equal([0, 'delete,compact']);
    expect(await policy(SUBTRACT, 'delete')).to.deep.equal([0, 'compact']);
    expect(await policy(SET, 'nonsense')).to.deep.equal([40, 'compact']);
    const notAList: ConfigChange = ['retention.ms', APPEND, '1'];
    expect(await alter(dependencies, [[TOPIC, 'in', [notAList]]])).to.deep.equal([40]);
    expect(await alter(dependencies, [[TOPIC, 'none', []]])).to.deep.equal([3]);
  });

  it('returns GROUP_AUTHORIZATION_FAILED and changes nothing without ALTER_CONFIGS', async () => {
    const dependencies = await standaloneDependencies();
    const authorizer = denying('ALTER_CONFIGS GROUP g');
    const resources: Resource[] = [[GROUP, 'g', [[STANDBYS, SET, '1']]]];
    expect(await alter(dependencies, resources, { authorizer })).to.deep.equal([30]);
    expect(dependencies.configs.group.overridden()).to.deep.equal([]);
  });
});

describe('handleAlterConfigs()', () => {
  it('replaces all overrides of a resource', async () => {
    const dependencies = await standaloneDependencies();
    await alter(dependencies, [[GROUP, 'g', [[STANDBYS, SET, '1']]]]);
    const replace = async (configs: readonly { name: string; value: string | null }[]) => {
      const resources = [{ resourceType: GROUP, resourceName: 'g', configs }];
      const handler = handleAlterConfigs(dependencies);
      const { responses } = await handler({ resources, validateOnly: false }, incoming(2));
      return responses?.[0]?.errorCode;
    };
    expect(await replace([{ name: WARMUPS, value: '3' }])).to.equal(0);
    expect([...dependencies.configs.group.overrides('g')]).to.deep.equal([[WARMUPS, '3']]);
    expect(await replace([{ name: WARMUPS, value: null }])).to.equal(42);
    expect(
      await replace([
        { name: WARMUPS, value: '3' },
        { name: WARMUPS, value: '4' },
      ]),
    ).to.equal(42);
    expect(await replace([])).to.equal(0);
    expect(dependencies.configs.group.overridden()).to.deep.equal([]);
  });
});
