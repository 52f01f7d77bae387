import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Application } from './application.ts';
import {
  DIRECT_FAULTS,
  DURABLE_STEPS,
  type Faults,
  INSTANCE_FAULTS,
  LONG_FAULT_MS,
  MEMBER_FAULTS,
  METADATA_FAULTS,
  PEER_FAULTS,
  TOPIC_FAULTS,
} from './faults.ts';
import type { Violation } from './invariants.ts';
import { GROUP_IDS, REQUEST_TIMEOUT_MS, SHARD_COUNT } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedTopics } from './simulated-topics.ts';
import { StreamsMember } from './streams-member.ts';
import { type Mutation, World } from './world.ts';

/** What a run concentrates on. Every run relays requests, and half of the groups use transactions. */
export type Scenario = (typeof SCENARIOS)[number];
export type Plan = {
  readonly scenario: Scenario;
  /** Replaces the random choice of the scenario that `direct` extends. */
  readonly base?: (typeof GATEWAY_SCENARIOS)[number];
  readonly mutate?: Mutation;
  /** Replaces the random choice of each round's fault. Several faults strike together. */
  readonly fault?: string | readonly string[];
  /** The run looks only for this violation. */
  readonly violation?: Violation;
};
export type RunResult = Awaited<ReturnType<RandomRun['run']>>;

/** One of the faults strikes at one of the steps, after `skipped` of them have passed. */
type Target = {
  readonly faults: readonly string[];
  readonly steps: readonly string[];
  skipped: number;
  /** Whether the target remains after its round, because its steps may be rare. */
  readonly persists?: boolean;
};

const GATEWAY_SCENARIOS = ['instances', 'relay', 'members', 'migration'] as const;
/** `direct` is any of those, with members in direct mode and their faults. `topics` loses topics. */
export const SCENARIOS = [...GATEWAY_SCENARIOS, 'direct', 'topics'] as const;
const INSTANCE_COUNT = 3;
/** A stall can outlast this session of a member without ending that of the instance. */
const SHORT_SESSION_MS = 1_300;
/** Like the defaults, these outlast the 5 s for which a heartbeat can wait for topic metadata. */
const LONG_TIMEOUTS = { sessionTimeoutMs: 6_000, disconnectTimeoutMs: 5_500 };
const ROUNDS = 4;
const ROUND_MS_MAX = 7_000;
/** Covers a placeholder's JoinGroup that was lost, the back-off after it and an aborted migration. */
const RECOVERY_MS_MAX = 120_000;
const COMMIT_STEPS = ['OffsetCommit', 'TxnOffsetCommit'];
/** The only errors that an instance is expected to log. */
const STORE_OUTAGE = /^(Failed to load shard|Timed out writing records)/;
const GATEWAY_FAULTS: Faults = { ...INSTANCE_FAULTS, ...PEER_FAULTS, ...MEMBER_FAULTS };
const ALL_FAULTS: Faults = {
  ...GATEWAY_FAULTS,
  ...DIRECT_FAULTS,
  ...TOPIC_FAULTS,
  ...METADATA_FAULTS,
};

/** Runs rounds of faults and membership changes, and then waits for the groups to recover. */
export async function randomRun(plan: Plan, seed: number): Promise<RunResult> {
  const world = new World(seed, plan.mutate);
  // The ids that the gateway generates for classic members affect the order of assignment.
  const { randomUUID } = crypto;
  Object.assign(crypto, { randomUUID: () => world.nextUuid() });
  syncBuiltinESMExports();
  try {
    return await new RandomRun(world, plan).run();
  } finally {
    Object.assign(crypto, { randomUUID });
    syncBuiltinESMExports();
  }
}

/** Lists the violations, the faults, and the requests, responses and journal before the first violation. */
export function describeFailure({ violations, faults, history }: RunResult): string {
  const summary = [...violations].map(([violation, detail]) => `${violation}: ${detail}`);
  return [...history, '', ...faults, '', ...summary].join('\n');
}

class RandomRun {
  readonly #world: World;
  readonly #scenario: Exclude<Scenario, 'direct'>;
  readonly #fault: Plan['fault'];
  readonly #violation: Violation | undefined;
  readonly #faults: string[] = [];
  #targets: Target[] = [];

  constructor(world: World, { scenario: named, base, fault, violation }: Plan) {
    const scenario =
      named === 'direct' ? (base ?? world.pick(GATEWAY_SCENARIOS) ?? 'members') : named;
    if (named === 'direct') world.directPerThousand = world.random.below(2) === 0 ? 1_000 : 600;
    if (named === 'topics') {
      world.topics = new SimulatedTopics(world);
      world.directPerThousand = world.random.below(3) === 0 ? 1_000 : 0;
    }
    this.#violation = violation;
    this.#fault = fault;
    this.#world = world;
    this.#scenario = scenario;
    // In a migration, one group starts with each protocol.
    for (const [index, groupId] of GROUP_IDS.entries()) {
      const protocol = scenario === 'migration' && index > 0 ? 'classic' : 'streams';
      world.applications.push(new Application(world, groupId, protocol));
    }
  }

  async run() {
    const world = this.#world;
    const { time, random, invariants } = world;
    const isMigration = this.#scenario === 'migration';
    world.lossPerThousand = random.below(2) * 5;
    world.transactionFaultsPerThousand = 50;
    world.balancedPerThousand = this.#scenario === 'instances' ? 300 : 1_000;
    world.clientTimeoutMs = REQUEST_TIMEOUT_MS * (random.below(2) === 0 ? 1 : 10);
    world.busyPerThousand = 30;
    world.isStateful = world.topics !== undefined || (!isMigration && random.below(3) > 0);
    const isShort = this.#scenario === 'members' && random.below(2) === 0;
    world.settings = {
      ...world.settings,
      ...(isShort && { sessionTimeoutMs: SHORT_SESSION_MS }),
      ...(world.topics && LONG_TIMEOUTS),
      assignmentIntervalMs: random.below(2) * 1_000,
    };
    world.onStep = (step, instance) => this.#strike(step, instance);
    this.#replaceInstances();
    for (const application of world.applications) {
      for (let count = isMigration || this.#scenario === 'members' ? 2 : 1; count > 0; count--)
        application.addThread();
    }
    await time.advance(isMigration || world.topics ? 3_000 : random.below(3_000));
    for (let round = 0; round < ROUNDS && !this.#hasFailed; round++) {
      this.#replaceInstances();
      for (const application of world.applications) this.#change(application);
      if (random.below(4) === 0) world.kafka.compact();
      this.#targets = [...this.#targets.filter(({ persists }) => persists), this.#chooseTarget()];
      if (this.#scenario === 'members') this.#targets.push(this.#chooseTarget());
      if (this.#scenario === 'topics') this.#targets.push(...this.#chooseTopicTargets());
      else if (world.directPerThousand > 0 && random.below(3) > 0)
        this.#targets.push({
          faults: Object.keys(DIRECT_FAULTS),
          steps: ['Heartbeat'],
          skipped: random.below(16),
        });
      await time.advance(random.below(ROUND_MS_MAX));
    }
    await time.advance(LONG_FAULT_MS / 2);
    this.#targets = [];
    world.lossPerThousand = 0;
    world.transactionFaultsPerThousand = 0;
    world.busyPerThousand = 0;
    // A loss often has its consequences only while the groups recover.
    const mayFailLater =
      (this.#violation ?? 'no recovery') === 'no recovery' || world.topics !== undefined;
    if (!this.#hasFailed && mayFailLater) await this.#recover();
    this.#inspectInstances();
    return {
      violations: invariants.violations,
      history: invariants.history,
      excuses: invariants.excuses,
      faults: this.#faults,
      steps: world.steps,
      offsets: [...world.kafka.coordinator.groups.values()].flatMap(({ offsets }) => [
        ...offsets.values(),
      ]),
      endMs: time.nowMs,
    };
  }

  get #hasFailed(): boolean {
    const { violations } = this.#world.invariants;
    return this.#violation === undefined ? violations.size > 0 : violations.has(this.#violation);
  }

  #change(application: Application): void {
    const { random } = this.#world;
    if (this.#scenario !== 'migration' || random.below(8) === 0) application.scale();
    // A migration is sometimes undone half way. A hand-back needs some rounds without a restart.
    else if (random.below(8) === 0 || application.hasMigrated || this.#world.time.nowMs <= 3_000) {
      application.protocol = application.protocol === 'streams' ? 'classic' : 'streams';
      application.restartOutdatedThread();
    } else application.restartOutdatedThread();
  }

  #strike(step: string, instance: SimulatedInstance): void {
    const world = this.#world;
    const target = this.#targets.find(({ steps }) => steps.includes(step));
    if (target === undefined || target.skipped-- > 0) return;
    this.#targets = this.#targets.filter((other) => other !== target);
    const names = [this.#fault ?? world.pick(target.faults) ?? ''].flat();
    const durationMs = Math.min(world.random.below(3 * LONG_FAULT_MS), LONG_FAULT_MS);
    for (const name of names) {
      const fault = `${name} after ${step}: ${instance.id} for ${durationMs} ms`;
      this.#faults.push(`${world.time.nowMs} ${fault}`);
      world.trace.add(undefined, fault);
      world.steps.add(`${name} after ${step}`).add(name);
      ALL_FAULTS[name]?.(world, instance, durationMs);
    }
  }

  #chooseTarget(): Target {
    const world = this.#world;
    const { random } = world;
    const instanceFaults = Object.keys(INSTANCE_FAULTS);
    const peerFaults = Object.keys(PEER_FAULTS);
    if (random.below(this.#scenario === 'instances' ? 2 : 5) === 0) {
      const faults = random.below(3) > 0 ? ['crash'] : Object.keys(GATEWAY_FAULTS);
      return { faults, steps: [world.pick(DURABLE_STEPS) ?? ''], skipped: 0, persists: true };
    }
    switch (this.#scenario) {
      // A commit selects an instance that is serving a running application.
      case 'instances':
        return { faults: instanceFaults, steps: COMMIT_STEPS, skipped: 0 };
      case 'relay':
        return {
          faults: peerFaults,
          steps: COMMIT_STEPS.map((api) => `relayed ${api}`),
          skipped: 0,
        };
      case 'members': {
        const faults = random.below(4) === 0 ? peerFaults : Object.keys(MEMBER_FAULTS);
        return { faults, steps: ['assignment'], skipped: random.below(4) };
      }
      // Offsets are fetched when a group stops, and when a member receives a task.
      case 'topics': {
        const faults = random.below(2) === 0 ? ['crash', 'stop'] : Object.keys(GATEWAY_FAULTS);
        return { faults, steps: ['assignment', 'OffsetFetch'], skipped: random.below(8) };
      }
      case 'migration': {
        const faults = random.below(3) === 0 ? peerFaults : instanceFaults;
        return { faults, steps: ['TakingOver', 'HandingBack'], skipped: random.below(24) };
      }
    }
  }

  #chooseTopicTargets(): readonly Target[] {
    const { random } = this.#world;
    const kinds = [...(random.below(2) === 0 ? [METADATA_FAULTS] : []), TOPIC_FAULTS];
    return kinds.map((faults) => ({
      faults: Object.keys(faults),
      steps: ['Heartbeat'],
      skipped: random.below(16),
    }));
  }

  async #recover(): Promise<void> {
    const world = this.#world;
    const { time } = world;
    const startMs = time.nowMs;
    let obstacle: string | undefined;
    do {
      this.#replaceInstances();
      for (const application of world.applications) {
        if (application.threads.length === 0) application.addThread();
        else application.restartOutdatedThread();
      }
      await time.advance(1_000);
      obstacle = this.#findObstacle(startMs);
    } while (obstacle !== undefined && !this.#hasFailed && time.nowMs < startMs + RECOVERY_MS_MAX);
    if (obstacle !== undefined && !this.#hasFailed)
      world.invariants.report('no recovery', obstacle);
  }

  #findObstacle(startMs: number): string | undefined {
    const { instances } = this.#world;
    if (
      instances.some((instance) => instance.servedShards().length !== SHARD_COUNT / INSTANCE_COUNT)
    )
      return 'unbalanced shards';
    if (instances.some(({ relay }) => relay.peers.counts().connected !== INSTANCE_COUNT - 1))
      return 'disconnected peers';
    if (this.#world.peerNetwork.hasDeadConnection) return 'a dead peer connection is in use';
    const operators = this.#world.topics?.operators ?? [];
    if (operators.some(({ isBusy }) => isBusy)) return 'an unfinished procedure';
    if (operators.some(({ checker }) => checker.awaitsStop)) return 'an unnoticed loss';
    if (!this.#world.applications.every(({ hasMigrated }) => hasMigrated))
      return 'unfinished migration';
    if (this.#world.threads.some((one) => one instanceof StreamsMember && !one.isAcknowledged))
      return 'an unacknowledged assignment';
    return this.#world.hasCommittedSince(startMs) ? undefined : 'no commits';
  }

  #replaceInstances(): void {
    const world = this.#world;
    while (world.instances.length < INSTANCE_COUNT) {
      const instance = world.addInstance();
      // A step is reached when Kafka has executed a request, before the instance has the response.
      instance.link.interceptors.add(({ api, direction }) => {
        if (direction === 'request') return 0;
        world.reached(api, instance);
        for (const phase of GROUP_IDS.flatMap((groupId) => instance.frozenPhase(groupId) ?? []))
          world.reached(phase, instance);
        return 0;
      });
    }
  }

  #inspectInstances(): void {
    const world = this.#world;
    for (const { id, log, relay } of world.allInstances) {
      for (const [outcome, count] of Object.entries(relay.counts))
        if (count > 0) world.reached(`request ${outcome}`);
      for (const { level, text, fields } of log.lines) {
        if (text.includes('gets no shards')) world.reached('instance excluded');
        if (level === 'error' && !STORE_OUTAGE.test(text))
          world.invariants.report('fatal error', `${id}: ${text} (${Object.values(fields)})`);
      }
    }
  }
}
