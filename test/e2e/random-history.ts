import { expect } from 'chai';
import { loadShard } from '../../actors/shard/loader.ts';
import type { Group } from '../../machines/model/group.ts';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import type { TaskList } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';
import { patternsOf } from '../../machines/topology/resolve-topology.ts';
import { LevelLog } from '../../src/store/level/level-log.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { Harness, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { rotatingAssignor } from '../support/assignors/rotating-assignor.ts';
import { immediateClock } from '../support/immediate-clock.ts';
import { OwnershipChecker } from '../support/machines/ownership-checker.ts';
import {
  plainGroup,
  plainMap,
  referenceHolders,
  referenceState,
} from '../support/machines/plain-group.ts';
import { SimulatedMember } from '../support/machines/simulated-member.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { AppendsLog } from '../support/store/appends-log.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { foldAppends } from '../support/store/fold-appends.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import type { HistoryOptions, Step } from './random-steps.ts';

const GROUPS = ['g', 'h'] as const;
const PARTITIONS_MAX = 5;
const CONVERGENCE_ROUNDS = 24;
const ROUND_MS = 2000;
/** Errors after which a client retries and keeps its state. */
const RETRIABLE = ['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'];
const EXPECTED = ['NONE', 'UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'GROUP_ID_NOT_FOUND'];
/** The errors that injected log faults are expected to log. */
const WRITE_FAILURES = ['Failed to write records', 'Timed out writing records'];

/** Two subtopologies, of which the second is stateful. */
const TOPOLOGY = topology(
  subtopology('0', { sourceTopics: ['in'] }),
  subtopology('1', { sourceTopics: ['in2'], stateChangelogTopics: [topicInfo('changelog')] }),
);

/** The same topology with a source pattern, which also matches the larger topic `extra`. */
const PATTERN_TOPOLOGY = topology(
  subtopology('0', { sourceTopicRegex: ['in|ext.*'] }),
  subtopology('1', { sourceTopics: ['in2'], stateChangelogTopics: [topicInfo('changelog')] }),
);

/** A simulated member with at most one request in flight. */
type Participant = {
  readonly groupId: string;
  readonly client: SimulatedMember;
  pending: symbol | undefined;
};

/**
 * Runs seven members in two groups against the real actors of one shard, injects faults, and checks
 * these invariants:
 *
 * - No active task has two owners, in the view of either the coordinator or the clients.
 * - No client process has two replicas of a stateful task.
 * - At each commit, the group and its derived state equal a replay of the log.
 * - Clients get only errors that they can handle, and no internal error is logged.
 * - Epochs never decrease during a group's lifetime.
 * - Loading encoded records gives the same state as loading in-memory records.
 */
export class RandomHistory {
  readonly #options: HistoryOptions;
  readonly #participants: readonly Participant[];
  #log = new AppendsLog([]);
  #faulty = new FaultyLog(this.#log);
  #harness: Harness;
  /** The state of each group after the last load and after every commit since. */
  #snapshots = new Map<string, (Group | undefined)[]>();
  #partitions = 2;
  #offset = 0n;
  /** Tracks the tasks that each group's clients may be running. */
  readonly #checkers = new Map<string, OwnershipChecker>();
  /** Descriptions of responses that a client could not handle. */
  readonly #unexpected: string[] = [];

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.#participants = ['pA', 'pA', 'pB', 'pB', 'pC', 'pA', 'pB'].map((processId, index) => {
      const groupId = index < 5 ? 'g' : 'h';
      const hasPatterns = groupId === 'h' && options.profile === 'kip';
      const memberTopology = hasPatterns ? PATTERN_TOPOLOGY : TOPOLOGY;
      return {
        groupId,
        client: new SimulatedMember(`m${index}`, processId, memberTopology),
        pending: undefined,
      };
    });
    this.#harness = this.#newHarness(new ManualClock());
  }

  async start(): Promise<this> {
    await this.#load();
    return this;
  }

  async play(step: Step): Promise<void> {
    const harness = this.#harness;
    switch (step.kind) {
      case 'heartbeat':
        this.#send(step.memberIndex, step.lost, (client) => ({
          ...client.request(step.report),
          // A member that reports its tasks also reports its replicas as caught up.
          ...client.offsetReport(step.report === 'silent' ? undefined : 0),
        }));
        return;
      case 'join':
        this.#send(step.memberIndex, step.lost, (client) => client.join());
        return;
      case 'leave':
        this.#send(step.memberIndex, false, (client) => client.leave());
        return;
      case 'commit':
        this.#commit(step.memberIndex);
        return;
      case 'delete':
        void harness.router.delete([...GROUPS]);
        return;
      case 'failAppend':
        this.#faulty.failAppend(this.#faulty.appendCount + 1, step.error);
        return;
      case 'holdLog':
        this.#faulty.hold();
        return;
      case 'releaseLog':
        await this.#releaseLog();
        return;
      case 'holdRuns':
        harness.assignor.hold();
        return;
      case 'releaseRuns':
        harness.assignor.release();
        return;
      case 'failRun':
        harness.assignor.failNext(new Error('the thread ended'));
        return;
      case 'standbys':
        harness.settings = { ...harness.settings, numStandbyReplicas: step.count };
        return;
      case 'addPartition':
        this.#partitions = Math.min(PARTITIONS_MAX, this.#partitions + 1);
        this.#setTopics();
        return;
      case 'toggleExtraTopic':
        harness.topics.set('extra', harness.topics.view().topic('extra') ? 0 : PARTITIONS_MAX + 1);
        return;
      case 'holdSearches':
        harness.patterns.hold();
        return;
      case 'releaseSearches':
        this.#releaseSearches();
        return;
      case 'failSearches':
        harness.patterns.failure = 'the search is unavailable';
        return;
      case 'deleteSource':
        harness.topics.set('in', 0);
        return;
      case 'tick':
        await harness.clock.settle();
        this.#check();
        return;
      case 'advanceClock':
        await harness.clock.advance(step.ms);
        this.#check();
        return;
      case 'restart':
        await this.#restart();
    }
  }

  /** Stops injecting faults, then checks that every group becomes stable and fully assigned. */
  async converge(): Promise<void> {
    await this.#releaseLog();
    this.#harness.assignor.release();
    this.#releaseSearches();
    this.#harness.topics.set('extra', 0);
    this.#setTopics();
    await this.play({ kind: 'advanceClock', ms: 60_000 });
    // The kafka profile sends an assignment only once, so rejoin in case a response was lost.
    for (let index = 0; index < this.#participants.length; index++) {
      await this.play({ kind: 'join', memberIndex: index, lost: false });
    }
    for (let round = 0; round < CONVERGENCE_ROUNDS; round++) {
      await this.play({ kind: 'tick' });
      for (let index = 0; index < this.#participants.length; index++) {
        await this.play({ kind: 'heartbeat', memberIndex: index, report: 'told', lost: false });
      }
      await this.play({ kind: 'advanceClock', ms: ROUND_MS });
    }
    for (const groupId of GROUPS) {
      const group = this.#harness.router.view(groupId)?.group;
      expect(group?.state, groupId).to.equal('Stable');
      const participants = this.#participants.filter(
        (participant) => participant.groupId === groupId,
      );
      const unanswered = participants.filter(({ pending }) => pending !== undefined);
      expect([group?.members.size, unanswered.length]).to.deep.equal([participants.length, 0]);
      for (const { client } of participants) {
        expect(client.assigned.warmup, `warm-up tasks of ${client.memberId}`).to.deep.equal([]);
      }
      const owned = participants.flatMap(({ client }) => keysOf(client.assigned.active));
      const all = ['0', '1'].flatMap((id) =>
        Array.from({ length: this.#partitions }, (_, partition) => taskKey(id, partition)),
      );
      expect(owned.sort(), `tasks of ${groupId}`).to.deep.equal(all.sort());
    }
    await this.#compareStores();
    this.#compareWithReplay();
  }

  /** Releases pending appends. As in production, they complete before the shard's next tick. */
  async #releaseLog(): Promise<void> {
    this.#faulty.release();
    await new Promise((resolve) => setImmediate(resolve));
  }

  #releaseSearches(): void {
    this.#harness.patterns.failure = undefined;
    this.#harness.patterns.release();
  }

  #newHarness(clock: ManualClock): Harness {
    const { profile, delayMs, intervalMs, warmups, rotateTasks } = this.#options;
    const harness: Harness = new Harness({
      recordLog: this.#faulty,
      compute: rotateTasks ? rotatingAssignor() : assignDirectly,
      profile,
      clock,
      shardCount: 1,
      settings: {
        initialRebalanceDelayMs: delayMs,
        assignmentIntervalMs: intervalMs,
        numWarmupReplicas: warmups,
      },
      onCommit: (groupId) => {
        if (harness !== this.#harness) return;
        this.#snapshots.set(groupId, [
          ...(this.#snapshots.get(groupId) ?? []),
          harness.router.view(groupId)?.group,
        ]);
      },
    });
    return harness;
  }

  async #load(): Promise<void> {
    const harness = this.#harness;
    this.#setTopics();
    await harness.start();
    for (const groupId of GROUPS) {
      const snapshots = [harness.router.view(groupId)?.group];
      this.#snapshots.set(groupId, snapshots);
    }
  }

  /** Simulates a crash: drops in-flight requests and loads the log into a new coordinator. */
  async #restart(): Promise<void> {
    this.#compareWithReplay();
    await this.#log.close();
    const { clock, settings } = this.#harness;
    for (const participant of this.#participants) participant.pending = undefined;
    this.#log = new AppendsLog(this.#log.batches);
    this.#faulty = new FaultyLog(this.#log);
    this.#harness = this.#newHarness(new ManualClock(clock.nowMs()));
    this.#harness.settings = settings;
    await this.#load();
    this.#check();
  }

  #setTopics(): void {
    for (const name of ['in', 'in2', 'changelog']) this.#harness.topics.set(name, this.#partitions);
  }

  #send(
    memberIndex: number,
    lost: boolean,
    request: (client: SimulatedMember) => HeartbeatRequest,
  ): void {
    const participant = this.#participants[memberIndex];
    if (participant === undefined || participant.pending !== undefined) return;
    const { client, groupId } = participant;
    const token = Symbol(client.memberId);
    participant.pending = token;
    const heartbeat = request(client);
    const patterns = heartbeat.topology === null ? [] : patternsOf(heartbeat.topology);
    const patternSearch = patterns.length === 0 ? undefined : this.#harness.patterns.find(patterns);
    const sent = { ...heartbeat, groupId, patternSearch };
    // The client has stopped any task that it no longer reports, even if the request fails.
    this.#checkerFor(groupId).recordRequest(sent);
    void this.#harness.router.heartbeat(sent, someClient).then((response) => {
      // Ignore a response from a coordinator that has since crashed.
      if (participant.pending !== token) return;
      participant.pending = undefined;
      this.#checkerFor(groupId).recordResponse(response);
      this.#receive(client, response, lost);
    });
  }

  #checkerFor(groupId: string): OwnershipChecker {
    const checker = this.#checkers.get(groupId) ?? new OwnershipChecker();
    this.#checkers.set(groupId, checker);
    return checker;
  }

  #receive(client: SimulatedMember, response: HeartbeatResponse, lost: boolean): void {
    const { error } = response;
    if (RETRIABLE.includes(error)) return;
    if (!EXPECTED.includes(error)) {
      this.#unexpected.push(`${client.memberId}: ${error}: ${response.errorMessage}`);
    }
    const lists = [response.activeTasks, response.standbyTasks, response.warmupTasks];
    if (new Set(lists.map((list) => list === null)).size > 1) {
      this.#unexpected.push(`${client.memberId}: only some of the task lists are null`);
    }
    if (!lost) client.receive(response);
  }

  /** Commits an offset for one of the member's running tasks. */
  #commit(memberIndex: number): void {
    const participant = this.#participants[memberIndex];
    const [task] = participant?.client.running.active ?? [];
    if (participant === undefined || task === undefined) return;
    void this.#harness.router.commit({
      groupId: participant.groupId,
      memberId: participant.client.memberId,
      memberEpoch: participant.client.epoch,
      instanceId: null,
      transactional: false,
      apiVersion: 9,
      topics: [
        {
          name: task.subtopologyId === '0' ? 'in' : 'in2',
          topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
          partitions: [
            {
              partition: task.partitions[0] ?? 0,
              offset: ++this.#offset,
              leaderEpoch: -1,
              metadata: '',
            },
          ],
        },
      ],
    });
  }

  #check(): void {
    expect(this.#unexpected).to.deep.equal([]);
    const internalErrors = this.#harness.log.lines.filter(
      ({ level, text }) => level === 'error' && !WRITE_FAILURES.includes(text),
    );
    expect(internalErrors).to.deep.equal([]);
    for (const groupId of GROUPS) {
      const group = this.#harness.router.view(groupId)?.group;
      expect(this.#checkerFor(groupId).violations(group), groupId).to.deep.equal([]);
      if (group === undefined) continue;
      expect(group.state).to.equal(referenceState(group));
      for (const [task, members] of referenceHolders(group).active) {
        expect(members, `owners of ${task} in ${groupId}`).to.have.length(1);
      }
    }
  }

  /** Checks that replaying each append reproduces the live state at the corresponding commit. */
  #compareWithReplay(): void {
    for (const [groupId, groups] of foldAppends(GROUPS, this.#log)) {
      // The coordinator may have crashed before it saw its last appends complete.
      const snapshots = this.#snapshots.get(groupId) ?? [];
      expect(groups.length, `commits of ${groupId}`).to.be.at.least(snapshots.length);
      snapshots.forEach((group, index) => {
        expect(plainGroup(group), `${groupId}, commit ${index}`).to.deep.equal(
          plainGroup(groups[index]),
        );
      });
    }
  }

  /** Checks that the LevelDB encoding loads to the same state as the in-memory log. */
  async #compareStores(): Promise<void> {
    const levelLog = new LevelLog(new MemoryKeyValues(), immediateClock);
    for (const append of this.#log.batches) await levelLog.append([append]);
    const [fromBytes, fromValues] = await Promise.all(
      [levelLog, new MemoryLog(this.#log.batches)].map(async (recordLog) => {
        let incarnations = 0;
        const { log } = this.#harness;
        const { entries } = await loadShard(0, {
          recordLog,
          log,
          nextIncarnation: () => ++incarnations,
        });
        return [...entries.values()]
          .sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
          .map(({ group, offsets }) => [plainGroup(group), plainMap(offsets)]);
      }),
    );
    expect(fromBytes).to.deep.equal(fromValues);
  }
}

function keysOf(tasks: TaskList): string[] {
  const keys: string[] = [];
  forEachTask(tasks, (subtopologyId, partition) => keys.push(taskKey(subtopologyId, partition)));
  return keys;
}
