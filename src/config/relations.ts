import { ASSIGNORS } from '../../machines/model/assignors.ts';
import { rows, type SettingName, type SettingValues } from './definitions.ts';

/** A constraint between settings that are each valid on their own. */
type Relation = {
  /** A violation is reported against the first key. */
  readonly keys: readonly [SettingName, ...SettingName[]];
  readonly holds: (values: SettingValues) => boolean;
  /** Completes the phrase "expected ...". */
  readonly wanted: string;
  /** Identifies the invalid part of the value. */
  readonly wrongPart?: (values: SettingValues) => string | undefined;
};

type NumberName = {
  [Name in SettingName]: SettingValues[Name] extends number ? Name : never;
}[SettingName];

function atMost(key: NumberName, limit: NumberName): Relation {
  return {
    keys: [key, limit],
    holds: (values) => values[key] <= values[limit],
    wanted: `at most ${limit}`,
  };
}

function atLeast(key: NumberName, limit: NumberName): Relation {
  return {
    keys: [key, limit],
    holds: (values) => values[key] >= values[limit],
    wanted: `at least ${limit}`,
  };
}

function between(key: NumberName, min: NumberName, max: NumberName): readonly Relation[] {
  return [atMost(min, max), atLeast(key, min), atMost(key, max)];
}

/** These addresses bind all interfaces, but clients cannot connect to them. */
const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

/** Returns the first listed assignor that is neither built in nor in `assignors.modules`. */
function unknownAssignor(values: SettingValues): string | undefined {
  const own = values['assignors.modules']?.map(({ name }) => name) ?? [];
  const known: readonly string[] = [...ASSIGNORS, ...own];
  return values['group.streams.assignors'].find((name) => !known.includes(name));
}

const relations: readonly Relation[] = [
  {
    keys: ['host', 'advertised.host'],
    holds: (values) => values['advertised.host'] !== undefined || !WILDCARDS.includes(values.host),
    wanted: 'a non-wildcard address, or a value for advertised.host',
  },
  {
    keys: ['admin.port', 'port'],
    holds: (values) =>
      values.port === 0 ||
      values['admin.port'] !== values.port ||
      values['admin.host'] !== values.host,
    wanted: 'a port other than the client port',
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
    wanted: 'less than group.streams.session.timeout.ms',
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
    holds: (values) => unknownAssignor(values) === undefined,
    wanted: rows['group.streams.assignors'].allowed,
    wrongPart: (values) => `unknown assignor "${unknownAssignor(values)}"`,
  },
];

/** A violated constraint between settings. */
export type Contradiction = {
  /** The conflict is reported against the first key. */
  readonly keys: Relation['keys'];
  /** The formatted value of the first key, or null if it is unset. */
  readonly seen: string | null;
  /** Completes the phrase "expected ..." and includes the values of the other keys. */
  readonly wanted: string;
  /** Identifies the invalid part of the value. */
  readonly wrongPart: string | undefined;
};

/** Checks the constraints between settings and returns every violation. */
export function contradictionsIn(values: SettingValues): readonly Contradiction[] {
  return relations
    .filter(({ holds }) => !holds(values))
    .map(({ keys, wanted, wrongPart }) => {
      const [name, ...others] = keys;
      const limits = others.map((other) => rows[other].format(values[other]) ?? 'not set');
      const seen = rows[name].format(values[name]);
      return {
        keys,
        seen,
        wanted: `${wanted} (${limits.join(', ')})`,
        wrongPart: wrongPart?.(values),
      };
    });
}
