import { randomBytes } from 'node:crypto';
import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { MemoryBudget } from '../../../actors/memory-budget.ts';
import { newTransientState } from '../../../machines/model/empty.ts';
import { type ErrorName, invariant } from '../../../machines/model/errors.ts';
import type { Group, GroupState } from '../../../machines/model/group.ts';
import { NO_KNOWN_TOPICS } from '../../../machines/model/known-topics.ts';
import type { Member } from '../../../machines/model/member.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { CommitRequest, CommitResponse } from '../../../machines/state/commands.ts';
import { createGatewayMode } from '../../../src/app/deployment-mode.ts';
import { EffectiveGroupSettings } from '../../../src/app/group-settings.ts';
import { createRequestDispatch } from '../../../src/app/request-dispatch.ts';
import { Catalogue } from '../../../src/cluster/catalogue.ts';
import type { AddressBook } from '../../../src/gateway/broker-listeners.ts';
import { Disturbances } from '../../../src/gateway/disturbances.ts';
import type { Gateway } from '../../../src/gateway/gateway.ts';
import { JoinRefusals } from '../../../src/history/join-refusals.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import type { ClientSecurity } from '../../../src/security/client/client-security.ts';
import type { Dispatch, ListenerInfo } from '../../../src/server/dispatch.ts';
import { type Listener, openListener } from '../../../src/server/listener.ts';
import { allowAll } from '../../../src/server/security/authorizer.ts';
import { ConfigOverrides } from '../../../src/store/config-overrides.ts';
import { MemoryKeyValues } from '../../../src/store/memory-key-values.ts';
import type { StoredAddress } from '../../../src/store/stored-addresses.ts';
import { CATALOGUE_LIMITS } from '../catalogue-limits.ts';
import type { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { fakeGroupCoordinator, IDLE_RESPONSE } from '../server/fake-group-coordinator.ts';
import { testConfig } from '../server/in-process-server.ts';
import { TEST_LIMITS } from '../server/open-server.ts';
import { WireClient } from '../server/wire-client.ts';

/** The smallest valid heartbeat of a member that joins group `g`. It needs no topics. */
export const JOIN = {
  groupId: 'g',
  memberId: 'm',
  memberEpoch: 0,
  rebalanceTimeoutMs: 300_000,
  topology: { subtopologies: [] },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
};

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
  heartbeatError: ErrorName = 'NONE';
  groupEpoch = 10;
  /** The members of every group, by member id. */
  readonly members = new Map<string, Pick<Member, 'memberEpoch' | 'previousMemberEpoch'>>();
  validateCommit: (request: CommitRequest) => ErrorName = () => 'NONE';
  validateFetch: () => ErrorName = () => 'NONE';
  validateDelete: (topic: string) => ErrorName = () => 'NONE';

  coordinatorMethods(): Partial<GroupCoordinator> {
    return {
      heartbeat: async (request) => {
        this.heartbeats.push({ groupId: request.groupId, memberEpoch: request.memberEpoch });
        return { ...IDLE_RESPONSE, memberId: request.memberId, error: this.heartbeatError };
      },
      knownTopics: {
        recordStop: async () => 'NONE',
        recordRejoin: async () => 'NONE',
        acceptLoss: async () => ({ kind: 'accepted', losses: [] }),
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
        const group = {
          groupId,
          state,
          groupEpoch: this.groupEpoch,
          members: this.members,
          otherTopologies: [],
          knownTopics: NO_KNOWN_TOPICS,
          topology: this.topologies.get(groupId),
        };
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

export type OpenGatewayOptions = {
  readonly settings?: Readonly<Record<string, string>>;
  /** Replaces the gateway's own login. */
  readonly upstreamSecurity?: ClientSecurity;
  readonly storeId?: string;
  readonly addressBook?: AddressBook;
  readonly groups?: ScriptedGroups;
  /** Do not wait for upstream. */
  readonly notReady?: boolean;
};

/**
 * Assembles a gateway as `startCoordinator` does, but with a manual clock and scripted groups in place
 * of the shards. SASL settings enable authorization only, so that clients need not log in.
 */
export async function openGateway(
  cluster: { readonly brokers: readonly { readonly port: number }[] },
  clock: ManualClock,
  options: OpenGatewayOptions = {},
): Promise<RunningGateway> {
  const { groups = new ScriptedGroups(), addressBook = new StoredAddresses() } = options;
  const bootstrap = `127.0.0.1:${cluster.brokers[0]?.port}`;
  const config = testConfig({ 'upstream.bootstrap.servers': bootstrap, ...options.settings });
  invariant(config.upstream !== undefined, 'the settings name a cluster');
  const { coordinator } = fakeGroupCoordinator(groups.coordinatorMethods());
  const log = new RecordingLogger();
  const keyValues = new MemoryKeyValues();
  const overrides = await ConfigOverrides.open(keyValues);
  const identity = { clusterId: 'cluster-1', nodeId: 1, mode: 'gateway' } as const;
  const settings = new EffectiveGroupSettings({ config, overrides, nodeId: identity.nodeId, log });
  const listen = async (address: HostPort, nodeId: ListenerInfo['nodeId']) => {
    const listener = await openListener({
      ...address,
      info: (bound) => ({ nodeId, ...bound }),
      dispatch: { handle: (frame, connection) => dispatch.handle(frame, connection) },
      limits: TEST_LIMITS,
      clock,
      log,
    });
    running.listeners.set(nodeId, listener);
    return listener;
  };
  const mode = createGatewayMode({
    config,
    upstreamConfig: {
      ...config.upstream,
      security: options.upstreamSecurity ?? config.upstream.security,
    },
    settings,
    storeId: options.storeId ?? 'store',
    coordinator: () => coordinator,
    recorder: { denied() {} },
    addressBook,
    clusterStore: { load: async () => undefined, save: async () => undefined },
    openListener: listen,
    clock,
    log,
    random: () => 0.5,
  });
  invariant(mode.gateway !== undefined, 'the gateway mode has a gateway');
  const running: RunningGateway = new RunningGateway(mode.gateway, groups, log, clock);
  const dispatch: Dispatch = createRequestDispatch({
    config,
    storage: { overrides, identity },
    settings,
    memory: new MemoryBudget(config.limits.groupStateBytesMax, clock, log),
    mode,
    coordinator,
    descriptions: undefined,
    patterns: { search: async () => ({ kind: 'failed', reason: 'pattern search is not stubbed' }) },
    visiblePatterns: undefined,
    catalogue: await Catalogue.open({
      keyValues,
      random: randomBytes,
      defaultPartitionCount: 1,
      limits: CATALOGUE_LIMITS,
    }),
    authorizer: mode.authorizer ?? allowAll,
    relay: undefined,
    disturbances: new Disturbances(settings, clock),
    refusals: new JoinRefusals({ coordinator, isClassicGroup: () => false, clock, log }),
    isApplication: () => false,
    security: { gate: undefined, usersBackend: undefined },
    errorCounter: { recordError() {} },
    log,
  });
  await listen(config.listen, mode.nodeId);
  if (options.notReady !== true) await mode.gateway.ready({ failFast: true });
  return running;
}
