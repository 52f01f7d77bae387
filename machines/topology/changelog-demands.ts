/**
 * Finds what a new topology asks of an existing changelog beyond what the old one did. A topic keeps
 * the configs with which it was created. If a table becomes versioned, for example, its changelog
 * still has `min.compaction.lag.ms=0`, so compaction removes the history that a restoration needs.
 */

import { quoteForShell } from '../lib/quote-for-shell.ts';
import type { TopicInfo, Topology } from '../model/topology.ts';
import { namesOf } from './topic-uses.ts';

export type Demand = { readonly topic: string; readonly config: string; readonly expected: string };

/** By default, window and versioned stores ask for this much more time than their records need. */
const MARGIN_MS = 86_400_000;

/** For each config that protects records, the value with which a topology asks for nothing. */
const NO_DEMAND: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  'retention.ms': '0',
  'min.compaction.lag.ms': '0',
};

/** Whether a changelog with the value `actual` can remove records that `expected` would keep. */
export function keepsLess(
  config: string,
  actual: string,
  expected: string,
  marginMs = MARGIN_MS,
): boolean {
  if (config === 'cleanup.policy') return actual.includes('delete') && !expected.includes('delete');
  const toMs = (value: string): number => (Number(value) < 0 ? Infinity : Number(value));
  return Object.hasOwn(NO_DEMAND, config) && toMs(actual) < toMs(expected) - marginMs;
}

export function findDemands(old: Topology, next: Topology): readonly Demand[] {
  const before = changelogsOf(old);
  return [...changelogsOf(next).values()].flatMap(({ name: topic, topicConfigs }) => {
    const former = before.get(topic)?.topicConfigs;
    if (former === undefined) return [];
    return topicConfigs.flatMap(({ key: config, value: expected }) => {
      const asked = former.find(({ key }) => key === config)?.value ?? NO_DEMAND[config];
      const asksMore = asked !== undefined && keepsLess(config, asked, expected, 0);
      return asksMore ? [{ topic, config, expected }] : [];
    });
  });
}

/** Whether a topic with these configs lacks what is demanded. Retention applies only if it deletes. */
export function isUnmet(
  { config, expected }: Demand,
  configs: ReadonlyMap<string, string>,
): boolean {
  const actual = configs.get(config);
  const isInEffect = config !== 'retention.ms' || configs.get('cleanup.policy')?.includes('delete');
  return actual !== undefined && isInEffect === true && keepsLess(config, actual, expected);
}

/** Returns the command that meets the demands on one topic. */
export function repairCommand(topic: string, demands: readonly Demand[]): string {
  const values = demands
    .filter((demand) => demand.topic === topic)
    .map(
      ({ config, expected }) => `${config}=${expected.includes(',') ? `[${expected}]` : expected}`,
    );
  return `kafka-configs.sh --bootstrap-server BROKER --alter --topic ${topic} --add-config ${quoteForShell(values.join())}`;
}

/** Omits the source topics that are reused as changelogs, whose configs are the user's. */
function changelogsOf(topology: Topology): ReadonlyMap<string, TopicInfo> {
  const names = namesOf(topology, 'changelog');
  const all = topology.subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics);
  return new Map(all.filter(({ name }) => names.has(name)).map((topic) => [topic.name, topic]));
}
