import type { Task } from '../client-api.js';
import { subtractTasks } from '../tasks.ts';

export type TaskCallbacks = Readonly<
  Record<'onAssigned' | 'onRevoked' | 'onLost', (tasks: readonly Task[]) => void | Promise<void>>
>;

type Listener = {
  /** Called when `onRevoked` has finished, so that a heartbeat can acknowledge the revocation. */
  onReleased(): void;
  onFailure(error: unknown): void;
};

/** Moves the application's tasks toward a target, one callback at a time and revocations first. */
export class TaskReconciler {
  readonly #callbacks: TaskCallbacks;
  readonly #listener: Listener;
  #owned: readonly Task[] = [];
  #target: readonly Task[] = [];
  #running: Promise<void> | undefined;

  constructor(callbacks: TaskCallbacks, listener: Listener) {
    this.#callbacks = callbacks;
    this.#listener = listener;
  }

  /** A task is owned from the start of `onAssigned` to the end of `onRevoked`. */
  get owned(): readonly Task[] {
    return this.#owned;
  }

  /**
   * The tasks to report in a heartbeat. They include tasks that could start while the heartbeat is
   * in flight, because the coordinator may reassign an unreported task without a revocation.
   */
  get claimed(): readonly Task[] {
    return [...this.#owned, ...subtractTasks(this.#target, this.#owned)];
  }

  setTarget(tasks: readonly Task[]): void {
    this.#target = tasks;
    // Starting in a microtask sets #running before a callback can call back into this method.
    this.#running ??= Promise.resolve().then(() => this.#reconcile());
  }

  /** Calls `onLost` immediately. Resolves when it and any running callback have finished. */
  async loseAll(): Promise<void> {
    const lost = this.#owned;
    this.#owned = [];
    this.#target = [];
    try {
      if (lost.length > 0) await this.#callbacks.onLost(lost);
    } catch (error) {
      this.#listener.onFailure(error);
    }
    await this.#running;
  }

  async #reconcile(): Promise<void> {
    try {
      for (;;) {
        const revoked = subtractTasks(this.#owned, this.#target);
        const added = subtractTasks(this.#target, this.#owned);
        if (revoked.length > 0) {
          await this.#callbacks.onRevoked([...revoked]);
          this.#owned = subtractTasks(this.#owned, revoked);
          this.#listener.onReleased();
        } else if (added.length > 0) {
          this.#owned = [...this.#owned, ...added];
          await this.#callbacks.onAssigned(added);
        } else return;
      }
    } catch (error) {
      // Ignore the error if the tasks were lost meanwhile. A callback that was still running is
      // then expected to fail, for example in a commit.
      if (this.#owned.length > 0) this.#listener.onFailure(error);
    } finally {
      this.#running = undefined;
    }
  }
}
