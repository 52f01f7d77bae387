import { decideAcceptLoss } from '../../../machines/admin/accept-loss.ts';
import type { JoinEvidence, TopicCommits } from '../../../machines/model/known-topics.ts';
import type { Profile } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { decideRejoin, decideStop, type Rejoin } from '../../../machines/topology/resets.ts';
import { requiredTopics } from '../../../machines/topology/topology.ts';
import { GroupFixture } from './group-fixture.ts';
import { GROUP_ID } from './in-memory-coordinator.ts';

/** A group behind a gateway: its topics have changing ids, and the brokers keep its offsets. */
export class GuardedGroup extends GroupFixture {
  /** The commits of each topic. One offset stands for the digest. */
  readonly offsets = new Map<string, Omit<TopicCommits, 'name' | 'topicId'>>();
  /** The changelogs without a record, and the repartition topics without an unread one. */
  readonly emptyTopics = new Set<string>();
  /** The ids of the inputs that have never had a record. */
  readonly unwrittenIds = new Set<string | undefined>();
  readonly configs = new Map<string, ReadonlyMap<string, string>>();
  readonly ids = new Map<string, string>();
  /** Whether the brokers have confirmed the reports about deleted topics. */
  isConfirmed = true;
  #nextId = 0;

  constructor(profile: Profile = 'kip') {
    super({ profile });
    const { coordinator } = this;
    const plain = coordinator.context.bind(coordinator);
    coordinator.context = () => {
      const context = plain();
      const topic = (name: string) => {
        const [metadata, topicId] = [context.topics.topic(name), this.ids.get(name)];
        return metadata && topicId ? { ...metadata, topicId } : undefined;
      };
      const isUnwritten = (topicId: string) => this.unwrittenIds.has(topicId);
      return { ...context, topics: { topic, isGone: () => this.isConfirmed, isUnwritten } };
    };
  }

  /** Creates the topic, or deletes it and creates it again. */
  create(name: string, topicId = `id${this.#nextId++}`.padEnd(22, 'A')): void {
    this.offsets.delete(name);
    this.ids.set(name, topicId);
    this.coordinator.setTopic(name, 2);
  }

  delete(name: string): void {
    this.offsets.delete(name);
    this.ids.delete(name);
    this.coordinator.setTopic(name, 0);
  }

  /** Moves all offsets of the topics, as the application does. */
  commit(...names: readonly string[]): void {
    for (const name of names) {
      const digest = (this.offsets.get(name)?.digest ?? 0n) + 36n;
      this.offsets.set(name, { digest, hasOwn: true, hasTools: false });
    }
  }

  /** Sets all offsets of a topic, as a tool does. By default, they keep their values. */
  reset(name: string, digest = this.offsets.get(name)?.digest ?? 0n): void {
    this.offsets.set(name, { digest, hasOwn: false, hasTools: true });
  }

  /** Moves the offset of one of the topic's partitions, as a tool does. */
  skip(name: string): void {
    const digest = (this.offsets.get(name)?.digest ?? 0n) + 1n;
    this.offsets.set(name, { digest, hasOwn: true, hasTools: true });
  }

  evidence(): JoinEvidence {
    const emptyTopics = [...this.emptyTopics];
    return { commits: this.#commits(), emptyTopics, changelogConfigs: this.configs };
  }

  /** Joins with the evidence that a gateway would add, and returns the error message, if any. */
  start(name: string, topology: Topology, fields: Partial<HeartbeatRequest> = {}): string | null {
    const response = this.join(name, { with: { topology, evidence: this.evidence(), ...fields } });
    return response?.error === 'NONE' ? null : `${response?.error}: ${response?.errorMessage}`;
  }

  /** Creates the missing topics, runs the topology with the members, and commits offsets. */
  run(topology: Topology, ...names: readonly string[]): void {
    for (const name of names) {
      const error = this.start(name, topology);
      if (error !== null) throw new Error(error);
    }
    for (const topic of requiredTopics(topology)) if (!this.ids.has(topic)) this.create(topic);
    this.settle(...names);
    this.commit(...topology.subtopologies.flatMap(({ sourceTopics }) => sourceTopics));
  }

  /** Lets all members leave, and stores the offsets as a gateway does. */
  stop(readTopics: readonly string[] = []): void {
    const { coordinator } = this;
    for (const memberId of [...(coordinator.entry.group?.members.keys() ?? [])])
      this.leave(memberId);
    const groupEpoch = coordinator.entry.group?.groupEpoch ?? 0;
    const stop = { groupEpoch, offsets: this.#commits(), readTopics };
    coordinator.execute(decideStop(coordinator.entry, GROUP_ID, stop, coordinator.context()));
  }

  rejoin(rejoin: Rejoin) {
    const { coordinator } = this;
    const context = coordinator.context();
    return coordinator.execute(decideRejoin(coordinator.existingEntry, GROUP_ID, rejoin, context));
  }

  acceptLoss(topics: readonly string[] = [], execute = true) {
    const { coordinator } = this;
    const request = { groupId: GROUP_ID, topics, execute };
    const decision = decideAcceptLoss(coordinator.existingEntry, request, coordinator.context());
    const { records, because } = coordinator.execute(decision);
    if (decision.reply.kind !== 'response') throw new Error('The decision has no response');
    return { outcome: decision.reply.value, records, because };
  }

  #commits() {
    return [...this.offsets].map(([name, commits]) => ({
      name,
      topicId: this.ids.get(name) ?? '',
      ...commits,
    }));
  }
}
