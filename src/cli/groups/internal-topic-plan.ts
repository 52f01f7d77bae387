/**
 * Decides which topics `groups delete-internal-topics` may delete. A topology can name any topic as
 * internal, so the topic must also have the name that Kafka Streams would give it, and no other use.
 */

import { compile } from '../../../workers/regex/pattern-thread.ts';
import { loadRe2 } from '../../../workers/regex/re2.ts';
import type { AdminClient, DescribedGroup, ListedGroup } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { escapeLine } from '../../lib/escape.ts';
import type { HostPort } from '../../lib/host-port.ts';
import type { GroupTopology } from '../../topology-view/view.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';

/** Part of the command's JSON output. A `skipped` topic does not prevent the deletion of others. */
export type TopicVerdict = {
  readonly topic: string;
  readonly status: 'deletable' | 'skipped' | 'refused';
  readonly reason: string | null;
};

type Options = {
  /** The topics that the user has named. By default, all that the topology declares. */
  readonly topic?: readonly string[];
  readonly admin?: HostPort;
  /** The groups whose subscriptions may be unknown. Every other check still applies to them. */
  readonly skipSubscriptions?: readonly string[];
};

/** Returns the reason why a topic must not be deleted, if there is one. */
type Objection = (topic: string) => string | undefined;

/** A rebalance can wait for the session of a dead member, which by default lasts 45 s. */
const REBALANCE_WAIT_S = 60;
const MISSING = 'it does not exist';

/** What follows the application id. The last two forms belong to foreign-key joins. */
const INTERNAL_NAME =
  /^.+-(changelog|repartition|subscription-(registration|response)(-\d+)?-topic)$/i;

/** @throws {CommandError} If the other groups cannot all be checked. */
export async function planTopicDeletion(
  client: AdminClient,
  group: DescribedGroup,
  options: Options,
  io: CommandIo,
): Promise<readonly TopicVerdict[]> {
  const { topic: named, admin } = options;
  const declared = new Set(declaredTopics(group));
  const topics = [...new Set(named ?? declared)].sort();
  const sources = new Set(sourceTopics(group));
  const existing = new Set((await client.listTopics()).map(({ name }) => name));
  const objections = [await ownObjection(client, group, admin)];
  const judge = (topic: string): TopicVerdict => {
    if (sources.has(topic))
      return { topic, status: named ? 'refused' : 'skipped', reason: 'it is a source topic' };
    if (!declared.has(topic))
      return { topic, status: 'refused', reason: 'the topology does not declare it as internal' };
    if (!existing.has(topic)) return { topic, status: 'skipped', reason: MISSING };
    for (const objection of objections) {
      const reason = objection(topic);
      if (reason !== undefined) return { topic, status: 'refused', reason };
    }
    return { topic, status: 'deletable', reason: null };
  };
  if (topics.map(judge).some(({ status }) => status === 'deletable'))
    objections.push(...(await otherObjections(client, group.groupId, options, io)));
  return topics.map(judge);
}

/** Returns the internal topics that no longer exist once a plan has been carried out. */
export function goneTopics(plan: readonly TopicVerdict[]): readonly string[] {
  return plan
    .filter(({ status, reason }) => status === 'deletable' || reason === MISSING)
    .map(({ topic }) => topic);
}

/** Omits the source topics that serve as the changelogs of tables. */
export function internalChangelogs(group: DescribedGroup): readonly string[] {
  const sources = new Set(sourceTopics(group));
  return (group.topology?.subtopologies ?? [])
    .flatMap(({ stateChangelogTopics }) => stateChangelogTopics.map(({ name }) => name))
    .filter((name) => !sources.has(name));
}

async function ownObjection(
  client: AdminClient,
  group: DescribedGroup,
  admin: HostPort | undefined,
): Promise<Objection> {
  const subtopologies = group.topology?.subtopologies ?? [];
  const repartitions = new Set(
    subtopologies.flatMap((each) => each.repartitionSourceTopics.map(({ name }) => name)),
  );
  const committed = await committedTopics(client, group.groupId);
  const sinks = new Set(sinkTopics(group));
  const matchingPattern = await readPatterns(admin, group.groupId);
  // StreamsGroupDescribe omits patterns, but a subtopology without any input must have one.
  const hasUnknownPattern =
    admin === undefined &&
    subtopologies.some(
      (each) => each.sourceTopics.length + each.repartitionSourceTopics.length === 0,
    );
  return (topic) => {
    if (!isInternalName(topic, group.groupId))
      return 'Kafka Streams would not give this name to an internal topic of this group';
    if (!repartitions.has(topic) && committed.has(topic))
      return 'the group has committed offsets for it, so it has been a source topic';
    if (!repartitions.has(topic) && sinks.has(topic)) return 'it is an output topic';
    if (hasUnknownPattern)
      return 'a source pattern may match it; add --admin to check the patterns';
    const pattern = matchingPattern(topic);
    return pattern && `the source pattern ${JSON.stringify(pattern)} matches it`;
  };
}

async function otherObjections(
  client: AdminClient,
  groupId: string,
  options: Options,
  io: CommandIo,
): Promise<readonly Objection[]> {
  const failure = (reason: string) =>
    new CommandError(
      `Nothing was deleted, because other groups may use the topics and cannot be checked. ${reason}`,
    );
  if (!(await client.seesAllGroups()))
    throw failure('The user needs DESCRIBE on the cluster to list all groups.');
  const objections: Objection[] = [];
  for (const other of await client.listGroups([])) {
    if (other.groupId === groupId) {
      // Only the listing shows an application that has moved to the brokers' own coordinator.
      if (other.groupState === 'Empty') continue;
      throw new CommandError(
        `Nothing was deleted, because a group named ${JSON.stringify(groupId)} is running (state: ${other.groupState}). It may connect to the brokers directly. Stop the application and try again.`,
      );
    }
    try {
      objections.push(await objectionOf(client, other, { ...options, groupId }, io));
    } catch (error) {
      if (error instanceof ClientError && error.error === 'GROUP_ID_NOT_FOUND')
        throw failure(
          `The streams group ${JSON.stringify(other.groupId)} is listed, but Headgate does not have it. Unless it has just been deleted, it uses the brokers' own coordinator. Delete the topics with kafka-topics.sh instead (docs/reference/cli.md#deleting-internal-topics).`,
        );
      throw error instanceof ClientError || error instanceof CommandError
        ? failure(error.message)
        : error;
    }
  }
  return objections;
}

async function objectionOf(
  client: AdminClient,
  { groupId, groupType }: ListedGroup,
  own: Options & { readonly groupId: string },
  io: CommandIo,
): Promise<Objection> {
  const name = `group ${JSON.stringify(groupId)}`;
  const isStreams = groupType.toLowerCase() === 'streams';
  const described = isStreams
    ? (await client.describe(groupId, { description: true })).group
    : undefined;
  // An empty streams group's application may be running as a classic group.
  const subscribed =
    described !== undefined && described.members.length > 0
      ? []
      : await readSubscriptions(client, groupId, isStreams ? 'classic' : groupType, own, io);
  // A share group has no committed offsets.
  const committed =
    groupType.toLowerCase() === 'share' ? [] : await committedTopics(client, groupId);
  const reads = new Set([
    ...subscribed,
    ...committed,
    ...(described ? sourceTopics(described) : []),
  ]);
  const writes = new Set(described && [...declaredTopics(described), ...sinkTopics(described)]);
  const matchingPattern = await readPatterns(isStreams ? own.admin : undefined, groupId);
  // The names of "orders-v2" also fit "orders". The longer id has the better claim, unless the
  // shorter one has no topology that could show which topics it uses.
  const hasClaimByName = described === undefined || groupId.length > own.groupId.length;
  return (topic) => {
    if (reads.has(topic)) return `${name} reads it`;
    if (writes.has(topic)) return `the topology of ${name} also names it`;
    if (matchingPattern(topic) !== undefined) return `a source pattern of ${name} matches it`;
    if (hasClaimByName && isInternalName(topic, groupId))
      return `by its name, it may belong to ${name}`;
    return undefined;
  };
}

/**
 * Waits for the end of a rebalance, which hides a classic group's subscriptions. On a large cluster, some
 * group rebalances at almost any time. Its offsets are no substitute, because they lack a topic that it has just added.
 */
async function readSubscriptions(
  client: AdminClient,
  groupId: string,
  groupType: string,
  { skipSubscriptions }: Options,
  io: CommandIo,
): Promise<readonly string[]> {
  const name = `group ${JSON.stringify(groupId)}`;
  for (let waitedS = 0; waitedS <= REBALANCE_WAIT_S; waitedS++) {
    if (waitedS === 1) io.err(`Waiting for the rebalance of ${escapeLine(name)} to end.\n`);
    if (waitedS > 0) await new Promise<void>((resolve) => io.after(1_000, resolve));
    const { topics } = await client.subscriptions(groupId, groupType);
    if (topics !== undefined || skipSubscriptions?.includes(groupId)) return [...(topics ?? [])];
  }
  throw new CommandError(
    `The subscriptions of ${name} are unknown while it rebalances. Try again, or name it with --skip-subscriptions if you know that it reads none of the topics.`,
  );
}

/** Returns a function that finds a source pattern that matches a topic. Only the admin API has them. */
async function readPatterns(
  admin: HostPort | undefined,
  groupId: string,
): Promise<(topic: string) => string | undefined> {
  if (admin === undefined) return () => undefined;
  const path = `/groups/${encodeURIComponent(groupId)}/topology`;
  const { graph } = await fetchAdmin<GroupTopology>(admin, path);
  const patterns = graph.topics.filter(({ kind }) => kind === 'pattern').map(({ name }) => name);
  if (patterns.length === 0) return () => undefined;
  const re2 = await loadRe2();
  return (topic) => patterns.find((pattern) => compile(re2, [pattern]).test(topic));
}

function isInternalName(topic: string, groupId: string): boolean {
  return topic.startsWith(`${groupId}-`) && INTERNAL_NAME.test(topic.slice(groupId.length + 1));
}

async function committedTopics(client: AdminClient, groupId: string): Promise<ReadonlySet<string>> {
  return new Set((await client.committedOffsets(groupId)).map(({ topic }) => topic));
}

function declaredTopics({ topology }: DescribedGroup): readonly string[] {
  return (topology?.subtopologies ?? [])
    .flatMap((each) => [...each.stateChangelogTopics, ...each.repartitionSourceTopics])
    .map(({ name }) => name);
}

/** Only the description names the source topics of global stores. */
function sourceTopics({ topology, topologyDescription }: DescribedGroup): readonly string[] {
  return [
    ...(topology?.subtopologies ?? []).flatMap((each) => each.sourceTopics),
    ...(topologyDescription?.globalStores ?? []).flatMap(({ source }) => source.sourceTopics),
  ];
}

/** Only the description names output topics. */
function sinkTopics({ topologyDescription }: DescribedGroup): readonly string[] {
  return (topologyDescription?.subtopologies ?? []).flatMap(({ nodes }) =>
    nodes.flatMap(({ sinkTopic }) => sinkTopic ?? []),
  );
}
