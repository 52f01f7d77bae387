import { describeHold } from '../../../machines/handover/describe-hold.ts';
import { handoversOf } from '../../../machines/handover/handovers.ts';
import type { Handover } from '../../../machines/model/handover.ts';
import { type AdminDependencies, handoverView } from '../../admin/dependencies.ts';
import {
  type HandoverStep,
  SANDBOX_GROUP,
  type SandboxChart,
  type SandboxTask,
} from './sandbox-api.ts';

const STEPS_MAX = 50;

type Trail = Omit<SandboxTask, 'task' | 'isPaused' | 'isRestoring'>;
type Observation = Omit<Partial<Handover>, 'state'> & Pick<Trail, 'state'>;

/**
 * Remembers the way of each task through the handover machine. The coordinator derives a task's state
 * and keeps no history of it, so the sandbox looks at it after each decision and heartbeat.
 */
export class HandoverTrails {
  readonly #arrows: SandboxChart['arrows'];
  readonly #holders = new Map<string, string | undefined>();
  readonly #trails = new Map<string, Trail>();

  constructor({ arrows }: SandboxChart) {
    this.#arrows = arrows;
  }

  /** Returns a task's last observed state, with its steps since the given time. */
  of(task: string, sinceMs: number): Trail {
    const trail = this.#trails.get(task) as Trail;
    return { ...trail, steps: trail.steps.filter(({ atMs }) => atMs >= sinceMs) };
  }

  observe(tasks: readonly string[], dependencies: AdminDependencies): void {
    const view = dependencies.coordinator.view(SANDBOX_GROUP);
    const handovers = view ? handoversOf(handoverView(view, dependencies)) : [];
    const atMs = dependencies.clock.nowMs();
    const members = [...(view?.group.members.values() ?? [])];
    for (const task of tasks) {
      const owner = view?.group.holders.active.get(task);
      const holder = members.find(({ processId }) => processId === owner)?.memberId;
      const now: Observation = handovers.find((handover) => handover.task === task) ?? {
        // A group without members has no handovers.
        state: holder === undefined ? 'released' : 'running',
        holder,
      };
      const { state = now.state, steps = [] } = this.#trails.get(task) ?? {};
      // A revocation ends with a confirmation or with the removal of the holder.
      const isRemoved = !view?.group.members.has(this.#holders.get(task) ?? '');
      const path = this.#path(state, now.state).map((arrow) => ({
        ...arrow,
        cause: arrow.cause.split(', or ').at(isRemoved ? -1 : 0) ?? '',
        atMs,
      }));
      this.#holders.set(task, now.holder);
      const all: HandoverStep[] = [...steps, ...path].slice(-STEPS_MAX);
      const [last, hold] = [all.at(-1), now.hold && describeHold(now.hold)];
      this.#trails.set(task, {
        state: now.state,
        text: `${describe(now)}.${hold ? ` It waits, because ${hold}.` : ''}`,
        steps: last && hold ? all.with(-1, { ...last, hold }) : all,
      });
    }
  }

  /** One heartbeat can take several transitions, so this returns the shortest way between two states. */
  #path(from: string, to: string): SandboxChart['arrows'] {
    const paths = new Map<string, SandboxChart['arrows']>([[from, []]]);
    for (const [state, path] of paths)
      for (const arrow of this.#arrows)
        if (arrow.from === state && !paths.has(arrow.to)) paths.set(arrow.to, [...path, arrow]);
    return paths.get(to) ?? [];
  }
}

function describe({ state, holder, receiver = 'its next owner' }: Observation): string {
  switch (state) {
    case 'staged':
      return `${holder} keeps the task until ${receiver} is ready`;
    case 'granted':
      return `The task may move from ${holder} to ${receiver}`;
    case 'revoking':
      return `${holder} was told to revoke the task for ${receiver}`;
    case 'released':
      return 'No member has the task';
    case 'opening':
      return `${receiver} has received the task, and opens it`;
    default:
      return `${holder} has the task`;
  }
}
