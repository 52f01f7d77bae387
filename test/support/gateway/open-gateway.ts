import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { newTransientState } from '../../../machines/model/empty.ts';
import type { ErrorName } from '../../../machines/model/errors.ts';
import type { Group, GroupState } from '../../../machines/model/group.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { CommitRequest, CommitResponse } from '../../../machines/state/commands.ts';
import type { AddressBook } from '../../../src/gateway/broker-listeners.ts';
import {
  createGateway,
  type Gateway,
  type GatewayDependencies,
} from '../../../src/gateway/gateway.ts';
import { createDispatch, type ListenerInfo } from '../../../src/server/dispatch.ts';
import { type Listener, openListener } from '../../../src/server/listener.ts';
import { composePipeline } from '../../../src/server/pipeline.ts';
import { createStandalone } from '../../../src/server/standalone.ts';
import type { StoredAddress } from '../../../src/store/stored-addresses.ts';
import { GROUP_SETTINGS } from '../machines/in-memory-coordinator.ts';
import type { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { IDLE_RESPONSE } from '../server/fake-group-coordinator.ts';
import { TEST_LIMITS } from '../server/open-server.ts';
import { standaloneDependencies } from '../server/standalone-dependencies.ts';
import { WireClient } from '../server/wire-client.ts';

/** A fake coordinator whose group states and validation results are set by the test. */
export class ScriptedGroups {
  readonly states = new Map<string, GroupState>();
  readonly topologies = new Map<string, Topology>();
  readonly deleted: string[] = [];
  readonly converted: string[] = [];
  /** Groups whose conversion to classic never completes. */
  readonly stuck = new Set<string>();
  readonly heartbeats: { readonly groupId: string; readonly memberEpoch: number }[] = [];
  readonly extendedSessions: (readonly [groupId: string, memberId: string])[] = [];
  readonly validatedCommits: CommitRequest[] = [];
  /** The error returned by group lookups and listings. */
  shardError: ErrorName = 'NONE';
  validateCommit: (request: CommitRequest) => ErrorName = () => 'NONE';
  validateFetch: () => ErrorName = () => 'NONE';
  validateDelete: (topic: string) => ErrorName = () => 'NONE';

  coordinatorMethods(): Partial<GroupCoordinator> {
    return {
      heartbeat: async (request) => {
        this.heartbeats.push({ groupId: request.groupId, memberEpoch: request.memberEpoch });
        return { ...IDLE_RESPONSE, memberId: request.memberId };
      },
      validateFirstJoin: async () => undefined,
      extendSession: (groupId, memberId) => void this.extendedSessions.push([groupId, memberId]),
      streamsGroup: async (groupId) => ({
        error: this.shardError,
        state: this.states.get(groupId),
      }),
      view: (groupId) => {
        const state = this.states.get(groupId);
        if (state === undefined) return undefined;
        const group = { groupId, state, topology: this.topologies.get(groupId) };
        return { group: group as unknown as Group, transient: newTransientState(1) };
      },
      groupIds: () => [...this.states.keys()].sort(),
      validateCommit: async (request) => {
        this.validatedCommits.push(request);
        return this.commitResponse(request, this.validateCommit(request));
      },
      validateFetch: async () => this.validateFetch(),
      validateOffsetDelete: async ({ topics }) => ({
        error: 'NONE',
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map((partition) => ({
            partition,
            error: this.validateDelete(name),
          })),
        })),
      }),
      list: async ({ types }) => ({
        error: this.shardError,
        groups: (types.includes('classic') ? [] : [...this.states]).map(
          ([groupId, groupState]) => ({
            groupId,
            protocolType: 'streams',
            groupState,
            groupType: 'streams',
          }),
        ),
      }),
      convertToClassic: async (groupId) => {
        if (this.stuck.has(groupId)) await new Promise(() => {});
        const state = this.states.get(groupId);
        if (state === undefined) return 'GROUP_ID_NOT_FOUND';
        if (state !== 'Empty') return 'INCONSISTENT_GROUP_PROTOCOL';
        this.states.delete(groupId);
        this.converted.push(groupId);
        return 'NONE';
      },
      expire: async (groupId) => {
        this.states.delete(groupId);
        return 'NONE';
      },
      delete: async (groupIds) =>
        groupIds.map((groupId) => {
          const state = this.states.get(groupId);
          if (state !== 'Empty') return { groupId, error: 'NON_EMPTY_GROUP', message: null };
          this.states.delete(groupId);
          this.deleted.push(groupId);
          return { groupId, error: 'NONE', message: null };
        }),
    };
  }

  private commitResponse({ topics }: CommitRequest, error: ErrorName): CommitResponse {
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partition }) => ({ partition, error })),
      })),
    };
  }
}

export class StoredAddresses implements AddressBook {
  readonly entries: StoredAddress[] = [];
  async load(): Promise<readonly StoredAddress[]> {
    return [...this.entries];
  }
  async save(address: StoredAddress): Promise<void> {
    this.entries.push(address);
  }
}

/** A running gateway with its listeners and test clients. */
export class RunningGateway {
  readonly gateway: Gateway;
  readonly groups: ScriptedGroups;
  readonly log: RecordingLogger;
  readonly listeners = new Map<ListenerInfo['nodeId'], Listener>();
  private readonly clients: WireClient[] = [];
  private readonly clock: ManualClock;

  constructor(gateway: Gateway, groups: ScriptedGroups, log: RecordingLogger, clock: ManualClock) {
    this.gateway = gateway;
    this.groups = groups;
    this.log = log;
    this.clock = clock;
  }

  port(nodeId: ListenerInfo['nodeId']): number {
    const listener = this.listeners.get(nodeId);
    if (listener === undefined) throw new Error(`No listener for node ${nodeId}`);
    return listener.port;
  }

  async client(nodeId: ListenerInfo['nodeId'] = 1): Promise<WireClient> {
    const client = await WireClient.connect(this.port(nodeId));
    this.clients.push(client);
    return client;
  }

  async stop(): Promise<void> {
    for (const client of this.clients) client.destroy();
    this.gateway.close();
    const stopped = [...this.listeners.values()].map((listener) => listener.stop(0));
    await this.clock.advance(0);
    await Promise.all(stopped);
  }
}

export type OpenGatewayOptions = Partial<
  Pick<
    GatewayDependencies,
    | 'addresses'
    | 'addressBook'
    | 'metadataPollMs'
    | 'topicListPollMs'
    | 'bootstrap'
    | 'security'
    | 'upstreamSecurity'
  >
> & {
  readonly groups?: ScriptedGroups;
  /** Do not wait for upstream. */
  readonly notReady?: boolean;
};

export async function openGateway(
  cluster: { readonly brokers: readonly { readonly port: number }[] },
  clock: ManualClock,
  options: OpenGatewayOptions = {},
): Promise<RunningGateway> {
  const groups = options.groups ?? new ScriptedGroups();
  const deps = await standaloneDependencies(groups.coordinatorMethods(), {
    representsAllBrokers: true,
  });
  const log = new RecordingLogger();
  const listen = async (nodeId: ListenerInfo['nodeId'], host: string, port: number) => {
    const listener = await openListener({
      host,
      port,
      info: (bound) => ({ nodeId, ...bound }),
      dispatch: { handle: (frame, connection) => dispatch.handle(frame, connection) },
      limits: TEST_LIMITS,
      clock,
      log,
    });
    running.listeners.set(nodeId, listener);
    return { host: listener.info.host, port: listener.info.port };
  };
  const gateway = createGateway({
    bootstrap: cluster.brokers.slice(0, 1).map(({ port }) => ({ host: '127.0.0.1', port })),
    addresses: new Map(),
    bootstrapPort: 0,
    metadataPollMs: 5_000,
    topicListPollMs: 30_000,
    createTimeoutMs: 30_000,
    streamsEnabled: true,
    migrationPolicy: 'bidirectional',
    settings: { group: () => GROUP_SETTINGS },
    isValidJoin: () => true,
    shardCount: 50,
    storeId: 'store',
    retentionCheckMs: 600_000,
    coordinator: () => deps.coordinator,
    addressBook: new StoredAddresses(),
    clusterStore: { load: async () => undefined, save: async () => undefined },
    openListener: ({ nodeId, host, port }) => listen(nodeId, host ?? '127.0.0.1', port),
    clock,
    log,
    random: () => 0.5,
    ...options,
  });
  const running = new RunningGateway(gateway, groups, log, clock);
  const local = createStandalone({ ...deps, topics: gateway.topics });
  const dispatch = createDispatch({
    handlers: composePipeline({ ...gateway.stages, local: () => local.handlers }),
    versions: (listener) => gateway.versions(listener),
    log,
  });
  await listen('bootstrap', '127.0.0.1', 0);
  if (options.notReady !== true) await gateway.ready({ failFast: true });
  return running;
}
