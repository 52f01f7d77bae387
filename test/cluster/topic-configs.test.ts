import { expect } from 'chai';
import { topicConfigs, validateTopicConfigs } from '../../src/cluster/topic-configs.ts';

const validate = (name: string, value: string) => validateTopicConfigs(new Map([[name, value]]));

describe('validateTopicConfigs()', () => {
  it('allows every default', () => {
    for (const [name, { defaultValue }] of topicConfigs) {
      expect(validate(name, defaultValue), name).to.equal(undefined);
    }
  });

  it('allows the configs that Kafka Streams sets on internal topics', () => {
    const configs = new Map([
      ['cleanup.policy', 'compact,delete'],
      ['message.timestamp.type', 'CreateTime'],
      ['retention.ms', '-1'],
      ['segment.bytes', '52428800'],
      ['max.message.bytes', '10485760'],
    ]);
    expect(validateTopicConfigs(configs)).to.equal(undefined);
  });

  for (const [name, ...values] of [
    ['retention.ms', '-2', '1.5', 'x', '', '9223372036854775808', '1e3'],
    ['max.message.bytes', '-1', '2147483648'],
    ['min.cleanable.dirty.ratio', '1.1', '-0.1', '', 'half'],
    ['preallocate', 'yes', '1', ''],
    ['cleanup.policy', '', 'compact;delete', 'Compact'],
    ['compression.type', 'brotli'],
    ['leader.replication.throttled.replicas', '1', '1:2;3:4', 'all'],
  ] as const) {
    it(`reports the actual and expected value for an invalid ${name}`, () => {
      for (const value of values) {
        const text = validate(name, value);
        expect(text).to.match(/^Invalid value .* for topic config .*: expected /);
        expect(text).to.include(`"${value}"`);
      }
    });
  }
});
