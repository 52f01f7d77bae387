/** The parts from which the journal entries of a classic group are assembled. */

import type { JournalEvent, TaskIdsByRole, Trigger } from '../../../machines/explain/events.ts';
import { ASSIGNOR_ERRORS } from '../../../machines/model/classic-metadata.ts';
import type { LineFacts } from '../../../machines/model/line-facts.ts';
import { listedTasks, listTasks } from '../entry-text.ts';
import type { Generation, GenerationMember } from './generation.ts';
import { refOf } from './handovers.ts';

/** Lines and events that must stay in one entry, and the member that they concern. */
export type Section = {
  readonly member?: GenerationMember | undefined;
  readonly because?: readonly string[];
  /** What the lines are about. They are notes by default. */
  readonly facts?: LineFacts;
  readonly events?: readonly JournalEvent[];
};

const ERROR_TEXT = new Map<number, string>([
  [ASSIGNOR_ERRORS.missingSourceTopics, 'The leader reported that source topics are missing'],
  [ASSIGNOR_ERRORS.shutdownRequested, 'A member requested the shutdown of the application'],
]);

export function triggerSection(trigger: Trigger, member: GenerationMember | undefined): Section {
  return {
    member,
    because: [`The group rebalanced because ${trigger.text}`],
    events: [{ type: 'epochBumped', trigger }],
  };
}

export function holdingSection(member: GenerationMember): Section {
  const tasks = heldOnlyBy(member);
  return {
    member,
    because: [`Member ${member.name} holds ${tasksText(tasks) || 'no tasks'}`],
    facts: factsOf('note', tasks),
  };
}

/** Describes the tasks that `member` has and `other` lacks. The section is empty if there are none. */
export function changeSection(
  change: 'added' | 'removed',
  member: GenerationMember,
  other?: GenerationMember,
): Required<Section> {
  const tasks = heldOnlyBy(member, other);
  const text = tasksText(tasks);
  const facts = factsOf(change === 'added' ? 'assigned' : 'revoked', tasks);
  if (text === '') return { member, because: [], facts, events: [] };
  return {
    member,
    because: [`Member ${member.name} ${change === 'added' ? 'was assigned' : 'revoked'} ${text}`],
    facts,
    events: [
      { type: 'tasksChanged', member: refOf(member), added: {}, removed: {}, [change]: tasks },
    ],
  };
}

/** Describes what the leader's assignment says about the group's next step. */
export function outlookSection({ needsFollowUp, probingAtMs, assignorError }: Generation): Section {
  const because: string[] = [];
  if (assignorError !== ASSIGNOR_ERRORS.none)
    because.push(ERROR_TEXT.get(assignorError) ?? 'The leader failed to compute an assignment');
  if (needsFollowUp) because.push('The rebalance needs a follow-up round');
  else if (probingAtMs !== null)
    because.push(
      `The leader scheduled a probing rebalance for ${new Date(probingAtMs).toISOString()}`,
    );
  return { because };
}

export function heldOnlyBy(member: GenerationMember, other?: GenerationMember): TaskIdsByRole {
  return Object.fromEntries(
    (['active', 'standby'] as const).flatMap((role) => {
      const shared = new Set(other?.[role]);
      const tasks = member[role].filter((task) => !shared.has(task));
      return tasks.length === 0 ? [] : [[role, tasks]];
    }),
  );
}

function factsOf(kind: LineFacts['kind'], tasks: TaskIdsByRole): LineFacts {
  return { kind, tasks: Object.values(tasks).flatMap(listedTasks) };
}

function tasksText(tasks: TaskIdsByRole): string {
  return Object.entries(tasks)
    .map(([role, ids]) => `${role} ${listTasks(ids)}`)
    .join('; ');
}
