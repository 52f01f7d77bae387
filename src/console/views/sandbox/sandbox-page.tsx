import { useContext, useEffect } from 'preact/hooks';
import type { OverviewResponse } from '../../../admin/api/types.ts';
import {
  RESTORATION_MS,
  SANDBOX_GROUP,
  type SandboxResponse,
} from '../../../cli/demo/sandbox-api.ts';
import { ConnectionStatus, changes } from '../../api/live-updates.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { groupHref, useRoute } from '../../lib/route.ts';
import { ProcessControls } from './process-controls.tsx';
import { followedTask, TaskHandover } from './task-handover.tsx';
import { Transitions } from './transitions.tsx';

const REFRESH_INTERVAL_MS = 500;

export function SandboxPage() {
  const resource = useResource('sandbox', {});
  const group = useResource('group', { group: SANDBOX_GROUP }).data;
  const isAbsent = resource.status === 404;
  return (
    <>
      <div class="row">
        <h1>Sandbox</h1>
        {resource.data && (
          <>
            <span class="muted">
              The coordinator is real. The processes and their restoration ({RESTORATION_MS / 1_000}{' '}
              s for a task) are simulated.
            </span>
            {group && (
              <>
                <a href={groupHref(SANDBOX_GROUP, 'timeline', { minutes: 5 })}>Timeline</a>
                <a href={groupHref(SANDBOX_GROUP)}>All views of this group</a>
              </>
            )}
          </>
        )}
      </div>
      {isAbsent ? (
        <EmptyState title="The sandbox exists only in the demo">
          <p>
            In a clone, run <code>npx headgate demo --keep</code>.
          </p>
        </EmptyState>
      ) : (
        <Loaded resource={resource}>
          {(sandbox) => <Sandbox sandbox={sandbox} group={group} />}
        </Loaded>
      )}
    </>
  );
}

type Props = {
  readonly sandbox: SandboxResponse;
  /** Undefined while loading, and after the empty group has expired. */
  readonly group: OverviewResponse | undefined;
};

function Sandbox({ sandbox, group }: Props) {
  const { processes, tasks, lastAction, charts } = sandbox;
  const followed = followedTask(tasks, useRoute().parameters['task']);
  const paused = tasks.filter(({ isPaused }) => isPaused).map(({ task }) => task);
  const isChanging =
    tasks.some(({ state, isPaused }) => isPaused || state !== 'running') ||
    processes.some(({ status, member }) => member && status !== 'running');
  const isLive = useContext(ConnectionStatus) === 'live';
  // The coordinator announces neither a countdown nor what the processes do.
  useEffect(() => {
    if (!isChanging || !isLive) return;
    const timer = setTimeout(() => changes.dispatchEvent(new Event('change')), REFRESH_INTERVAL_MS);
    return () => clearTimeout(timer);
  }, [sandbox, isLive]);
  return (
    <div class="sandbox">
      <div class="stack">
        <ProcessControls
          processes={processes}
          drains={group?.drains ?? []}
          tasks={tasks}
          selected={followed.task}
        />
        <Card
          title={lastAction?.title ?? 'Try it'}
          actions={lastAction && <Time atMs={lastAction.atMs} />}
        >
          <div class="stack moment">
            <p aria-live="polite">{lastAction?.explanation ?? INTRODUCTION}</p>
            {paused.length > 0 && (
              <p class="notice error">
                <strong>Paused: </strong>
                {paused.join(', ')}
              </p>
            )}
            {group && (
              <section class={`notice ${group.severity}`} aria-label="Diagnosis">
                <strong>The coordinator's view: </strong>
                <Text>{group.headline}</Text>
              </section>
            )}
          </div>
        </Card>
      </div>
      <Transitions charts={charts} lastAction={lastAction}>
        <TaskHandover chart={charts.handover} tasks={tasks} followed={followed} />
      </Transitions>
    </div>
  );
}

const INTRODUCTION =
  'Each process is one member of the group. Stop one, and its tasks pause until their state has been restored. Then drain another before you stop it, and compare the pauses on the timeline. Select a task to follow its handover. In the charts, blue is a current state, numbers are the events since your last action, and letters are the steps of the handover.';
