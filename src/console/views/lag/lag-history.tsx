import { useLayoutEffect, useRef } from 'preact/hooks';
import type { LagResponse } from '../../../lag/types.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { groupHref } from '../../lib/route.ts';
import { useShortcut } from '../../lib/use-shortcut.ts';
import { LagChart } from './lag-chart.tsx';
import { type Selection, selectionHref, useSelection } from './selection.ts';

type Props = { readonly groupId: string; readonly lag: LagResponse };

/** The chart of the whole group, or of the selected task, member or subtopology. */
export function LagHistory({ groupId, lag }: Props) {
  const selection = useSelection();
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (selection) element.current?.scrollIntoView({ block: 'nearest' });
  }, [selection?.kind, selection?.id]);
  useShortcut('Escape', () => location.replace(selectionHref()));
  const member = lag.members.find(({ memberId }) => memberId === selection?.id);
  const subject = selection ? `${selection.kind} ${member?.name ?? selection.id}` : 'all tasks';
  const actions = selection && (
    <>
      {selection.kind === 'task' && (
        <a href={groupHref(groupId, 'tasks', { task: selection.id })}>Task details</a>
      )}
      <a href={selectionHref()}>Show all tasks</a>
    </>
  );
  return (
    <div ref={element} class="lag-history">
      <Card title={<Text>{`Records behind: ${subject}`}</Text>} actions={actions}>
        {selection ? <Selected groupId={groupId} {...selection} /> : <LagChart lag={lag} />}
        <footer class="detail">
          <span>
            {selection?.kind === 'member' && 'Covers the tasks that the member runs now. '}
            One point per minute for up to an hour. Lag is unknown in shaded periods.
          </span>
          {lag.measuredAtMs !== null && (
            <span>
              Measured at <Time atMs={lag.measuredAtMs} />
            </span>
          )}
        </footer>
      </Card>
    </div>
  );
}

function Selected({ groupId, kind, id }: Selection & { readonly groupId: string }) {
  const resource = useResource('lag', { group: groupId, [kind]: id, limit: 1 });
  return (
    <Loaded resource={resource}>
      {(lag) =>
        lag.taskCount === 0 ? (
          <EmptyState title="No task matches the selection" />
        ) : (
          <LagChart lag={lag} />
        )
      }
    </Loaded>
  );
}
