import { describeHold } from '../../../machines/handover/describe-hold.ts';
import { handoversOf } from '../../../machines/handover/handovers.ts';
import { metHolds } from '../../../machines/handover/holds.ts';
import type { HandoverView } from '../../../machines/handover/view.ts';
import type { Handover, Hold } from '../../../machines/model/handover.ts';
import { indexedOffsets, isLagAcceptable, lagBetween } from '../../../machines/model/lag.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { type AdminDependencies, handoverView } from '../../admin/dependencies.ts';
import { formatDuration } from '../../lib/format.ts';
import {
  type HandoverStep,
  SANDBOX_GROUP,
  type SandboxChart,
  type SandboxTask,
} from './sandbox-api.ts';

const STEPS_MAX = 50;

type Step = Omit<HandoverStep, 'hold'> & {
  /** How long each hold has kept the task in the state `to`, by its clause. */
  readonly heldMs: Map<string, number>;
};

type Trail = Pick<SandboxTask, 'state' | 'text'> & {
  readonly steps: readonly Step[];
  readonly observedAtMs: number;
  readonly holder: string | undefined;
  /** The clause of the hold that has delayed the task since that observation. */
  readonly delay: string | undefined;
};

type Observation = Omit<Partial<Handover>, 'state'> & Pick<Trail, 'state'>;

/**
 * Remembers the way of each task through the handover machine. The coordinator derives a task's state
 * and keeps no history of it, so the sandbox looks at it after each decision and poll.
 */
export class HandoverTrails {
  readonly #arrows: SandboxChart['arrows'];
  readonly #trails = new Map<string, Trail>();

  constructor({ arrows }: SandboxChart) {
    this.#arrows = arrows;
  }

  /** Returns a task's last observed state, with its steps since the given time. */
  of(task: string, sinceMs: number): Pick<SandboxTask, 'state' | 'text' | 'steps'> {
    const { state, text, steps } = this.#trails.get(task) as Trail;
    return { state, text, steps: steps.filter(({ atMs }) => atMs >= sinceMs).map(wordHolds) };
  }

  observe(tasks: readonly string[], dependencies: AdminDependencies): void {
    const live = dependencies.coordinator.view(SANDBOX_GROUP);
    const view = live && handoverView(live, dependencies);
    const handovers = view ? handoversOf(view) : [];
    const atMs = dependencies.clock.nowMs();
    const members = [...(view?.group.members.values() ?? [])];
    for (const task of tasks) {
      const owner = view?.group.holders.active.get(task);
      const holder = members.find(({ processId }) => processId === owner)?.memberId;
      const handover = handovers.find((each) => each.task === task);
      const now: Observation = handover ?? {
        // A group without members has no handovers.
        state: holder === undefined ? 'released' : 'running',
        holder,
      };
      const before = this.#trails.get(task);
      const { state = now.state, steps = [] } = before ?? {};
      if (before?.delay !== undefined) {
        const heldMs = steps.at(-1)?.heldMs;
        heldMs?.set(before.delay, (heldMs.get(before.delay) ?? 0) + atMs - before.observedAtMs);
      }
      // A revocation ends with a confirmation or with the removal of the holder.
      const isRemoved = !view?.group.members.has(before?.holder ?? '');
      const path = this.#path(state, now.state).map((arrow) => ({
        ...arrow,
        cause: arrow.cause.split(', or ').at(isRemoved ? -1 : 0) ?? '',
        atMs,
        heldMs: new Map<string, number>(),
      }));
      const hold = now.hold && describeHold(now.hold);
      const delay = view && handover && delayingHold(view, handover);
      this.#trails.set(task, {
        state: now.state,
        text: `${describe(now)}.${hold ? ` It waits, because ${hold}.` : ''}`,
        steps: [...steps, ...path].slice(-STEPS_MAX),
        observedAtMs: atMs,
        holder: now.holder,
        delay: delay && describeHold(delay),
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

/**
 * Returns the hold without which a task would have moved on. A staged task waits for its warm-up
 * first, and any other task for a heartbeat, until that heartbeat meets a hold.
 */
function delayingHold(view: HandoverView, handover: Handover): Hold | undefined {
  const { task, state, holder, receiver, hold } = handover;
  if (state === 'staged') return isWarmingUp(view, handover) ? undefined : hold;
  if (state !== 'granted' && state !== 'released') return undefined;
  const member = view.group.members.get(holder ?? receiver ?? '');
  const holds = member ? metHolds(view, member) : [];
  // A task without a hold of its own waits with its member.
  return holds.find(({ tasks }) => taskKeys(tasks, Infinity).includes(task)) ?? holds[0];
}

function isWarmingUp({ transient, context }: HandoverView, { task, receiver }: Handover): boolean {
  const { taskOffsets = [], taskEndOffsets = [] } = transient.members.get(receiver ?? '') ?? {};
  const endOffset = indexedOffsets(taskEndOffsets).get(task);
  const lag = lagBetween(indexedOffsets(taskOffsets).get(task), endOffset);
  return endOffset !== undefined && !isLagAcceptable(lag, context.settings.acceptableRecoveryLag);
}

function wordHolds({ heldMs, ...step }: Step): HandoverStep {
  const clauses = Array.from(heldMs, ([clause, ms]) => `${clause} (${formatDuration(ms)})`);
  return clauses.length === 0 ? step : { ...step, hold: clauses.join(', and because ') };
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
