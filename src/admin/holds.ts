/** Lists and words the holds of a group, for the admin API and the diagnosis. */

import { describeHold } from '../../machines/handover/describe-hold.ts';
import { findHandovers } from '../../machines/handover/handovers.ts';
import { holdsOf, type metHolds } from '../../machines/handover/holds.ts';
import { stagedHolds } from '../../machines/handover/staged-holds.ts';
import type { HandoverView } from '../../machines/handover/view.ts';
import type { Hold, HoldReason } from '../../machines/model/handover.ts';
import { taskKeys } from '../../machines/model/task-list.ts';
import type { MemberNames } from '../history/member-names.ts';
import { mapInSteps, type Work } from '../lib/time-slicer.ts';
import { namesOf } from './api/views/members.ts';

/** A rule that delays the move of a task. See docs/placement.md#holds. */
export type HoldView = {
  readonly reason: HoldReason;
  /** The member that the task waits for, if any. */
  readonly memberId: string | null;
  /** The Unix time at which the hold ends at the latest, if it has a limit. */
  readonly untilMs: number | null;
  /** A clause that can follow "because". It may quote a client's text. */
  readonly text: string;
};

export type HeldTasksView = HoldView & { readonly tasks: readonly string[] };

export function holdView(hold: Hold, names: Pick<MemberNames, 'nameOf'>): HoldView {
  const { reason, memberId = null, untilMs = null } = hold;
  return { reason, memberId, untilMs, text: describeHold(hold, (id) => names.nameOf(id)) };
}

/** Returns the holds of each member that has some, by member id. */
export function* findHolds(
  view: HandoverView,
  holdsFor: typeof metHolds = holdsOf,
): Work<ReadonlyMap<string, readonly Hold[]>> {
  const byMember = new Map<string, readonly Hold[]>();
  for (const member of view.group.members.values()) {
    const holds = holdsFor(view, member);
    if (holds.length > 0) byMember.set(member.memberId, holds);
    yield;
  }
  return byMember;
}

/** A hold's tasks include those that wait only because it keeps their member in its epoch. */
export function* holdViews(
  view: HandoverView,
): Work<{ holds: readonly HeldTasksView[]; byTask: ReadonlyMap<string, HoldView> }> {
  const found = [
    ...(yield* findHolds(view)).values(),
    ...new Set(stagedHolds(view).values()),
  ].flat();
  const holds = new Map<string, { hold: HoldView; tasks: Set<string> }>();
  const byTask = new Map<string, HoldView>();
  if (found.length === 0) return { holds: [], byTask };
  const names = yield* namesOf(view.group);
  const add = (hold: Hold, tasks: readonly string[]): HoldView => {
    const worded = holdView(hold, names);
    const key = `${hold.memberId} ${worded.text}`;
    const entry = holds.get(key) ?? { hold: worded, tasks: new Set() };
    for (const task of tasks) entry.tasks.add(task);
    holds.set(key, entry);
    return entry.hold;
  };
  yield* mapInSteps(found, (hold) => add(hold, taskKeys(hold.tasks, Number.POSITIVE_INFINITY)));
  const handovers = yield* findHandovers(view);
  yield* mapInSteps(handovers, ({ task, hold }) => hold && byTask.set(task, add(hold, [task])));
  return {
    holds: [...holds.values()].map(({ hold, tasks }) => ({ ...hold, tasks: [...tasks] })),
    byTask,
  };
}
