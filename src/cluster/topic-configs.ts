/** The config types that DescribeConfigs reports. */
export type TopicConfigType = 'boolean' | 'int' | 'long' | 'double' | 'string' | 'list';

/** A topic config definition. Headgate holds no topic data, so the values have no effect. */
export type TopicConfig = {
  readonly type: TopicConfigType;
  readonly defaultValue: string;
  readonly isValid: (text: string) => boolean;
  /** Describes the valid values in error messages. */
  readonly expected: string;
};

const INT_MAX = 2n ** 31n - 1n;
const LONG_MAX = 2n ** 63n - 1n;
const UNLIMITED = String(LONG_MAX);

function integer(type: 'int' | 'long', defaultValue: string, min: bigint): TopicConfig {
  const max = type === 'int' ? INT_MAX : LONG_MAX;
  return {
    type,
    defaultValue,
    isValid: (text) => {
      if (!/^\s*[+-]?\d{1,19}\s*$/.test(text)) return false;
      const value = BigInt(text.trim().replace(/^\+/, ''));
      return value >= min && value <= max;
    },
    expected: `an integer from ${min} to ${max}`,
  };
}

function boolean(defaultValue: 'true' | 'false'): TopicConfig {
  return {
    type: 'boolean',
    defaultValue,
    isValid: (text) => ['true', 'false'].includes(text.trim().toLowerCase()),
    expected: 'true or false',
  };
}

function oneOf(defaultValue: string, values: readonly string[]): TopicConfig {
  return {
    type: 'string',
    defaultValue,
    isValid: (text) => values.includes(text),
    expected: `one of ${values.join(', ')}`,
  };
}

function list(defaultValue: string, pattern: RegExp, expected: string): TopicConfig {
  return {
    type: 'list',
    defaultValue,
    isValid: (text) => text.split(',').every((item) => pattern.test(item.trim())),
    expected,
  };
}

const replicas = list('', /^(?:|\*|\d+:\d+)$/, 'comma-separated partition:broker pairs, or *');
const ratio: TopicConfig = {
  type: 'double',
  defaultValue: '0.5',
  isValid: (text) => text.trim() !== '' && Number(text) >= 0 && Number(text) <= 1,
  expected: 'a number from 0 to 1',
};

/** All supported topic configs, with Kafka's names and defaults. */
export const topicConfigs: ReadonlyMap<string, TopicConfig> = new Map(
  Object.entries({
    'cleanup.policy': list('delete', /^(?:compact|delete)$/, 'compact, delete or both'),
    'compression.gzip.level': integer('int', '-1', -1n),
    'compression.lz4.level': integer('int', '9', 1n),
    'compression.type': oneOf('producer', [
      'uncompressed',
      'zstd',
      'lz4',
      'snappy',
      'gzip',
      'producer',
    ]),
    'compression.zstd.level': integer('int', '3', -131072n),
    'delete.retention.ms': integer('long', '86400000', 0n),
    'file.delete.delay.ms': integer('long', '60000', 0n),
    'flush.messages': integer('long', UNLIMITED, 1n),
    'flush.ms': integer('long', UNLIMITED, 0n),
    'follower.replication.throttled.replicas': replicas,
    'index.interval.bytes': integer('int', '4096', 0n),
    'leader.replication.throttled.replicas': replicas,
    'local.retention.bytes': integer('long', '-2', -2n),
    'local.retention.ms': integer('long', '-2', -2n),
    'max.compaction.lag.ms': integer('long', UNLIMITED, 1n),
    'max.message.bytes': integer('int', '1048588', 0n),
    'message.timestamp.after.max.ms': integer('long', '3600000', 0n),
    'message.timestamp.before.max.ms': integer('long', UNLIMITED, 0n),
    'message.timestamp.type': oneOf('CreateTime', ['CreateTime', 'LogAppendTime']),
    'min.cleanable.dirty.ratio': ratio,
    'min.compaction.lag.ms': integer('long', '0', 0n),
    'min.insync.replicas': integer('int', '1', 1n),
    preallocate: boolean('false'),
    'remote.log.copy.disable': boolean('false'),
    'remote.log.delete.on.disable': boolean('false'),
    'remote.storage.enable': boolean('false'),
    'retention.bytes': integer('long', '-1', -(2n ** 63n)),
    'retention.ms': integer('long', '604800000', -1n),
    'segment.bytes': integer('int', '1073741824', 14n),
    'segment.index.bytes': integer('int', '10485760', 4n),
    'segment.jitter.ms': integer('long', '0', 0n),
    'segment.ms': integer('long', '604800000', 1n),
    'unclean.leader.election.enable': boolean('false'),
  }),
);

/** Returns an error message for the first unknown name or invalid value, if there is one. */
export function validateTopicConfigs(configs: ReadonlyMap<string, string>): string | undefined {
  for (const [name, value] of configs) {
    const config = topicConfigs.get(name);
    if (config === undefined) return `Unknown topic config ${name}`;
    if (!config.isValid(value)) {
      return `Invalid value "${value}" for topic config ${name}: expected ${config.expected}`;
    }
  }
  return undefined;
}
