/** Sends generated updates to a group, and compares the coordinator's verdicts with the oracle's. */

import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GroupFixture } from '../machines/group-fixture.ts';
import { SeededRandom } from '../seeded-random.ts';
import { describeVersion, INPUTS, type Version } from './application.ts';
import { findHarms, type Harm } from './harms.ts';
import { VersionGenerator } from './version-generator.ts';

export type Verdict = {
  /** An update that is `waiting` would not be adopted until somebody changes an existing topic. */
  readonly outcome: 'adopted' | 'waiting' | 'refused';
  readonly harms: readonly Harm[];
  /** The versions and events up to this update, and the response to it. */
  readonly history: readonly string[];
};

/**
 * These series need every rule, as `test/model/rollouts.test.ts` checks with mutants. After a change
 * of the generator, add a seed for each mutant that survives.
 */
export const QUICK_SERIES = {
  seeds: [1, 2, 3, 4, 5, 6, 7, 17, 21, 31, 53, 64],
  updates: 8,
} as const;

/** Plays one update of a generated application, or a series with other events in between. */
export function playUpdates(seed: number, count: number): readonly Verdict[] {
  const random = new SeededRandom(seed);
  const generator = new VersionGenerator(random);
  const group = new UpdatedGroup(generator.first());
  return Array.from({ length: count }, (_, index) => {
    const members = [...group.running.keys()];
    if (members.length > 3 || (members.length > 1 && random.below(4) === 0)) {
      group.stop(members[random.below(members.length)] ?? '');
      if (random.below(2) === 0) group.sendHeartbeats();
    }
    if (random.below(2) === 0) group.failOver(random.below(2) === 0);
    const versions = [...group.running.values()];
    const isFromLatest = random.below(4) > 0;
    const base = versions.at(isFromLatest ? -1 : 0) as Version;
    return group.update(
      `m${index + 1}`,
      generator.next(base, group.epoch + 1),
      random.below(2) > 0,
    );
  });
}

/** @throws Error with the history of the first update that does harm. */
export function checkUpdates(seed: number, count: number): readonly Verdict[] {
  const verdicts = playUpdates(seed, count);
  const [violation] = verdicts.flatMap((verdict) => findViolation(verdict) ?? []);
  if (violation !== undefined) throw new Error(`Seed ${seed}: ${violation}`);
  return verdicts;
}

/** Describes a harm that the coordinator has let through, if there is one. */
function findViolation({ outcome, harms, history }: Verdict): string | undefined {
  const harm = harms.find(({ invariant }) =>
    outcome === 'waiting' ? invariant === 'D' : outcome === 'adopted',
  );
  return harm && [`Invariant ${harm.invariant}: ${harm.text}`, ...history].join('\n');
}

/** A group whose members run generated versions, and the topics that those have created. */
export class UpdatedGroup {
  readonly running = new Map<string, Version>();
  readonly topics: Record<string, number> = { ...INPUTS };
  readonly #fixture: GroupFixture;
  readonly #adopted = new Map<number, Version>();
  readonly #history: string[] = [];

  constructor(first: Version, fixture = new GroupFixture()) {
    this.#fixture = fixture;
    const { coordinator } = this.#fixture;
    coordinator.verifiesRecords = false;
    for (const [name, count] of Object.entries(INPUTS)) coordinator.setTopic(name, count);
    const { outcome, history } = this.update('m0', first, false);
    if (outcome !== 'adopted') throw new Error(history.join('\n'));
  }

  get epoch(): number {
    return this.#fixture.coordinator.entry.group?.topology?.epoch ?? 0;
  }

  update(name: string, version: Version, isDirect: boolean): Verdict {
    const { directMembers } = this.#fixture;
    const harms = findHarms(
      [...this.running.values()],
      this.#adopted.get(this.epoch) ?? version,
      version,
      this.topics,
    );
    if (isDirect) directMembers.add(name);
    const { error, errorMessage } = this.#join(name, version) ?? {};
    const sender = isDirect ? `${name} (direct)` : name;
    this.#history.push(`${sender}: ${describeVersion(version)}`, `  -> ${errorMessage ?? error}`);
    if (error === 'NONE') {
      this.running.set(name, version);
      this.#adopted.set(version.topology.epoch, version);
    }
    const waits = error === 'COORDINATOR_LOAD_IN_PROGRESS';
    return {
      outcome: error === 'NONE' ? 'adopted' : waits ? 'waiting' : 'refused',
      harms,
      history: [...this.#history],
    };
  }

  stop(name: string): void {
    this.#history.push(`${name} leaves`);
    this.#fixture.leave(name);
    this.running.delete(name);
  }

  sendHeartbeats(): void {
    for (const name of this.running.keys()) this.#fixture.heartbeat(name, 'told');
    this.#history.push(`The members send heartbeats, and the group has epoch ${this.epoch}`);
  }

  /** Lets the running members complete their assignment, which also makes the group ready. */
  settle(): void {
    this.#fixture.settle(...this.running.keys());
  }

  /** Release 0.4.0 stores only the group's own topology. */
  failOver(losesOtherTopologies: boolean): void {
    const { coordinator } = this.#fixture;
    this.#history.push(`A failover${losesOtherTopologies ? ' loses the other topologies' : ''}`);
    for (const [index, record] of losesOtherTopologies ? coordinator.log.entries() : []) {
      if (record.type === 'topology') coordinator.log[index] = { ...record, others: [] };
    }
    coordinator.failOver();
  }

  /** Repeats a join while patterns are searched and topics are created. */
  #join(name: string, { topology }: Version): HeartbeatResponse | undefined {
    const { coordinator } = this.#fixture;
    for (let attempt = 1; ; attempt++) {
      const response = this.#fixture.join(name, { with: { topology } });
      for (const created of coordinator.createdTopics.splice(0)) {
        const [topic = '', count] = created.split(':');
        this.topics[topic] = Number(count);
        coordinator.setTopic(topic, Number(count));
      }
      if (response?.error !== 'COORDINATOR_LOAD_IN_PROGRESS' || attempt === 4) return response;
      coordinator.advance(1000);
    }
  }
}
