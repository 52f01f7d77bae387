import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import { errorOf, GroupFixture } from '../support/machines/group-fixture.ts';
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
class RunningGroup extends GroupFixture {
  constructor(topology: Topology) {
    super({ in: PARTITIONS });
    this.coordinator.verifiesRecords = false;
    for (const name of ['in2', 'right']) this.coordinator.setTopic(name, PARTITIONS);
    for (const name of ['old', 'new']) this.directMembers.add(name);
    expect(errorOf(this.start('old', topology, 0))).to.equal('NONE');
    this.settle('old');
    expect(this.group.state).to.equal('Stable');
  }

  get group() {
    return this.coordinator.entry.group ?? expect.fail('There is no group');
  }

  /** Joins, creates the internal topics that the coordinator asks for, and retries if told to. */
  start(name: string, topology: Topology, epoch: number) {
    const send = () => this.join(name, { with: { topology: { ...topology, epoch } } });
    const response = send();
    for (const topic of this.coordinator.createdTopics.splice(0)) {
      const [topicName = '', partitions] = topic.split(':');
      this.coordinator.setTopic(topicName, Number(partitions));
    }
    return errorOf(response) === 'COORDINATOR_LOAD_IN_PROGRESS' ? send() : response;
  }
}

function judge(running: Topology, next: Topology): Outcome {
  const fixture = new RunningGroup(running);
  const needsEpoch = errorOf(fixture.start('new', next, 0)) !== 'NONE';
  if (!needsEpoch) fixture.leave('new');
  const before = fixture.group;
  const response = fixture.start('new', next, 1);
  if (needsEpoch && errorOf(response) === 'STREAMS_INVALID_TOPOLOGY') {
    expect(fixture.group).to.deep.equal(before);
    return 'refused';
  }
  expect(errorOf(response), response?.errorMessage ?? '').to.equal('NONE');
  fixture.settle('old', 'new');
  fixture.leave('old');
  fixture.settle('new');
  expect(fixture.group).to.include({ state: 'Stable', validatedTopologyEpoch: 1 });
  expect(fixture.group.members.get('new')?.assigned.active).to.have.length(
    next.subtopologies.length,
  );
  if (fixture.coordinator.entry.transient.updates.doubt !== undefined) return 'warns';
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
