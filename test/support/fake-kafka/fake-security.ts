import { respondLocally } from '../../../src/gateway/proxy/local-response.ts';
import { OPERATION_CODES } from '../../../src/security/authorize.ts';
import { decodeBody, reply } from '../../../src/server/api-handler.ts';
import type { Handler, IncomingConnection, IncomingRequest } from '../../../src/server/dispatch.ts';
import { RESOURCE_TYPES } from '../../../src/server/handlers/config-resources.ts';
import { apiByKey } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { ADMIN_TOKEN } from '../security/admin-token.ts';
import type { FakeCluster } from './fake-cluster.ts';
import { KERBEROS_EXCHANGES, type KerberosExchange } from './fake-kerberos.ts';

const {
  NONE,
  GROUP_AUTHORIZATION_FAILED,
  TOPIC_AUTHORIZATION_FAILED,
  CLUSTER_AUTHORIZATION_FAILED,
} = ERROR_CODES;
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-512', 'OAUTHBEARER', 'GSSAPI'];

type Login = {
  readonly mechanism: string;
  user?: string;
  kerberos?: { readonly user: string; readonly responses: string[] };
};

/** The settings of a gateway in front of a cluster with {@link FakeSecurity}. */
export const SASL_GATEWAY_SETTINGS = {
  'security.protocol': 'SASL_PLAINTEXT',
  'admin.token': ADMIN_TOKEN,
  'upstream.security.protocol': 'SASL_PLAINTEXT',
  'upstream.sasl.mechanism': 'PLAIN',
  'upstream.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="headgate" password="headgate-secret";',
};

/**
 * Adds SASL to a fake cluster, and ACLs for the requests that a gateway uses as probes. PLAIN
 * succeeds with the password `USER-secret`, and GSSAPI with the tokens of `fake-kerberos.ts`. The
 * other mechanisms get a challenge without an error code, as for SCRAM's first round or an expired token.
 */
export class FakeSecurity {
  /** Matches what is denied, in the form `alice READ GROUP g`. */
  denied: RegExp | undefined;
  /** Replaces the result of every check of a user other than `headgate`. */
  forcedError: number | undefined;
  sessionLifetimeMs = 0;
  /** Every request after authentication, in the form `alice Heartbeat`. */
  readonly requests: string[] = [];
  /** The denials that a broker would log. It filters a listing without logging any. */
  readonly denials: string[] = [];
  /** The requests that arrived before or during a SASL exchange. */
  readonly violations: string[] = [];
  readonly #logins = new WeakMap<IncomingConnection, Login>();
  readonly #userWithoutLogin: string | undefined;

  /** @param userWithoutLogin The user of a second listener, which needs no SASL exchange. */
  constructor(cluster: FakeCluster, userWithoutLogin?: string) {
    this.#userWithoutLogin = userWithoutLogin;
    for (const broker of cluster.brokers)
      broker.intercept = (request, next) => this.#authenticate(request, next);
  }

  #authenticate(request: IncomingRequest, next: Handler): ReturnType<Handler> {
    const api = apiByKey(request.apiKey)?.name;
    const login = this.#logins.get(request.connection);
    if (api === 'ApiVersions') return next(request);
    if (api === 'SaslHandshake') {
      const { mechanism } = decodeBody(api, request);
      this.#logins.set(request.connection, { mechanism });
      const errorCode = MECHANISMS.includes(mechanism)
        ? NONE
        : ERROR_CODES.UNSUPPORTED_SASL_MECHANISM;
      return reply(api, request, { errorCode, mechanisms: MECHANISMS });
    }
    if (api === 'SaslAuthenticate') {
      if (login?.mechanism === 'GSSAPI') return this.#kerberosStep(login, request);
      if (login?.mechanism !== 'PLAIN')
        return reply(api, request, { authBytes: Buffer.from('challenge') });
      const [, user = '', password] = decodeBody(api, request).authBytes.toString().split('\0');
      if (password !== `${user}-secret`) {
        setImmediate(() => request.connection.closeSoon('authentication failed'));
        return reply(api, request, { errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED });
      }
      login.user = user;
      return reply(api, request, {
        sessionLifetimeMs: BigInt(user === 'headgate' ? 0 : this.sessionLifetimeMs),
      });
    }
    const user = login === undefined ? this.#userWithoutLogin : login.user;
    if (user === undefined) {
      this.violations.push(String(api));
      if (api !== 'Metadata' || login === undefined) return 'close';
      // During an exchange, Kafka sends the request's error response before it disconnects.
      setImmediate(() => request.connection.closeSoon('illegal SASL state'));
      return reply(api, request, {});
    }
    this.requests.push(`${user} ${api}`);
    return this.#authorize(user, request, next);
  }

  #kerberosStep(login: Login, request: IncomingRequest): ReturnType<Handler> {
    const api = 'SaslAuthenticate';
    if (login.kerberos === undefined) {
      const [kind, user = '', exchange] = decodeBody(api, request).authBytes.toString().split(' ');
      if (kind !== 'ticket')
        return reply(api, request, { errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED });
      login.kerberos = { user, responses: [...KERBEROS_EXCHANGES[exchange as KerberosExchange]] };
    }
    const { user, responses } = login.kerberos;
    const authBytes = Buffer.from(responses.shift() ?? '');
    if (responses.length > 0) return reply(api, request, { authBytes });
    login.user = user;
    return reply(api, request, { authBytes, sessionLifetimeMs: BigInt(this.sessionLifetimeMs) });
  }

  async #authorize(user: string, request: IncomingRequest, next: Handler) {
    const check = (right: string, denial: number): number => {
      if (user !== 'headgate' && this.forcedError !== undefined) return this.forcedError;
      if (!this.denied?.test(`${user} ${right}`)) return NONE;
      this.denials.push(`${user} ${right}`);
      return denial;
    };
    const onGroup = (operation: string, id: string) =>
      check(`${operation} GROUP ${id}`, GROUP_AUTHORIZATION_FAILED);
    const onTopic = (operation: string, name: string | null) =>
      check(`${operation} TOPIC ${name}`, TOPIC_AUTHORIZATION_FAILED);
    const onCluster = (operation: string) =>
      check(`${operation} CLUSTER`, CLUSTER_AUTHORIZATION_FAILED);
    const onConfigs = (
      operation: string,
      resources: readonly { resourceType: number; resourceName: string }[],
    ) =>
      resources.map(({ resourceType, resourceName }) => ({
        resourceType,
        resourceName,
        errorCode:
          resourceType === RESOURCE_TYPES.group
            ? onGroup(operation, resourceName)
            : onCluster(operation),
      }));
    const api = apiByKey(request.apiKey)?.name;
    switch (api) {
      case 'Heartbeat':
      case 'OffsetDelete': {
        const errorCode = onGroup(
          api === 'Heartbeat' ? 'READ' : 'DELETE',
          decodeBody(api, request).groupId,
        );
        return errorCode === NONE ? next(request) : reply(api, request, { errorCode });
      }
      case 'FindCoordinator': {
        const response = await respondLocally(next, api, request, decodeBody(api, request));
        const coordinators = response.coordinators.map((entry) => ({
          ...entry,
          errorCode: onGroup('DESCRIBE', entry.key),
        }));
        return reply(api, request, { ...response, coordinators });
      }
      case 'Metadata': {
        const response = await respondLocally(next, api, request, decodeBody(api, request));
        const topics = response.topics.map((topic) => ({
          ...topic,
          errorCode: onTopic('DESCRIBE', topic.name) || topic.errorCode,
          topicAuthorizedOperations:
            onTopic('READ', topic.name) === NONE ? 1 << OPERATION_CODES.READ : 0,
        }));
        return reply(api, request, { ...response, topics });
      }
      case 'ListGroups': {
        const response = await respondLocally(next, api, request, decodeBody(api, request));
        const isDenied = (right: string) => this.denied?.test(`${user} DESCRIBE ${right}`);
        const groups = response.groups.filter(
          ({ groupId }) => !isDenied('CLUSTER') || !isDenied(`GROUP ${groupId}`),
        );
        return reply(api, request, { ...response, groups });
      }
      case 'DescribeCluster':
        return reply(api, request, {
          errorCode: user === 'headgate' ? NONE : (this.forcedError ?? NONE),
          clusterAuthorizedOperations:
            onCluster('DESCRIBE') === NONE ? 1 << OPERATION_CODES.DESCRIBE : 0,
        });
      case 'DescribeConfigs':
        return reply(api, request, {
          results: onConfigs('DESCRIBE_CONFIGS', decodeBody(api, request).resources),
        });
      case 'AlterConfigs':
      case 'IncrementalAlterConfigs':
        return reply(api, request, {
          responses: onConfigs('ALTER_CONFIGS', decodeBody(api, request).resources),
        });
      case 'CreateTopics': {
        const body = decodeBody(api, request);
        if (!body.validateOnly) return next(request);
        return reply(api, request, {
          topics: body.topics.map(({ name }) => ({ name, errorCode: onTopic('CREATE', name) })),
        });
      }
      default:
        return next(request);
    }
  }
}
