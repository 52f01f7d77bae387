import type { UpstreamTopics } from '../../../src/cluster/upstream-topics.ts';
import type { BrokerListeners } from '../../../src/gateway/broker-listeners.ts';
import { gatewayStage } from '../../../src/gateway/gateway-stage.ts';
import { HeartbeatGuard } from '../../../src/gateway/handlers/heartbeat-guard.ts';
import { migrationStage } from '../../../src/gateway/migration/migration-stage.ts';
import type { Handler } from '../../../src/server/dispatch.ts';
import type { HandlerDependencies } from '../../../src/server/handler-dependencies.ts';
import type { Stages } from '../../../src/server/pipeline.ts';
import { allowAll } from '../../../src/server/security/authorizer.ts';
import { createStandalone } from '../../../src/server/standalone.ts';
import type { UpstreamClient } from '../../../src/upstream/client.ts';
import type { SimulatedInstance } from './simulated-instance.ts';

/** Unless a run loses topics, their metadata is always cached and current. */
const TOPICS: Partial<UpstreamTopics> = {
  ensureCached: async () => true,
  ensureCurrent: async () => true,
  isCached: () => true,
  authorizationFailure: () => undefined,
  confirmIds: async () => {},
  refineError: (_topic, error) => error,
};

const notSimulated: Handler = ({ apiKey }) => {
  throw new Error(`API key ${apiKey} is not simulated`);
};

/** Builds the real stages of a gateway, with the dependencies of the group and offset APIs only. */
export function gatewayStages(instance: SimulatedInstance): Stages {
  const { harness, forwarder, placeholders, migrations, locks, directMode, log } = instance;
  const { upstreamTopics } = instance;
  const config = { behaviour: harness.routerOptions.behaviour, streamsEnabled: true };
  const localDeps: Partial<HandlerDependencies> = {
    ...config,
    coordinator: harness.router,
    topics: harness.routerOptions.topics,
    patterns: harness.patterns,
    identity: { clusterId: 'simulated', nodeId: 1 },
    authorizer: allowAll,
    hasUpstream: true,
    log,
  };
  const upstream: Partial<UpstreamClient> = instance.link;
  const deps = {
    coordinator: () => harness.router,
    topics: upstreamTopics?.metadata ?? (TOPICS as UpstreamTopics),
    upstream: upstream as UpstreamClient,
    listeners: {} as BrokerListeners,
    apiVersions: { handler: () => notSimulated, updateFeaturesHandler: () => notSimulated },
    clock: instance.process,
    forwarder,
    placeholders,
    migrations,
    locks,
    directMode,
    loans: directMode.loans,
    log,
  };
  const heartbeatGuard = new HeartbeatGuard({
    ...deps,
    stateEvidence: upstreamTopics?.evidence ?? { forJoin: async () => ({}) },
    ownership: instance.groups,
    settings: { group: () => harness.settings },
    config,
  });
  harness.shards.watch(heartbeatGuard);
  return {
    migration: migrationStage(deps),
    gateway: gatewayStage({ ...deps, heartbeatGuard }),
    local: () => createStandalone(localDeps as HandlerDependencies).handlers,
  };
}
