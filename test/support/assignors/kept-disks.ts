/** Generates the problems of an application whose pods keep their disks, as in a StatefulSet. */

import type { AssignmentMember, AssignmentProblem } from '../../../machines/model/assignment.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { applyResult, assignDirectly, assignmentMember, assignmentProblem } from './assignment.ts';
import { range } from './assignment-measures.ts';
import { SeededRandom } from './assignment-scenario.ts';

/** The offset of each copy, by task. */
type Disk = Map<string, bigint>;

type Shape = { pods: number; threads: number; taskCounts: readonly number[]; standbys: number };

export class KeptDisks {
  readonly random: SeededRandom;
  readonly pods: readonly string[];
  readonly #threads = new Map<string, number>();
  readonly #disks = new Map<string, Disk>();
  #problem: AssignmentProblem;
  /** The end of every changelog. It grows with each assignment, so a copy that is left behind ages. */
  #endOffset = 0n;

  /**
   * Grows a random group one pod at a time. Each disk then has only its pod's present tasks.
   *
   * @param shape Replaces the random shape by equal pods without tags, and these stateful subtopologies.
   */
  constructor(seed: number, assignor: string, shape?: Shape) {
    const random = new SeededRandom(seed);
    this.random = random;
    const podCount = shape?.pods ?? random.between(2, 8);
    this.pods = random.shuffled(range(1, podCount)).map((pod) => `pod-${pod}`);
    const [threads, areEqual] = [random.between(1, 3), random.isTrue(0.8)];
    for (const pod of this.pods) {
      this.#threads.set(pod, shape?.threads ?? (areEqual ? threads : random.between(1, 3)));
      this.#disks.set(pod, new Map());
    }
    const taskCounts =
      shape?.taskCounts ?? range(0, random.between(0, 3)).map(() => random.between(4, 12));
    const subtopologies = taskCounts.map((taskCount, id) => ({
      subtopologyId: `${id}`,
      taskCount,
      stateful: id === 0 || shape !== undefined || random.isTrue(0.8),
    }));
    this.#problem = assignmentProblem({
      assignor,
      subtopologies,
      numStandbyReplicas: shape?.standbys ?? random.pick([0, 0, 1, 2]),
      rackAwareAssignmentTags: !shape && random.isTrue(0.3) ? ['zone'] : [],
    });
    for (const pod of this.pods) this.#assign(this.#withPod(pod));
    for (const disk of this.#disks.values())
      for (const [task, offset] of disk) if (offset < this.#endOffset) disk.delete(task);
  }

  /** The number of copies on the fullest disk. */
  get mostCopies(): number {
    return Math.max(...this.#disks.values().map(({ size }) => size));
  }

  /** Restarts each pod in turn. Returns the problem of each return. */
  rollOut(): AssignmentProblem[] {
    return this.pods.map((pod) => {
      const members = this.#problem.members.filter(({ processId }) => processId !== pod);
      this.#assign({ ...this.#problem, members: members.map((member) => this.#report(member)) });
      const problem = this.#withPod(pod);
      this.#assign(problem);
      return problem;
    });
  }

  /** Replaces each copy's offset, also of a copy that does not exist. Undefined deletes the copy. */
  changeCopies(change: (offset: bigint | undefined) => bigint | undefined): this {
    for (const disk of this.#disks.values()) {
      for (const { subtopologyId, taskCount, stateful } of this.#problem.subtopologies) {
        for (const partition of stateful ? range(0, taskCount - 1) : []) {
          const task = `${subtopologyId}_${partition}`;
          const offset = change(disk.get(task));
          if (offset === undefined) disk.delete(task);
          else disk.set(task, offset);
        }
      }
    }
    return this;
  }

  /** Returns the problem of the start after a full stop. */
  start(): AssignmentProblem {
    return { ...this.#problem, members: this.pods.flatMap((pod) => this.#membersOf(pod)) };
  }

  #withPod(pod: string): AssignmentProblem {
    const running = this.#problem.members.map((member) => this.#report(member));
    return { ...this.#problem, members: [...running, ...this.#membersOf(pod)] };
  }

  #membersOf(processId: string): AssignmentMember[] {
    const clientTags = [{ key: 'zone', value: `${this.pods.indexOf(processId) % 3}` }];
    return range(1, this.#threads.get(processId) ?? 0).map((thread) => {
      const memberId = `${this.random.between(0, 1e9)}-${processId}-${thread}`;
      return this.#report(assignmentMember(memberId, { processId, clientTags }));
    });
  }

  /** Every thread reports all copies in its process's state directory. */
  #report(member: AssignmentMember): AssignmentMember {
    const taskOffsets = [...(this.#disks.get(member.processId) ?? [])].map(([task, offset]) => {
      const [subtopologyId = '', partition] = task.split('_');
      return { subtopologyId, partition: Number(partition), offset };
    });
    return { ...member, taskOffsets };
  }

  #assign(problem: AssignmentProblem): void {
    const result = assignDirectly(problem);
    this.#problem = applyResult(problem, result);
    this.#endOffset += 1_000_000n;
    const stateful = problem.subtopologies.filter((each) => each.stateful);
    for (const { processId, active, standby } of this.#problem.members) {
      const logged = [...active, ...standby].filter(({ subtopologyId }) =>
        stateful.some((each) => each.subtopologyId === subtopologyId),
      );
      for (const task of taskKeys(logged, Number.POSITIVE_INFINITY))
        this.#disks.get(processId)?.set(task, this.#endOffset);
    }
  }
}

function afterRollout(disks: KeptDisks): KeptDisks {
  disks.rollOut();
  return disks;
}

function withHalfOfAllCopies(disks: KeptDisks): AssignmentProblem {
  const { random } = disks;
  const extra = () => (random.isTrue(0.5) ? BigInt(random.between(1, 9e6)) : undefined);
  return disks.changeCopies((offset) => offset ?? extra()).start();
}

/** The starts after a full stop, by what the disks have. */
export const STARTS: Record<string, (seed: number, assignor: string) => AssignmentProblem> = {
  'only their own share': (...group) => new KeptDisks(...group).start(),
  'the older copies of a rollout': (...group) => afterRollout(new KeptDisks(...group)).start(),
  'the copies of a rollout, with equal offsets': (...group) =>
    afterRollout(new KeptDisks(...group))
      .changeCopies((offset) => offset && 1_000n)
      .start(),
  'a random half of the other copies': (...group) => withHalfOfAllCopies(new KeptDisks(...group)),
  'a random half of the other copies, for three pods and six tasks': (...group) =>
    withHalfOfAllCopies(
      new KeptDisks(...group, { pods: 3, threads: 1, taskCounts: [6], standbys: 0 }),
    ),
  'too few copies for all tasks': (...group) => {
    const disks = new KeptDisks(...group);
    const { random } = disks;
    return disks
      .changeCopies(() => (random.isTrue(0.25) ? BigInt(random.between(1, 9e4)) : undefined))
      .start();
  },
};
