/**
 * Reads the application's properties that the Java library reports in the client tags of each join,
 * such as `headgate.num.standby.replicas=1`. See docs/internals/formats.md.
 */

import {
  checkDistinctList,
  checkInteger,
  normalizeValue,
  parseList,
} from '../config/group-config.ts';
import {
  type ApplicationDefaults,
  STANDBYS_PROPERTY,
  TAGS_PROPERTY,
} from '../model/application-defaults.ts';
import type { Group } from '../model/group.ts';
import type { KeyValue } from '../model/topology.ts';

/** Kafka Streams has the same limits. */
const TAGS_MAX = 5;
const TAG_LENGTH_MAX = 20;
const QUOTED_LENGTH_MAX = 100;

type Property = {
  readonly name: string;
  readonly type: 'int' | 'list';
  /** Returns undefined for a valid value, and otherwise describes the expected value. */
  readonly check: (value: string) => string | undefined;
};

const PROPERTIES: readonly Property[] = [
  {
    name: STANDBYS_PROPERTY,
    type: 'int',
    check: (value) => checkInteger(value, 'int', { min: 0 }),
  },
  { name: TAGS_PROPERTY, type: 'list', check: checkTags },
];

const BY_TAG_KEY: ReadonlyMap<string, Property> = new Map(
  PROPERTIES.map((property) => [`headgate.${property.name}`, property]),
);

const cache = new WeakMap<Group['reportCounts'], Partial<ApplicationDefaults>>();

export function isPropertyTag({ key }: KeyValue): boolean {
  return BY_TAG_KEY.has(key);
}

/** Returns the key in `Group.reportCounts`. Undefined for any other tag, and for an unreadable value. */
export function propertyKey({ key, value }: KeyValue): string | undefined {
  const property = BY_TAG_KEY.get(key);
  if (property === undefined || property.check(value) !== undefined) return undefined;
  return `${property.name}:${normalizeValue(value, property.type)}`;
}

/** Describes each unreadable value, as the object of "reported". */
export function describeUnreadableProperties(clientTags: readonly KeyValue[]): readonly string[] {
  return clientTags.flatMap(({ key, value }) => {
    const property = BY_TAG_KEY.get(key);
    const expected = property?.check(value);
    if (property === undefined || expected === undefined) return [];
    const quoted = JSON.stringify(value.slice(0, QUOTED_LENGTH_MAX));
    return `${property.name} as ${quoted}, expected ${expected}`;
  });
}

/** Returns the properties for which the members report exactly one value. The result is cached for heartbeats. */
export function agreedProperties({
  reportCounts,
}: Pick<Group, 'reportCounts'>): Partial<ApplicationDefaults> {
  const cached = cache.get(reportCounts);
  if (cached !== undefined) return cached;
  const [standbys, tags] = [STANDBYS_PROPERTY, TAGS_PROPERTY].map((name) => {
    const [key, ...others] = [...reportCounts.keys()].filter((each) => each.startsWith(`${name}:`));
    return others.length === 0 ? key?.slice(name.length + 1) : undefined;
  });
  const agreed = {
    ...(standbys !== undefined && { numStandbyReplicas: Number(standbys) }),
    ...(tags !== undefined && { rackAwareAssignmentTags: tags }),
  };
  cache.set(reportCounts, agreed);
  return agreed;
}

function checkTags(value: string): string | undefined {
  const tags = parseList(value);
  const fits = tags.length <= TAGS_MAX && tags.every(({ length }) => length <= TAG_LENGTH_MAX);
  return fits
    ? checkDistinctList(value)
    : `at most ${TAGS_MAX} names of up to ${TAG_LENGTH_MAX} characters`;
}
