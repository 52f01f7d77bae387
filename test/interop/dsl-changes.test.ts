import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import { droppedRepartitionTopics } from '../../machines/topology/conflicts.ts';
import { GuardedGroup } from '../support/machines/guarded-group.ts';
import { kafkaTool } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { DSL_CHANGES, type DslChange, type Outcome } from './dsl-changes.ts';

const PARTITIONS = 4;
const NAMINGS = ['named', 'generated'] as const;

/** Returns the options of both versions, as JSON, for each application that the change fits. */
function casesOf(change: DslChange) {
  return NAMINGS.flatMap((naming) =>
    Object.entries(change[naming]).map(([base, expected]) => {
      const application = { shape: 'dsl', base, named: naming === 'named' };
      return {
        label: `${base} with ${naming === 'named' ? 'its own' : 'generated'} names`,
        from: JSON.stringify({ ...application, ...change.from }),
        to: JSON.stringify({ ...application, ...change.to }),
        expected,
      };
    }),
  );
}

/** Lets Kafka Streams derive the topology of each version. */
async function derive(versions: readonly string[]): Promise<ReadonlyMap<string, Topology>> {
  const folder = mkdtempSync(join(tmpdir(), 'headgate-dsl-'));
  try {
    const file = join(folder, 'versions.json');
    writeFileSync(file, `[${versions.join()}]`);
    const { code, output } = await kafkaTool('DerivedTopologies', [file]);
    expect(code, output.slice(-3_000)).to.equal(0);
    const lines = output.split('\n').filter((line) => line.startsWith('{'));
    expect(lines).to.have.length(versions.length);
    return new Map(versions.map((version, index) => [version, JSON.parse(lines[index] ?? '')]));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** A group in direct mode, in which the member `old` runs all tasks of a topology. */
class RunningGroup extends GuardedGroup {
  constructor(topology: Topology) {
    super();
    this.coordinator.verifiesRecords = false;
    for (const name of ['in', 'in2', 'right']) this.#createWith(name, PARTITIONS);
    for (const name of ['old', 'new']) this.directMembers.add(name);
    expect(this.deploy('old', topology, 0)).to.equal(null);
    this.settle('old');
    expect(this.group.state).to.equal('Stable');
    for (const { stateChangelogTopics } of topology.subtopologies) {
      for (const { name, topicConfigs } of stateChangelogTopics)
        this.configs.set(name, new Map(topicConfigs.map(({ key, value }) => [key, value])));
    }
    this.commit('in', 'in2', 'right');
  }

  get group() {
    return this.coordinator.entry.group ?? expect.fail('There is no group');
  }

  /** Joins, creates the internal topics that the coordinator asks for, and retries if told to. */
  deploy(name: string, topology: Topology, epoch: number): string | null {
    const error = this.start(name, { ...topology, epoch });
    for (const topic of this.coordinator.createdTopics.splice(0)) {
      const [topicName = '', partitions] = topic.split(':');
      this.#createWith(topicName, Number(partitions));
    }
    const mustRetry = error?.startsWith('COORDINATOR_LOAD_IN_PROGRESS');
    return mustRetry ? this.start(name, { ...topology, epoch }) : error;
  }

  #createWith(name: string, partitions: number): void {
    this.create(name);
    this.coordinator.setTopic(name, partitions);
  }
}

/** Follows the manual's full stop, after which the old version must be able to start again. */
function startsAfterFullStop(running: Topology, next: Topology): boolean {
  const fixture = new RunningGroup(running);
  const dropped = droppedRepartitionTopics(running, next);
  const runs = (name: string, topology: Topology): boolean => {
    if (fixture.deploy(name, topology, 0) !== null) return false;
    fixture.settle(name);
    return fixture.group.state === 'Stable';
  };
  fixture.stop(dropped);
  for (const name of dropped) fixture.emptyTopics.add(name);
  const starts = runs('new', next);
  fixture.stop();
  expect(runs('old', running), 'the rollback').to.equal(true);
  return starts;
}

function judge(running: Topology, next: Topology): Outcome {
  const fixture = new RunningGroup(running);
  const needsEpoch = fixture.deploy('new', next, 0) !== null;
  if (!needsEpoch) fixture.leave('new');
  const before = fixture.group;
  const error = fixture.deploy('new', next, 1);
  const startsAlone = startsAfterFullStop(running, next);
  if (needsEpoch && error?.startsWith('STREAMS_INVALID_TOPOLOGY:')) {
    expect(fixture.group).to.deep.equal(before);
    return startsAlone ? 'stops' : 'refused';
  }
  expect({ error, startsAlone }).to.deep.equal({ error: null, startsAlone: true });
  fixture.settle('old', 'new');
  fixture.leave('old');
  fixture.settle('new');
  expect(fixture.group).to.include({ state: 'Stable', validatedTopologyEpoch: 1 });
  expect(fixture.group.members.get('new')?.assigned.active).to.have.length(
    next.subtopologies.length,
  );
  return needsEpoch ? 'rolls' : 'same';
}

describe('an everyday DSL change, with the topologies that Kafka Streams derives', () => {
  let topologies: ReadonlyMap<string, Topology>;
  const topologyOf = (version: string) => topologies.get(version) ?? expect.fail(version);

  before(async function () {
    requireKafka(this);
    const versions = DSL_CHANGES.flatMap(casesOf).flatMap(({ from, to }) => [from, to]);
    topologies = await derive([...new Set(versions)]);
  });

  for (const change of DSL_CHANGES) {
    it(`has the listed outcomes, forwards and backwards, for ${change.title}`, () => {
      const cases = casesOf(change);
      const found = cases.map(({ label, from, to }) => {
        const forwards = judge(topologyOf(from), topologyOf(to));
        const backwards = judge(topologyOf(to), topologyOf(from));
        return `${label}: ${forwards}${backwards === forwards ? '' : `, back ${backwards}`}`;
      });
      expect(found).to.deep.equal(cases.map(({ label, expected }) => `${label}: ${expected}`));
    });
  }
});
