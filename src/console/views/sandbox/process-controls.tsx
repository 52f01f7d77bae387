import { useState } from 'preact/hooks';
import type { ProcessDrain } from '../../../admin/api/types.ts';
import {
  accepts,
  type ProcessAction,
  type SandboxMember,
  type SandboxProcess,
  type SandboxTask,
} from '../../../cli/demo/sandbox-api.ts';
import { changes } from '../../api/live-updates.ts';
import { request } from '../../api/request.ts';
import { Card } from '../../components/card.tsx';
import { MemberStateBadge } from '../../components/member-state-badge.tsx';
import { Text } from '../../components/text.tsx';
import { compareNaturally, formatCount } from '../../lib/format.ts';
import { ROLE_LABELS, ROLES } from '../../lib/roles.ts';
import { setParameters } from '../../lib/route.ts';
import { TaskChip } from './task-chip.tsx';

const LABELS = { stop: 'Stop', kill: 'Kill', freeze: 'Freeze', resume: 'Resume', drain: 'Drain' };
const TONES = { running: 'ok', frozen: 'warning', stopped: 'neutral', killed: 'error' };
const NOUNS = { active: 'active task', standby: 'standby', warmup: 'warm-up' };

type TaskProps = { readonly tasks: readonly SandboxTask[]; readonly selected: string };

type Props = TaskProps & {
  readonly processes: readonly SandboxProcess[];
  readonly drains: readonly ProcessDrain[];
};

/** Lists each process with its own status, the coordinator's view of it, and its buttons. */
export function ProcessControls({ processes, drains, tasks, selected }: Props) {
  const [error, setError] = useState<string>();

  async function send(action: ProcessAction | 'start', process?: string): Promise<void> {
    const { signal } = new AbortController();
    const result = await request(`../api/sandbox/${action}`, signal, JSON.stringify({ process }));
    setError(result.error);
    setParameters({ event: undefined, member: undefined });
    // The coordinator announces only what it has noticed, which excludes a freeze.
    changes.dispatchEvent(new Event('change'));
  }

  function row({ name, processId, status, member }: SandboxProcess) {
    const drain = drains.find((candidate) => candidate.processId === processId);
    const toggle = status === 'frozen' ? 'resume' : 'freeze';
    // The badge of a drain replaces its button, because the row has no room for both.
    const actions: ProcessAction[] = ['stop', 'kill', toggle];
    if (!member || !drain) actions.push('drain');
    return (
      <li key={name}>
        <div class="row">
          <strong>{name}</strong>
          <span class={`key ${TONES[status]}`}>{status}</span>
          {member && <MemberBadge member={member} />}
        </div>
        {member ? (
          <HeldTasks member={member} tasks={tasks} selected={selected} />
        ) : (
          <p class="muted">Not in the group</p>
        )}
        <div class="row">
          {actions.map((action, index) => (
            <button
              key={index}
              type="button"
              aria-label={`${LABELS[action]} ${name}`}
              disabled={!accepts(status, action)}
              onClick={() => send(action, name)}
            >
              {LABELS[action]}
            </button>
          ))}
          {member && drain && (
            <span class="badge info">{drain.state === 'safe' ? 'Safe to stop' : 'Draining'}</span>
          )}
        </div>
      </li>
    );
  }

  return (
    <Card
      title="Processes"
      actions={
        <button type="button" onClick={() => send('start')}>
          Start a process
        </button>
      }
    >
      {error !== undefined && (
        <p class="notice error" role="alert">
          <Text>{error}</Text>
        </p>
      )}
      <ul class="processes" aria-label="Processes">
        {processes.map(row)}
      </ul>
    </Card>
  );
}

function MemberBadge({
  member: { state, tasks, removalInMs },
}: {
  readonly member: SandboxMember;
}) {
  if (removalInMs !== null)
    return <span class="badge error">Removed in {Math.ceil(removalInMs / 1_000)} s</span>;
  const counts = ROLES.flatMap((role) => {
    const count = tasks.filter((held) => held.role === role && held.isRevoking).length;
    return count === 0 ? [] : formatCount(count, NOUNS[role]);
  });
  if (counts.length === 0) return <MemberStateBadge state={state} />;
  return <span class="badge warning">Revoking {counts.join(', ')}</span>;
}

function HeldTasks({ member, tasks, selected }: TaskProps & { readonly member: SandboxMember }) {
  const held = member.tasks.toSorted((a, b) => compareNaturally(a.task, b.task));
  const isPaused = (id: string) => tasks.some(({ task, isPaused }) => task === id && isPaused);
  if (held.length === 0) return <p class="muted">No tasks</p>;
  return (
    <dl class="row">
      {ROLES.filter((role) => held.some((task) => task.role === role)).map((role) => (
        <div key={role} class="chips">
          <dt class="detail">{ROLE_LABELS[role]}</dt>
          {held
            .filter((task) => task.role === role)
            .map((task) => (
              <dd key={task.task}>
                <TaskChip
                  {...task}
                  isPaused={role === 'active' && isPaused(task.task)}
                  isSelected={task.task === selected}
                />
              </dd>
            ))}
        </div>
      ))}
    </dl>
  );
}
