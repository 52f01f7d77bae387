import { createHash } from 'node:crypto';
import type { MemoryBudget } from '../../../actors/memory-budget.ts';
import type { JournalEntry } from '../../../actors/ports.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { REBALANCE_NEVER, RUNNING_OFFSET_SUM } from '../../../machines/model/classic-metadata.ts';
import type {
  ClassicApi,
  ClassicExchange,
} from '../../../src/gateway/migration/classic-observer.ts';
import { ClassicHistory } from '../../../src/history/classic/classic-history.ts';
import { classicTimeline } from '../../../src/history/classic/timeline.ts';
import { entryLines } from '../../../src/history/entry-text.ts';
import { decodeSubscription } from '../../../src/wire/classic-streams/subscription.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeTopics } from '../../support/actors/harness.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { encodeSubscription } from '../../support/migration/encode-subscription.ts';
import {
  classicAssignment,
  classicSubscription,
} from '../../support/migration/scripted-members.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

/** One member's part in a generation. Numbers are partitions of a subtopology that has state. */
export type Part = {
  readonly owned?: number[];
  readonly stored?: number[];
  readonly active?: number[];
  readonly standby?: number[];
  readonly reason?: string;
  readonly instanceId?: string;
  readonly nextRebalanceMs?: bigint;
  readonly clientId?: string;
  readonly bypasses?: boolean;
  readonly subscription?: Buffer;
  readonly assignment?: Buffer;
};

type Body = { readonly memberId?: string; readonly [field: string]: unknown };

/** Plays the exchanges of the classic group `g` to a history that runs on a manual clock. */
export class PlayedGroup {
  readonly clock = new ManualClock();
  readonly log = new RecordingLogger();
  readonly entries: JournalEntry[] = [];
  readonly history: ClassicHistory;
  generationId = 0;
  protocolName = 'stream';
  /** What DescribeGroups returns. */
  members: ReturnType<typeof encode>[] = [];
  describeError: number = ERROR_CODES.NONE;
  groupState = 'Stable';
  describes = 0;
  /** The options of each request for all topics. */
  readonly listings: unknown[] = [];
  failsListing = false;
  readonly watched = new Set<string>();
  readonly topics = new FakeTopics();
  /** The group to which the next exchanges belong. */
  groupId = 'g';
  readonly #clientIds = new Map<string, string>();

  constructor(limits: ConstructorParameters<typeof ClassicHistory>[1] = {}, budget?: MemoryBudget) {
    this.history = new ClassicHistory(
      {
        clock: this.clock,
        log: this.log,
        journal: { write: (entry) => this.entries.push(entry) },
        isHandingBack: () => false,
        topics: {
          view: () => this.topics.view(),
          listAll: async (options) => {
            this.listings.push(options);
            if (this.failsListing) throw new Error('unreachable');
            return this.topics.listAll();
          },
          ensureKnown: async (names) => names.every((name) => this.watched.add(name)),
        },
        ...(budget && { budget }),
        describe: async (groupId) => {
          this.describes++;
          const { members, describeError: errorCode, protocolName: protocolData } = this;
          return {
            groupId,
            members,
            errorCode,
            protocolData,
            errorMessage: null,
            groupState: this.groupState,
            protocolType: 'consumer',
            authorizedOperations: 0,
          };
        },
      },
      limits,
    );
  }

  get rebalances() {
    const isOpen = this.history.group('g')?.recorder.awaitsFollowUp;
    return runToCompletion(classicTimeline(this.entries, isOpen ? this.clock.nowMs() : undefined));
  }

  get triggers(): string[] | undefined {
    return this.rebalances.at(-1)?.triggers.map(({ kind, text }) => `${kind}: ${text}`);
  }

  get moves(): readonly string[] | undefined {
    return this.rebalances.at(-1)?.moves;
  }

  /** The text of the latest entry. */
  get lines(): string[] {
    return this.entries.slice(-1).flatMap(entryLines);
  }

  /** Plays a generation that takes 100 ms. The first member is the leader. */
  async round(parts: Readonly<Record<string, Part>>): Promise<void> {
    const generationId = ++this.generationId;
    this.members = Object.entries(parts).map(([memberId, part]) => encode(memberId, part));
    const seen = Object.entries(parts).filter(([, { bypasses }]) => !bypasses);
    for (const [memberId, part] of seen) this.join(memberId, part);
    await this.clock.advance(100);
    const all = this.members.map(({ memberId, memberAssignment: assignment }) => ({
      memberId,
      assignment,
    }));
    for (const [memberId] of seen) {
      const assignments = memberId === all[0]?.memberId ? all : [];
      this.#send(
        'SyncGroup',
        { memberId, generationId, assignments },
        { assignment: Buffer.alloc(0) },
      );
    }
    await this.clock.settle();
  }

  join(memberId: string, { reason, instanceId, clientId }: Part): void {
    if (clientId !== undefined) this.#clientIds.set(memberId, clientId);
    const leader = this.members[0]?.memberId;
    const members =
      memberId === leader
        ? this.members.map((member) => ({ ...member, metadata: member.memberMetadata }))
        : [];
    const protocols = [{ name: this.protocolName, metadata: Buffer.alloc(0) }];
    this.#send(
      'JoinGroup',
      {
        protocols,
        protocolType: 'consumer',
        reason: reason ?? null,
        groupInstanceId: instanceId ?? null,
        sessionTimeoutMs: 45_000,
        rebalanceTimeoutMs: 60_000,
      },
      { memberId, leader, members, generationId: this.generationId },
    );
  }

  /** Sends the first JoinGroup of a dynamic member, which only gets it an id. */
  requestId(memberId: string, clientId: string, processOf = memberId): void {
    this.#clientIds.set(memberId, clientId);
    const protocols = [{ name: this.protocolName, metadata: encode(processOf, {}).memberMetadata }];
    const response = { memberId, members: [], errorCode: ERROR_CODES.MEMBER_ID_REQUIRED };
    this.#send('JoinGroup', { protocols, protocolType: 'consumer' }, response);
  }

  heartbeat(memberId: string, errorCode: number = ERROR_CODES.NONE): Promise<void> {
    this.#send('Heartbeat', { memberId, generationId: this.generationId }, { errorCode });
    return this.clock.settle();
  }

  leave(
    memberId: string,
    reason: string | null = null,
    errorCode: number = ERROR_CODES.NONE,
  ): Promise<void> {
    this.#send(
      'LeaveGroup',
      { members: [{ memberId, groupInstanceId: null, reason }] },
      { members: [{ errorCode }] },
    );
    return this.clock.settle();
  }

  #send(api: ClassicApi, request: Body, response: Body): void {
    this.history.observe({
      api,
      request: { groupId: this.groupId, ...request },
      response: { errorCode: ERROR_CODES.NONE, ...response },
      clientId: this.#clientIds.get(String(request.memberId ?? response.memberId)) ?? 'app',
      clientHost: '/192.0.2.1',
      requestedAtMs: this.clock.nowMs(),
    } as ClassicExchange);
  }
}

function encode(memberId: string, part: Part) {
  const {
    owned = [],
    stored = [],
    active = owned,
    standby = [],
    nextRebalanceMs = REBALANCE_NEVER,
  } = part;
  const processId = createHash('md5').update(memberId).digest('hex');
  const sums = (partitions: number[], offset: bigint) =>
    partitions.map((partition) => ({ subtopologyId: '0', partition, offset }));
  const taskOffsetSums = [...sums(owned, RUNNING_OFFSET_SUM), ...sums(stored, 500n)];
  const standbyTasks = standby.map((partition) => ({
    subtopologyId: '0',
    partition,
    partitions: [],
  }));
  return {
    memberId,
    groupInstanceId: part.instanceId ?? null,
    clientId: 'app',
    clientHost: '/192.0.2.2',
    memberMetadata:
      part.subscription ??
      encodeSubscription({
        ...decodeSubscription(classicSubscription(owned, processId)),
        taskOffsetSums,
      }),
    memberAssignment:
      part.assignment ?? classicAssignment(active, { standbyTasks, nextRebalanceMs }),
  };
}
