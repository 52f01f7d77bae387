/**
 * The steps of a member's reconciliation, which make up most of a journal. A decision records each as
 * a value in the place of its line, and the text is written only for a reader.
 */

import { type LineFacts, NOTE } from './line-facts.ts';
import { formatTaskKeys } from './task-list.ts';
import type { Role } from './tasks.ts';

/** The first few of `count` task ids. */
export type NamedTasks = { readonly tasks: readonly string[]; readonly count: number };

export type MemberStep = { readonly memberId: string } & (
  | ({ readonly type: 'assigned' | 'revoked'; readonly role: Role } & NamedTasks)
  | ({ readonly type: 'revoking'; readonly role: Role; readonly timeoutMs: number } & NamedTasks)
  | ({ readonly type: 'waiting'; readonly processIds: readonly string[] } & NamedTasks)
  | { readonly type: 'reconciled'; readonly memberEpoch: number }
);

/** A line of an explanation. */
export type Line = string | MemberStep;

const ROLE_PREFIX = { active: '', standby: 'standby of ', warmup: 'warm-up of ' } as const;

export function textOf(line: Line): string {
  if (typeof line === 'string') return line;
  const subject = `Member ${line.memberId}`;
  if (line.type === 'reconciled') return `${subject} is reconciled at epoch ${line.memberEpoch}`;
  const list = formatTaskKeys(line.tasks, line.count);
  if (line.type === 'waiting') {
    const noun = line.processIds.length === 1 ? 'process' : 'processes';
    return `${subject} is waiting for ${noun} ${line.processIds.join(', ')} to release ${list}`;
  }
  const tasks = ROLE_PREFIX[line.role] + list;
  if (line.type === 'revoking')
    return `${subject} must revoke ${tasks} within ${line.timeoutMs} ms`;
  return `${subject} ${line.type === 'assigned' ? 'was assigned' : 'revoked'} ${tasks}`;
}

export function factsOf(step: MemberStep): LineFacts {
  if (step.type === 'reconciled') return NOTE;
  const { type, tasks } = step;
  return { kind: type === 'assigned' || type === 'revoked' ? type : 'note', tasks };
}

/** The history finds these two steps by their words, which stored entries of earlier releases also have. */
export const LEFT_TEMPORARILY = ' left temporarily: ';
export const REQUESTED_SHUTDOWN = ' requested an application shutdown';

/** The trigger of a plain join, which is not stored either. */
export function joinText(name: string): string {
  return `${name} joined the group`;
}
