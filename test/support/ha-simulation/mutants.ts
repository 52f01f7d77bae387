import type { TopicCommits } from '../../../machines/model/known-topics.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import type { TopicMetadataCache } from '../../../src/cluster/topic-metadata-cache.ts';
import { readGroupId } from '../../../src/gateway/proxy/request-prefix.ts';
import type { Lease } from '../../../src/ha/ownership/lease.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { apis } from '../../../src/wire/apis.ts';
import type { Violation } from './invariants.ts';
import { topicName } from './parameters.ts';
import type { Plan } from './random-run.ts';
import type { SimulatedInstance } from './simulated-instance.ts';

/** A run without one protection. A mutant that only one fault exposes names that fault. */
export type Mutant = Plan & {
  readonly protection: string;
  readonly violation: Violation;
  /** The seed at which the search starts, if few seeds expose the mutant. */
  readonly firstSeed?: number;
  /** Whether the seed that exposes the mutant must also pass with the protection. */
  readonly hasControlRun?: true;
};

const HOUR_MS = 3_600_000;

function ignoreRecalls({ directMode: { loans } }: SimulatedInstance, ignored: RegExp): void {
  const recall = loans.recall.bind(loans);
  loans.recall = (groupId, reason) => (ignored.test(reason) ? undefined : recall(groupId, reason));
}

/** Changes the reports that an instance's cache of topic metadata receives, or what it makes of them. */
function changeCache(
  { upstreamTopics }: SimulatedInstance,
  change: (original: Pick<TopicMetadataCache, 'apply' | 'view'>) => Partial<TopicMetadataCache>,
): void {
  const cache: TopicMetadataCache = Reflect.get(upstreamTopics?.metadata ?? {}, 'cache');
  Object.assign(cache, change({ apply: cache.apply.bind(cache), view: cache.view.bind(cache) }));
}

/** Changes who seems to have made the commits that an instance reads for a join. */
function changeAuthors(
  { upstreamTopics }: SimulatedInstance,
  authors: Pick<TopicCommits, 'hasOwn' | 'hasTools'>,
): void {
  const { evidence } = upstreamTopics ?? {};
  if (evidence === undefined) throw new Error('The run loses no topics');
  const forJoin = evidence.forJoin.bind(evidence);
  evidence.forJoin = async (...join) => {
    const read = await forJoin(...join);
    return { ...read, commits: read.commits?.map((each) => ({ ...each, ...authors })) };
  };
}

const TOPIC_MUTANTS: readonly Omit<Mutant, 'scenario'>[] = [
  {
    protection: 'the stored ids of topics',
    violation: 'ignored loss',
    mutate: (instance) =>
      changeCache(instance, ({ view }) => ({ view: () => ({ topic: view().topic }) })),
  },
  {
    protection: 'the confirmation of a loss',
    violation: 'needless stop',
    mutate: (instance) =>
      changeCache(instance, ({ apply }) => ({
        apply: (snapshot, nowMs) =>
          apply(snapshot, nowMs - HOUR_MS) || apply(snapshot, nowMs, snapshot.source),
      })),
  },
  {
    protection: 'the confirmation of a loss with an empty cache',
    violation: 'needless stop',
    mutate: (instance) =>
      changeCache(instance, ({ view }) => ({ view: () => ({ ...view(), isGone: () => true }) })),
  },
  {
    protection: 'the comparison of the ids of inputs',
    firstSeed: 4,
    violation: 'ignored loss',
    mutate: (instance) =>
      changeCache(instance, ({ apply }) => ({
        apply({ name, metadata, source }, ...rest) {
          const hidesId = name.endsWith('input') && typeof metadata !== 'string';
          const reported = hidesId ? { ...metadata, topicId: UNKNOWN_TOPIC_ID } : metadata;
          return apply({ name, metadata: reported, source }, ...rest);
        },
      })),
  },
  {
    protection: 'the offsets with which a group stopped',
    firstSeed: 11,
    violation: 'ignored loss',
    mutate({ harness: { router } }) {
      router.knownTopics.recordStop = async () => 'NONE';
    },
  },
  {
    protection: 'the search for unread records in a repartition topic',
    fault: 'lost repartition in a full stop',
    violation: 'ignored loss',
    mutate({ harness: { router } }) {
      const recordStop = router.knownTopics.recordStop.bind(router.knownTopics);
      router.knownTopics.recordStop = (groupId, stop) =>
        recordStop(groupId, { ...stop, readTopics: [topicName(groupId, 'repartition')] });
    },
  },
  {
    protection: "the recognition of a tool's commits",
    violation: 'needless stop',
    mutate: (instance) => changeAuthors(instance, { hasOwn: true, hasTools: false }),
  },
  {
    protection: "the recognition of the application's own commits",
    fault: 'lost changelog in a full stop',
    violation: 'ignored loss',
    mutate: (instance) => changeAuthors(instance, { hasOwn: false, hasTools: true }),
  },
  {
    protection: 'the measurement of inputs',
    fault: 'lost input',
    violation: 'ignored loss',
    mutate: (instance) =>
      changeCache(instance, ({ view }) => ({
        view: () => ({ ...view(), isUnwritten: () => true }),
      })),
  },
  {
    protection: 'the acceptance of a loss',
    violation: 'needless stop',
    mutate({ harness: { router } }) {
      const acceptLoss = router.knownTopics.acceptLoss.bind(router.knownTopics);
      router.knownTopics.acceptLoss = (request) => acceptLoss({ ...request, execute: false });
    },
  },
];

export const MUTANTS: readonly Mutant[] = [
  {
    protection: 'the producer epoch',
    firstSeed: 50,
    violation: 'lost change',
    scenario: 'instances',
    mutate({ id, storeClient }) {
      Object.assign(storeClient.names, { shardTransaction: (shard: number) => `${id}-${shard}` });
    },
  },
  {
    protection: 'the lease',
    firstSeed: 14,
    violation: 'two task owners',
    scenario: 'instances',
    fault: 'partition from the instance group',
    mutate({ ownership }) {
      const lease = ownership.lease as Lease;
      const extendTo = lease.extendTo.bind(lease);
      lease.extendTo = (endMs) => extendTo(endMs + HOUR_MS);
    },
  },
  {
    protection: 'placeholder confirmation',
    firstSeed: 73,
    violation: 'stale commit',
    scenario: 'instances',
    fault: 'suspension',
    mutate({ groups }) {
      groups.confirm = async () => {};
    },
  },
  {
    protection: 'a new identity after a commit in doubt',
    violation: 'stale commit',
    scenario: 'instances',
    fault: 'late commits',
    mutate({ placeholders }) {
      placeholders.replaceIdentity = () => {};
    },
  },
  {
    protection: 'the locks on partitions',
    firstSeed: 33,
    violation: 'lost commit',
    scenario: 'instances',
    fault: 'late commits',
    mutate({ locks }) {
      locks.run = (_groupId, _keys, work) => work();
    },
  },
  {
    protection: 'a fence for the commit of a silent receiver',
    violation: 'lost commit',
    scenario: 'relay',
    // A frozen receiver drops its calls, so this one keeps running and sends the commit.
    fault: ['outbound partition', 'late commits'],
    mutate({ forwarder }) {
      const request = forwarder.request.bind(forwarder);
      forwarder.request = (...args) =>
        request(...args).catch((error: UpstreamError) => {
          throw error.fault === 'lost' ? new UpstreamError('unreachable', error.message) : error;
        });
    },
  },
  {
    protection: 'a limit on the silence of a peer',
    violation: 'no recovery',
    scenario: 'relay',
    fault: 'forgotten peer connections',
    mutate({ relay }) {
      relay.silenceMaxMs = HOUR_MS;
    },
  },
  {
    protection: 'the rules for late heartbeats',
    violation: 'removed member',
    scenario: 'members',
    fault: 'late heartbeats',
    mutate({ harness }) {
      Object.assign(harness.routerOptions.behaviour, { toleratesLateRequests: false });
    },
  },
  {
    protection: 'more time for members after a pause',
    firstSeed: 132,
    violation: 'removed member',
    scenario: 'members',
    fault: 'stall',
    mutate({ pauses }) {
      pauses.remainingGraceMs = () => 0;
    },
  },
  {
    protection: 'more time for members after a slow write',
    violation: 'removed member',
    scenario: 'members',
    fault: 'slow store',
    mutate({ harness: { shards } }) {
      for (const { timers } of shards.all) Object.assign(timers, { defer: () => false });
    },
  },
  {
    protection: 'a limit on the time that members get after a stall',
    violation: 'late removal',
    scenario: 'members',
    fault: 'killed process',
    mutate({ pauses }) {
      pauses.remainingGraceMs = (maxMs) => maxMs;
    },
  },
  {
    protection: 'the rule that only a member without tasks is told of a delayed assignment',
    violation: 'paused task',
    scenario: 'members',
    mutate({ harness }) {
      Object.assign(harness.routerOptions.behaviour, { delaysMembersWithTasks: true });
    },
  },
  {
    protection: 'the validation of transactional commits',
    violation: 'stale commit',
    scenario: 'instances',
    fault: 'paused member',
    mutate({ harness: { router } }) {
      const validate = router.validateCommit.bind(router);
      const anonymous = { memberId: '', memberEpoch: -1, instanceId: null };
      router.validateCommit = (commit) =>
        validate(commit.transactional ? { ...commit, ...anonymous } : commit);
    },
  },
  {
    protection: 'stable offset fetches',
    violation: 'stale commit',
    scenario: 'instances',
    fault: 'paused transaction',
    mutate({ forwarder }) {
      const request = forwarder.request.bind(forwarder);
      forwarder.request = (incoming, name, body, version) =>
        request(incoming, name, { ...body, requireStable: false }, version);
    },
  },
  {
    protection: 'a new identity after the removal of a borrower',
    violation: 'commit after a grant',
    scenario: 'direct',
    fault: 'cut-off borrower',
    mutate: (instance) => ignoreRecalls(instance, /no longer in the group/),
  },
  {
    protection: 'a new identity after a borrower has released a task',
    violation: 'commit after a grant',
    scenario: 'direct',
    fault: 'late direct commits',
    mutate: (instance) => ignoreRecalls(instance, /has released/),
  },
  {
    protection: 'the assumption that the previous owner has lent the identity',
    firstSeed: 97,
    violation: 'commit after a grant',
    scenario: 'direct',
    fault: 'cut-off borrower and failover',
    mutate({ directMode }, world) {
      directMode.loans.shardLoaded = () => {};
      world.directPerThousand = 600;
    },
  },
  {
    protection: 'a new identity before a grant in a group whose identity is inherited',
    violation: 'commit after a grant',
    scenario: 'direct',
    fault: 'failover before a recall',
    mutate({ placeholders }, world) {
      const ensureJoined = placeholders.ensureJoined.bind(placeholders);
      placeholders.ensureJoined = async (groupId) =>
        placeholders.isInherited(groupId) ? 'joined' : ensureJoined(groupId);
      world.directPerThousand = 1_000;
    },
  },
  {
    protection: 'the epoch from which a client may use an identity',
    firstSeed: 13,
    violation: 'commit after a grant',
    scenario: 'direct',
    fault: 'late direct commits',
    mutate(_instance, world) {
      world.ignoresCommitEpochs = true;
    },
  },
  {
    protection: 'the wait for commits in the gateway before a grant',
    firstSeed: 136,
    violation: 'stale commit',
    scenario: 'direct',
    base: 'instances',
    fault: 'late commits',
    mutate({ grantLocks }, world) {
      grantLocks.lockedKeys = () => new Set();
      world.directPerThousand = 600;
    },
  },
  {
    protection: 'the import of tasks in a takeover',
    violation: 'two task owners',
    scenario: 'migration',
    mutate({ harness: { router } }) {
      const begin = router.migration.beginTakeover.bind(router.migration);
      router.migration.beginTakeover = (takeover) =>
        begin({
          ...takeover,
          members: takeover.members.map((member) => ({
            ...member,
            subscription: { ...member.subscription, ownedPartitions: [] },
            assignment: { ...member.assignment, assignedPartitions: [], activeTasks: [] },
          })),
        });
    },
  },
  {
    protection: 'the forwarding of heartbeats during a slow takeover',
    firstSeed: 100_626,
    hasControlRun: true,
    violation: 'two task owners',
    scenario: 'migration',
    mutate({ forwarder, migrations }) {
      const forward = forwarder.forward.bind(forwarder);
      const isTakingOver = (groupId: string) =>
        migrations.gate.released(groupId) !== undefined &&
        migrations.handBackOf(groupId) === undefined;
      forwarder.forward = (request, ...rest) =>
        request.apiKey === apis.Heartbeat.key && isTakingOver(readGroupId(request))
          ? Promise.reject(new Error('The heartbeat was not forwarded'))
          : forward(request, ...rest);
    },
  },
  {
    protection: 'the wait for all members in a hand-back',
    violation: 'two task owners',
    scenario: 'migration',
    mutate({ migrations }) {
      const handBackOf = migrations.handBackOf.bind(migrations);
      migrations.handBackOf = (groupId) => {
        const handBack = handBackOf(groupId);
        for (const memberId of migrations.observer.members(groupId).keys())
          handBack?.forget({ memberId, groupInstanceId: null });
        return handBack;
      };
    },
  },
  {
    protection: 'the resumption of a migration by the next owner',
    violation: 'no recovery',
    scenario: 'migration',
    fault: 'crash',
    mutate(instance) {
      const { migrations } = instance;
      const frozenAtLoad = new Set<string>();
      const groupChanged = migrations.groupChanged.bind(migrations);
      const shardLoaded = migrations.shardLoaded.bind(migrations);
      migrations.shardLoaded = (shard, groupIds) => {
        for (const groupId of groupIds)
          if (instance.frozenPhase(groupId)) frozenAtLoad.add(groupId);
        shardLoaded(shard, groupIds);
      };
      migrations.groupChanged = (groupId) => {
        const isLoading = !instance.groups.isLoaded(groupId) || migrations.isUnloaded(groupId);
        if (!isLoading && !frozenAtLoad.has(groupId)) groupChanged(groupId);
      };
    },
  },
  ...TOPIC_MUTANTS.map(
    (mutant): Mutant => ({ ...mutant, scenario: 'topics', hasControlRun: true }),
  ),
];
