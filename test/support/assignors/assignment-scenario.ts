import type {
  AssignmentMember,
  AssignmentProblem,
  AssignmentResult,
} from '../../../machines/model/assignment.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { KeyValue } from '../../../machines/model/topology.ts';
import { applyResult, assignmentMember, assignmentProblem, tasks } from './assignment.ts';

/** A seeded pseudorandom number generator (Mulberry32). */
export class SeededRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed | 0;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296;
  }

  /** Returns an integer in [low, high]. */
  between(low: number, high: number): number {
    return low + Math.floor(this.next() * (high - low + 1));
  }

  isTrue(probability: number): boolean {
    return this.next() < probability;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.between(0, values.length - 1)] as T;
  }

  shuffled<T>(values: readonly T[]): T[] {
    const list = [...values];
    for (let i = list.length - 1; i > 0; i--) {
      const j = this.between(0, i);
      [list[i], list[j]] = [list[j] as T, list[i] as T];
    }
    return list;
  }
}

/** A small group starts with up to 48 tasks, and a large one with up to 2,560. */
export type ScenarioShape = 'small' | 'large';

const NOT_STARTED = 2n ** 63n - 1n;

/**
 * A group that undergoes seeded random changes. `problem` is the next assignor input, `apply`
 * installs a result, and `change` makes one random change and records it in `history`.
 */
export class AssignmentScenario {
  readonly random: SeededRandom;
  readonly history: string[] = [];
  problem: AssignmentProblem;
  #nextId = 0;
  readonly #tagKeys: readonly string[];
  readonly #valuesPerTag: number;
  readonly #shape: ScenarioShape;

  constructor(seed: number, shape: ScenarioShape) {
    const random = new SeededRandom(seed);
    this.random = random;
    this.#shape = shape;
    const isSmall = shape === 'small';
    this.#tagKeys = isSmall
      ? ['region', 'zone', 'rack'].slice(0, random.between(0, 3))
      : ['region', 'zone']
          .slice(0, random.between(1, 2))
          .concat(random.isTrue(0.2) ? ['host'] : []);
    this.#valuesPerTag = isSmall ? random.between(2, 4) : random.pick([3, 3, 3, 2, 4]);
    const subtopologies = Array.from(
      { length: isSmall ? random.between(1, 6) : random.between(4, 20) },
      (_, s) => this.#newSubtopology(s),
    );
    const taskCount = subtopologies.reduce((sum, subtopology) => sum + subtopology.taskCount, 0);
    const perMember = random.pick([2, 2, 3, 3, 3, 4, 4, 4, 6, 8]);
    const processCount = isSmall
      ? random.between(1, 8)
      : Math.max(2, Math.floor(taskCount / perMember / 9));
    this.problem = assignmentProblem({
      subtopologies,
      numStandbyReplicas: isSmall ? random.between(0, 2) : random.pick([0, 1, 1, 1, 2]),
      rackAwareAssignmentTags: this.#tagKeys,
    });
    for (let p = 0; p < processCount; p++) this.#addProcess();
    this.history.push(`${shape} seed ${seed}`);
  }

  apply(result: AssignmentResult): void {
    this.problem = applyResult(this.problem, result);
  }

  change(): void {
    const random = this.random;
    const kind = random.pick([
      'join',
      'leave',
      'restart',
      'memberLeaves',
      'addSubtopology',
      'retag',
      'replicas',
      'grow',
      'stale',
      'fresh',
      'offsets',
      'warmups',
      'zombie',
    ] as const);
    this.history.push(kind);
    const { members, subtopologies } = this.problem;
    const processIds = [...new Set(members.map((m) => m.processId))];
    if (kind === 'join') this.#addProcess();
    if (kind === 'leave' && processIds.length > 1) {
      const leaver = random.pick(processIds);
      this.#setMembers(members.filter((m) => m.processId !== leaver));
    }
    if (kind === 'restart') this.#restart(random.pick(processIds));
    if (kind === 'memberLeaves' && members.length > 1) {
      const leaver = random.pick(members);
      this.#setMembers(members.filter((m) => m !== leaver));
    }
    if (kind === 'addSubtopology') {
      const added = this.#newSubtopology(subtopologies.length);
      this.problem = {
        ...this.problem,
        subtopologies: [...subtopologies, added].sort((a, b) =>
          a.subtopologyId < b.subtopologyId ? -1 : 1,
        ),
      };
    }
    if (kind === 'retag') {
      const processId = random.pick(processIds);
      const clientTags = this.#tags(processId);
      this.#edit((m) => (m.processId === processId ? { ...m, clientTags } : m));
    }
    if (kind === 'replicas') {
      this.problem = { ...this.problem, numStandbyReplicas: random.between(0, 3) };
    }
    if (kind === 'grow') {
      const grown = random.pick(subtopologies);
      this.problem = {
        ...this.problem,
        subtopologies: subtopologies.map((subtopology) =>
          subtopology === grown
            ? { ...subtopology, taskCount: subtopology.taskCount + random.between(1, 4) }
            : subtopology,
        ),
      };
    }
    if (kind === 'stale') this.#edit((m) => (random.isTrue(0.3) ? { ...m, topologyEpoch: 0 } : m));
    if (kind === 'fresh') this.#edit((m) => ({ ...m, topologyEpoch: 1 }));
    if (kind === 'offsets') this.#edit((m) => ({ ...m, ...this.#reports() }));
    if (kind === 'warmups') {
      this.#edit((m) => (random.isTrue(0.3) ? { ...m, warmup: this.#someTasks(2) } : m));
    }
    if (kind === 'zombie') {
      const zombie = random.pick(members);
      this.#edit((m) => (m === zombie ? { ...m, active: this.#someTasks(3) } : m));
    }
  }

  /** Returns the same problem with every list shuffled. */
  shuffled(): AssignmentProblem {
    const { random, problem } = this;
    return {
      ...problem,
      subtopologies: random.shuffled(problem.subtopologies),
      members: random.shuffled(problem.members).map((m) => ({
        ...m,
        active: random.shuffled(m.active),
        standby: random.shuffled(m.standby),
        warmup: random.shuffled(m.warmup),
        taskOffsets: random.shuffled(m.taskOffsets),
        taskEndOffsets: random.shuffled(m.taskEndOffsets),
        clientTags: random.shuffled(m.clientTags),
      })),
    };
  }

  #newSubtopology(s: number) {
    const isSmall = this.#shape === 'small';
    return {
      subtopologyId: `${s}`,
      taskCount: isSmall ? this.random.between(1, 8) : this.random.between(16, 128),
      stateful: this.random.isTrue(isSmall ? 0.5 : 0.6),
    };
  }

  #addProcess(): void {
    const { random } = this;
    // The random prefix lets a new process sort before existing ones.
    const processId = `p${random.between(0, 999)}-${this.#nextId++}`;
    const isLarge = this.#shape === 'large';
    const size = isLarge
      ? random.isTrue(0.1)
        ? random.between(32, 64)
        : random.between(1, 8)
      : random.between(1, 4);
    const clientTags = this.#tags(processId);
    const added = Array.from({ length: size }, () => this.#newMember(processId, clientTags));
    this.#setMembers([...this.problem.members, ...added]);
  }

  #newMember(processId: string, clientTags: readonly KeyValue[]): AssignmentMember {
    const memberId = `m${this.random.between(0, 999)}-${this.#nextId++}`;
    return assignmentMember(memberId, { processId, clientTags });
  }

  /** Replaces the members of a process. The new members report its previous tasks as on disk. */
  #restart(processId: string): void {
    const { random, problem } = this;
    const previousMembers = problem.members.filter((m) => m.processId === processId);
    const clientTags = previousMembers[0]?.clientTags ?? [];
    const reports: TaskOffset[][] = previousMembers.map(() => []);
    for (const { active, standby } of previousMembers) {
      for (const { subtopologyId, partitions } of [...active, ...standby]) {
        for (const partition of partitions) {
          const offset = BigInt(random.between(0, 5000));
          random.pick(reports).push({ subtopologyId, partition, offset });
        }
      }
    }
    const restarted = reports.map((taskOffsets) => ({
      ...this.#newMember(processId, clientTags),
      taskOffsets,
    }));
    this.#setMembers([...problem.members.filter((m) => m.processId !== processId), ...restarted]);
  }

  #tags(processId: string): KeyValue[] {
    return this.#tagKeys
      .filter(() => !this.random.isTrue(0.1))
      .map((key) => ({
        key,
        value: key === 'host' ? processId : `v${this.random.between(1, this.#valuesPerTag)}`,
      }));
  }

  #reports(): Pick<AssignmentMember, 'taskOffsets' | 'taskEndOffsets'> {
    const { random } = this;
    const taskOffsets: TaskOffset[] = [];
    const taskEndOffsets: TaskOffset[] = [];
    for (const { subtopologyId, partitions } of this.#someTasks(4)) {
      for (const partition of partitions) {
        const big = 2n ** 53n + BigInt(random.between(0, 3));
        const offset = random.pick([0n, 10n, BigInt(random.between(0, 20_000)), big, NOT_STARTED]);
        taskOffsets.push({ subtopologyId, partition, offset });
        if (random.isTrue(0.5)) {
          const end = random.pick([offset, offset - 1n, NOT_STARTED, 30_000n]);
          taskEndOffsets.push({ subtopologyId, partition, offset: end });
        }
      }
    }
    return { taskOffsets, taskEndOffsets };
  }

  /** Picks random tasks, including some that do not exist. */
  #someTasks(count: number) {
    const bySubtopology: Record<string, number[]> = {};
    for (let i = 0; i < count; i++) {
      const { subtopologyId, taskCount } = this.random.pick(this.problem.subtopologies);
      const partition = this.random.between(0, taskCount);
      const partitions = bySubtopology[subtopologyId] ?? [];
      if (!partitions.includes(partition)) partitions.push(partition);
      bySubtopology[subtopologyId] = partitions.sort((a, b) => a - b);
    }
    return tasks(bySubtopology);
  }

  #edit(edit: (member: AssignmentMember) => AssignmentMember): void {
    this.#setMembers(this.problem.members.map(edit));
  }

  #setMembers(members: readonly AssignmentMember[]): void {
    this.problem = {
      ...this.problem,
      members: members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    };
  }
}

/** Visits the initial state and the state after each change, applying each returned result. */
export function forEachState(
  seed: number,
  shape: ScenarioShape,
  visit: (scenario: AssignmentScenario) => AssignmentResult,
): void {
  const scenario = new AssignmentScenario(seed, shape);
  try {
    scenario.apply(visit(scenario));
    for (let left = scenario.random.between(1, 8); left > 0; left--) {
      scenario.change();
      scenario.apply(visit(scenario));
    }
  } catch (error) {
    if (error instanceof Error) error.message += ` (after ${scenario.history.join(', ')})`;
    throw error;
  }
}
