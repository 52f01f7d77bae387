import { Chance } from '../../differential/chance.ts';

/** Inclusive size ranges for generated scenarios. */
export type Shape = {
  readonly subtopologies: readonly [number, number];
  readonly partitions: readonly [number, number];
  readonly processes: readonly [number, number];
  readonly membersPerProcess: readonly [number, number];
  readonly episodes: readonly [number, number];
};

/** `CI` is the default. `LARGE` is for manual runs. */
export const SHAPES = {
  CI: {
    subtopologies: [1, 3],
    partitions: [1, 12],
    processes: [1, 6],
    membersPerProcess: [1, 3],
    episodes: [2, 5],
  },
  LARGE: {
    subtopologies: [3, 5],
    partitions: [16, 64],
    processes: [8, 30],
    membersPerProcess: [1, 4],
    episodes: [2, 4],
  },
} as const satisfies Readonly<Record<string, Shape>>;

/** A change to the group. After each episode of events, the group runs until it converges. */
export type Event =
  | { readonly type: 'join'; readonly processId: string; readonly memberIds: readonly string[] }
  | { readonly type: 'leave'; readonly memberIds: readonly string[] }
  /** All members of a process rejoin with new ids after `downTicks`. The state on disk is kept. */
  | {
      readonly type: 'restart';
      readonly processId: string;
      readonly memberIds: readonly string[];
      readonly downTicks: number;
    }
  | { readonly type: 'standbys'; readonly count: number }
  | { readonly type: 'budget'; readonly warmups: number }
  /** The coordinator loses its transient state, including the intermediate assignment. */
  | { readonly type: 'failOver' }
  /** A random but valid target is installed. */
  | { readonly type: 'reshuffle'; readonly seed: number }
  /** Members leave between the computation and the installation of a target. */
  | { readonly type: 'lateTarget'; readonly seed: number; readonly memberIds: readonly string[] };

export type SimulatedTask = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly isStateful: boolean;
  /** The initial changelog length. One in five changelogs is permanently empty. */
  readonly records: number;
  /** Records written per tick while the task is running. */
  readonly writeRate: number;
};

/** The configuration and event history of one simulated group. */
export type Scenario = {
  readonly seed: number;
  readonly tasks: readonly SimulatedTask[];
  /** Records restored per task and tick. */
  readonly restoreRate: number;
  readonly acceptableRecoveryLag: number;
  readonly warmups: number;
  readonly standbys: number;
  /** Whether the coordinator can measure changelogs, as a gateway can. */
  readonly isMeasured: boolean;
  /** The first episode creates the group. */
  readonly episodes: readonly (readonly Event[])[];
};

/** Generates a scenario deterministically from a seed and a shape. */
export function generateScenario(seed: number, shape: Shape): Scenario {
  const random = new Chance(seed);
  const tasks = generateTasks(random, shape);
  const membership = new Membership(random, shape);
  const first = Array.from({ length: random.between(...shape.processes) }, () =>
    membership.addProcess(),
  );
  const restoreRate = random.between(2_000, 9_999);
  const acceptableRecoveryLag = random.pick([0, 100, 10_000]);
  const warmups = pickSlotCount(random);
  const standbys = random.between(0, 2);
  const later = Array.from({ length: random.between(...shape.episodes) }, () => {
    const events = [generateEvent(random, membership)];
    if (random.percent(20)) events.push(generateEvent(random, membership));
    return events;
  });
  const episodes = [first, ...later];
  const isMeasured = random.percent(50);
  return {
    seed,
    tasks,
    restoreRate,
    acceptableRecoveryLag,
    warmups,
    standbys,
    isMeasured,
    episodes,
  };
}

function generateTasks(random: Chance, shape: Shape): readonly SimulatedTask[] {
  const subtopologies = random.between(...shape.subtopologies);
  return Array.from({ length: subtopologies }, (_, i) => {
    const isStateful = i === 0 || random.percent(70);
    return Array.from({ length: random.between(...shape.partitions) }, (_, partition) => {
      const isEmpty = random.percent(20);
      return {
        subtopologyId: String(i).padStart(3, '0'),
        partition,
        isStateful,
        records: isEmpty ? 0 : random.between(1, 30_000),
        writeRate: isEmpty ? 0 : random.between(0, 199),
      };
    });
  }).flat();
}

function pickSlotCount(random: Chance): number {
  return random.pick([1, 1, 2, 2, 3, 5, 20]);
}

function generateEvent(random: Chance, membership: Membership): Event {
  const kind = random.between(0, 99);
  if (kind < 18) return membership.addProcess();
  if (kind < 30) return membership.removeProcess() ?? membership.addProcess();
  if (kind < 44) return membership.restartProcess();
  if (kind < 54) return membership.addMember();
  if (kind < 62) return membership.removeMember() ?? membership.addMember();
  if (kind < 68) return { type: 'standbys', count: random.between(0, 2) };
  if (kind < 74) return { type: 'budget', warmups: pickSlotCount(random) };
  if (kind < 82) return { type: 'failOver' };
  const seed = random.between(1, 1_000_000);
  if (!random.percent(50)) return { type: 'reshuffle', seed };
  const leaving = membership.removeMember();
  if (leaving === undefined) return { type: 'reshuffle', seed };
  return { type: 'lateTarget', seed, memberIds: leaving.memberIds };
}

/** Tracks the group's membership while events are generated. */
class Membership {
  readonly #random: Chance;
  readonly #shape: Shape;
  readonly #processes = new Map<string, string[]>();
  #lastProcessNumber = 0;
  #lastMemberNumber = 0;

  constructor(random: Chance, shape: Shape) {
    this.#random = random;
    this.#shape = shape;
  }

  addProcess(): Event {
    const processId = `p${String(++this.#lastProcessNumber).padStart(3, '0')}`;
    const memberIds = this.#newMembers(this.#random.between(...this.#shape.membersPerProcess));
    this.#processes.set(processId, [...memberIds]);
    return { type: 'join', processId, memberIds };
  }

  /** Returns undefined if only one process is left. */
  removeProcess(): Event | undefined {
    if (this.#processes.size < 2) return undefined;
    const [processId, memberIds] = this.#anyProcess();
    this.#processes.delete(processId);
    return { type: 'leave', memberIds };
  }

  restartProcess(): Event {
    const [processId, before] = this.#anyProcess();
    const memberIds = this.#newMembers(before.length);
    this.#processes.set(processId, [...memberIds]);
    return { type: 'restart', processId, memberIds, downTicks: this.#random.between(0, 3) };
  }

  addMember(): Event {
    const [processId, members] = this.#anyProcess();
    const memberIds = this.#newMembers(1);
    members.push(...memberIds);
    return { type: 'join', processId, memberIds };
  }

  /** Returns undefined if only one member is left. */
  removeMember(): Extract<Event, { type: 'leave' }> | undefined {
    if ([...this.#processes.values()].flat().length < 2) return undefined;
    const [processId, members] = this.#anyProcess();
    const memberId = this.#random.pick(members);
    if (members.length === 1) this.#processes.delete(processId);
    else members.splice(members.indexOf(memberId), 1);
    return { type: 'leave', memberIds: [memberId] };
  }

  #anyProcess(): [string, string[]] {
    return this.#random.pick([...this.#processes]);
  }

  #newMembers(count: number): readonly string[] {
    return Array.from(
      { length: count },
      () => `m${String(++this.#lastMemberNumber).padStart(5, '0')}`,
    );
  }
}
