import { useLayoutEffect, useRef } from 'preact/hooks';
import type { TasksResponse } from '../../../admin/api/types.ts';
import { Card } from '../../components/card.tsx';
import { NameList } from '../../components/name-list.tsx';
import { Text } from '../../components/text.tsx';
import { formatNumber } from '../../lib/format.ts';
import { setParameters } from '../../lib/route.ts';
import { useShortcut } from '../../lib/use-shortcut.ts';
import { ownerNames } from './placements.ts';
import { TaskHistory } from './task-history.tsx';
import { TaskLag } from './task-lag.tsx';
import { TaskStatus, troublesByTask } from './task-status.tsx';

type Props = {
  readonly groupId: string;
  readonly task: string;
  readonly assignment: TasksResponse;
};

export function TaskPanel({
  groupId,
  task,
  assignment: { tasks, members, acceptableRecoveryLag, ...troubles },
}: Props) {
  const panel = useRef<HTMLElement>(null);
  const opener = useRef<Element | null>(null);
  useLayoutEffect(() => {
    opener.current = document.activeElement;
    panel.current?.focus();
  }, [task]);
  const close = () => {
    if (opener.current instanceof HTMLElement) opener.current.focus();
    setParameters({ task: undefined });
  };
  useShortcut('Escape', close);

  const row = tasks.find((candidate) => candidate.task === task);
  const targetOf = (role: 'active' | 'standby') =>
    String(row?.target[role]) === String(row?.current[role]) ? undefined : row?.target[role];
  const owners = {
    'Current owner': row?.current.active,
    'Target owner': targetOf('active'),
    Standbys: row?.current.standby,
    'Target standbys': targetOf('standby'),
    'Warm-up': row?.current.warmup,
  };
  return (
    <section ref={panel} class="panel leading" aria-label="Task details" tabIndex={-1}>
      <Card
        title={<Text>{`Task ${task}`}</Text>}
        actions={
          <button type="button" onClick={close}>
            Close
          </button>
        }
      >
        {row === undefined ? (
          <p class="notice neutral">The current topology does not have this task.</p>
        ) : (
          <dl class="facts">
            <div>
              <dt>Status</dt>
              <dd>
                <TaskStatus
                  row={row}
                  members={members}
                  trouble={troublesByTask(troubles).get(task)}
                />
              </dd>
            </div>
            {row.warmup && (
              <div>
                <dt>Moves at</dt>
                <dd>lag {formatNumber(acceptableRecoveryLag)} or less</dd>
              </div>
            )}
            <div>
              <dt>Type</dt>
              <dd>{row.stateful ? 'Stateful' : 'Stateless'}</dd>
            </div>
            {Object.entries(owners).map(
              ([label, indexes]) =>
                indexes && (
                  <div key={label}>
                    <dt>{label}</dt>
                    <dd>
                      <NameList names={ownerNames(members, indexes)} />
                    </dd>
                  </div>
                ),
            )}
          </dl>
        )}
        {row && <TaskLag groupId={groupId} task={task} />}
        <TaskHistory groupId={groupId} task={task} />
      </Card>
    </section>
  );
}
