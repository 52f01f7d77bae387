import { expect } from 'chai';
import { resolveBehaviour } from '../../machines/model/profile.ts';
import type { ConfiguredTopology } from '../../machines/model/topology.ts';
import { configureTopology } from '../../machines/topology/internal-topics.ts';
import { validateTopology } from '../../machines/topology/topology.ts';
import { topicsOf } from '../support/machines/topology-samples.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { isReplay, SEED, seeds } from '../support/seeds.ts';
import {
  type Counts,
  hasPatterns,
  isValid,
  label,
  type Sample,
  sampleTopologies,
} from './random-samples.ts';

const SEEDS = seeds(500);
const KIP = resolveBehaviour('kip');
const KAFKA = resolveBehaviour('kafka');

const configure = (sample: Sample, existing: Counts, behaviour = KIP): ConfiguredTopology =>
  configureTopology(sample.topology, topicsOf({ ...sample.sources, ...existing }), behaviour);

const toCreate = ({ missingInternalTopics }: ConfiguredTopology): Counts =>
  Object.fromEntries(missingInternalTopics.map(({ name, partitions }) => [name, partitions]));

/** Returns all topics, each half, each kind, and the subsets that lack or have only one repartition topic. */
function subsetsOf(counts: Counts): readonly Counts[] {
  const entries = Object.entries(counts);
  const filters: ((name: string, index: number) => boolean)[] = [
    () => true,
    ...[0, 1].map((half) => (_: string, index: number) => index % 2 === half),
    ...[true, false].map((kind) => (name: string) => name.endsWith('-changelog') === kind),
    ...entries
      .filter(([name]) => !name.endsWith('-changelog'))
      .flatMap(([one]) => [(name: string) => name === one, (name: string) => name !== one]),
  ];
  return filters
    .map((keeps) => entries.filter(([name], index) => keeps(name, index)))
    .filter(({ length }) => length > 0)
    .map((subset) => Object.fromEntries(subset));
}

describe("random DSL topologies that Kafka's own classes have sized", function () {
  this.timeout(600_000);
  let samples: readonly Sample[];

  before(async function () {
    requireKafka(this);
    samples = await sampleTopologies(SEED, SEEDS.length);
    expect(samples).to.have.length.above(0.95 * SEEDS.length);
    if (!isReplay) expect(samples.filter(hasPatterns)).to.have.length.above(SEEDS.length / 10);
  });

  it('pass validation', () => {
    for (const sample of samples)
      expect(() => validateTopology(sample.topology, KIP), label(sample)).not.to.throw();
  });

  for (const creator of ['classic', 'broker'] as const) {
    it(`keep the topics that the ${creator} sizing created, and get those that are missing`, () => {
      let sizedDifferently = 0;
      for (const sample of samples) {
        const created = sample[creator];
        if (created === null || !isValid(sample, created)) continue;
        const own = toCreate(configure(sample, {}));
        if (Object.keys(created).some((name) => own[name] !== created[name])) sizedDifferently++;
        expect(configure(sample, created, KAFKA).problem, label(sample)).to.equal(undefined);
        const behaviour = sample.seed % 2 === 0 ? KIP : KAFKA;
        for (const existing of subsetsOf(created)) {
          const context = `${label(sample)} with ${JSON.stringify(existing)}`;
          const all = { ...existing, ...toCreate(configure(sample, existing, behaviour)) };
          expect(configure(sample, all, behaviour).problem, context).to.equal(undefined);
          expect(isValid(sample, all), context).to.equal(true);
        }
      }
      if (!isReplay) expect(sizedDifferently).to.be.greaterThan(SEEDS.length / 100);
    });
  }

  it("are ready with any topics that Kafka's coordinator created", () => {
    for (const sample of samples) {
      if (sample.broker === null) continue;
      expect(configure(sample, sample.broker).problem, label(sample)).to.equal(undefined);
    }
  });

  it("start without internal topics whenever they do on Kafka's coordinator, unless a join would miss matches", () => {
    for (const sample of samples) {
      if (sample.broker === null) continue;
      const configured = configure(sample, {});
      if (configured.problem?.status === 'INCORRECTLY_PARTITIONED_TOPICS') {
        expect(isValid(sample, sample.broker), label(sample)).to.equal(false);
        continue;
      }
      const created = toCreate(configured);
      expect(configure(sample, created).problem, label(sample)).to.equal(undefined);
      expect(isValid(sample, created), label(sample)).to.equal(true);
    }
  });

  it('are ready without a warning only with valid counts', () => {
    for (const sample of samples) {
      const created = sample.classic ?? toCreate(configure(sample, {}));
      const changed = Object.entries(created).map(([name, n]) => ({ ...created, [name]: n + 1 }));
      for (const existing of [created, ...changed]) {
        const { problem, toleratedMismatch } = configure(sample, existing);
        const isReady = problem === undefined && toleratedMismatch === undefined;
        expect(isReady && !isValid(sample, existing), label(sample)).to.equal(false);
      }
    }
  });

  it('get the counts that Kafka expects, unless they are reported as ambiguous', () => {
    let compared = 0;
    for (const sample of samples) {
      const { classic, broker, topology } = sample;
      if (classic === null || !isValid(sample, classic)) continue;
      const configured = configure(sample, {});
      if (configured.ambiguousTopics !== undefined) continue;
      compared++;
      expect(toCreate(configured), label(sample)).to.deep.equal(classic);
      // Kafka's coordinator applies explicit counts to unrelated copartition groups.
      const hasExplicitCount = topology.subtopologies.some(({ repartitionSourceTopics }) =>
        repartitionSourceTopics.some(({ partitions }) => partitions > 0),
      );
      if (!hasExplicitCount) expect(toCreate(configured), label(sample)).to.deep.equal(broker);
    }
    if (!isReplay) expect(compared).to.be.greaterThan(SEEDS.length / 4);
  });
});
