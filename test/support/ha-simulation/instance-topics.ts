import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { toCreateOutcomes, toWireTopics } from '../../../src/cluster/create-topics.ts';
import { TopicCreator } from '../../../src/cluster/topic-creator.ts';
import type { TopicSnapshot } from '../../../src/cluster/topic-metadata-cache.ts';
import { UpstreamTopics } from '../../../src/cluster/upstream-topics.ts';
import { Rejoins } from '../../../src/gateway/placeholder/rejoins.ts';
import { StateEvidence } from '../../../src/gateway/state-evidence.ts';
import { UnwrittenInputs } from '../../../src/gateway/unwritten-inputs.ts';
import type { OffsetSource } from '../../../src/lag/ports.ts';
import { TopicReports } from './loss-checker.ts';
import { METADATA_POLL_MS, REQUEST_TIMEOUT_MS, TOPIC_ROLES, topicName } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { BROKERS, type SimulatedTopics } from './simulated-topics.ts';
import type { World } from './world.ts';

/** Makes the placeholder of a stopped group rejoin every second. No offset expires. */
const OFFSETS_RETENTION_MS = 4_000;

const notSimulated = (): Promise<never> => Promise.reject(new Error('Not simulated'));

/** The real components with which an instance reads and creates topics, and reads and keeps a group's offsets. */
export class InstanceTopics {
  readonly metadata: UpstreamTopics;
  readonly creator: TopicCreator;
  readonly evidence: StateEvidence;
  readonly rejoins: Rejoins;
  readonly unwrittenInputs: UnwrittenInputs;
  readonly #reports = new Map<string, TopicReports>();

  constructor(world: World, cluster: SimulatedTopics, instance: SimulatedInstance) {
    const { link, process: clock, log } = instance;
    const coordinator = () => instance.harness.router;
    const fetchTopics = async (names: readonly string[], avoid?: string) => {
      const broker = world.pick(BROKERS.filter((other) => other !== avoid)) ?? '';
      const snapshots = await link.exchange('Metadata', {}, async () =>
        names.map((name) => cluster.describe(name, broker)),
      );
      for (const snapshot of snapshots) this.#report(snapshot, world.time.nowMs);
      return snapshots;
    };
    this.metadata = new UpstreamTopics({
      fetchTopics,
      fetchAllTopics: notSimulated,
      upstreamConfig: { metadataPollMs: METADATA_POLL_MS, topicListPollMs: METADATA_POLL_MS },
      random: () => world.random.below(1_000) / 1_000,
      namesInUse: () =>
        [...coordinator().groupIds()].flatMap((id) =>
          TOPIC_ROLES.map((role) => topicName(id, role)),
        ),
      clock,
      log,
    });
    this.creator = new TopicCreator({
      createTopics: async (topics) => {
        for (const { name } of topics)
          for (const { checker } of cluster.operators) checker.creating(name, instance);
        const request = link.request('CreateTopics', { topics: toWireTopics(topics) });
        return toCreateOutcomes(await request.finally(() => this.metadata.refresh()));
      },
      exists: (name) => this.metadata.view().topic(name) !== undefined,
      timeoutMs: 2 * REQUEST_TIMEOUT_MS,
      clock,
      log,
    });
    const hasRecord = (topic: string) =>
      !topic.endsWith('repartition') || cluster.unread.has(topic);
    const offsetSource: Pick<OffsetSource, 'logOffsets' | 'findRecord'> = {
      logOffsets: (position, topic, partitions) =>
        link
          .exchange('ListOffsets', {}, async () =>
            partitions.map(() => (position === 'end' && hasRecord(topic) ? 1 : 0)),
          )
          .catch(({ message }: Error) => partitions.map(() => ({ reason: message }))),
      findRecord: async (_topic, _partition, offset) => ({ isRecord: true, offset }),
    };
    const behaviour = resolveBehaviour('kip');
    const shared = { coordinator, topics: this.metadata, offsetSource, behaviour, clock, log };
    this.evidence = new StateEvidence({
      ...shared,
      upstream: { withCoordinator: link.withCoordinator.bind(link), requestAny: notSimulated },
    });
    this.unwrittenInputs = new UnwrittenInputs(shared);
    this.rejoins = new Rejoins({
      ...shared,
      upstream: link,
      placeholders: instance.placeholders,
      ownership: instance.groups,
      brokerRetention: { refresh: async () => {}, retentionMs: OFFSETS_RETENTION_MS },
    });
  }

  reportsOf(name: string): TopicReports {
    const reports = this.#reports.get(name) ?? new TopicReports();
    this.#reports.set(name, reports);
    return reports;
  }

  #report({ name, metadata, source }: TopicSnapshot, nowMs: number): void {
    const topicId = typeof metadata === 'string' ? undefined : metadata.topicId;
    this.reportsOf(name).add(topicId, source, nowMs);
  }
}
