import { escapeLine } from '../../lib/escape.ts';
import { currentRoute, groupHref } from '../lib/route.ts';

type Props = { readonly task: string; readonly class?: string; readonly note?: string | undefined };

/** Opens a task's history. Within the task view, the link keeps the filters and the page. */
export function TaskLink({ task, class: variant = 'active', note }: Props) {
  const {
    path: [, groupId = '', view],
    parameters,
  } = currentRoute();
  const text = escapeLine(task);
  return (
    <a
      class={`chip ${variant}`}
      href={groupHref(groupId, 'tasks', { ...(view === 'tasks' && parameters), task })}
      title={note === undefined ? text : `${text}: ${note}`}
      aria-current={parameters['task'] === task}
    >
      {text}
    </a>
  );
}
