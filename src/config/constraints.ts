import { ASSIGNORS } from '../../machines/model/assignors.ts';
import { type SettingName, type SettingValues, settingsByName } from './definitions.ts';

/** A constraint between settings that are each valid on their own. */
type Constraint = {
  /** A violation is reported against the first key. */
  readonly keys: readonly [SettingName, ...SettingName[]];
  readonly holds: (values: SettingValues) => boolean;
  /** Completes the phrase "expected ...". */
  readonly expected: string;
  /** Identifies the invalid part of the value. */
  readonly diagnose?: (values: SettingValues) => string | undefined;
};

type NumericSettingName = {
  [Name in SettingName]: SettingValues[Name] extends number ? Name : never;
}[SettingName];

function atMost(key: NumericSettingName, limit: NumericSettingName): Constraint {
  return {
    keys: [key, limit],
    holds: (values) => values[key] <= values[limit],
    expected: `at most ${limit}`,
  };
}

function atLeast(key: NumericSettingName, limit: NumericSettingName): Constraint {
  return {
    keys: [key, limit],
    holds: (values) => values[key] >= values[limit],
    expected: `at least ${limit}`,
  };
}

function between(
  key: NumericSettingName,
  min: NumericSettingName,
  max: NumericSettingName,
): readonly Constraint[] {
  return [atMost(min, max), atLeast(key, min), atMost(key, max)];
}

/** These addresses bind all interfaces, but clients cannot connect to them. */
const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

/** Returns the first listed assignor that is neither built in nor in `assignors.modules`. */
function findUnknownAssignor(values: SettingValues): string | undefined {
  const custom = values['assignors.modules']?.map(({ name }) => name) ?? [];
  const known: readonly string[] = [...ASSIGNORS, ...custom];
  return values['group.streams.assignors'].find((name) => !known.includes(name));
}

const constraints: readonly Constraint[] = [
  {
    keys: ['host', 'advertised.host'],
    holds: (values) => values['advertised.host'] !== undefined || !WILDCARDS.includes(values.host),
    expected:
      'a non-wildcard address, or the name that clients connect to in advertised.host or HEADGATE_ADVERTISED_HOST',
  },
  {
    keys: ['ha.heartbeat.interval.ms', 'ha.session.timeout.ms'],
    holds: (values) => 3 * values['ha.heartbeat.interval.ms'] <= values['ha.session.timeout.ms'],
    expected: 'at most a third of ha.session.timeout.ms',
  },
  {
    keys: ['admin.port', 'port'],
    holds: (values) =>
      values.port === 0 ||
      values['admin.port'] !== values.port ||
      values['admin.host'] !== values.host,
    expected: 'a port other than the client port',
  },
  {
    keys: ['store', 'upstream.bootstrap.servers'],
    holds: (values) =>
      values.store !== 'kafka' || values['upstream.bootstrap.servers'] !== undefined,
    expected: 'level or memory, or a value for upstream.bootstrap.servers',
  },
  ...between(
    'group.streams.session.timeout.ms',
    'group.streams.min.session.timeout.ms',
    'group.streams.max.session.timeout.ms',
  ),
  ...between(
    'group.streams.heartbeat.interval.ms',
    'group.streams.min.heartbeat.interval.ms',
    'group.streams.max.heartbeat.interval.ms',
  ),
  {
    keys: ['group.streams.heartbeat.interval.ms', 'group.streams.session.timeout.ms'],
    holds: (values) =>
      values['group.streams.heartbeat.interval.ms'] < values['group.streams.session.timeout.ms'],
    expected: 'less than group.streams.session.timeout.ms',
  },
  atMost('group.streams.num.standby.replicas', 'group.streams.max.standby.replicas'),
  ...between(
    'group.streams.assignment.interval.ms',
    'group.streams.min.assignment.interval.ms',
    'group.streams.max.assignment.interval.ms',
  ),
  atLeast('group.streams.task.offset.interval.ms', 'group.streams.min.task.offset.interval.ms'),
  atMost('group.streams.num.warmup.replicas', 'group.streams.max.warmup.replicas'),
  {
    keys: ['group.streams.assignors', 'assignors.modules'],
    holds: (values) => findUnknownAssignor(values) === undefined,
    expected: settingsByName['group.streams.assignors'].allowed,
    diagnose: (values) => `unknown assignor "${findUnknownAssignor(values)}"`,
  },
];

/** A violated constraint between settings. */
export type SettingConflict = {
  /** The conflict is reported against the first key. */
  readonly keys: Constraint['keys'];
  /** The formatted value of the first key, or null if it is unset. */
  readonly actual: string | null;
  /** Completes the phrase "expected ..." and includes the values of the other keys. */
  readonly expected: string;
  /** Identifies the invalid part of the value. */
  readonly detail: string | undefined;
};

/** Checks the constraints between settings and returns every violation. */
export function findConflicts(values: SettingValues): readonly SettingConflict[] {
  return constraints
    .filter(({ holds }) => !holds(values))
    .map(({ keys, expected, diagnose }): SettingConflict => {
      const [name, ...others] = keys;
      const limits = others.map(
        (other) => settingsByName[other].format(values[other]) ?? 'not set',
      );
      const actual = settingsByName[name].format(values[name]);
      return {
        keys,
        actual,
        expected: `${expected} (${limits.join(', ')})`,
        detail: diagnose?.(values),
      };
    });
}
