import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { type Profile, resolveBehaviour } from '../../../machines/model/profile.ts';
import { EffectiveGroupSettings } from '../../../src/app/group-settings.ts';
import { Catalogue } from '../../../src/cluster/catalogue.ts';
import { TopicConfigResources } from '../../../src/cluster/topic-config-resources.ts';
import { resolveConfig } from '../../../src/config/resolve.ts';
import { brokerConfigResources } from '../../../src/server/broker-config-resources.ts';
import { groupConfigResources } from '../../../src/server/group-config-resources.ts';
import type { HandlerDependencies } from '../../../src/server/handler-dependencies.ts';
import { allowAll } from '../../../src/server/security/authorizer.ts';
import { ConfigOverrides } from '../../../src/store/config-overrides.ts';
import { MemoryKeyValues } from '../../../src/store/memory-key-values.ts';
import { CATALOGUE_LIMITS } from '../catalogue-limits.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { fakeGroupCoordinator } from './fake-group-coordinator.ts';

export type TestDependencies = HandlerDependencies & {
  readonly catalogue: Catalogue;
  readonly log: RecordingLogger;
  readonly calls: ReturnType<typeof fakeGroupCoordinator>['calls'];
};

/**
 * Builds handler dependencies with in-memory topics and configs and a stubbed coordinator.
 *
 * @param options.topics Partition counts by topic name.
 */
export async function standaloneDependencies(
  stubs: Partial<GroupCoordinator> = {},
  options: {
    readonly topics?: Readonly<Record<string, number>>;
    readonly settings?: Readonly<Record<string, string>>;
    readonly profile?: Profile;
    /** Pass the store from an earlier call to simulate a restart. */
    readonly keyValues?: MemoryKeyValues;
  } = {},
): Promise<TestDependencies> {
  const { topics = {}, settings = {}, profile = 'kip' } = options;
  const { keyValues = new MemoryKeyValues() } = options;
  let ids = 0;
  const random = (count: number) => {
    ids += 1;
    return new Uint8Array(count).fill(ids);
  };
  const catalogue = await Catalogue.open({
    keyValues,
    random,
    defaultPartitionCount: 3,
    limits: CATALOGUE_LIMITS,
  });
  for (const [name, partitionCount] of Object.entries(topics)) {
    const topic = { name, partitionCount, replicationFactor: 1, configs: new Map() };
    await catalogue.createAll([topic], { validateOnly: false });
  }
  const overrides = await ConfigOverrides.open(keyValues);
  const { config } = resolveConfig({ flags: { 'protocol.profile': profile, ...settings } });
  const broker = brokerConfigResources({
    overrides,
    config,
    nodeId: 1,
    representsAllBrokers: false,
  });
  const behaviour = resolveBehaviour(profile);
  const log = new RecordingLogger();
  const groupSettings = new EffectiveGroupSettings({ config, overrides, nodeId: 1, log });
  const { coordinator, calls } = fakeGroupCoordinator(stubs);
  return {
    coordinator,
    calls,
    hasUpstream: false,
    topics: catalogue,
    patterns: { search: async () => ({ kind: 'failed', reason: 'pattern search is not stubbed' }) },
    catalogue,
    configs: {
      topic: new TopicConfigResources(catalogue),
      broker,
      group: groupConfigResources({
        application: (groupId) => groupSettings.application(groupId),
        overrides,
        broker: () => groupSettings.broker(),
        brokerSynonyms: broker.synonyms,
        behaviour,
      }),
    },
    identity: { clusterId: 'cluster-1', nodeId: 1 },
    authorizer: allowAll,
    behaviour,
    streamsEnabled: true,
    log,
  };
}
