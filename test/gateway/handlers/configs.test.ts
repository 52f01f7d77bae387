import { expect } from 'chai';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import type { WireClient } from '../../support/server/wire-client.ts';

const TOPIC = 2;
const BROKER = 4;
const METRICS = 16;
const GROUP = 32;
const GROUP_CONFIG = 8;
const HEARTBEAT = 'streams.heartbeat.interval.ms';
const CONSUMER_SESSION = 'consumer.session.timeout.ms';
const INTERVAL = 'group.streams.assignment.interval.ms';
const CLEANER = 'log.cleaner.threads';

type Config = { readonly name: string; readonly value: string };
type Resource = readonly [type: number, name: string, configs: Readonly<Record<string, string>>];

describe('ConfigHandlers', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let client: WireClient;
  /** The configs stored upstream, by resource type and name. */
  let upstreamConfigs: Map<string, readonly Config[]>;
  /** The errors that the cluster returns, by resource type and name. */
  let upstreamErrors: Map<string, number>;

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 2);
    running = await openGateway(cluster, clock);
    client = await running.client(2);
    upstreamConfigs = new Map();
    upstreamErrors = new Map();
    const broker = cluster.broker(2);
    for (const name of ['IncrementalAlterConfigs', 'AlterConfigs'] as const) {
      broker.on(name, ({ resources, validateOnly }) => ({
        responses: resources.map(({ resourceType, resourceName, configs }) => {
          const id = `${resourceType} ${resourceName}`;
          const errorCode = upstreamErrors.get(id) ?? ERROR_CODES.NONE;
          if (errorCode === ERROR_CODES.NONE && !validateOnly) {
            upstreamConfigs.set(id, configs as readonly Config[]);
          }
          return { resourceType, resourceName, errorCode };
        }),
      }));
    }
    broker.on('DescribeConfigs', ({ resources }) => ({
      results: resources.map(({ resourceType, resourceName, configurationKeys: keys }) => {
        const id = `${resourceType} ${resourceName}`;
        const configs = (upstreamConfigs.get(id) ?? []).filter(
          ({ name }) => keys?.includes(name) ?? true,
        );
        const errorCode = upstreamErrors.get(id) ?? ERROR_CODES.NONE;
        return {
          resourceType,
          resourceName,
          errorCode,
          configs: errorCode === ERROR_CODES.NONE ? configs : [],
        };
      }),
    }));
    broker.on('ListConfigResources', (_, { apiVersion }) => ({
      configResources:
        apiVersion === 0
          ? [{ resourceName: 'metrics' }]
          : [
              { resourceName: 'metrics', resourceType: METRICS },
              { resourceName: 'upstream', resourceType: GROUP },
              { resourceName: 'both', resourceType: GROUP },
            ],
    }));
  });

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  /** Returns each resource's name and error code, in response order. */
  async function alter(
    resources: readonly Resource[],
    options: {
      readonly api?: 'IncrementalAlterConfigs' | 'AlterConfigs';
      readonly dry?: boolean;
    } = {},
  ) {
    const { api = 'IncrementalAlterConfigs', dry = false } = options;
    const body = {
      validateOnly: dry,
      resources: resources.map(([resourceType, resourceName, configs]) => ({
        resourceType,
        resourceName,
        configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
      })),
    };
    const { responses } = await client.call(api, 1, body);
    return responses.map(({ resourceName, errorCode }) => [resourceName, errorCode]);
  }

  /** Returns a resource's values by name, or its error code. */
  async function describeOne(
    resourceType: number,
    resourceName: string,
    configurationKeys: readonly string[] | null = null,
  ) {
    const { results } = await client.call('DescribeConfigs', 4, {
      resources: [{ resourceType, resourceName, configurationKeys }],
    });
    const [result] = results;
    if (result === undefined || result.errorCode !== ERROR_CODES.NONE) return result?.errorCode;
    return Object.fromEntries(result.configs.map(({ name, value }) => [name, value]));
  }

  /** Returns the names and values that the cluster has stored for a resource. */
  const storedUpstream = (id: string) =>
    (upstreamConfigs.get(id) ?? []).map(({ name, value }) => [name, value]);

  it('alters only its own configs if the cluster lacks IncrementalAlterConfigs', async () => {
    await running.stop();
    const broker = cluster.broker(2);
    const { key } = apis.IncrementalAlterConfigs;
    broker.versions = new Map([...broker.versions].filter(([other]) => other !== key));
    running = await openGateway(cluster, clock);
    client = await running.client(2);
    const { apiKeys } = await client.call('ApiVersions', 0, {});
    expect(apiKeys.map(({ apiKey }) => apiKey)).to.include(key);
    expect([
      ...(await alter([[GROUP, 'g', { [HEARTBEAT]: '6000' }]])),
      ...(await alter([[GROUP, 'g', { [HEARTBEAT]: '7000', [CONSUMER_SESSION]: '50000' }]])),
      ...(await alter([[TOPIC, 'in', { 'retention.ms': '1' }]])),
    ]).to.deep.equal([
      ['g', ERROR_CODES.NONE],
      ['g', ERROR_CODES.UNSUPPORTED_VERSION],
      ['in', ERROR_CODES.UNSUPPORTED_VERSION],
    ]);
    expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '6000' });
    expect(broker.requests('IncrementalAlterConfigs')).to.deep.equal([]);
  });

  for (const api of ['IncrementalAlterConfigs', 'AlterConfigs'] as const) {
    it(`${api} stores streams configs locally and forwards the rest`, async () => {
      expect(
        await alter(
          [
            [TOPIC, 'in', { 'retention.ms': '1' }],
            [GROUP, 'g', { [HEARTBEAT]: '6000' }],
            [GROUP, 'c', { [CONSUMER_SESSION]: '50000' }],
          ],
          { api },
        ),
      ).to.deep.equal([
        ['in', ERROR_CODES.NONE],
        ['g', ERROR_CODES.NONE],
        ['c', ERROR_CODES.NONE],
      ]);
      const cleared = api === 'AlterConfigs' ? ['32 g'] : [];
      expect([...upstreamConfigs.keys()]).to.deep.equal(['2 in', ...cleared, '32 c']);
      expect(storedUpstream('32 g')).to.deep.equal([]);
      expect(storedUpstream('32 c')).to.deep.equal([[CONSUMER_SESSION, '50000']]);
      expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '6000' });
    });
  }

  for (const [kind, type, name, localKey, localDefault, upstreamKey] of [
    ['group', GROUP, 'g', HEARTBEAT, '5000', CONSUMER_SESSION],
    ['broker', BROKER, '2', INTERVAL, '1000', CLEANER],
  ] as const) {
    it(`AlterConfigs clears the ${kind} overrides that it omits, on both sides`, async () => {
      for (const kept of [{ [localKey]: '7000' }, { [upstreamKey]: '3' }, {}]) {
        await alter([[type, name, { [localKey]: '6000', [upstreamKey]: '2' }]]);
        await alter([[type, name, kept]], { api: 'AlterConfigs' });
        expect(await describeOne(type, name, [localKey, upstreamKey])).to.deep.equal({
          [localKey]: localDefault,
          ...kept,
        });
      }
    });
  }

  it('AlterConfigs sets streams configs if the cluster has no group configs', async () => {
    upstreamErrors.set('32 g', ERROR_CODES.INVALID_REQUEST);
    const results = await alter([[GROUP, 'g', { [HEARTBEAT]: '6000' }]], { api: 'AlterConfigs' });
    expect(results).to.deep.equal([['g', ERROR_CODES.NONE]]);
    expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '6000' });
  });

  it('splits a resource by config name', async () => {
    const both = { [HEARTBEAT]: '6000', [CONSUMER_SESSION]: '50000' };
    expect(await alter([[GROUP, 'g', both]])).to.deep.equal([['g', ERROR_CODES.NONE]]);
    expect(storedUpstream('32 g')).to.deep.equal([[CONSUMER_SESSION, '50000']]);
    expect(await describeOne(GROUP, 'g', Object.keys(both))).to.deep.equal(both);
  });

  it('changes nothing if either side rejects its part of a resource', async () => {
    const both = (heartbeat: string) => ({
      [HEARTBEAT]: heartbeat,
      [CONSUMER_SESSION]: '50000',
    });
    expect(await alter([[GROUP, 'g', both('1')]]), 'rejected locally').to.deep.equal([
      ['g', ERROR_CODES.INVALID_CONFIG],
    ]);
    upstreamErrors.set('32 g', ERROR_CODES.POLICY_VIOLATION);
    expect(await alter([[GROUP, 'g', both('6000')]]), 'rejected upstream').to.deep.equal([
      ['g', ERROR_CODES.POLICY_VIOLATION],
    ]);
    expect(storedUpstream('32 g')).to.deep.equal([]);
    upstreamErrors.clear();
    expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '5000' });
  });

  it('rejects duplicate resources, even across sides, and applies the others', async () => {
    const withDuplicates: readonly Resource[] = [
      [GROUP, 'g', { [HEARTBEAT]: '6000' }],
      [TOPIC, 'in', { 'retention.ms': '1' }],
      [GROUP, 'h', { [HEARTBEAT]: '7000' }],
      [GROUP, 'g', { [CONSUMER_SESSION]: '50000' }],
      [TOPIC, 'in', { 'retention.ms': '2' }],
    ];
    expect(await alter(withDuplicates)).to.deep.equal([
      ['g', ERROR_CODES.INVALID_REQUEST],
      ['in', ERROR_CODES.INVALID_REQUEST],
      ['h', ERROR_CODES.NONE],
      ['g', ERROR_CODES.INVALID_REQUEST],
      ['in', ERROR_CODES.INVALID_REQUEST],
    ]);
    expect([...upstreamConfigs.keys()]).to.deep.equal([]);
    expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '5000' });
    expect(await describeOne(GROUP, 'h', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '7000' });
  });

  it('describes a repeated resource once per occurrence, with the requested keys', async () => {
    upstreamConfigs.set('32 g', [{ name: CONSUMER_SESSION, value: '50000' }]);
    const keyLists = [[HEARTBEAT], [CONSUMER_SESSION], [HEARTBEAT, CONSUMER_SESSION]];
    const { results } = await client.call('DescribeConfigs', 4, {
      resources: keyLists.map((configurationKeys) => ({
        resourceType: GROUP,
        resourceName: 'g',
        configurationKeys,
      })),
    });
    expect(
      results.map(({ configs }) => configs.map(({ name, value }) => [name, value])),
    ).to.deep.equal([
      [[HEARTBEAT, '5000']],
      [[CONSUMER_SESSION, '50000']],
      [
        [CONSUMER_SESSION, '50000'],
        [HEARTBEAT, '5000'],
      ],
    ]);
  });

  it('changes neither side with validateOnly', async () => {
    const both = { [HEARTBEAT]: '6000', [CONSUMER_SESSION]: '50000' };
    expect(await alter([[GROUP, 'g', both]], { dry: true })).to.deep.equal([
      ['g', ERROR_CODES.NONE],
    ]);
    expect(storedUpstream('32 g')).to.deep.equal([]);
    expect(await describeOne(GROUP, 'g', [HEARTBEAT])).to.deep.equal({ [HEARTBEAT]: '5000' });
  });

  it('describes streams configs when the cluster does not support group configs', async () => {
    upstreamErrors.set('32 g', ERROR_CODES.INVALID_REQUEST);
    const described = await describeOne(GROUP, 'g');
    expect(
      Object.keys(described ?? {}).filter((name) => !name.startsWith('streams.')),
    ).to.deep.equal([]);
    expect(described).to.include({ [HEARTBEAT]: '5000' });
    expect(await describeOne(GROUP, 'g', [CONSUMER_SESSION])).to.equal(ERROR_CODES.INVALID_REQUEST);
    expect(await alter([[GROUP, 'g', { [CONSUMER_SESSION]: '50000' }]])).to.deep.equal([
      ['g', ERROR_CODES.INVALID_REQUEST],
    ]);
  });

  it('handles an empty group name and an empty change list locally', async () => {
    expect(await alter([[GROUP, '', {}]])).to.deep.equal([['', ERROR_CODES.INVALID_REQUEST]]);
    expect(await alter([[GROUP, 'g', {}]])).to.deep.equal([['g', ERROR_CODES.NONE]]);
    expect([...upstreamConfigs.keys()]).to.deep.equal([]);
  });

  it('shares broker-level streams defaults across all broker ids', async () => {
    expect(await alter([[BROKER, '2', { [INTERVAL]: '7', [CLEANER]: '3' }]])).to.deep.equal([
      ['2', ERROR_CODES.NONE],
    ]);
    expect(storedUpstream('4 2')).to.deep.equal([[CLEANER, '3']]);
    upstreamConfigs.set('4 2', [
      { name: CLEANER, value: '3' },
      { name: INTERVAL, value: 'upstream value' },
    ]);
    const described = await describeOne(BROKER, '2');
    expect(described).to.include({ [CLEANER]: '3', [INTERVAL]: '7' });
    expect(Object.keys(described ?? {})).to.not.include('protocol.profile');
    expect(await describeOne(GROUP, 'g', ['streams.assignment.interval.ms'])).to.deep.equal({
      'streams.assignment.interval.ms': '7',
    });
    expect(await describeOne(BROKER, '1', [INTERVAL])).to.deep.equal({ [INTERVAL]: '7' });
    expect(await alter([[BROKER, '2', { 'group.streams.max.size': '7' }]])).to.deep.equal([
      ['2', ERROR_CODES.INVALID_REQUEST],
    ]);
  });

  it('returns the upstream error for an unknown broker', async () => {
    upstreamErrors.set('4 9', ERROR_CODES.INVALID_REQUEST);
    expect(await describeOne(BROKER, '9')).to.equal(ERROR_CODES.INVALID_REQUEST);
  });

  it('forwards a request unchanged if it involves no local config', async () => {
    // A split request would have its duplicates rejected without reaching the cluster.
    const topic: Resource = [TOPIC, 'in', { 'retention.ms': '1' }];
    await alter([topic, topic]);
    expect(cluster.broker(2).requests('IncrementalAlterConfigs')[0]?.resources).to.have.length(2);
    expect(await describeOne(TOPIC, 'in', ['retention.ms'])).to.deep.equal(topic[2]);
  });

  it('ListConfigResources merges local and upstream groups', async () => {
    await alter([
      [GROUP, 'local', { [HEARTBEAT]: '6000' }],
      [GROUP, 'both', { [HEARTBEAT]: '6000' }],
    ]);
    const listResources = async (version: number, resourceTypes: readonly number[] = []) => {
      const body = version > 0 ? { resourceTypes } : {};
      const { configResources } = await client.call('ListConfigResources', version, body);
      return configResources.map((resource) => `${resource.resourceType} ${resource.resourceName}`);
    };
    const groups = ['32 upstream', '32 both', '32 local'];
    expect(await listResources(1)).to.deep.equal(['16 metrics', ...groups]);
    expect(await listResources(0)).to.deep.equal(['16 metrics']);
    cluster.broker(2).on('ListConfigResources', ({ resourceTypes }) => ({
      configResources: resourceTypes.includes(GROUP)
        ? [{ resourceName: 'upstream', resourceType: GROUP }]
        : [],
    }));
    expect(await listResources(1, [GROUP])).to.deep.equal(['32 upstream', '32 both', '32 local']);
  });

  it('reports the source and synonyms of a local config', async () => {
    await alter([[GROUP, 'g', { [HEARTBEAT]: '6000' }]]);
    const { results } = await client.call('DescribeConfigs', 4, {
      resources: [{ resourceType: GROUP, resourceName: 'g', configurationKeys: [HEARTBEAT] }],
      includeSynonyms: true,
    });
    expect(results[0]?.configs[0]).to.include({ value: '6000', configSource: GROUP_CONFIG });
    expect(results[0]?.configs[0]?.synonyms.map(({ name }) => name)).to.deep.equal([
      HEARTBEAT,
      `group.${HEARTBEAT}`,
    ]);
  });
});
