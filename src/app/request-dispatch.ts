import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { MemoryBudget } from '../../actors/memory-budget.ts';
import type { Log, PatternsPort } from '../../actors/ports.ts';
import { invariant } from '../../machines/model/errors.ts';
import type { Catalogue } from '../cluster/catalogue.ts';
import { TopicConfigResources } from '../cluster/topic-config-resources.ts';
import type { Config } from '../config/config.ts';
import type { TopologyDescriptions } from '../description/topology-descriptions.ts';
import type { Disturbances } from '../gateway/disturbances.ts';
import { auditStage, type IsApplication } from '../history/audit-stage.ts';
import type { JoinRefusals } from '../history/join-refusals.ts';
import { refusalStage } from '../history/refusal-stage.ts';
import { systemClock } from '../lib/clock.ts';
import { brokerConfigResources } from '../server/broker-config-resources.ts';
import { createDispatch, type Dispatch, type ErrorCounter } from '../server/dispatch.ts';
import { groupConfigResources } from '../server/group-config-resources.ts';
import { composePipeline, type Stage } from '../server/pipeline.ts';
import type { ConfigResources } from '../server/ports.ts';
import type { Authorizer } from '../server/security/authorizer.ts';
import type { VisiblePatterns } from '../server/security/visible-patterns.ts';
import { createStandalone } from '../server/standalone.ts';
import type { DeploymentMode } from './deployment-mode.ts';
import type { EffectiveGroupSettings } from './group-settings.ts';
import type { ListenerSecurity } from './listener-security.ts';
import type { Relay } from './relay.ts';
import type { Storage } from './storage.ts';

/** Builds the request pipeline and the dispatcher that serves it. */
export function createRequestDispatch(dependencies: {
  readonly config: Config;
  readonly storage: Pick<Storage, 'overrides' | 'identity'>;
  readonly settings: EffectiveGroupSettings;
  readonly memory: MemoryBudget;
  readonly mode: DeploymentMode;
  readonly coordinator: GroupCoordinator;
  readonly descriptions?: TopologyDescriptions | undefined;
  readonly patterns: PatternsPort;
  readonly visiblePatterns?: VisiblePatterns | undefined;
  readonly catalogue: Catalogue;
  readonly authorizer: Authorizer;
  readonly relay: Relay | undefined;
  readonly disturbances: Disturbances;
  readonly refusals: JoinRefusals;
  readonly isApplication: IsApplication;
  readonly security: Pick<ListenerSecurity, 'gate' | 'usersBackend'>;
  readonly errorCounter: ErrorCounter;
  readonly log: Log;
}): Dispatch {
  const { config, storage, settings, mode, coordinator, descriptions } = dependencies;
  const { patterns, catalogue, relay, security, errorCounter, log } = dependencies;
  const { authorizer, visiblePatterns } = dependencies;
  const configs = createConfigResources(config, storage, settings, dependencies.memory);
  const standalone = createStandalone({
    coordinator,
    descriptions,
    topics: mode.topics,
    patterns,
    visiblePatterns,
    memberTopicCreator: mode.gateway?.security?.topicCreator,
    catalogue,
    configs: { ...configs, topic: new TopicConfigResources(catalogue) },
    identity: storage.identity,
    authorizer,
    behaviour: config.behaviour,
    streamsEnabled: config.streamsEnabled,
    requiresSasl: security.gate !== undefined,
    hasUpstream: config.upstream !== undefined,
    log,
  });
  return createDispatch({
    handlers: composePipeline({
      authentication: authenticationStage(security, mode, dependencies.refusals),
      audit: auditStage(dependencies.isApplication, log, systemClock),
      relay: relay?.stage,
      disturbances: dependencies.disturbances.stage,
      refusals: refusalStage(dependencies.refusals, coordinator),
      ...mode.gateway?.stages,
      local: () => standalone.handlers,
    }),
    versions: mode.versions(standalone),
    log,
    limits: config.limits.request,
    errorCounter,
  });
}

function authenticationStage(
  { gate, usersBackend }: Pick<ListenerSecurity, 'gate' | 'usersBackend'>,
  mode: DeploymentMode,
  { logins }: JoinRefusals,
): Stage | undefined {
  if (gate === undefined) return undefined;
  const backend = mode.saslBackend ?? usersBackend;
  invariant(backend !== undefined, 'SASL has a users file or an upstream cluster');
  gate.onRejection((attempt) => logins.rejected(attempt));
  return gate.stage(backend);
}

/** Creates the broker and group resources behind DescribeConfigs and the AlterConfigs APIs. */
export function createConfigResources(
  config: Config,
  storage: Pick<Storage, 'overrides' | 'identity'>,
  settings: EffectiveGroupSettings,
  memory?: MemoryBudget,
): { broker: ConfigResources; group: ConfigResources } {
  const { overrides, identity } = storage;
  const { nodeId } = identity;
  const broker = brokerConfigResources({
    overrides,
    config,
    nodeId,
    representsAllBrokers: config.upstream !== undefined,
  });
  const group = groupConfigResources({
    overrides,
    broker: () => settings.broker(),
    application: (groupId) => settings.application(groupId),
    brokerSynonyms: (name) => broker.synonyms(name),
    behaviour: config.behaviour,
    ...(memory && { memory }),
  });
  return { broker, group };
}
