import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../machines/model/assignment.ts';
import { emptyGroupEntry } from '../../machines/model/empty.ts';
import { type Profile, resolveBehaviour } from '../../machines/model/profile.ts';
import { countTasks, sameTasks, taskKey } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../machines/model/tasks.ts';
import { apply } from '../../machines/state/apply.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { keepingAssignor, listOf } from '../support/assignors/keeping-assignor.ts';
import { fc } from '../support/fast-check.ts';
import {
  GROUP_ID,
  InMemoryCoordinator,
  type Outcome,
} from '../support/machines/in-memory-coordinator.ts';
import { plainGroup, referenceHolders, referenceState } from '../support/machines/plain-group.ts';
import { SimulatedMember, type TaskReport } from '../support/machines/simulated-member.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { times } from '../support/times.ts';

/** One stateless and one stateful subtopology. */
const TOPOLOGY = topology(
  subtopology('0', { sourceTopics: ['in'] }),
  subtopology('1', { sourceTopics: ['in2'], stateChangelogTopics: [topicInfo('log')] }),
);

type Action =
  | {
      readonly kind: 'heartbeat';
      readonly clientIndex: number;
      readonly report: TaskReport;
      readonly lost: boolean;
      /** The lag to report for the member's replicas, or undefined to report none. */
      readonly lag: number | undefined;
    }
  | { readonly kind: 'join'; readonly clientIndex: number; readonly lost: boolean }
  | { readonly kind: 'leave' | 'restartClient'; readonly clientIndex: number }
  | { readonly kind: 'clock'; readonly ms: number }
  | { readonly kind: 'grow' | 'deleteSource' | 'release' | 'fail' | 'expireDeferrals' | 'failOver' }
  | { readonly kind: 'hold'; readonly on: boolean }
  | { readonly kind: 'standbys' | 'warmups'; readonly count: number };

const clientIndex = fc.nat({ max: 4 });
const action: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      kind: fc.constant('heartbeat' as const),
      clientIndex,
      report: fc.constantFrom<TaskReport>('silent', 'told', 'all'),
      lost: fc.boolean(),
      lag: fc.constantFrom(undefined, undefined, 0, 10_000, 10_001),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('join' as const), clientIndex, lost: fc.boolean() }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constantFrom('leave' as const, 'restartClient' as const),
      clientIndex,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('clock' as const), ms: fc.nat({ max: 30_000 }) }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constantFrom(
        'grow' as const,
        'deleteSource' as const,
        'release' as const,
        'fail' as const,
        'expireDeferrals' as const,
        'failOver' as const,
      ),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('hold' as const), on: fc.boolean() }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('standbys' as const), count: fc.nat({ max: 1 }) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('warmups' as const), count: fc.nat({ max: 2 }) }),
  },
);

const start = fc.record({
  actions: fc.array(action, { minLength: 5, maxLength: 60 }),
  seed: fc.nat(),
  delayMs: fc.constantFrom(0, 0, 3000),
  intervalMs: fc.constantFrom(0, 0, 1000),
  waitMs: fc.constantFrom(0, 100),
  handoverMs: fc.constantFrom(0, 300),
  warmups: fc.constantFrom(0, 1, 2),
});

/** A random but valid assignor: one active owner per task and one replica per process. */
function randomAssignor(seed: number): (problem: AssignmentProblem) => AssignmentResult {
  let state = seed;
  const below = (limit: number): number => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % limit;
  };
  return ({ members, subtopologies, numStandbyReplicas }) => {
    const active = members.map(() => [] as { subtopologyId: string; partition: number }[]);
    const standby = members.map(() => [] as { subtopologyId: string; partition: number }[]);
    for (const { subtopologyId, taskCount, stateful } of subtopologies) {
      for (let partition = 0; partition < taskCount; partition++) {
        const owner = below(members.length);
        active[owner]?.push({ subtopologyId, partition });
        const other = below(members.length);
        const elsewhere = members[other]?.processId !== members[owner]?.processId;
        if (stateful && numStandbyReplicas > 0 && elsewhere) {
          standby[other]?.push({ subtopologyId, partition });
        }
      }
    }
    return {
      members: members.map((_, index) => ({
        active: listOf(active[index] ?? []),
        standby: listOf(standby[index] ?? []),
      })),
      unassigned: [],
    };
  };
}

const EXPECTED_ERRORS = new Set([
  'NONE',
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
]);

/** One group and five clients in three processes. */
class History {
  readonly coordinator: InMemoryCoordinator;
  readonly clients = ['pA', 'pA', 'pB', 'pB', 'pC'].map(
    (processId, index) => new SimulatedMember(`m${index}`, processId, TOPOLOGY),
  );
  readonly profile: Profile;
  #partitions = 2;
  #warmupsMax: number;

  constructor(profile: Profile, { seed, ...options }: Omit<Start, 'actions'>) {
    this.profile = profile;
    this.coordinator = new InMemoryCoordinator(randomAssignor(seed));
    this.#warmupsMax = options.warmups;
    const { coordinator } = this;
    coordinator.behaviour = resolveBehaviour(profile);
    coordinator.settings = {
      ...coordinator.settings,
      initialRebalanceDelayMs: options.delayMs,
      assignmentIntervalMs: options.intervalMs,
      numWarmupReplicas: options.warmups,
    };
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      assignorResponseWaitMs: options.waitMs,
      handoverHeartbeatIntervalMs: options.handoverMs,
    };
    this.#setTopics();
  }

  #setTopics(): void {
    for (const name of ['in', 'in2', 'log']) this.coordinator.setTopic(name, this.#partitions);
  }

  play(step: Action): void {
    const { coordinator } = this;
    switch (step.kind) {
      case 'heartbeat':
        this.#send(step.clientIndex, step.lost, (client) => ({
          ...client.request(step.report),
          ...client.offsetReport(step.lag),
        }));
        break;
      case 'join':
        this.#send(step.clientIndex, step.lost, (client) => client.join());
        break;
      case 'leave':
        this.#send(step.clientIndex, true, (client) => client.leave());
        break;
      case 'restartClient':
        // The process restarted, so it joins with no state.
        this.#send(step.clientIndex, false, (client) => client.join());
        break;
      case 'clock':
        this.#deliver(coordinator.advance(step.ms));
        break;
      case 'grow':
        this.#partitions = Math.min(6, this.#partitions + 1);
        this.#setTopics();
        break;
      case 'deleteSource':
        coordinator.setTopic('in', 0);
        break;
      case 'release':
        this.#deliver(coordinator.release());
        break;
      case 'fail':
        this.#deliver(coordinator.fail('it broke'));
        break;
      case 'expireDeferrals':
        this.#deliver(coordinator.expireDeferrals());
        break;
      case 'failOver':
        this.#deliver(coordinator.failOver());
        break;
      case 'hold':
        coordinator.holdRuns = step.on;
        break;
      case 'standbys':
        coordinator.settings = { ...coordinator.settings, numStandbyReplicas: step.count };
        break;
      case 'warmups':
        this.#warmupsMax = Math.max(this.#warmupsMax, step.count);
        coordinator.settings = { ...coordinator.settings, numWarmupReplicas: step.count };
        break;
    }
  }

  #send(
    index: number,
    lost: boolean,
    request: (client: SimulatedMember) => ReturnType<SimulatedMember['join']>,
  ): void {
    const client = this.clients[index];
    if (client === undefined) return;
    const sent = request(client);
    const outcome = this.coordinator.heartbeat(sent, {
      clientId: client.memberId,
      clientHost: '/127.0.0.1',
      apiVersion: 1,
    });
    const { response: answer } = outcome;
    if (answer === undefined) return;
    expect(EXPECTED_ERRORS, answer.errorMessage ?? '').to.include(answer.error);
    if (!lost) client.receive(answer);
  }

  #deliver({ response: answer }: Outcome): void {
    this.clients.find(({ memberId }) => memberId === answer?.memberId)?.receive(answer as never);
  }

  check(): void {
    const { entry: slot, log } = this.coordinator;
    const { group, transient } = slot;
    const replayed = log.reduce(apply, emptyGroupEntry(GROUP_ID)).group;
    expect(plainGroup(replayed), 'state after replaying the log').to.deep.equal(plainGroup(group));
    const loaded = compacted(log).reduce(apply, emptyGroupEntry(GROUP_ID)).group;
    expect(plainGroup(loaded), 'state after replaying the compacted log').to.deep.equal(
      plainGroup(group),
    );
    if (group === undefined) return;
    expect(group.state).to.equal(referenceState(group));
    expect(group.assignmentEpoch).to.be.at.most(group.groupEpoch);
    for (const { memberEpoch, memberId } of group.members.values()) {
      expect(memberEpoch, memberId).to.be.at.most(group.assignmentEpoch);
    }
    this.#checkOwners();
    const warmups = [...group.members.values()].reduce(
      (sum, { assigned, pendingRevocation }) =>
        sum + countTasks(assigned.warmup) + countTasks(pendingRevocation.warmup),
      0,
    );
    expect(warmups, 'warm-ups stay within the highest limit ever set').to.be.at.most(
      this.#warmupsMax,
    );
    const shortIntervalCount = [...transient.members.values()].filter(
      (member) => member.onShortInterval,
    ).length;
    expect(transient.shortIntervalMembers).to.equal(shortIntervalCount);
    for (const memberId of transient.members.keys()) {
      expect(group.members.has(memberId), `transient state of ${memberId} leaked`).to.equal(true);
    }
  }

  #checkOwners(): void {
    const { group } = this.coordinator.entry;
    if (group === undefined) return;
    const { active, replicas: copies } = referenceHolders(group);
    for (const [task, members] of active) {
      expect(members, `active ${task} has one owner`).to.have.length(1);
      const holder = group.holders.active.get(task);
      expect(holder).to.equal(group.members.get(members[0] ?? '')?.processId);
    }
    expect(group.holders.active.size).to.equal(active.size);
    for (const [task, byProcess] of copies) {
      if (task.startsWith('0')) continue;
      for (const [processId, members] of byProcess) {
        expect(members, `${processId} has one replica of ${task}`).to.have.length(1);
      }
    }
    // Also check the tasks that the clients are actually running.
    const running = new Map<string, string>();
    for (const client of this.clients) {
      if (!group.members.has(client.memberId)) continue;
      if (client.epoch === 0) continue;
      for (const { subtopologyId, partitions } of client.running.active) {
        for (const partition of partitions) {
          const task = taskKey(subtopologyId, partition);
          expect(running.get(task), `${task} also runs on ${client.memberId}`).to.equal(undefined);
          running.set(task, client.memberId);
        }
      }
    }
  }

  /** Runs fault-free heartbeats and checks that the group converges. */
  converge(): void {
    const { coordinator } = this;
    coordinator.holdRuns = false;
    coordinator.assignor = keepingAssignor;
    this.#setTopics();
    while (coordinator.heldRuns.length > 0) this.#deliver(coordinator.release());
    this.#deliver(coordinator.expireDeferrals());
    // Kafka sends an assignment only once, so a member that missed it has to rejoin.
    if (this.profile === 'kafka') {
      for (let index = 0; index < 5; index++)
        this.play({ kind: 'join', clientIndex: index, lost: false });
    }
    for (let round = 0; round < 40; round++) {
      for (let index = 0; index < 5; index++) {
        this.play({ kind: 'heartbeat', clientIndex: index, report: 'told', lost: false, lag: 0 });
      }
      this.check();
      this.play({ kind: 'clock', ms: 2000 });
    }
    const { group } = coordinator.entry;
    expect(group?.state).to.equal('Stable');
    expect(group?.members.size).to.equal(5);
    for (const client of this.clients) {
      const target = group?.targets.get(client.memberId) ?? NO_TASKS_BY_ROLE;
      expect(client.epoch).to.equal(group?.assignmentEpoch);
      expect(sameTasks(client.assigned.active, target.active), client.memberId).to.equal(true);
      expect(sameTasks(client.assigned.standby, target.standby), client.memberId).to.equal(true);
      expect(client.assigned.warmup, client.memberId).to.deep.equal([]);
    }
    const records = coordinator.log.length;
    for (let index = 0; index < 5; index++) {
      this.play({
        kind: 'heartbeat',
        clientIndex: index,
        report: 'silent',
        lost: false,
        lag: undefined,
      });
    }
    expect(coordinator.log.length, 'idle heartbeats write nothing').to.equal(records);
  }
}

type Start = typeof start extends fc.Arbitrary<infer T> ? T : never;

/** Simulates a compacted store: the last value of each key, in key order. */
function compacted(log: readonly GroupRecord[]): readonly GroupRecord[] {
  const last = new Map<string, GroupRecord>();
  for (const record of log) {
    const part = 'memberId' in record ? record.memberId : '';
    last.set(`${record.type} ${part}`, record);
  }
  return [...last]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, record]) => record)
    .filter(({ value }) => value !== null);
}

for (const profile of ['kip', 'kafka'] as const) {
  describe(`random histories, profile ${profile}`, () => {
    it('preserve the ownership, epoch and replay invariants, and converge once faults stop', async () => {
      await fc.assert(
        fc.property(start, ({ actions, ...options }) => {
          const history = new History(profile, options);
          for (const step of actions) {
            history.play(step);
            history.check();
          }
          history.converge();
        }),
        { numRuns: times(20) },
      );
    }).timeout(60_000);
  });
}
