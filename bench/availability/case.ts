import { LAST_RELEASE } from '../../test/support/released-build.ts';
import { UsageError } from '../lib/run-bench.ts';
import { DIRECT_EXAMPLE, type ExampleDeployment, GATEWAY_EXAMPLE } from './example-deployment.ts';
import { TASKS } from './measurement.ts';
import { SCENARIOS, type Scenario } from './scenarios.ts';

export const COORDINATORS = ['kafka-streams', 'kafka-classic', 'headgate'] as const;
export type Coordinator = (typeof COORDINATORS)[number];

/** The valid values of the modifiers that the benchmark interprets. */
const MODIFIERS: Readonly<Record<string, RegExp>> = {
  direct: /^true$/,
  drain: /^(true|active-only|call|sigterm)$/,
  timeout: /^[1-9]\d*$/,
  ready: /^\d+$/,
  standbys: /^[0-2]$/,
  threads: /^[1-9]$/,
  subtopologies: /^([1-46]|12)$/,
  store: /^(rocksdb|memory|none)$/,
  records: /^[1-9]\d{0,8}$/,
  keys: /^[1-9]\d{0,8}$/,
  values: /^[1-9]\d{0,4}$/,
  restore: /^full$/,
  bulk: /^[1-9]\d?00$/,
  eos: /^true$/,
  repartition: /^true$/,
  static: /^true$/,
  leave: /^(true|false)$/,
  tuned: /^true$/,
  rate: /^(2|4|5|10|20)$/,
  release: new RegExp(`^${LAST_RELEASE}$`),
};

/** The client settings that docs/placement.md recommends for short handovers. */
export const SHORT_HANDOVERS = ['poll.ms=20', 'fetch.max.wait.ms=100', 'linger.ms=10'];

/** The group config that docs/failures.md recommends for a group with standbys. */
export const TAKEOVER_TIMEOUT = { 'streams.takeover.timeout.ms': 4000 } as const;

/** The group config that extends the takeover timeout to tasks without a standby. */
export const OPTIONAL_STANDBY = { 'streams.takeover.standby.required': false } as const;

/** The group configs for faster takeovers in a group that has no takeover timeout. */
export const SHORT_HEARTBEATS = {
  'streams.heartbeat.interval.ms': 1000,
  'streams.disconnect.timeout.ms': 3000,
} as const;

/** What `tuned=true` stands for. A group can set all of this on a server with default settings. */
const TUNING: Readonly<Record<Coordinator, readonly string[]>> = {
  'kafka-streams': ['standbys=1', ...SHORT_HANDOVERS],
  'kafka-classic': [
    ...['standbys=1', 'leave=true', 'heartbeat.interval.ms=1000', 'session.timeout.ms=6000'],
    ...['probing.rebalance.interval.ms=60000', ...SHORT_HANDOVERS],
  ],
  headgate: [
    'standbys=1',
    ...Object.entries(TAKEOVER_TIMEOUT).map((entry) => entry.join('=')),
    ...SHORT_HANDOVERS,
  ],
};

/** Input records per second and task. */
export const DEFAULT_RATE = 2;
const DRAIN_TIMEOUT_S = 600;

type Settings = Readonly<Record<string, string>>;

/** One application: a scenario on an arm, which is a coordinator with modifiers. */
export type Case = {
  readonly scenario: string;
  readonly arm: string;
  readonly plan: Scenario;
  readonly coordinator: Coordinator;
  /** Cases with different labels run in different batches. */
  readonly label: string;
  readonly isTuned: boolean;
  /** Whether the last release runs as the gateway, in place of the build under test. */
  readonly isReleased: boolean;
  readonly isDirect: boolean;
  readonly rate: number;
  /** Further input records per second and task, which update the store and have no output. */
  readonly bulkRate: number;
  /** The changelog records per task, if they differ from those of the run. */
  readonly records: number | undefined;
  /** The number of keys that the changelog records update, if the broker is to compact them. */
  readonly keys: number | undefined;
  /** The size of the seeded values, if it differs from that of the run. */
  readonly valueBytes: number | undefined;
  readonly restoresAtFullSpeed: boolean;
  readonly isStateless: boolean;
  readonly drain: 'true' | 'active-only' | 'call' | 'sigterm' | undefined;
  /** The timeout of the Java library's drain, and in a Deployment also that of `groups drain`. */
  readonly drainTimeoutS: number;
  /** The example for the arm's mode. Kafka has no route for the gateway's probe, so it gets the direct one. */
  readonly example: ExampleDeployment;
  /** A Deployment's `minReadySeconds`. */
  readonly minReadyS: number;
  readonly tasks: number;
  readonly standbys: number;
  readonly threads: number;
  readonly subtopologies: number;
  readonly inMemory: boolean;
  readonly exactlyOnce: boolean;
  readonly repartitions: boolean;
  readonly isStatic: boolean;
  /** Whether an instance leaves its group on close. Undefined stands for the client's default. */
  readonly leaves: boolean | undefined;
  readonly groupConfig: Settings;
  readonly headgateSettings: Settings;
  readonly properties: Settings;
};

/** The size of a seeded record in a changelog, without its real value. */
const RECORD_OVERHEAD_BYTES = 16;

/** Estimates the size of a case's changelogs. The run's options apply where the case has no modifier. */
export function stateBytesOf(spec: Case, run: { records: number; valueBytes: number }): number {
  const { records = run.records, valueBytes = run.valueBytes } = spec;
  return spec.isStateless ? 0 : spec.tasks * records * (valueBytes + RECORD_OVERHEAD_BYTES);
}

export const isPatient = ({ scenario }: Case): boolean => scenario === 'patient-surge';

/** A team can choose how long its deployment waits, so these replacements are arms of one operation. */
export const scenarioOf = (spec: Case): string =>
  isPatient(spec) || spec.scenario === 'deployment' ? 'surge' : spec.scenario;

/** Cases with equal workloads can be compared. Standbys and other settings are properties of the arm. */
export function workloadOf(spec: Case): string {
  const { threads, subtopologies, inMemory, exactlyOnce, rate } = spec;
  const topology = [subtopologies, inMemory, spec.repartitions, spec.isStateless];
  const state = [spec.records, spec.keys, spec.valueBytes, spec.restoresAtFullSpeed];
  return JSON.stringify([
    scenarioOf(spec),
    threads,
    topology,
    state,
    exactlyOnce,
    rate,
    spec.bulkRate,
  ]);
}

/** Parses `SCENARIO:COORDINATOR+KEY=VALUE+…#LABEL`. */
export function parseCase(title: string): Case {
  const invalid = (problem: string) => new UsageError(`Invalid case "${title}": ${problem}`);
  const [scenario = '', arm = ''] = title.split(/:(.*)/);
  const plan = Object.hasOwn(SCENARIOS, scenario) ? SCENARIOS[scenario] : undefined;
  if (plan === undefined) throw invalid(`the scenarios are ${Object.keys(SCENARIOS).join(', ')}`);
  const [definition = '', label = '1'] = arm.split(/#(.*)/);
  const [base, ...modifiers] = definition.split('+');
  const coordinator = COORDINATORS.find((name) => name === base);
  if (coordinator === undefined) throw invalid(`an arm starts with ${COORDINATORS.join(', ')}`);

  const own: Record<string, string> = {};
  const groupConfig: Record<string, string> = {};
  const headgateSettings: Record<string, string> = {};
  const properties: Record<string, string> = {};
  const isTuned = modifiers.includes('tuned=true');
  for (const modifier of [...(isTuned ? TUNING[coordinator] : []), ...modifiers]) {
    const [key = '', value] = modifier.split(/=(.*)/);
    if (value === undefined) throw invalid(`expected KEY=VALUE instead of "${modifier}"`);
    if (key.startsWith('streams.')) groupConfig[key] = value;
    else if (key.startsWith('headgate.')) headgateSettings[key.slice('headgate.'.length)] = value;
    else if (key.includes('.')) properties[key] = value;
    else if (!Object.hasOwn(MODIFIERS, key))
      throw invalid(`the modifiers are ${Object.keys(MODIFIERS).join(', ')}`);
    else if (MODIFIERS[key]?.test(value)) own[key] = value;
    else throw invalid(`${key} must match ${MODIFIERS[key]?.source}`);
  }
  const drain = own['drain'] as Case['drain'];
  const isReleased = 'release' in own;
  const isDirect = 'direct' in own;
  if (
    coordinator !== 'headgate' &&
    (drain || isReleased || isDirect || Object.keys(headgateSettings).length > 0)
  )
    throw invalid(
      'only the headgate arm has a drain, a release, direct mode and Headgate settings',
    );
  if ((drain === 'call' || drain === 'sigterm') && !isDirect)
    throw invalid(`drain=${drain} needs direct=true`);
  if (drain === 'sigterm' && (!plan.isDeployment || 'leave' in own))
    throw invalid('drain=sigterm runs only with the deployments, and without leave');
  if (drain === 'call' && !plan.isDeployment && !['rolling-restart', 'scale-in'].includes(scenario))
    throw invalid('drain=call runs only with rolling-restart, scale-in and the deployments');
  if ('ready' in own && !plan.isDeployment) throw invalid('only the deployments have ready');
  const isStateless = own['store'] === 'none';
  const standbys = Number(own['standbys'] ?? plan.standbys ?? 0);
  if (isStateless && (standbys > 0 || ['records', 'keys', 'values'].some((key) => key in own)))
    throw invalid('store=none needs standbys=0, and cannot have records, keys or values');
  if ('repartition' in own && (isStateless || 'bulk' in own))
    throw invalid('repartition=true cannot be combined with store=none or bulk');
  const { tasks = TASKS } = plan;
  const subtopologies = Number(own['subtopologies'] ?? 1);
  if (tasks % subtopologies !== 0) throw invalid(`subtopologies must divide the ${tasks} tasks`);
  const example = coordinator === 'headgate' && !isDirect ? GATEWAY_EXAMPLE : DIRECT_EXAMPLE;

  // A shorthand and its application property mean the same.
  const {
    'processing.guarantee': guarantee,
    'num.stream.threads': threads = own['threads'] ?? 1,
    ...otherProperties
  } = properties;
  return {
    scenario,
    arm,
    plan,
    coordinator,
    label,
    isTuned,
    isReleased,
    isDirect,
    rate: Number(own['rate'] ?? DEFAULT_RATE),
    bulkRate: Number(own['bulk'] ?? 0),
    records: 'records' in own ? Number(own['records']) : undefined,
    keys: 'keys' in own ? Number(own['keys']) : undefined,
    valueBytes: 'values' in own ? Number(own['values']) : undefined,
    restoresAtFullSpeed: 'restore' in own,
    isStateless,
    drain,
    drainTimeoutS: Number(
      own['timeout'] ?? (plan.isDeployment ? example.drainTimeoutS : DRAIN_TIMEOUT_S),
    ),
    example,
    minReadyS: Number(own['ready'] ?? example.minReadyS),
    tasks,
    standbys,
    threads: Number(threads),
    subtopologies,
    inMemory: own['store'] === 'memory',
    repartitions: 'repartition' in own,
    exactlyOnce: 'eos' in own || plan.isExactlyOnce === true || guarantee === 'exactly_once_v2',
    isStatic: 'static' in own,
    leaves: 'leave' in own ? own['leave'] === 'true' : undefined,
    groupConfig,
    headgateSettings,
    properties: otherProperties,
  };
}
