// The cases of each suite. Rows with the same workload share Kafka's groups.

import { LAST_RELEASE } from '../../test/support/released-build.ts';
import { OPTIONAL_STANDBY, SHORT_HANDOVERS } from './case.ts';

const HEADGATE_GROUPS = 3;

type Row = {
  readonly scenario: string;
  readonly modifiers?: string;
  readonly drain?: true;
  /** Also measures Kafka with static members, which is its best setting for this row. */
  readonly staticKafka?: true;
};

const ROWS: readonly Row[] = [
  { scenario: 'surge', drain: true },
  { scenario: 'rolling-restart', drain: true, staticKafka: true },
  { scenario: 'rolling-restart', staticKafka: true },
  { scenario: 'rolling-restart', modifiers: '+standbys=1', staticKafka: true },
  { scenario: 'scale-in', drain: true },
  { scenario: 'scale-out' },
  { scenario: 'kill-during-scale-out' },
  { scenario: 'kill' },
];

function casesOf(rows: readonly Row[], variant: string, groups: number): string[] {
  return rows.flatMap(({ scenario, modifiers = '', drain, staticKafka }) => {
    const arm = (coordinator: string) => `${scenario}:${coordinator}${modifiers}${variant}`;
    const headgate = `${arm('headgate')}${drain ? '+drain=true' : ''}`;
    return [
      ...Array.from({ length: groups }, (_, index) => `${headgate}#${index + 1}`),
      arm('kafka-streams'),
      // A static member that leaves loses its tasks.
      `${arm('kafka-classic')}${variant.includes('static') ? '' : '+leave=true'}`,
      ...(staticKafka && variant === '' ? [`${arm('kafka-streams')}+static=true`] : []),
    ];
  });
}

/** A drain has an absolute target, so the smaller suites compare only the other rows with Kafka. */
function variantCases(variant: string): string[] {
  const drains = ROWS.filter(({ drain }) => drain);
  const others = ROWS.filter(({ drain }) => !drain);
  return [
    ...casesOf(drains, variant, 1).filter((title) => title.includes(':headgate')),
    ...casesOf(others, variant, 1),
  ];
}

const CLASSIC = {
  defaults: 'kafka-classic+standbys=0',
  standby: 'kafka-classic+standbys=1+leave=true',
  tuned: 'kafka-classic+tuned=true',
};
const HEADGATE = { standby: 'headgate+standbys=1', tuned: 'headgate+tuned=true' };
/** An instance that returns with its disk needs no replacement for its standbys. */
const RESTART_DRAIN = '+drain=active-only';

/** A new instance then warms up all its tasks at once, and has little left to restore when it gets them. */
const CLASSIC_WARMUPS = `${CLASSIC.tuned}+max.warmup.replicas=12+acceptable.recovery.lag=1000`;
const STREAMS_TUNED = 'kafka-streams+tuned=true';
const TUNED_DRAIN = `${HEADGATE.tuned}+drain=true`;

const TUNED = [CLASSIC.tuned, HEADGATE.tuned];
/** The tuned classic arm still leaves on close, because a restart outlasts its session. */
const TUNED_STATIC = TUNED.map((arm) => `${arm}+static=true`);
const DEFAULT_STATIC = ['kafka-classic+static=true', 'headgate+static=true'];

/** The arms that run a scenario at the same time. */
type Operation = readonly [scenario: string, arms: readonly string[]];

/** The longest operations come first, so that the others fill the room that they leave. */
const TUNED_OPERATIONS: readonly Operation[] = [
  // With the default probing interval, the classic protocol would take hours.
  ['patient-surge', [...TUNED, TUNED_DRAIN]],
  ['surge', [CLASSIC.tuned, STREAMS_TUNED, HEADGATE.tuned, 'headgate+drain=true']],
  ['kill', [...Object.values(CLASSIC), ...Object.values(HEADGATE)]],
  [
    'rolling-restart',
    [
      ...Object.values(CLASSIC),
      ...Object.values(HEADGATE).flatMap((arm) => [arm, arm + RESTART_DRAIN]),
    ],
  ],
  ['freeze', TUNED],
  ['kill', TUNED_STATIC],
  ['rolling-restart', TUNED_STATIC],
  ['kill-and-restart', DEFAULT_STATIC],
];

const REPLACEMENT_OPERATIONS: readonly Operation[] = [
  ['patient-surge', [CLASSIC.tuned, CLASSIC_WARMUPS]],
  ['surge', [STREAMS_TUNED, TUNED_DRAIN]],
];

/** The manual's two examples, without any tuning. */
const DIRECT_RECIPE = 'headgate+direct=true+drain=call';
/** The direct recipe with a JVM for each old instance, which two cores allow for only one group. */
const SIGTERM_RECIPE = 'headgate+direct=true+drain=sigterm';
const GATEWAY_RECIPE = 'headgate+drain=true';
const withAndWithoutStandby = (arm: string) => [arm, `${arm}+standbys=1`];

const largeDeploymentCases = withAndWithoutStandby(`large-deployment:${DIRECT_RECIPE}`);

/** 4.8 GB of values under 12,000 records per second. The labels give each arm a batch of its own. */
const realStateCases = [SIGTERM_RECIPE, CLASSIC.tuned].map(
  (arm, index) =>
    `deployment:${arm}+records=2000000+values=200+restore=full+bulk=1000+rate=10#${index + 1}`,
);

const TAKEOVER_OPERATIONS: readonly Operation[] = [
  ['freeze', TUNED],
  ['kill', TUNED_STATIC],
  ['kill', TUNED],
  ['rolling-restart', TUNED_STATIC],
  ['rolling-restart', TUNED],
  ['kill-and-restart', DEFAULT_STATIC],
];

/** Frequent input shows the pause of each moved task. */
const timed = (scenario: string, arm: string) => `${scenario}:${arm}+rate=10`;

/** Returns three groups of each arm. The labels give static members batches of their own. */
function threeRounds(operations: readonly Operation[], titleOf = timed): string[] {
  return operations.flatMap(([scenario, arms]) =>
    [1, 2, 3].flatMap((round) =>
      arms.map((arm) => `${titleOf(scenario, arm)}#${arm.includes('static') ? 's' : ''}${round}`),
    ),
  );
}

/**
 * A batch of all eight arms would saturate two cores, so the labels give each a batch of its own, which
 * starts as soon as another one ends. The longest come first.
 */
const deploymentCases = [
  ...[CLASSIC.tuned, CLASSIC_WARMUPS].map((arm) => timed('patient-surge', arm)),
  ...[
    CLASSIC.tuned,
    ...[DIRECT_RECIPE, GATEWAY_RECIPE].flatMap(withAndWithoutStandby),
    STREAMS_TUNED,
  ].map((arm) => timed('deployment', arm)),
].map((title, index) => `${title}#${index + 1}`);

const atDefaultRate = (scenario: string, arm: string): string => `${scenario}:${arm}`;

/** The manual's command for faster takeovers: a standby, the timeout, and no standby required. */
const TAKEOVER_RECIPE = [
  HEADGATE.tuned,
  ...Object.entries(OPTIONAL_STANDBY).map((entry) => entry.join('=')),
].join('+');
const FAILURE_ARMS = [CLASSIC.tuned, TAKEOVER_RECIPE];
const BOTH_MODES = [...FAILURE_ARMS, `${TAKEOVER_RECIPE}+direct=true`];
/**
 * With a shorter interval, classic members hear of a rebalance sooner, which helps in a restart or
 * a deployment. It does not help in a failure, because the failed member's session then ends later.
 */
const FREQUENT_HEARTBEATS = 'heartbeat.interval.ms=250';
const RESTART_ARMS = [`${CLASSIC.tuned}+${FREQUENT_HEARTBEATS}`, TAKEOVER_RECIPE];
const modified = (arms: readonly string[], modifiers: string): string[] =>
  arms.map((arm) => `${arm}+${modifiers}`);

const REAL_VALUES = 'standbys=0+values=200';

const NO_STANDBY_OPERATIONS: readonly Operation[] = [
  ['freeze-and-thaw', modified(BOTH_MODES, `${REAL_VALUES}+eos=true`)],
  ['freeze-and-thaw', modified(FAILURE_ARMS, REAL_VALUES)],
  ['kill-and-return', modified(FAILURE_ARMS, REAL_VALUES)],
  ['freeze-and-replace', modified(FAILURE_ARMS, 'standbys=0')],
  ['kill', modified(BOTH_MODES, 'standbys=0')],
  ['kill', modified(BOTH_MODES, 'standbys=0+records=20000+keys=10')],
];

const STATELESS = 'standbys=0+store=none';
const STATELESS_OPERATIONS: readonly Operation[] = [
  ['rolling-restart', modified([...RESTART_ARMS, HEADGATE.tuned], `${STATELESS}+rate=10`)],
  ['freeze', modified(FAILURE_ARMS, STATELESS)],
  ['kill', modified(FAILURE_ARMS, STATELESS)],
];

/** The state is twice the default acceptable recovery lag, so new standbys are soon complete. */
const STANDBY_OPERATIONS: readonly Operation[] = [
  ['rolling-restart', modified(RESTART_ARMS, 'records=20000+rate=10')],
  ['freeze', modified(FAILURE_ARMS, 'records=20000+bulk=400')],
  ['freeze', modified(FAILURE_ARMS, 'records=20000')],
  ['kill', modified(FAILURE_ARMS, 'records=20000')],
];

/** Exactly-once and one standby, with default settings otherwise. A failed instance cannot leave. */
const DEFAULT_ARMS = modified(
  ['kafka-classic+leave=true', 'headgate+direct=true'],
  'eos=true+standbys=1+records=20000',
);
const DEFAULT_OPERATIONS: readonly Operation[] = [
  ['freeze', DEFAULT_ARMS],
  ['kill', DEFAULT_ARMS],
];

/**
 * A killed instance returns with the offsets that it had committed when RocksDB last flushed. The only
 * flush happens during the setup's restoration, which ends before the default commit interval does.
 */
const KEPT_DISK = 'commit.interval.ms=250';

/**
 * Instances that keep returning with their disks, for which an early removal may not pay. The third
 * arm requires standbys and has none, so it waits for the instance.
 */
const returnCases = modified([...FAILURE_ARMS, HEADGATE.tuned], REAL_VALUES).flatMap((arm) => [
  `repeated-freezes:${arm}`,
  `crash-loop:${arm}+${KEPT_DISK}`,
  `rolling-restart:${arm}+leave=false`,
  `kill-and-return:${arm}+${KEPT_DISK}`,
]);

const KAFKA_SHORTEST_HANDOVERS = timed(
  'patient-surge',
  `${CLASSIC_WARMUPS}+${FREQUENT_HEARTBEATS}`,
);

/** Kafka's arm has the short client waits, so the recipe runs both without and with them. */
const patientCases = [
  KAFKA_SHORTEST_HANDOVERS,
  ...[DIRECT_RECIPE, [DIRECT_RECIPE, ...SHORT_HANDOVERS].join('+')].map((arm) =>
    timed('deployment', arm),
  ),
];

const quickCases = [
  KAFKA_SHORTEST_HANDOVERS,
  ...[STREAMS_TUNED, DIRECT_RECIPE].map((arm) => timed('deployment', arm)),
];

/**
 * Cases that run on this build and on the last release, with the number of groups on each. The longest
 * come first, so that the others fill the room that they leave.
 */
const RELEASE_ROWS: readonly (readonly [title: string, groups: number])[] = [
  ['rolling-restart:headgate+threads=2+store=memory+drain=true', 3],
  ['rolling-restart:headgate+standbys=1+static=true+drain=true', 2],
  ['rolling-restart:headgate+standbys=1', 2],
  // Frequent input shows how long each handover takes.
  ['rolling-restart:headgate+drain=true+rate=10', 1],
  ['surge:headgate+drain=true', 1],
  ['rolling-restart:headgate+drain=true', 2],
  ['rolling-restart:headgate', 2],
  ['kill-during-scale-out:headgate+streams.disconnect.timeout.ms=10000', 1],
  ['kill:headgate+streams.disconnect.timeout.ms=10000', 1],
  ['scale-out:headgate', 1],
  ['scale-in:headgate+drain=true', 1],
  // Frequent input shows short pauses of the tasks that stay, here while two threads join.
  ['scale-out:headgate+threads=2+rate=10', 1],
];

const releaseCases = RELEASE_ROWS.flatMap(([title, groups]) =>
  Array.from({ length: groups }, (_, index) =>
    [title, `${title}+release=${LAST_RELEASE}`].map((arm) => `${arm}#${index + 1}`),
  ).flat(),
);

const directCases = RELEASE_ROWS.flatMap(([title]) => [`${title}#1`, `${title}+direct=true#1`]);

const handoverCases = ['', '+eos=true'].flatMap((guarantee) =>
  ['', `+${SHORT_HANDOVERS.join('+')}`].map(
    (settings) => `rolling-restart:headgate+drain=true+rate=20${guarantee}${settings}`,
  ),
);

const crashCases = [
  ...['', '+direct=true'].flatMap((mode) =>
    [10_000, 60_000].map((ms) => `headgate${mode}+producer.transaction.timeout.ms=${ms}`),
  ),
  'headgate+producer.transaction.timeout.ms=60000+headgate.gateway.abort.transactions.enable=false',
].map((arm) => `kill-in-transaction:${arm}+repartition=true`);

export const SUITES: Readonly<Record<string, readonly string[]>> = {
  quick: quickCases,
  tuned: threeRounds(TUNED_OPERATIONS),
  replacements: threeRounds(REPLACEMENT_OPERATIONS),
  deployments: deploymentCases,
  'patient-deployments': patientCases,
  'large-deployments': largeDeploymentCases,
  'real-state': realStateCases,
  takeovers: threeRounds(TAKEOVER_OPERATIONS),
  standbys: threeRounds(STANDBY_OPERATIONS, atDefaultRate),
  'default-failures': threeRounds(DEFAULT_OPERATIONS, atDefaultRate),
  'no-standbys': threeRounds(NO_STANDBY_OPERATIONS, atDefaultRate),
  stateless: threeRounds(STATELESS_OPERATIONS, atDefaultRate),
  'host-failure': threeRounds([['large-host-failure', FAILURE_ARMS]], atDefaultRate),
  returns: [...returnCases, `rolling-restart:${CLASSIC.tuned}+${REAL_VALUES}`],
  headline: [
    ...casesOf(ROWS, '', HEADGATE_GROUPS),
    ...casesOf(ROWS, '+direct=true', 1).filter((title) => title.includes(':headgate')),
  ],
  parallel: casesOf(ROWS, '+threads=2+subtopologies=3', HEADGATE_GROUPS),
  'exactly-once': variantCases('+eos=true'),
  static: variantCases('+static=true'),
  memory: variantCases('+store=memory'),
  release: releaseCases,
  direct: directCases,
  handover: handoverCases,
  crash: [...crashCases, 'steady:headgate+eos=true+repartition=true'],
};

/** Values for the command's flags of the same names. */
type SuiteDefaults = Readonly<Partial<Record<'rest' | 'cap' | 'records' | 'concurrency', number>>>;

/** A rolling restart or a busy application runs alone, and up to three other batches run together. */
const TAKEOVER_DEFAULTS: SuiteDefaults = { rest: 15, cap: 120, concurrency: 24 };

/** The flags with which the published figures are measured on two cores. */
const SUITE_DEFAULTS: Readonly<Record<string, SuiteDefaults>> = {
  // Four groups run beside the steady one.
  deployments: { rest: 15, cap: 800, concurrency: 43 },
  'patient-deployments': { rest: 15, cap: 420 },
  'large-deployments': { rest: 15, records: 40_000 },
  'real-state': { rest: 15, cap: 300, concurrency: 1 },
  stateless: TAKEOVER_DEFAULTS,
  standbys: TAKEOVER_DEFAULTS,
  'default-failures': { ...TAKEOVER_DEFAULTS, cap: 75 },
  'no-standbys': { rest: 15, cap: 130, concurrency: 48 },
  'host-failure': { rest: 15, cap: 100, concurrency: 56 },
  // Two batches run at a time, because further setups would delay each start of an instance.
  returns: { rest: 15, cap: 200, concurrency: 24 },
  handover: { rest: 5, records: 20_000, concurrency: 40 },
  crash: { rest: 5, records: 20_000 },
};

/** Adds to the given flags each default on which all the selected suites agree. */
export function withSuiteDefaults<Flags extends { readonly suite?: string }>(flags: Flags): Flags {
  const [first = {}, ...others] = flags.suite?.split(',').map((name) => SUITE_DEFAULTS[name]) ?? [];
  const shared = Object.entries(first).filter(([flag, value]) =>
    others.every((other) => other?.[flag as keyof SuiteDefaults] === value),
  );
  return { ...Object.fromEntries(shared), ...flags };
}
