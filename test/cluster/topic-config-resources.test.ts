import { expect } from 'chai';
import { Catalogue } from '../../src/cluster/catalogue.ts';
import { TopicConfigResources } from '../../src/cluster/topic-config-resources.ts';
import { topicConfigs } from '../../src/cluster/topic-configs.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { CATALOGUE_LIMITS } from '../support/catalogue-limits.ts';

async function setUp() {
  const catalogue = await Catalogue.open({
    keyValues: new MemoryKeyValues(),
    random: (count) => new Uint8Array(count),
    defaultPartitionCount: 1,
    limits: CATALOGUE_LIMITS,
  });
  const options = { validateOnly: false };
  const configs = new Map([['retention.ms', '5']]);
  await catalogue.createAll(
    [{ name: 'in', partitionCount: 1, replicationFactor: 1, configs }],
    options,
  );
  return { resources: new TopicConfigResources(catalogue), options };
}

describe('TopicConfigResources', () => {
  it('describe() returns every config, with overrides taking precedence over defaults', async () => {
    const { resources } = await setUp();
    const entries = resources.describe('in') ?? [];
    expect(entries.map(({ name }) => name)).to.deep.equal([...topicConfigs.keys()]);
    const common = { readOnly: false, sensitive: false, documentation: null };
    expect(entries.find(({ name }) => name === 'retention.ms')).to.deep.equal({
      ...common,
      name: 'retention.ms',
      value: '5',
      source: 'TOPIC_CONFIG',
      type: 'long',
      synonyms: [
        { name: 'retention.ms', value: '5', source: 'TOPIC_CONFIG' },
        { name: 'retention.ms', value: '604800000', source: 'DEFAULT_CONFIG' },
      ],
    });
    expect(entries.find(({ name }) => name === 'cleanup.policy')).to.deep.equal({
      ...common,
      name: 'cleanup.policy',
      value: 'delete',
      source: 'DEFAULT_CONFIG',
      type: 'list',
      synonyms: [{ name: 'cleanup.policy', value: 'delete', source: 'DEFAULT_CONFIG' }],
    });
    expect(resources.describe('out')).to.equal(undefined);
  });

  it('alter() updates overrides() and overridden(), and rejects invalid values', async () => {
    const { resources, options } = await setUp();
    expect(resources.overridden()).to.deep.equal(['in']);
    const accepted = await resources.alter('in', new Map([['retention.ms', null]]), options);
    expect(accepted).to.deep.equal({ error: 'NONE', message: null });
    expect([...resources.overrides('in'), ...resources.overrides('out')]).to.deep.equal([]);
    expect(resources.overridden()).to.deep.equal([]);
    const rejected = await resources.alter('in', new Map([['segment.ms', '0']]), options);
    expect(rejected).to.deep.equal({
      error: 'INVALID_CONFIG',
      message:
        'Invalid value "0" for topic config segment.ms: expected an integer from 1 to 9223372036854775807',
    });
  });
});
