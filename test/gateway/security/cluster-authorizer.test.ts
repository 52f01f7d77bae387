import { expect } from 'chai';
import type { ClientLink } from '../../../src/gateway/proxy/client-link.ts';
import { ClusterAuthorizer } from '../../../src/gateway/security/cluster-authorizer.ts';
import {
  OPERATION_CODES,
  type Operation,
  type ResourceType,
} from '../../../src/security/authorize.ts';
import { RESOURCE_TYPES } from '../../../src/server/handlers/config-resources.ts';
import { NO_VERSIONS } from '../../../src/upstream/broker-versions.ts';
import { type ApiName, apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { versionsWithoutStreams } from '../../support/fake-kafka/fake-broker.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { incoming } from '../../support/server/incoming.ts';

const CACHE_MS = 30_000;
const ALLOWED = { errorCode: ERROR_CODES.NONE };
const DENIED = { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED };

type Respond = (api: ApiName, body: { resources?: { resourceType: number }[] }) => object;

function setUp(isApacheKafka = false, missingApis: readonly ApiName[] = []) {
  const ranges = versionsWithoutStreams();
  for (const name of missingApis) ranges.delete(apis[name].key);
  const clock = new ManualClock();
  const broker: { respond: Respond; probes: number } = { respond: () => ALLOWED, probes: 0 };
  const link = {
    versions: async () => ({ ...NO_VERSIONS, ranges }),
    async request(api: ApiName, body: object) {
      broker.probes += 1;
      return broker.respond(api, body);
    },
  } as unknown as ClientLink;
  const log = new RecordingLogger();
  const authorizer = new ClusterAuthorizer({
    forwarder: { link: () => link },
    recorder: { denied() {} },
    cacheMs: CACHE_MS,
    isApacheKafka,
    clock,
    log,
  });
  const request = incoming(0);
  async function check(operation: Operation, type: ResourceType = 'GROUP') {
    const outcome = await authorizer.fetch(request, [{ operation, type, name: 'g' }]);
    return outcome === 'decided'
      ? authorizer.allows(request.connection, operation, type, 'g')
      : outcome;
  }
  return {
    clock,
    broker,
    log,
    authorizer,
    request,
    check,
    admits: () => authorizer.admitsMember(request, 'g'),
  };
}

describe('ClusterAuthorizer', () => {
  it('refreshes an expired verdict in the background, and only on a heartbeat', async () => {
    const { clock, broker, check, admits } = setUp();
    expect(admits()).to.equal(false);
    await check('READ');
    broker.respond = () => DENIED;
    await clock.advance(CACHE_MS);
    expect([broker.probes, admits(), admits()]).to.deep.equal([1, true, true]);
    await clock.settle();
    expect([broker.probes, admits()]).to.deep.equal([2, false]);
  });

  it('does not trust a verdict that was left unused', async () => {
    const { clock, check, admits } = setUp();
    await check('READ');
    await clock.advance(2 * CACHE_MS);
    expect(admits()).to.equal(false);
  });

  it('keeps a member but admits no new one while the broker is silent', async () => {
    const { clock, broker, log, check, admits } = setUp();
    await check('READ');
    broker.respond = () => new Promise(() => {});
    await clock.advance(CACHE_MS);
    admits();
    const join = check('READ');
    await clock.advance(5 * CACHE_MS);
    expect([admits(), await join]).to.deep.equal([true, 'unanswered']);
    expect(log.texts('warn')).to.deep.equal(['Cannot authorize a request']);
  });

  it("renews a member's topic rights in one background probe, and notices a revocation", async () => {
    const { clock, broker, authorizer, request } = setUp();
    const rights = ['a', 'b'].map(
      (name) => ({ operation: 'DESCRIBE', type: 'TOPIC', name }) as const,
    );
    const respondWith = (errorCode: number) => () => ({
      topics: [
        { name: 'a', ...ALLOWED },
        { name: 'b', errorCode },
      ],
    });
    broker.respond = respondWith(ERROR_CODES.NONE);
    await authorizer.fetch(request, rights);
    broker.respond = respondWith(ERROR_CODES.TOPIC_AUTHORIZATION_FAILED);
    await clock.advance(CACHE_MS);
    expect(authorizer.admits(request, rights)).to.equal(true);
    await clock.settle();
    expect([broker.probes, authorizer.admits(request, rights)]).to.deep.equal([2, false]);
  });

  it("takes a group's operations from its coordinator, and otherwise probes each", async () => {
    for (const [errorCode, probes, mayDelete] of [
      [ERROR_CODES.NONE, 1, false],
      [ERROR_CODES.NOT_COORDINATOR, 5, true],
    ] as const) {
      const { broker, authorizer, request } = setUp();
      const authorizedOperations = (1 << OPERATION_CODES.READ) | (1 << OPERATION_CODES.DESCRIBE);
      const groups = [{ groupId: 'g', errorCode, authorizedOperations }];
      broker.respond = () => ({ ...ALLOWED, groups, results: [ALLOWED], responses: [ALLOWED] });
      expect(await authorizer.fetchOperations(request, ['g'])).to.equal('decided');
      const allows = (operation: Operation) =>
        authorizer.allows(request.connection, operation, 'GROUP', 'g');
      expect([broker.probes, allows('READ'), allows('DELETE')]).to.deep.equal([
        probes,
        true,
        mayDelete,
      ]);
    }
  });

  it('probes every deletion', async () => {
    const { broker, check } = setUp();
    expect(await check('DELETE')).to.equal(true);
    broker.respond = () => DENIED;
    expect(await check('DELETE')).to.equal(false);
  });

  it('takes a coordinator error as permission only from Apache Kafka', async () => {
    for (const [isApacheKafka, error, expected] of [
      [true, 'NOT_COORDINATOR', true],
      [true, 'ILLEGAL_SASL_STATE', 'unknown'],
      [false, 'NOT_COORDINATOR', 'misdirected'],
      [false, 'COORDINATOR_LOAD_IN_PROGRESS', 'unknown'],
    ] as const) {
      const { broker, check } = setUp(isApacheKafka);
      broker.respond = () => ({ errorCode: ERROR_CODES[error] });
      expect(await check('READ'), error).to.equal(expected);
    }
  });

  it('takes nothing from a Metadata response that omits the topic or its operations', async () => {
    const { broker, check } = setUp();
    broker.respond = () => ({ topics: [] });
    expect(await check('DESCRIBE', 'TOPIC')).to.equal('unknown');
    broker.respond = () => ({
      topics: [{ name: 'g', ...ALLOWED, topicAuthorizedOperations: -(2 ** 31) }],
    });
    expect(await check('READ', 'TOPIC')).to.equal('unknown');
  });

  it('substitutes other rights if the broker has no group configs', async () => {
    const { broker, check } = setUp();
    const mayAlter = (...succeeding: ApiName[]) => {
      broker.respond = (api, { resources }) => {
        const isGroupConfig = resources?.[0]?.resourceType === RESOURCE_TYPES.group;
        const result = succeeding.includes(api) ? ALLOWED : DENIED;
        return {
          ...result,
          responses: [isGroupConfig ? { errorCode: ERROR_CODES.INVALID_REQUEST } : result],
        };
      };
      return check('ALTER_CONFIGS');
    };
    expect(await mayAlter('Heartbeat')).to.equal(false);
    expect(await mayAlter('OffsetDelete')).to.equal(false);
    expect(await mayAlter('Heartbeat', 'OffsetDelete')).to.equal(true);
    expect(await mayAlter('IncrementalAlterConfigs')).to.equal(true);
  });

  describe('for group configs', () => {
    const { NONE, INVALID_CONFIG, CLUSTER_AUTHORIZATION_FAILED } = ERROR_CODES;
    const USERS = ['owner', 'admin', 'stranger'] as const;
    type User = (typeof USERS)[number];

    /** The owner may read, describe and delete the group. The admin may alter the cluster's configs. */
    function verdicts(
      operation: Operation,
      missingApis: readonly ApiName[],
      groupConfigError: (user: User) => number,
    ) {
      return Promise.all(
        USERS.map((user) => {
          const { broker, check } = setUp(false, missingApis);
          const onGroup = user === 'owner' ? ALLOWED : DENIED;
          const onCluster = user === 'admin' ? NONE : CLUSTER_AUTHORIZATION_FAILED;
          const clusterAuthorizedOperations =
            user === 'admin' ? 1 << OPERATION_CODES.ALTER_CONFIGS : 0;
          broker.respond = (api, { resources }) => {
            if (api === 'DescribeCluster') return { ...ALLOWED, clusterAuthorizedOperations };
            if (resources === undefined)
              return { ...onGroup, coordinators: [{ key: 'g', ...onGroup }] };
            const isGroup = resources[0]?.resourceType === RESOURCE_TYPES.group;
            const results = [{ errorCode: isGroup ? groupConfigError(user) : onCluster }];
            return { results, responses: results };
          };
          return check(operation);
        }),
      );
    }

    it('substitutes other rights if the broker takes a group for a broker', async () => {
      const error = (user: User) =>
        user === 'admin' ? INVALID_CONFIG : CLUSTER_AUTHORIZATION_FAILED;
      expect(await verdicts('ALTER_CONFIGS', ['ConsumerGroupDescribe'], error)).to.deep.equal([
        true,
        true,
        false,
      ]);
    });

    it('requires DESCRIBE if the broker describes them to every user', async () => {
      expect(
        await verdicts('DESCRIBE_CONFIGS', ['ConsumerGroupDescribe'], () => NONE),
      ).to.deep.equal([true, false, false]);
    });

    it('substitutes other rights if the broker lacks IncrementalAlterConfigs', async () => {
      const without = (...others: ApiName[]) =>
        verdicts('ALTER_CONFIGS', ['IncrementalAlterConfigs', ...others], () => NONE);
      expect(await without()).to.deep.equal([true, true, false]);
      expect(await without('DescribeCluster')).to.deep.equal([true, false, false]);
    });

    it('keeps a denial on the group, even if a proxy hides ConsumerGroupDescribe', async () => {
      for (const operation of ['DESCRIBE_CONFIGS', 'ALTER_CONFIGS'] as const)
        for (const missing of [[], ['ConsumerGroupDescribe']] as const)
          expect(await verdicts(operation, missing, () => DENIED.errorCode)).to.deep.equal([
            false,
            false,
            false,
          ]);
    });
  });
});
