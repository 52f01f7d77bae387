import { expect } from 'chai';
import fc from 'fast-check';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import { validateTopology } from '../../../machines/topology/topology.ts';
import { SUBTOPOLOGIES_MAX } from '../../../machines/topology/topology-size.ts';
import {
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';

const SOURCES = { a: 2, b: 5, c: 9 };
const REPARTITIONS = ['r0', 'r1', 'r2', 'r3', 'r4'];

const drawn = fc.array(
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
function raised({ subtopologies }: Topology): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const own = new Set<string>();
  for (const { name, partitions } of subtopologies.flatMap((one) => one.repartitionSourceTopics)) {
    if (partitions === 0) continue;
    counts.set(name, partitions);
    own.add(name);
  }
  for (let isNew = true; isNew; ) {
    isNew = false;
    for (const one of subtopologies) {
      const inputs = one.repartitionSourceTopics.map(({ name }) => counts.get(name) ?? 0);
      const sources = one.sourceTopics.map((name) => SOURCES[name as keyof typeof SOURCES]);
      const width = Math.max(0, ...inputs, ...sources);
      for (const name of one.repartitionSinkTopics) {
        if (own.has(name) || width <= (counts.get(name) ?? 0)) continue;
        counts.set(name, width);
        isNew = true;
      }
    }
  }
  return counts;
}

/** Builds a chain in which each subtopology feeds the previous one, and counts sink list reads. */
function chain(length: number): { readonly topology: Topology; readonly looks: () => number } {
  let looks = 0;
  const subtopologies = Array.from({ length }, (_, at): Subtopology => {
    const isFirst = at === length - 1;
    const one = subtopology(String(at).padStart(5, '0'), {
      sourceTopics: isFirst ? ['a'] : [],
      repartitionSourceTopics: isFirst ? [] : [topicInfo(`r${at}`)],
    });
    const repartitionSinkTopics = at === 0 ? [] : [`r${at - 1}`];
    return Object.defineProperty(one, 'repartitionSinkTopics', {
      enumerable: true,
      get() {
        looks++;
        return repartitionSinkTopics;
      },
    });
  });
  return { topology: topology(...subtopologies), looks: () => looks };
}

describe('repartition topics in chains and cycles', () => {
  const kip = resolveBehaviour('kip');

  it('get the same counts as with fixed-point iteration (V-8)', () => {
    let sized = 0;
    fc.assert(
      fc.property(drawn, fixed, (ones, sizes) => {
        const given = topology(
          ...ones.map(({ reads, follows, writes }, at) =>
            subtopology(String(at), {
              sourceTopics: reads,
              repartitionSourceTopics: follows.map((name) =>
                topicInfo(name, { partitions: sizes[name] ?? 0 }),
              ),
              repartitionSinkTopics: writes,
            }),
          ),
        );
        const counts = raised(given);
        const follows = new Set(ones.flatMap((one) => one.follows));
        const isUnsized = [...follows].some((name) => !counts.has(name));
        const reads = ones.every((one) => one.reads.length + one.follows.length > 0);
        const configure = () => configureTopology(given, topicsOf(SOURCES), kip);
        if (isUnsized) {
          expect(configure).to.throw('Cannot determine the partition count');
          expect(() => validateTopology(given, kip)).to.throw();
        } else if (reads) {
          sized++;
          const found = new Map(
            configure().missingInternalTopics.map(({ name, partitions }) => [name, partitions]),
          );
          const expected = new Map([...counts].filter(([name]) => follows.has(name)));
          expect(found).to.deep.equal(new Map([...expected].sort()));
        }
      }),
      { numRuns: 2_000 },
    );
    expect(sized).to.be.greaterThan(200);
  });

  it('are validated and sized in a linear number of steps (V-8)', () => {
    const looksFor = (length: number): number => {
      const { topology: given, looks } = chain(length);
      validateTopology(given, kip);
      const { problem, subtopologies } = configureTopology(given, topicsOf(SOURCES), kip);
      expect(problem?.status).to.equal('MISSING_INTERNAL_TOPICS');
      expect(subtopologies.every(({ taskCount }) => taskCount === 2)).to.equal(true);
      return looks();
    };
    const short = looksFor(20);
    expect(looksFor(SUBTOPOLOGIES_MAX)).to.equal((short * SUBTOPOLOGIES_MAX) / 20);
  });
});
