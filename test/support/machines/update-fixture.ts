import type { Subtopology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { GroupFixture } from './group-fixture.ts';
import { subtopology, topicInfo } from './topology-samples.ts';

export type Part = Partial<Subtopology>;

export const reads = (...sourceTopics: string[]): Part => ({ sourceTopics });
export const stores = (part: Part, ...names: string[]): Part => ({
  ...part,
  stateChangelogTopics: names.map((name) => topicInfo(name)),
});
export const repartitions = (name: string): Part[] => [
  { sourceTopics: ['in'], repartitionSinkTopics: [name] },
  { repartitionSourceTopics: [topicInfo(name)] },
];
export const [IN, IN2] = [reads('in'), reads('in2')];
export const STATIC = { instanceId: 'i' };

/** A group whose members join with subtopologies that are numbered by position. */
export class UpdateFixture extends GroupFixture {
  readonly journal: string[] = [];

  constructor(...parts: Part[]) {
    super();
    const { coordinator } = this;
    for (const name of ['in2', 'log', 'log2', 'r1', 'r2']) coordinator.setTopic(name, 2);
    const heartbeat = coordinator.heartbeat.bind(coordinator);
    coordinator.heartbeat = (request, client) => {
      const outcome = heartbeat(request, client);
      this.journal.push(...outcome.because);
      return outcome;
    };
    if (parts.length > 0) this.joinWith('A', 0, parts);
    this.journal.length = 0;
  }

  joinWith(name: string, epoch: number, parts: Part[], fields: Partial<HeartbeatRequest> = {}) {
    const subtopologies = parts.map((part, index) => subtopology(String(index), part));
    return this.join(name, { with: { topology: { epoch, subtopologies }, ...fields } });
  }

  get epoch() {
    return this.coordinator.entry.group?.topology?.epoch;
  }

  /** Loads the group as after an update by a release that stores no other topology. */
  forgetOtherTopologies() {
    const { coordinator } = this;
    const { groupId, topology: value = null } = coordinator.entry.group ?? {};
    coordinator.log.push({ type: 'topology', groupId: groupId ?? '', value });
    coordinator.failOver();
  }
}
