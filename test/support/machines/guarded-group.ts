import { decideAcceptLoss } from '../../../machines/admin/accept-loss.ts';
import type { JoinEvidence } from '../../../machines/model/known-topics.ts';
import type { Profile } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { decideReset, decideStop } from '../../../machines/topology/resets.ts';
import { requiredTopics } from '../../../machines/topology/topology.ts';
import { GroupFixture } from './group-fixture.ts';
import { GROUP_ID } from './in-memory-coordinator.ts';

/** A group behind a gateway: its topics have changing ids, and the brokers keep its offsets. */
export class GuardedGroup extends GroupFixture {
  /** One committed offset for each topic. */
  readonly offsets = new Map<string, bigint>();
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
      return { ...context, topics: { topic, isGone: () => this.isConfirmed } };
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

  /** Joins with the evidence that a gateway would add, and returns the error message, if any. */
  start(name: string, topology: Topology, fields: Partial<HeartbeatRequest> = {}): string | null {
    const evidence: JoinEvidence = { offsets: this.#digests(), changelogConfigs: this.configs };
    const response = this.join(name, { with: { topology, evidence, ...fields } });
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
    for (const topic of topology.subtopologies.flatMap(({ sourceTopics }) => sourceTopics))
      this.offsets.set(topic, (this.offsets.get(topic) ?? 0n) + 36n);
  }

  /** Lets all members leave, and stores the offsets as a gateway does. */
  stop(readTopics: readonly string[] = []): void {
    const { coordinator } = this;
    for (const memberId of [...(coordinator.entry.group?.members.keys() ?? [])])
      this.leave(memberId);
    const groupEpoch = coordinator.entry.group?.groupEpoch ?? 0;
    const stop = { groupEpoch, offsets: this.#digests(), readTopics };
    coordinator.execute(decideStop(coordinator.entry, GROUP_ID, stop, coordinator.context()));
  }

  resetThroughHeadgate(): void {
    const { coordinator } = this;
    coordinator.execute(decideReset(coordinator.entry, GROUP_ID, coordinator.context()));
  }

  acceptLoss(topics: readonly string[], execute = true) {
    const { coordinator } = this;
    const request = { groupId: GROUP_ID, topics, execute };
    const decision = decideAcceptLoss(coordinator.existingEntry, request, coordinator.context());
    const { records, because } = coordinator.execute(decision);
    if (decision.reply.kind !== 'response') throw new Error('The decision has no response');
    return { outcome: decision.reply.value, records, because };
  }

  #digests() {
    return [...this.offsets].map(([name, digest]) => ({
      name,
      topicId: this.ids.get(name) ?? '',
      digest,
    }));
  }
}
