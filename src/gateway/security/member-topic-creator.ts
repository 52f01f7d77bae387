import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, TopicCreatorPort } from '../../../actors/ports.ts';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import type { CreatableTopic } from '../../../machines/model/topology.ts';
import { toCreateOutcomes, toWireTopics } from '../../cluster/create-topics.ts';
import type { CreateOutcome, TopicCreator } from '../../cluster/topic-creator.ts';
import type { IncomingConnection, IncomingRequest } from '../../server/dispatch.ts';
import { highestCommonVersion } from '../../upstream/broker-versions.ts';
import type { Forwarder } from '../proxy/forward.ts';
import type { ClusterAuthorizer } from './cluster-authorizer.ts';

export type MemberTopicCreatorDependencies = {
  readonly forwarder: Pick<Forwarder, 'link'>;
  readonly authorizer: ClusterAuthorizer;
  /** Tracks the creations in progress and the failures that do not depend on the user. */
  readonly shared: TopicCreator;
  readonly onFinished: () => void;
  readonly coordinator: () => GroupCoordinator;
  readonly clock: Clock;
};

/** This timeout is short, because the member's offset commits queue behind CreateTopics. */
const CREATE_TIMEOUT_MS = 3_000;
/** How long a connection waits after a denied or failed validation. */
const RETRY_MS = 4_000;
/**
 * How long a failure is remembered. It exceeds usual heartbeat intervals, so a heartbeat reports
 * it.
 */
const FAILURE_TTL_MS = 20_000;

/**
 * Creates internal topics with the rights of a heartbeating member. A broker would create the
 * allowed part of a list, whereas Kafka's coordinator creates all or nothing, so the list is
 * validated first. A denial does not keep other members from trying.
 */
export class MemberTopicCreator implements TopicCreatorPort {
  readonly #deps: MemberTopicCreatorDependencies;
  readonly #nextAttemptsMs = new WeakMap<IncomingConnection, number>();
  /** The latest denial for each group's list of missing topics, for the group's diagnosis. */
  readonly #denials = new WeakMap<readonly CreatableTopic[], string>();

  constructor(deps: MemberTopicCreatorDependencies) {
    this.#deps = deps;
  }

  /**
   * A shard's request does not say which client caused it. It is therefore ignored in favor of
   * {@link createMissing}, unless all clients so far have had Headgate's own identity.
   */
  create(topics: readonly CreatableTopic[], failureTtlMs: number): void {
    if (this.#deps.authorizer.isDormant) this.#deps.shared.create(topics, failureTtlMs);
  }

  failures(topics: readonly CreatableTopic[], scope?: 'unexpired'): string | undefined {
    // A denial prevents the retry that would replace an earlier failure, so the denial comes first.
    return this.#denials.get(topics) ?? this.#deps.shared.failures(topics, scope);
  }

  /**
   * Starts creating the group's missing internal topics, after a heartbeat has reported them.
   *
   * @param ofUpdate Those of a waiting topology update, which replace the group's.
   */
  createMissing(
    request: IncomingRequest,
    groupId: string,
    ofUpdate?: readonly CreatableTopic[],
  ): void {
    const { coordinator, authorizer, clock } = this.#deps;
    if (authorizer.isDormant) return;
    const topics =
      ofUpdate ?? coordinator().view(groupId)?.transient.configured?.missingInternalTopics;
    if (topics === undefined || topics.length === 0) return;
    const { connection } = request;
    if (clock.monotonicMs() < (this.#nextAttemptsMs.get(connection) ?? 0)) return;
    this.#nextAttemptsMs.set(connection, Number.POSITIVE_INFINITY);
    void this.#validateAndCreate(request, topics).then((isDone) => {
      this.#nextAttemptsMs.set(connection, isDone ? 0 : clock.monotonicMs() + RETRY_MS);
    });
  }

  /** Resolves to false if the member lacks a right or its upstream connection has failed. */
  async #validateAndCreate(
    request: IncomingRequest,
    topics: readonly CreatableTopic[],
  ): Promise<boolean> {
    const { shared, onFinished } = this.#deps;
    if (shared.candidates(topics).length === 0) return true;
    const outcomes = await this.#send(request, topics, true).catch(() => undefined);
    if (outcomes === undefined) return false;
    const denied = this.#recordVerdicts(request.connection, outcomes);
    if (denied.length > 0) {
      this.#denials.set(topics, `a member lacks the CREATE permission on ${truncateList(denied)}`);
      return false;
    }
    this.#denials.delete(topics);
    shared.create(topics, FAILURE_TTL_MS, (candidates) =>
      this.#send(request, candidates, false).finally(onFinished),
    );
    return true;
  }

  /**
   * Caches whether the member may create each topic, so that its next heartbeat status can name the
   * denied topics. Returns the names of the denied topics.
   */
  #recordVerdicts(
    connection: IncomingConnection,
    outcomes: readonly CreateOutcome[],
  ): readonly string[] {
    const { authorizer, clock } = this.#deps;
    const { session } = connection;
    const denied: string[] = [];
    for (const { name, error } of outcomes) {
      const isAllowed = error !== 'TOPIC_AUTHORIZATION_FAILED';
      const verdict = { isAllowed, atMs: clock.monotonicMs(), generation: session.generation };
      authorizer.cacheOf(connection).set({ operation: 'CREATE', type: 'TOPIC', name }, verdict);
      if (!isAllowed) denied.push(name);
    }
    return denied;
  }

  async #send(
    { connection, clientId }: IncomingRequest,
    topics: readonly CreatableTopic[],
    validateOnly: boolean,
  ): Promise<readonly CreateOutcome[]> {
    const link = this.#deps.forwarder.link(connection);
    const version = highestCommonVersion(await link.versions(), 'CreateTopics');
    const body = { topics: toWireTopics(topics), timeoutMs: CREATE_TIMEOUT_MS, validateOnly };
    return toCreateOutcomes(await link.request('CreateTopics', body, version, clientId));
  }
}
