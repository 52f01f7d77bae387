import { OPERATION_CODES, type Operation, type ResourceType } from '../../security/authorize.ts';
import { RESOURCE_TYPES } from '../../server/handlers/config-resources.ts';
import { highestCommonVersion } from '../../upstream/broker-versions.ts';
import { COORDINATOR_ERRORS } from '../../upstream/client.ts';
import { type ApiName, apis, type RequestInput, type ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { findCoordinators } from '../../wire/find-coordinators.ts';
import type { ClientLink } from '../proxy/client-link.ts';

/**
 * The result of a probe. `misdirected` means that only the group's coordinator can decide, and
 * `unknown` covers every other response that proves neither verdict.
 */
export type ProbeResult = 'allowed' | 'denied' | 'misdirected' | 'unknown';

type ConfigOperation = 'DESCRIBE_CONFIGS' | 'ALTER_CONFIGS';

const CONFIG_APIS = {
  DESCRIBE_CONFIGS: 'DescribeConfigs',
  ALTER_CONFIGS: 'IncrementalAlterConfigs',
} as const;
const { NONE, UNKNOWN_MEMBER_ID, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, INVALID_GROUP_ID } =
  ERROR_CODES;
const DENIALS: readonly number[] = [
  ERROR_CODES.GROUP_AUTHORIZATION_FAILED,
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
  ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED,
];
/**
 * The error codes that count as permission to describe a topic. INVALID_TOPIC_EXCEPTION is safe to
 * include, because no topic can have an invalid name.
 */
const TOPIC_VISIBLE = [
  NONE,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  ERROR_CODES.INVALID_TOPIC_EXCEPTION,
];
/** Every supported broker has this version. It names its topics, and never adds a partition to a transaction. */
const TXN_COMMIT_VERSION = 3;
/** Brokers append a UUID to every classic member id, so this id matches no member. */
const PROBE_MEMBER = { generationId: -1, memberId: 'headgate-authorization-probe' };

/**
 * Determines a client's rights by sending probes on the client's own upstream connection. A probe
 * is a harmless request that needs the right in question. The right counts as allowed only if the
 * broker could not have sent the response before its ACL check.
 *
 * - READ on a group: Heartbeat from a member that does not exist.
 * - DESCRIBE on a group: FindCoordinator.
 * - DELETE on a group: OffsetDelete without topics.
 * - WRITE on a transactional id, if a commit's group is denied: TxnOffsetCommit for an invalid topic.
 * - DESCRIBE or READ on a topic: Metadata.
 * - CREATE on a topic: CreateTopics with `validateOnly`, which `member-topic-creator.ts` sends.
 * - DESCRIBE on the cluster: DescribeCluster.
 * - A group's authorized operations: DescribeGroups, or one probe per operation if the broker is not
 *   the group's coordinator.
 * - DESCRIBE_CONFIGS: DescribeConfigs.
 * - ALTER_CONFIGS: IncrementalAlterConfigs with `validateOnly` and no changes, or else DescribeCluster.
 */
export class Probes {
  readonly #link: ClientLink;
  readonly #clientId: string;
  readonly #isApacheKafka: boolean;

  /** @param isApacheKafka Whether brokers authorize a request before they check its coordinator. */
  constructor(link: ClientLink, clientId: string, isApacheKafka: boolean) {
    this.#link = link;
    this.#clientId = clientId;
    this.#isApacheKafka = isApacheKafka;
  }

  /**
   * Returns one result for each of the distinct names, in order.
   *
   * @throws UpstreamError
   */
  async run(
    operation: Operation,
    type: ResourceType,
    names: readonly string[],
  ): Promise<ProbeResult[]> {
    if (type === 'TOPIC') return this.#topics(operation, names);
    if (type === 'CLUSTER') return [await this.#cluster(operation)];
    if (operation === 'DESCRIBE') return this.#describeGroups(names);
    return Promise.all(names.map((groupId) => this.#group(operation, groupId)));
  }

  /**
   * Asks for the client's authorized operations on groups. The returned function gives undefined for
   * a group that this broker does not coordinate or does not have.
   *
   * @throws UpstreamError
   */
  async groupOperations(
    groupIds: readonly string[],
  ): Promise<(groupId: string, operation: Operation) => boolean | undefined> {
    const { groups } = await this.#send('DescribeGroups', {
      groups: groupIds,
      includeAuthorizedOperations: true,
    });
    const bitFields = new Map(
      groups
        .filter(
          ({ errorCode, authorizedOperations }) => errorCode === NONE && authorizedOperations > 0,
        )
        .map(({ groupId, authorizedOperations }) => [groupId, authorizedOperations]),
    );
    return (groupId, operation) => {
      const bits = bitFields.get(groupId);
      return bits === undefined ? undefined : fromBitField(bits, operation) === 'allowed';
    };
  }

  /**
   * Whether the client lacks WRITE on a transactional id. The commit names no valid topic, so the
   * broker answers it without asking any coordinator.
   *
   * @throws UpstreamError
   */
  async deniesTransactionalId(transactionalId: string, groupId: string): Promise<boolean> {
    const topics = [{ name: '', partitions: [{ partitionIndex: 0 }] }];
    const body = { transactionalId, groupId, memberId: PROBE_MEMBER.memberId, topics };
    const response = await this.#link.request(
      'TxnOffsetCommit',
      body,
      TXN_COMMIT_VERSION,
      this.#clientId,
    );
    const errorCode = response.topics[0]?.partitions[0]?.errorCode;
    return errorCode === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
  }

  async #topics(operation: Operation, names: readonly string[]): Promise<ProbeResult[]> {
    const { topics } = await this.#send('Metadata', {
      topics: names.map((name) => ({ name })),
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: operation !== 'DESCRIBE',
    });
    const byName = new Map(topics.map((topic) => [topic.name, topic]));
    return names.map((name) => {
      const topic = byName.get(name);
      if (topic === undefined) return 'unknown';
      const visibility = classify(topic.errorCode, TOPIC_VISIBLE);
      if (visibility !== 'allowed' || operation === 'DESCRIBE') return visibility;
      return fromBitField(topic.topicAuthorizedOperations, operation);
    });
  }

  async #cluster(operation: Operation): Promise<ProbeResult> {
    if (isConfigOperation(operation)) {
      if (await this.#supports(CONFIG_APIS[operation]))
        return classify(await this.#configError(operation, RESOURCE_TYPES.broker, ''), [NONE]);
      // No harmless request can prove the right. AlterConfigs would replace all of the configs.
      if (!(await this.#supports('DescribeCluster'))) return 'denied';
    }
    const response = await this.#send('DescribeCluster', {
      includeClusterAuthorizedOperations: true,
    });
    if (response.errorCode !== NONE) return classify(response.errorCode, []);
    return fromBitField(response.clusterAuthorizedOperations, operation);
  }

  async #describeGroups(groupIds: readonly string[]): Promise<ProbeResult[]> {
    const version = highestCommonVersion(await this.#link.versions(), 'FindCoordinator');
    const coordinators = await findCoordinators('group', groupIds, version, (body) =>
      this.#send('FindCoordinator', body),
    );
    const codes = new Map(coordinators.map(({ key, errorCode }) => [key, errorCode]));
    return groupIds.map((groupId) => this.#classifyGroup(codes.get(groupId), []));
  }

  async #group(operation: Operation, groupId: string): Promise<ProbeResult> {
    if (isConfigOperation(operation)) return this.#groupConfigs(operation, groupId);
    // An empty id counts as allowed, so that the handler rejects it and the client stops retrying.
    const invalidId = groupId === '' ? [INVALID_GROUP_ID] : [];
    if (operation === 'READ') {
      const { errorCode } = await this.#send('Heartbeat', { groupId, ...PROBE_MEMBER });
      return this.#classifyGroup(errorCode, [UNKNOWN_MEMBER_ID, ...invalidId]);
    }
    if (operation !== 'DELETE') return 'denied';
    const { errorCode } = await this.#send('OffsetDelete', { groupId, topics: [] });
    return this.#classifyGroup(errorCode, [NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, ...invalidId]);
  }

  /** Before Kafka 4.0, groups have neither configs nor config ACLs, so other rights stand in. */
  async #groupConfigs(operation: ConfigOperation, groupId: string): Promise<ProbeResult> {
    const result = await this.#groupConfigAcl(operation, groupId);
    if (result !== undefined) return result;
    if (operation === 'DESCRIBE_CONFIGS')
      return (await this.#describeGroups([groupId]))[0] ?? 'unknown';
    const read = await this.#group('READ', groupId);
    const onGroup = read === 'allowed' ? await this.#group('DELETE', groupId) : read;
    if (onGroup === 'allowed') return onGroup;
    const onCluster = await this.#cluster('ALTER_CONFIGS');
    return onCluster === 'denied' ? onGroup : onCluster;
  }

  /**
   * Returns undefined if the broker has no config ACLs on groups. Kafka 3 says so with
   * INVALID_REQUEST, but Redpanda takes the group for a broker, or describes it to every user.
   * Every Kafka release with group configs has ConsumerGroupDescribe, so without that API, only a
   * denial on the group itself counts.
   */
  async #groupConfigAcl(
    operation: ConfigOperation,
    groupId: string,
  ): Promise<ProbeResult | undefined> {
    if (!(await this.#supports(CONFIG_APIS[operation]))) return undefined;
    const code = await this.#configError(operation, RESOURCE_TYPES.group, groupId);
    if (code === ERROR_CODES.GROUP_AUTHORIZATION_FAILED) return 'denied';
    if (code === ERROR_CODES.INVALID_REQUEST) return undefined;
    const isReliable = this.#isApacheKafka || (await this.#supports('ConsumerGroupDescribe'));
    return isReliable ? classify(code, [NONE]) : undefined;
  }

  /** Sends one resource at a time, because an invalid resource can fail a whole request. */
  async #configError(
    operation: ConfigOperation,
    resourceType: number,
    resourceName: string,
  ): Promise<number | undefined> {
    if (operation === 'DESCRIBE_CONFIGS') {
      const resources = [{ resourceType, resourceName, configurationKeys: null }];
      return (await this.#send('DescribeConfigs', { resources })).results[0]?.errorCode;
    }
    const { responses } = await this.#send('IncrementalAlterConfigs', {
      resources: [{ resourceType, resourceName, configs: [] }],
      validateOnly: true,
    });
    return responses[0]?.errorCode;
  }

  #classifyGroup(code: number | undefined, allowed: readonly number[]): ProbeResult {
    if (this.#isApacheKafka) return classify(code, [NONE, ...allowed, ...COORDINATOR_ERRORS]);
    return code === ERROR_CODES.NOT_COORDINATOR
      ? 'misdirected'
      : classify(code, [NONE, ...allowed]);
  }

  async #supports(name: ApiName): Promise<boolean> {
    return (await this.#link.versions()).ranges.has(apis[name].key);
  }

  async #send<N extends ApiName>(name: N, body: RequestInput<N>): Promise<ResponseOf<N>> {
    const version = highestCommonVersion(await this.#link.versions(), name);
    return this.#link.request(name, body, version, this.#clientId);
  }
}

function isConfigOperation(operation: Operation): operation is ConfigOperation {
  return operation === 'DESCRIBE_CONFIGS' || operation === 'ALTER_CONFIGS';
}

function classify(code: number | undefined, allowed: readonly number[]): ProbeResult {
  if (code === undefined) return 'unknown';
  if (DENIALS.includes(code)) return 'denied';
  return allowed.includes(code) ? 'allowed' : 'unknown';
}

/** A negative bit field means that the broker did not report the authorized operations. */
function fromBitField(bits: number, operation: Operation): ProbeResult {
  if (bits < 0) return 'unknown';
  return (bits & (1 << OPERATION_CODES[operation])) === 0 ? 'denied' : 'allowed';
}
