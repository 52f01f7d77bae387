import type {
  ChangelogsPort,
  GroupWatcher,
  Log,
  TopicCreatorPort,
  TopicsPort,
} from '../../actors/ports.ts';
import type { Catalogue } from '../cluster/catalogue.ts';
import { createInCatalogue } from '../cluster/create-in-catalogue.ts';
import type { TopicConfigReader } from '../cluster/internal-topic-check.ts';
import { catalogueConfigReader } from '../cluster/topic-config-resources.ts';
import { CREATE_TOPICS_TIMEOUT_MS, TopicCreator } from '../cluster/topic-creator.ts';
import { createGateway, type Gateway, type GatewayDependencies } from '../gateway/gateway.ts';
import type { OffsetSource } from '../lag/ports.ts';
import { systemClock } from '../lib/clock.ts';
import type { HostPort } from '../lib/host-port.ts';
import type { Metrics } from '../observe/metrics.ts';
import type { ListenerInfo, VersionTable } from '../server/dispatch.ts';
import type { Listener } from '../server/listener.ts';
import type { Authorizer } from '../server/security/authorizer.ts';
import type { SaslBackend } from '../server/security/listener/sasl-backend.ts';
import type { Standalone } from '../server/standalone.ts';

/** The components that differ between a standalone coordinator and a gateway. */
export type DeploymentMode = {
  readonly topics: TopicsPort;
  readonly topicCreator: TopicCreatorPort;
  readonly readTopicConfigs: TopicConfigReader;
  readonly changelogs?: ChangelogsPort;
  readonly gateway?: Gateway;
  readonly offsetSource?: OffsetSource;
  /** Passes clients' credentials to the upstream cluster. */
  readonly saslBackend?: SaslBackend | undefined;
  /** Applies the upstream cluster's ACLs. */
  readonly authorizer?: Authorizer | undefined;
  readonly watcher: GroupWatcher;
  /** The node that the first listener represents. */
  readonly nodeId: ListenerInfo['nodeId'];
  versions(local: Standalone): (listener: ListenerInfo) => VersionTable;
  /** Resolves when clients can be served. */
  ready(): Promise<void>;
  isReachable(): boolean;
  /** Registers the metrics that exist only in this mode. */
  registerMetrics(
    metrics: Pick<
      Metrics,
      | 'watchLoans'
      | 'watchTransactionAborts'
      | 'watchPlaceholders'
      | 'watchUpstream'
      | 'watchMigrations'
    >,
  ): void;
  close(): void;
};

/** In standalone mode, Headgate is the only broker and keeps topics in a local catalogue. */
export function createStandaloneMode(dependencies: {
  catalogue: Catalogue;
  nodeId: number;
  log: Log;
}): DeploymentMode {
  const { catalogue, nodeId, log } = dependencies;
  return {
    topics: catalogue,
    topicCreator: new TopicCreator({
      createTopics: createInCatalogue(catalogue),
      exists: (name) => catalogue.view().topic(name) !== undefined,
      clock: systemClock,
      log,
      timeoutMs: CREATE_TOPICS_TIMEOUT_MS,
    }),
    readTopicConfigs: catalogueConfigReader(catalogue),
    watcher: { groupChanged() {} },
    nodeId,
    versions:
      ({ capabilities }) =>
      () =>
        capabilities.versions,
    ready: () => Promise.resolve(),
    isReachable: () => true,
    registerMetrics() {},
    close() {},
  };
}

/** In gateway mode, Headgate coordinates streams groups and forwards other requests upstream. */
export function createGatewayMode(
  dependencies: Omit<GatewayDependencies, 'openListener'> & {
    readonly openListener: (listen: HostPort, nodeId: number) => Promise<Listener>;
  },
): DeploymentMode {
  const { config, upstreamConfig, openListener } = dependencies;
  const gateway = createGateway({
    ...dependencies,
    openListener: async ({ nodeId, host, port }) => {
      const { info, port: boundPort } = await openListener(
        { host: host ?? config.listen.host, port },
        nodeId,
      );
      return { host: info.host, port: info.port, boundPort };
    },
  });
  return {
    topics: gateway.topics,
    topicCreator: gateway.topicCreator,
    readTopicConfigs: gateway.readTopicConfigs,
    changelogs: gateway.changelogs,
    gateway,
    offsetSource: gateway.offsetSource,
    saslBackend: gateway.security?.saslBackend,
    authorizer: gateway.security?.authorizer,
    watcher: gateway.groupWatcher,
    nodeId: 'bootstrap',
    versions: () => (listener) => gateway.versions(listener),
    ready: () => gateway.ready({ failFast: upstreamConfig.failFast }),
    isReachable: () => gateway.isReachable(),
    registerMetrics: (metrics) => {
      metrics.watchPlaceholders(() => gateway.placeholders());
      metrics.watchLoans(gateway.loans);
      metrics.watchTransactionAborts(gateway.transactionAborts.counts);
      metrics.watchUpstream(gateway);
      metrics.watchMigrations(gateway.migrations);
    },
    close: () => gateway.close(),
  };
}
