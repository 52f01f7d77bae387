import { LoadBalancer } from '../../../actors/load-balancer.ts';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { GROUP_ID, type InMemoryCoordinator } from './in-memory-coordinator.ts';

export const WINDOW_MS = 30_000;
export const SAMPLE_MS = WINDOW_MS / 5;

/** Runs the real load balancer on an in-memory coordinator, with input that the test supplies. */
export class BalancedGroup {
  /** The tasks' input end offsets. */
  readonly ends = new Map<string, number>();
  /** The journal lines of each swap. */
  readonly swaps: (readonly string[])[] = [];
  /** Runs between the search and the decision. */
  beforeDecision = (): void => {};
  readonly #coordinator: InMemoryCoordinator;
  readonly #balancer: LoadBalancer;

  constructor(coordinator: InMemoryCoordinator, settings: Partial<GroupSettings> = {}) {
    this.#coordinator = coordinator;
    coordinator.settings = { ...coordinator.settings, loadWindowMs: WINDOW_MS, ...settings };
    this.#balancer = new LoadBalancer({
      groups: {
        view: () => {
          const { group, transient } = coordinator.entry;
          return group && { group, transient };
        },
        decide: async (_groupId, _cause, decide) => {
          this.beforeDecision();
          const decision = decide(coordinator.existingEntry, coordinator.context());
          if (decision.reply.kind !== 'response') throw new Error('A swap is never deferred');
          const { because } = coordinator.execute(decision);
          if (because.length > 0) this.swaps.push(because);
          return decision.reply.value;
        },
      },
      settings: { group: () => coordinator.settings },
      behaviour: coordinator.behaviour,
      clock: { monotonicMs: () => coordinator.nowMs, soon: queueMicrotask },
      log: {
        error: (fields) => {
          throw new Error('The balancer failed', { cause: fields });
        },
      },
    });
  }

  /** The target's active tasks, by member id. */
  get placement(): Record<string, readonly string[]> {
    const targets = [...(this.#coordinator.entry.group?.targets ?? [])];
    return Object.fromEntries(
      targets.map(([id, { active }]) => [id, taskKeys(active, Infinity)] as const).sort(),
    );
  }

  /** Adds one sample's input, given in records per second. */
  produce(rateOf: (task: string) => number): void {
    for (const task of Object.values(this.placement).flat())
      this.ends.set(task, (this.ends.get(task) ?? 0) + (rateOf(task) * SAMPLE_MS) / 1_000);
  }

  observe(ends: ReadonlyMap<string, number> = this.ends): Promise<void> {
    return this.#balancer.observe(GROUP_ID, ends);
  }

  rebalance(): void {
    const coordinator = this.#coordinator;
    coordinator.execute(decideRebalance(coordinator.entry, GROUP_ID, coordinator.context()));
  }
}
