import { directProperties } from '../../../test/support/direct/java-library.ts';

const MODES = ['kafka', 'gateway', 'direct'] as const;
const FLAGS = ['short', 'owner', 'coordinator', 'eos', 'cached', 'pinned', 'live'] as const;

const TUNED_CLASSIC = {
  'num.standby.replicas': 1,
  'heartbeat.interval.ms': 1_000,
  'session.timeout.ms': 6_000,
};
const SHORT_TIMEOUTS = {
  'request.timeout.ms': 5_000,
  'admin.default.api.timeout.ms': 5_000,
  'metadata.max.age.ms': 2_000,
  'socket.connection.setup.timeout.ms': 2_000,
  'socket.connection.setup.timeout.max.ms': 4_000,
};
export const GROUP_CONFIG = {
  'streams.num.standby.replicas': 1,
  'streams.takeover.timeout.ms': 4_000,
  // This lag is so low that even the standby of a tiny task must report its offsets to count as
  // caught up.
  'streams.acceptable.recovery.lag': 40,
};

export type Flag = (typeof FLAGS)[number];
/** One set-up of the application, such as `direct+short+owner`. README.md explains the flags. */
export type Arm = {
  readonly name: string;
  readonly mode: (typeof MODES)[number];
  readonly flags: readonly Flag[];
};

export function parseArm(name: string): Arm {
  const [first, ...rest] = name.split('+');
  const mode = MODES.find((candidate) => candidate === first);
  const flags = FLAGS.filter((flag) => rest.includes(flag));
  if (mode === undefined || flags.length !== rest.length) {
    throw new Error(
      `Invalid arm "${name}": expected one of ${MODES.join(', ')}, followed by any of +${FLAGS.join(', +')}`,
    );
  }
  if (flags.includes('pinned') && mode !== 'direct')
    throw new Error(`Invalid arm "${name}": +pinned needs direct mode`);
  return { name, mode, flags };
}

/** Whether `candidate` is Kafka with short timeouts, and otherwise has the conditions of `arm`. */
export function isBaselineOf(arm: Arm, candidate: Arm): boolean {
  const conditions: readonly Flag[] = ['coordinator', 'eos', 'cached', 'live'];
  return (
    candidate.mode === 'kafka' &&
    candidate.flags.includes('short') &&
    conditions.every((flag) => arm.flags.includes(flag) === candidate.flags.includes(flag))
  );
}

export function propertiesOf(
  { mode, flags }: Arm,
  brokers: string,
  headgate: string,
): Record<string, string | number> {
  const isExactlyOnce = flags.includes('eos');
  return {
    'bootstrap.servers': mode === 'gateway' ? headgate : brokers,
    ...(mode === 'kafka' ? TUNED_CLASSIC : { 'group.protocol': 'streams' }),
    ...(mode === 'direct' && directProperties(brokers, headgate)),
    ...(flags.includes('short') && SHORT_TIMEOUTS),
    ...(isExactlyOnce && { 'processing.guarantee': 'exactly_once_v2' }),
    // Raise the transaction timeout in gateway mode, because its default of 10 s is shorter than a
    // failover of Headgate. docs/applications.md recommends this value.
    ...(isExactlyOnce && mode === 'gateway' && { 'producer.transaction.timeout.ms': 60_000 }),
  };
}
