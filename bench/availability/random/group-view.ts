import { type ApplicationCase, hasChangelog, tasksOf } from './application-case.ts';
import { isActivity, type Observation } from './observation.ts';

type Owner = { readonly name: string; readonly thread: string; readonly at: number };

/** Who runs which task, according to the observations so far. */
export class GroupView {
  /** The threads that have each task open. */
  readonly owners = new Map<string, readonly Owner[]>();
  activityAt = 0;
  readonly #spec: ApplicationCase;
  /** The number of threads of each live instance. */
  readonly #threads = new Map<string, number>();
  readonly #replicas = new Map<string, Owner & { readonly replicas: readonly string[] }>();
  readonly #memberships = new Map<string, Owner & { readonly state: string }>();

  constructor(spec: ApplicationCase) {
    this.#spec = spec;
  }

  get instances(): readonly string[] {
    return [...this.#threads.keys()];
  }

  apply(event: Observation): void {
    if (isActivity(event)) this.activityAt = Math.max(this.activityAt, event.at);
    if (event.type === 'open') this.owners.set(event.task, [...this.ownersOf(event.task), event]);
    else if (event.type === 'close') {
      const others = this.ownersOf(event.task).filter(({ thread }) => thread !== event.thread);
      this.owners.set(event.task, others);
    } else if (event.type === 'assignment') this.#replicas.set(event.thread, event);
    else if (event.type === 'membership') this.#memberships.set(event.thread, event);
    else if (event.type === 'start') this.#threads.set(event.name, this.#spec.threads);
    else if (event.type === 'threads') {
      const threads = this.#threads.get(event.name);
      if (threads !== undefined) this.#threads.set(event.name, threads + event.change);
    } else if (event.type === 'kill' || event.type === 'stopped') this.#remove(event.name);
  }

  ownersOf(task: string): readonly Owner[] {
    return this.owners.get(task) ?? [];
  }

  /** Returns the open tasks of an instance or a thread. */
  tasksOn(owner: string): string[] {
    return [...this.owners.keys()].filter((task) =>
      this.ownersOf(task).some(({ name, thread }) => name === owner || thread === owner),
    );
  }

  /** Returns the instances that are assigned a standby or a warm-up of a task. */
  replicasOf(task: string): string[] {
    const assignments = [...this.#replicas.values()];
    return assignments.filter(({ replicas }) => replicas.includes(task)).map(({ name }) => name);
  }

  /** Returns why the group has not settled, or undefined if it has. */
  get unsettledReason(): string | undefined {
    if (this.#spec.checks === 'placement') return this.#findMisplacement();
    const needsStandbys = this.#spec.headgateFault.kind === 'overlapping';
    return this.#findAbsence() ?? (needsStandbys ? this.#findMissingCopy() : undefined);
  }

  /** Returns why not all threads of an instance are stable members, or undefined if they are. */
  findAbsentThreads(instance: string): string | undefined {
    const threads = this.#threads.get(instance) ?? 0;
    const stable = [...this.#memberships.values()].filter(
      ({ name, state }) => name === instance && state === 'STABLE',
    );
    if (stable.length >= threads) return undefined;
    return `${stable.length} of the ${threads} threads of ${instance} are stable members`;
  }

  /** A member that has not noticed its removal still has its tasks open, beside their new owner. */
  #findAbsence(): string | undefined {
    for (const instance of this.instances) {
      const absence = this.findAbsentThreads(instance);
      if (absence !== undefined) return absence;
    }
    const task = [...tasksOf(this.#spec).keys()].find((id) => this.ownersOf(id).length !== 1);
    return task && `task ${task} runs on ${this.ownersOf(task).length} threads`;
  }

  #findMissingCopy(): string | undefined {
    const standbys = Math.min(this.#spec.standbys, this.#threads.size - 1);
    const assigned = [...this.#replicas.values()].flatMap(({ replicas }) => replicas);
    for (const [task, stores] of tasksOf(this.#spec)) {
      if (this.ownersOf(task).length === 0) return `task ${task} does not run`;
      if (stores.some(hasChangelog) && assigned.filter((id) => id === task).length < standbys)
        return `task ${task} has no standby`;
    }
    return undefined;
  }

  #findMisplacement(): string | undefined {
    const missing = this.#findMissingCopy();
    if (missing !== undefined) return missing;
    for (const [busy, busyThreads] of this.#threads) {
      const load = this.tasksOn(busy).length;
      for (const [idle, idleThreads] of this.#threads) {
        const otherLoad = this.tasksOn(idle).length;
        // Each subtopology may be spread separately, which can add a task to the difference.
        const slack = this.#spec.subtopologies.length;
        if (load > busyThreads && (load - slack) / busyThreads >= (otherLoad + 1) / idleThreads)
          return `${busy} runs ${load} tasks, and ${idle} runs ${otherLoad}`;
      }
    }
    return undefined;
  }

  #remove(instance: string): void {
    this.#threads.delete(instance);
    for (const [task, owners] of this.owners) {
      const others = owners.filter(({ name }) => name !== instance);
      this.owners.set(task, others);
    }
    for (const byThread of [this.#replicas, this.#memberships])
      for (const [thread, { name }] of byThread) if (name === instance) byThread.delete(thread);
  }
}
