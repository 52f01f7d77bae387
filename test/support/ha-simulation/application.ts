import type { Protocol, StreamThread } from './stream-thread.ts';
import type { World } from './world.ts';

/** The threads of one group, which an operator scales and restarts. */
export class Application {
  /** The protocol of the threads that start from now on. */
  protocol: Protocol;
  readonly groupId: string;
  readonly #world: World;
  readonly #options: { readonly isTransactional: boolean; readonly isStatic: boolean };

  constructor(world: World, groupId: string, protocol: Protocol) {
    this.#world = world;
    this.groupId = groupId;
    this.protocol = protocol;
    const flip = () => world.random.below(2) === 0;
    this.#options = { isTransactional: flip(), isStatic: flip() };
  }

  get threads(): StreamThread[] {
    return this.#world.threads.filter(({ groupId }) => groupId === this.groupId);
  }

  /** Whether every thread uses the current protocol, and that protocol's coordinator has the group. */
  get hasMigrated(): boolean {
    const { instances, kafka } = this.#world;
    const [group] = instances.flatMap(
      ({ harness }) => harness.router.view(this.groupId)?.group ?? [],
    );
    const upstreamCount = kafka.coordinator.groups.get(this.groupId)?.members.length;
    const { threads, protocol } = this;
    if (threads.some((thread) => thread.protocol !== protocol)) return false;
    if (protocol === 'classic') return group === undefined && upstreamCount === threads.length;
    return group?.members.size === threads.length && upstreamCount === 1;
  }

  addThread(): void {
    if (this.#world.topics?.operatorOf(this.groupId)?.isDown) return;
    this.#world.addThread(this.groupId, this.protocol, this.#options);
  }

  /** Adds or removes a thread. */
  scale(): void {
    const { threads } = this;
    if (this.#world.random.below(5) >= threads.length ** 2) this.addThread();
    else this.#world.pick(threads)?.leave();
  }

  /** Restarts one thread that uses the other protocol. Returns false if there is none. */
  restartOutdatedThread(): boolean {
    const thread = this.threads.find(({ protocol }) => protocol !== this.protocol);
    if (thread === undefined) return false;
    thread.leave();
    const { processId } = thread;
    this.#world.addThread(this.groupId, this.protocol, { ...this.#options, processId });
    return true;
  }
}
