/** A group on a real shard whose stream threads send heartbeats on connections, with a fake clock. */

import { expect } from 'chai';
import type { JournalEntry } from '../../../actors/ports.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { GUARANTEE_TAG } from '../../../machines/state/reported-stores.ts';
import { HistoryRecorder } from '../../../src/history/recorder.ts';
import { wordEntry } from '../../../src/store/journal/packed-entries.ts';
import { GROUP_ID, GROUP_SETTINGS } from '../machines/in-memory-coordinator.ts';
import { SimulatedMember } from '../machines/simulated-member.ts';
import { STATEFUL } from '../machines/topology-samples.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';
import type { HarnessOptions } from './harness.ts';
import { harnessOnFaultyLog } from './harness-on-faulty-log.ts';

export const TASKS = 12;
export const STEP_MS = 100;
export const SETTINGS = {
  ...GROUP_SETTINGS,
  numStandbyReplicas: 1,
  numWarmupReplicas: 2,
  assignmentIntervalMs: 1_000,
};

/** A stream thread that sends heartbeats at the interval that it is given, while it has a connection. */
type Thread = {
  readonly member: SimulatedMember;
  readonly clientId: string;
  readonly fields: Partial<HeartbeatRequest>;
  readonly isJava: boolean;
  connectionId: number | undefined;
  dueMs: number;
  heartbeats: number;
  response?: HeartbeatResponse;
};

export type Options = Partial<HarnessOptions> & {
  readonly clock?: StallingClock;
  readonly topology?: Topology;
  readonly isJava?: boolean;
  readonly isStatic?: boolean;
  readonly staticId?: string;
  /** Gives the members the process ids and client ids of Kafka Streams. */
  readonly hasThreadIds?: boolean;
  /** What the members report. With exactly-once, which is the default, the disconnect timeout applies. */
  readonly guarantee?: 'exactly_once_v2' | 'at_least_once' | 'unreported';
};

/** A clock whose timers can be late, as after a stall of the event loop. */
export class StallingClock extends ManualClock {
  stalledMs = 0;
  wallStepMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.stalledMs;
  }

  override nowMs(): number {
    return super.nowMs() + this.stalledMs + this.wallStepMs;
  }
}

export const uuidOf = (process: string) => `${process.repeat(8)}-0000-0000-0000-000000000000`;

/** Starts a balanced group. The first letter of a member id is its process id. */
export async function startGroup(memberIds = ['a1', 'b1', 'c1'], options: Options = {}) {
  const { topology = STATEFUL, isJava = true, isStatic = false } = options;
  const { clock = new StallingClock() } = options;
  const entries: JournalEntry[] = [];
  const aborts: string[] = [];
  const transactions = { abort: (_group: string, _member: string, id: string) => aborts.push(id) };
  const journal = new HistoryRecorder({
    journal: { write: (entry) => entries.push(wordEntry(entry)) },
    settings: { group: () => harness.settings },
    log: new RecordingLogger(),
  });
  const { harness, log } = await harnessOnFaultyLog({
    ...options,
    clock,
    settings: { ...SETTINGS, ...options.settings },
    overrides: { journal, transactions, ...options.overrides },
  });
  harness.topics.set('in', TASKS);
  for (const { name } of topology.subtopologies[0]?.stateChangelogTopics ?? [])
    harness.topics.set(name, TASKS);
  const threads = new Map<string, Thread>();
  let lastConnectionId = 0;
  const threadOf = (memberId: string) => threads.get(memberId) ?? expect.fail(memberId);

  const group = {
    harness,
    clock,
    log,
    threadOf,
    aborts,
    entries,
    /** The lag that every replica reports, by partition. */
    lagOf: (_partition: number): number => 0,
    reportsEnds: true,
    apiVersion: 1,
    /** The topology of the members that are added from now on. */
    topology,
    /** The processing guarantee that joins report from now on. */
    guarantee: options.guarantee ?? 'exactly_once_v2',
    add(
      memberId: string,
      clientId = memberId,
      fields: Partial<HeartbeatRequest> = isStatic || memberId === options.staticId
        ? { instanceId: memberId }
        : {},
    ): void {
      const process = memberId.charAt(0);
      const { hasThreadIds } = options;
      threads.set(memberId, {
        member: new SimulatedMember(
          memberId,
          hasThreadIds ? uuidOf(process) : process,
          group.topology,
        ),
        clientId: hasThreadIds ? `${process}-StreamThread-${clientId.slice(1)}-consumer` : clientId,
        fields,
        isJava,
        connectionId: ++lastConnectionId,
        dueMs: 0,
        heartbeats: 0,
      });
    },
    /** Returns the error in the response. */
    async heartbeat(memberId: string): Promise<string> {
      const thread = threadOf(memberId);
      const { member, clientId, fields } = thread;
      const { taskEndOffsets = null } = member.offsetReport(0);
      const taskOffsets =
        taskEndOffsets?.map((end) => ({
          ...end,
          offset: end.offset - BigInt(group.lagOf(end.partition)),
        })) ?? null;
      const isReported = member.epoch === 0 && group.guarantee !== 'unreported';
      const response = await harness.heartbeat(
        {
          ...member.request('told'),
          taskOffsets,
          taskEndOffsets: group.reportsEnds ? taskEndOffsets : [],
          ...(isReported && { clientTags: [{ key: GUARANTEE_TAG, value: group.guarantee }] }),
          ...fields,
        },
        {
          clientId,
          clientHost: '/127.0.0.1',
          apiVersion: group.apiVersion,
          connectionId: thread.isJava ? thread.connectionId : undefined,
        },
      );
      member.receive(response);
      thread.response = response;
      thread.heartbeats += 1;
      // A client acknowledges new tasks at once.
      const intervalMs = response.activeTasks === null ? response.heartbeatIntervalMs : 0;
      thread.dueMs = clock.monotonicMs() + intervalMs;
      return response.error;
    },
    async run(durationMs: number): Promise<void> {
      for (let ms = 0; ms < durationMs; ms += STEP_MS) {
        await clock.advance(STEP_MS);
        for (const [memberId, { connectionId, dueMs }] of threads) {
          if (connectionId !== undefined && dueMs <= clock.monotonicMs())
            await group.heartbeat(memberId);
        }
      }
    },
    async changeSettings(changes: Partial<typeof SETTINGS>): Promise<void> {
      harness.settings = { ...harness.settings, ...changes };
      await group.run(SETTINGS.heartbeatIntervalMs);
    },
    /** Stops the member's heartbeats without closing its connection. Returns the connection's id. */
    silence(memberId: string): number {
      const thread = threadOf(memberId);
      const { connectionId = expect.fail() } = thread;
      thread.connectionId = undefined;
      return connectionId;
    },
    async close(memberId: string, isClosedByClient = true, oldId?: number): Promise<void> {
      const connectionId = oldId ?? group.silence(memberId);
      harness.router.connectionClosed(GROUP_ID, { memberId, connectionId, isClosedByClient });
      await clock.settle();
    },
    async reconnect(memberId: string): Promise<void> {
      threadOf(memberId).connectionId = ++lastConnectionId;
      // The first heartbeat on a new connection must be repeated.
      await group.heartbeat(memberId);
      await group.heartbeat(memberId);
    },
    write: (record: GroupRecord) =>
      harness.settle(
        harness.router.decide(GROUP_ID, 'migration', (entry, context) => {
          const builder = new DecisionBuilder(entry ?? expect.fail(), context);
          builder.write(record);
          return builder.build({ kind: 'response', value: undefined });
        }),
      ),
    /** Returns the removals of each journal entry that has any. */
    removals: () =>
      entries
        .map(({ events = [] }) => events.filter((event) => event.type === 'memberRemoved'))
        .filter((events) => events.length > 0)
        .map((events) => events.map((e) => `${e.member.memberId} ${e.reason}`).sort()),
    events: () => entries.flatMap(({ events = [] }) => events),
    refusals: () =>
      entries.flatMap(({ because }) => because).filter((line) => line.includes('but stays')),
    activeTasks: (...ids: string[]) =>
      ids.flatMap((id) => taskKeys(threadOf(id).member.assigned.active, TASKS)),
    /** Runs until shortly before the session of a member that has just stopped can expire. */
    async expectNoRemoval(...refusals: string[]): Promise<void> {
      await group.run(22_000);
      expect(group.removals()).to.deep.equal([]);
      expect(group.refusals()).to.deep.equal(
        refusals.map((reason) => `Process a has disconnected but stays, because ${reason}`),
      );
    },
  };
  for (const memberId of memberIds) group.add(memberId);
  for (let round = 0; round < 60; round++) {
    await clock.advance(1_000);
    for (const memberId of memberIds) await group.heartbeat(memberId);
  }
  expect(harness.router.view(GROUP_ID)?.group.offTarget.size).to.equal(0);
  expect(group.activeTasks(...memberIds)).to.have.length(TASKS);
  await group.run(1_500);
  return group;
}
