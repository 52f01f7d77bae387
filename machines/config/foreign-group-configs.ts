import {
  type Bounds,
  checkBoolean,
  checkInteger,
  checkOneOf,
  type GroupConfig,
  type GroupConfigType,
} from './group-config.ts';

/**
 * Consumer and share group configs, which use the same GROUP resource. They are stored and
 * described but do not affect streams groups. The bounds are those of a Kafka broker with default
 * settings.
 */
export const foreignGroupConfigs: readonly GroupConfig[] = [
  intConfig('consumer.assignment.interval.ms', 1_000, { min: 0, max: 15_000 }),
  intConfig('consumer.heartbeat.interval.ms', 5_000, { min: 5_000, max: 15_000 }),
  intConfig('consumer.session.timeout.ms', 45_000, { min: 45_000, max: 60_000 }),
  booleanConfig('errors.deadletterqueue.copy.record.enable', 'false'),
  stringConfig('errors.deadletterqueue.topic.name', ''),
  intConfig('share.assignment.interval.ms', 1_000, { min: 0, max: 15_000 }),
  { ...stringConfig('share.auto.offset.reset', 'latest'), check: checkOffsetReset },
  intConfig('share.delivery.count.limit', 5, { min: 2, max: 10 }),
  intConfig('share.heartbeat.interval.ms', 5_000, { min: 5_000, max: 15_000 }),
  {
    ...stringConfig('share.isolation.level', 'read_uncommitted'),
    check: (value) => checkOneOf(value, ['read_committed', 'read_uncommitted']),
  },
  intConfig('share.partition.max.record.locks', 2_000, { min: 100, max: 4_000 }),
  intConfig('share.record.lock.duration.ms', 30_000, { min: 15_000, max: 60_000 }),
  booleanConfig('share.renew.acknowledge.enable', 'true'),
  intConfig('share.session.timeout.ms', 45_000, { min: 45_000, max: 60_000 }),
];

/** An ISO 8601 duration with at least one component and no unit larger than days. */
const DURATION = /^P(?=.)(\d+D)?(T(?=.)(\d+H)?(\d+M)?(\d+(\.\d{1,9})?S)?)?$/i;
const BY_DURATION = 'by_duration:';

function checkOffsetReset(value: string): string | undefined {
  const trimmed = value.trim();
  const isValid = trimmed.startsWith(BY_DURATION)
    ? DURATION.test(trimmed.slice(BY_DURATION.length))
    : trimmed === 'earliest' || trimmed === 'latest';
  return isValid
    ? undefined
    : `earliest, latest or ${BY_DURATION} followed by a duration such as PT1H`;
}

function intConfig(name: string, defaultValue: number, bounds: Bounds): GroupConfig {
  return defineConfig(name, 'int', String(defaultValue), `group.${name}`, (value) =>
    checkInteger(value, 'int', bounds),
  );
}

function booleanConfig(name: string, defaultValue: string): GroupConfig {
  return defineConfig(name, 'boolean', defaultValue, name, checkBoolean);
}

function stringConfig(name: string, defaultValue: string): GroupConfig {
  return defineConfig(name, 'string', defaultValue, name, () => undefined);
}

function defineConfig(
  name: string,
  type: GroupConfigType,
  defaultValue: string,
  brokerConfig: string,
  check: (value: string) => string | undefined,
): GroupConfig {
  return {
    name,
    type,
    brokerConfig,
    brokerValue: () => defaultValue,
    check,
    listedOnlyWhenSet: false,
  };
}
