import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type {
  ConfiguredTopology,
  CopartitionGroup,
  Subtopology,
  TopicInfo,
  Topology,
} from '../../../machines/model/topology.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import { validateTopology } from '../../../machines/topology/topology.ts';
import { fc } from '../../support/fast-check.ts';
import { apiErrorOf } from '../../support/machines/api-error-of.ts';
import {
  copartition,
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

/**
 * Partition counts of existing topics: sources (s), a repartition topic (r) and a changelog (c).
 */
const counts = fc.record({
  s0: fc.integer({ min: 1, max: 4 }),
  s1: fc.integer({ min: 1, max: 4 }),
  r0: fc.option(fc.integer({ min: 1, max: 4 }), { nil: undefined }),
  c0: fc.option(fc.integer({ min: 1, max: 4 }), { nil: undefined }),
});
const fixedCounts = fc.record({
  r0: fc.constantFrom(0, 0, 3),
  r1: fc.constantFrom(0, 0, 2),
  r2: fc.constant(0),
});
const anySubtopology = fc.record({
  sources: fc.subarray(['s0', 's1']),
  reads: fc.subarray(['r0', 'r1', 'r2']),
  writes: fc.subarray(['r0', 'r1', 'r2']),
  changelogs: fc.subarray(['c0', 'c1']),
  joined: fc.boolean(),
});
const anyTopology = fc
  .record({ specs: fc.array(anySubtopology, { minLength: 1, maxLength: 4 }), fixed: fixedCounts })
  .map(({ specs, fixed }) => {
    const subtopologies = specs.map(({ sources, reads, writes, changelogs, joined }, index) =>
      subtopology(String(index), {
        sourceTopics: sources,
        repartitionSourceTopics: reads.map((name) =>
          topicInfo(name, { partitions: fixed[name as keyof typeof fixed] }),
        ),
        repartitionSinkTopics: writes,
        stateChangelogTopics: changelogs.map((name) => topicInfo(name)),
        copartitionGroups: joined
          ? [
              copartition({
                sourceTopics: sources.map((_, index) => index),
                repartitionSourceTopics: reads.map((_, index) => index),
              }),
            ]
          : [],
      }),
    );
    return topology(...subtopologies);
  })
  .filter((input) => apiErrorOf(() => validateTopology(input, kip)) === undefined);
const anyCounts = counts.map(
  (original) =>
    Object.fromEntries(
      Object.entries(original).filter(([, count]) => count !== undefined),
    ) as Record<string, number>,
);

/** Returns an equivalent subtopology with its lists reversed and its indexes adjusted. */
function reverseLists(input: Subtopology): Subtopology {
  const flip = (length: number) => (index: number) => length - 1 - index;
  const group = (original: CopartitionGroup): CopartitionGroup => ({
    sourceTopics: original.sourceTopics.map(flip(input.sourceTopics.length)).reverse(),
    sourceTopicRegex: [],
    repartitionSourceTopics: original.repartitionSourceTopics.map(
      flip(input.repartitionSourceTopics.length),
    ),
  });
  return {
    ...input,
    sourceTopics: input.sourceTopics.toReversed(),
    repartitionSinkTopics: input.repartitionSinkTopics.toReversed(),
    repartitionSourceTopics: input.repartitionSourceTopics.toReversed(),
    stateChangelogTopics: input.stateChangelogTopics.toReversed(),
    copartitionGroups: input.copartitionGroups.map(group),
  };
}

/** Checks the computed partition counts independently of the implementation. */
function findViolations(
  input: Topology,
  configured: ConfiguredTopology,
  existing: Record<string, number>,
) {
  const violations: string[] = [];
  const computed = new Map<string, number>();
  const recordCount = (topic: TopicInfo) => {
    const other = computed.get(topic.name) ?? topic.partitions;
    if (other !== topic.partitions) violations.push(`${topic.name} has two sizes`);
    computed.set(topic.name, topic.partitions);
    const actual = existing[topic.name];
    if (actual !== undefined && actual !== topic.partitions)
      violations.push(`${topic.name} differs from the existing topic`);
  };
  for (const sub of configured.subtopologies) sub.repartitionSourceTopics.forEach(recordCount);
  const countOf = (name: string) => existing[name] ?? computed.get(name) ?? 0;
  for (const sub of configured.subtopologies) {
    const sent = input.subtopologies.find(
      (candidate) => candidate.subtopologyId === sub.subtopologyId,
    );
    const inputs = [
      ...(sent?.sourceTopics ?? []),
      ...(sent?.repartitionSourceTopics ?? []).map((topic) => topic.name),
    ];
    if (sub.taskCount !== Math.max(...inputs.map(countOf)))
      violations.push('the task count differs from the largest input');
    for (const topic of sub.stateChangelogTopics) {
      if (topic.partitions < sub.taskCount)
        violations.push(`${topic.name} has fewer partitions than tasks`);
    }
    for (const topic of sent?.repartitionSourceTopics ?? []) {
      if (topic.partitions > 0 && countOf(topic.name) !== topic.partitions) {
        violations.push(`${topic.name} does not have its fixed count`);
      }
    }
    for (const group of sent?.copartitionGroups ?? []) {
      const joined = [
        ...group.sourceTopics.map((index) => sent?.sourceTopics[index] ?? ''),
        ...group.repartitionSourceTopics.map(
          (index) => sent?.repartitionSourceTopics[index]?.name ?? '',
        ),
      ];
      if (new Set(joined.map(countOf)).size > 1) violations.push(`${joined} are not copartitioned`);
    }
  }
  const missing = configured.missingInternalTopics;
  for (const topic of missing) {
    if (existing[topic.name] !== undefined) violations.push(`${topic.name} exists`);
    if (topic.partitions < 1) violations.push(`${topic.name} would be created without partitions`);
  }
  if (new Set(missing.map((topic) => topic.name)).size !== missing.length) {
    violations.push('a topic is created twice');
  }
  return violations;
}

describe('configureTopology() for any topology', () => {
  it('does not depend on the order of subtopologies or lists (E-2)', async () => {
    await fc.assert(
      fc.property(anyTopology, anyCounts, (input, existing) => {
        const other = topology(...input.subtopologies.map(reverseLists).toReversed());
        const topics = topicsOf(existing);
        expect(configureTopology(other, topics, kip)).to.deep.equal(
          configureTopology(input, topics, kip),
        );
      }),
      { numRuns: 500 },
    );
  });

  it('computes counts that pass an independent check', async () => {
    await fc.assert(
      fc.property(anyTopology, anyCounts, (input, existing) => {
        const configured = configureTopology(input, topicsOf(existing), kip);
        fc.pre(configured.toleratedMismatch === undefined);
        expect(findViolations(input, configured, existing)).to.deep.equal([]);
      }),
      { numRuns: 500 },
    );
  });

  it('is ready once the missing internal topics are created', async () => {
    await fc.assert(
      fc.property(anyTopology, anyCounts, (input, existing) => {
        for (const behaviour of [kip, kafka]) {
          const first = configureTopology(input, topicsOf(existing), behaviour);
          if (first.problem?.status !== 'MISSING_INTERNAL_TOPICS') continue;
          const created = first.missingInternalTopics.map((topic) => [
            topic.name,
            topic.partitions,
          ]);
          const second = configureTopology(
            input,
            topicsOf({ ...existing, ...Object.fromEntries(created) }),
            behaviour,
          );
          expect(second.problem).to.equal(undefined);
          expect(second.subtopologies).to.deep.equal(first.subtopologies);
        }
      }),
      { numRuns: 500 },
    );
  });
});
