import type { MemberTask, ReplicaTask, Task } from '../client-api.js';
import type { Claim, Claims } from './claims.ts';
import { memberTask } from './member-topology.ts';

type Callback<T = MemberTask> = (tasks: readonly T[]) => void | Promise<void>;

export type TaskCallbacks = Readonly<Record<'onAssigned' | 'onRevoked' | 'onLost', Callback>> & {
  /** Undefined if the topology is stateless. */
  readonly state:
    | {
        isStateful(task: Task): boolean;
        readonly onReplicaAssigned: Callback<ReplicaTask>;
        readonly onReplicaRevoked: Callback<ReplicaTask>;
        readonly onReleased: Callback;
      }
    | undefined;
};

type Listener = {
  /** Called after a change that the coordinator should hear of without delay. */
  onChanged(): void;
  onFailure(error: unknown): void;
};

type Entry = Claim<MemberTask>;

/**
 * Moves the application's tasks toward a target, one callback at a time. It stops tasks, releases
 * the state of those that have no next role, and then starts tasks.
 */
export class TaskReconciler {
  readonly #callbacks: TaskCallbacks;
  readonly #listener: Listener;
  /** A task is here from the start of the callback that starts it to the end of the one that stops it. */
  readonly #started = new Map<string, Entry>();
  /** Stateful tasks that are stopped and whose state is still open, with their last role. */
  readonly #stopped = new Map<string, Entry>();
  #target: ReadonlyMap<string, Entry> = new Map();
  #isLost = false;
  #running: Promise<void> | undefined;

  constructor(callbacks: TaskCallbacks, listener: Listener) {
    this.#callbacks = callbacks;
    this.#listener = listener;
  }

  get active(): readonly MemberTask[] {
    return tasksOf([...this.#started.values()].filter(isActive));
  }

  get replicas(): readonly ReplicaTask[] {
    return replicasOf([...this.#started.values()]);
  }

  /** The tasks that have been started. */
  get roles(): Claims {
    return this.#started;
  }

  get isEmpty(): boolean {
    return this.#started.size + this.#stopped.size === 0;
  }

  /**
   * The tasks to report in a heartbeat. They include tasks that could start while the heartbeat is
   * in flight, because the coordinator may reassign an unreported task without a revocation. A task
   * may be reported in only one role, and the active role has precedence.
   */
  get claimed(): Claims {
    const claims = new Map(this.#started);
    for (const [id, entry] of this.#target) {
      if (!claims.has(id) || isActive(entry)) claims.set(id, entry);
    }
    // Another member of the process must not open the state before this one has closed it.
    for (const [id, entry] of this.#stopped) if (!claims.has(id)) claims.set(id, entry);
    return claims;
  }

  setTarget(entries: readonly Entry[]): void {
    const { state } = this.#callbacks;
    const usable = entries.filter((entry) => isActive(entry) || state?.isStateful(entry.task));
    this.#target = new Map(usable.map((entry) => [entry.task.id, entry]));
    // Starting in a microtask sets #running before a callback can call back into this method.
    this.#running ??= Promise.resolve().then(() => this.#reconcile());
  }

  /**
   * Calls `onLost` immediately. When it and any running callback have finished, stops the replicas
   * and releases all state.
   */
  async loseAll(): Promise<void> {
    const lost = [...this.#started.values()].filter(isActive);
    this.#isLost = true;
    this.#target = new Map();
    this.#markStopped(lost);
    const report = (error: unknown) => this.#listener.onFailure(error);
    try {
      if (lost.length > 0) await this.#callbacks.onLost(tasksOf(lost));
    } catch (error) {
      report(error);
    }
    await this.#running;
    await this.#stopReplicas([...this.#started.values()]).catch(report);
    await this.#release([...this.#stopped.values()]).catch(report);
  }

  async #reconcile(): Promise<void> {
    const { onAssigned, onRevoked, state } = this.#callbacks;
    try {
      while (!this.#isLost) {
        const outdated = [...this.#started.values()].filter(({ task, role }) => {
          const next = this.#target.get(task.id);
          return next?.role !== role || next.task.topics !== task.topics;
        });
        const revoked = outdated.filter(isActive);
        const unused = [...this.#stopped.values()].filter(({ task }) => !this.#target.has(task.id));
        const added = [...this.#target.values()].filter(({ task }) => !this.#started.has(task.id));
        if (revoked.length > 0) {
          await onRevoked(tasksOf(revoked));
          this.#markStopped(revoked);
        } else if (outdated.length > 0) await this.#stopReplicas(outdated);
        else if (unused.length > 0) await this.#release(unused);
        else if (added.some(isActive)) {
          await onAssigned(tasksOf(this.#markStarted(added.filter(isActive))));
          // Only a stateful member has something new to report after a start: its offsets.
          if (state === undefined) continue;
        } else if (added.length > 0)
          await state?.onReplicaAssigned(replicasOf(this.#markStarted(added)));
        else return;
        this.#listener.onChanged();
      }
    } catch (error) {
      // Ignore the error if the tasks were lost meanwhile. A callback that was still running is
      // then expected to fail, for example in a commit.
      if (!this.#isLost) this.#listener.onFailure(error);
    } finally {
      this.#running = undefined;
    }
  }

  async #stopReplicas(entries: readonly Entry[]): Promise<void> {
    try {
      if (entries.length > 0) await this.#callbacks.state?.onReplicaRevoked(replicasOf(entries));
    } finally {
      this.#markStopped(entries);
    }
  }

  async #release(entries: readonly Entry[]): Promise<void> {
    try {
      if (entries.length > 0) await this.#callbacks.state?.onReleased(tasksOf(entries));
    } finally {
      for (const { task } of entries) this.#stopped.delete(task.id);
    }
  }

  #markStarted(entries: readonly Entry[]): readonly Entry[] {
    for (const entry of entries) {
      this.#stopped.delete(entry.task.id);
      this.#started.set(entry.task.id, entry);
    }
    return entries;
  }

  #markStopped(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#started.delete(entry.task.id);
      if (this.#callbacks.state?.isStateful(entry.task)) this.#stopped.set(entry.task.id, entry);
    }
  }
}

function isActive({ role }: Entry): boolean {
  return role === 'active';
}

function tasksOf(entries: readonly Entry[]): MemberTask[] {
  return entries.map(({ task }) => task);
}

function replicasOf(entries: readonly Entry[]): ReplicaTask[] {
  return entries.flatMap(({ task, role }) =>
    role === 'active' ? [] : [memberTask({ ...task, role }, task.topics)],
  );
}
