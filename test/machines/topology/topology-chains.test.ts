import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import { validateTopology } from '../../../machines/topology/topology.ts';
import { SUBTOPOLOGIES_MAX } from '../../../machines/topology/topology-size.ts';
import { fc } from '../../support/fast-check.ts';
import {
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';

const SOURCES = { a: 2, b: 5, c: 9 };
const REPARTITIONS = ['r0', 'r1', 'r2', 'r3', 'r4'];

const anyGraph = fc.array(
  fc.record({
    reads: fc.uniqueArray(fc.constantFrom(...Object.keys(SOURCES)), { maxLength: 1 }),
    follows: fc.uniqueArray(fc.constantFrom(...REPARTITIONS), { maxLength: 2 }),
    writes: fc.uniqueArray(fc.constantFrom(...REPARTITIONS), { maxLength: 2 }),
  }),
  { minLength: 1, maxLength: 6 },
);
/** Fixed partition counts for repartition topics. */
const fixed = fc.dictionary(fc.constantFrom(...REPARTITIONS), fc.constantFrom(3, 7), {
  maxKeys: 1,
});

/** Computes the expected repartition topic counts by fixed-point iteration. */
function referenceCounts({ subtopologies }: Topology): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const fixedTopics = new Set<string>();
  for (const { name, partitions } of subtopologies.flatMap(
    (node) => node.repartitionSourceTopics,
  )) {
    if (partitions === 0) continue;
    counts.set(name, partitions);
    fixedTopics.add(name);
  }
  for (let changed = true; changed;) {
    changed = false;
    for (const node of subtopologies) {
      const inputs = node.repartitionSourceTopics.map(({ name }) => counts.get(name) ?? 0);
      const sources = node.sourceTopics.map((name) => SOURCES[name as keyof typeof SOURCES]);
      const width = Math.max(0, ...inputs, ...sources);
      for (const name of node.repartitionSinkTopics) {
        if (fixedTopics.has(name) || width <= (counts.get(name) ?? 0)) continue;
        counts.set(name, width);
        changed = true;
      }
    }
  }
  return counts;
}

/** Builds a chain in which each subtopology feeds the previous one, and counts sink list reads. */
function chain(length: number): { readonly topology: Topology; readonly readCount: () => number } {
  let readCount = 0;
  const subtopologies = Array.from({ length }, (_, index): Subtopology => {
    const isFirst = index === length - 1;
    const node = subtopology(String(index).padStart(5, '0'), {
      sourceTopics: isFirst ? ['a'] : [],
      repartitionSourceTopics: isFirst ? [] : [topicInfo(`r${index}`)],
    });
    const repartitionSinkTopics = index === 0 ? [] : [`r${index - 1}`];
    return Object.defineProperty(node, 'repartitionSinkTopics', {
      enumerable: true,
      get() {
        readCount++;
        return repartitionSinkTopics;
      },
    });
  });
  return { topology: topology(...subtopologies), readCount: () => readCount };
}

describe('repartition topics in chains and cycles', () => {
  const kip = resolveBehaviour('kip');

  it('get the same counts as with fixed-point iteration (V-8)', async () => {
    let sized = 0;
    await fc.assert(
      fc.property(anyGraph, fixed, (nodes, sizes) => {
        const input = topology(
          ...nodes.map(({ reads, follows, writes }, index) =>
            subtopology(String(index), {
              sourceTopics: reads,
              repartitionSourceTopics: follows.map((name) =>
                topicInfo(name, { partitions: sizes[name] ?? 0 }),
              ),
              repartitionSinkTopics: writes,
            }),
          ),
        );
        const counts = referenceCounts(input);
        const follows = new Set(nodes.flatMap((node) => node.follows));
        const isUnsized = [...follows].some((name) => !counts.has(name));
        const reads = nodes.every((node) => node.reads.length + node.follows.length > 0);
        const configure = () => configureTopology(input, topicsOf(SOURCES), kip);
        if (isUnsized) {
          expect(configure).to.throw('Cannot determine the partition count');
          expect(() => validateTopology(input, kip)).to.throw();
        } else if (reads) {
          sized++;
          const actual = new Map(
            configure().missingInternalTopics.map(({ name, partitions }) => [name, partitions]),
          );
          const expected = new Map([...counts].filter(([name]) => follows.has(name)));
          expect(actual).to.deep.equal(new Map([...expected].sort()));
        }
      }),
      { numRuns: 2_000 },
    );
    expect(sized).to.be.greaterThan(200);
  });

  it('are validated and sized in a linear number of steps (V-8)', () => {
    const countReads = (length: number): number => {
      const { topology: input, readCount } = chain(length);
      validateTopology(input, kip);
      const { problem, subtopologies } = configureTopology(input, topicsOf(SOURCES), kip);
      expect(problem?.status).to.equal('MISSING_INTERNAL_TOPICS');
      expect(subtopologies.every(({ taskCount }) => taskCount === 2)).to.equal(true);
      return readCount();
    };
    const short = countReads(20);
    expect(countReads(SUBTOPOLOGIES_MAX)).to.equal((short * SUBTOPOLOGIES_MAX) / 20);
  });
});
