import { useLayoutEffect, useRef } from 'preact/hooks';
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
import { useOutcome } from '../../api/use-outcome.ts';
import { Card } from '../../components/card.tsx';
import { MemberStateBadge } from '../../components/member-state-badge.tsx';
import { Text } from '../../components/text.tsx';
import { compareNaturally, formatCount } from '../../lib/format.ts';
import { ROLE_LABELS, ROLES } from '../../lib/roles.ts';
import { setParameters } from '../../lib/route.ts';
import { DrainBadge } from '../drains/drains.tsx';
import { TaskChip } from './task-chip.tsx';

const LABELS = { stop: 'Stop', kill: 'Kill', freeze: 'Freeze', resume: 'Resume', drain: 'Drain' };
const TONES = { running: 'ok', frozen: 'warning', stopped: 'neutral', killed: 'error' };
const NOUNS = { active: 'active task', standby: 'standby', warmup: 'warm-up' };

type TaskProps = { readonly tasks: readonly SandboxTask[]; readonly selected: string };

type Refusal = { readonly error: string; readonly process: string | undefined };

type Props = TaskProps & {
  readonly processes: readonly SandboxProcess[];
  readonly drains: readonly ProcessDrain[];
};

/** Lists each process with its own status, the coordinator's view of it, and its buttons. */
export function ProcessControls({ processes, drains, tasks, selected }: Props) {
  const [refusal, setRefusal] = useOutcome<Refusal>(
    processes.map(({ name, status }) => `${name} ${status}`).join(),
  );
  const pending = useRef(new Set<string>()).current;

  async function act(
    click: MouseEvent,
    action: ProcessAction | 'start',
    process?: string,
  ): Promise<void> {
    const key = `${action} ${process}`;
    // The second click of a double click would be refused, undo a freeze or start another process.
    if (click.detail > 1 || pending.has(key)) return;
    const button = click.currentTarget as HTMLElement;
    const item = button.closest('li');
    pending.add(key);
    const { signal } = new AbortController();
    const body = JSON.stringify({ process });
    const { error } = await request(`../api/sandbox/${action}`, signal, body);
    pending.delete(key);
    setRefusal(error === undefined ? undefined : { error, process });
    setParameters({ event: undefined, member: undefined });
    // The coordinator announces only what it has noticed, which excludes a freeze.
    changes.dispatchEvent(new Event('change'));
    // These actions disable or remove their button, which would drop the focus to the page.
    const losesButton = error === undefined && action !== 'freeze' && action !== 'resume';
    if (losesButton && [button, document.body].some((one) => one === document.activeElement))
      item?.focus({ preventScroll: true });
  }

  function row({ name, processId, status, member }: SandboxProcess) {
    const drain = drains.find((candidate) => candidate.processId === processId);
    const toggle = status === 'frozen' ? 'resume' : 'freeze';
    // The badge of a drain replaces its button, because the row has no room for both.
    const actions: ProcessAction[] = ['stop', 'kill', toggle];
    if (!member || !drain) actions.push('drain');
    return (
      <li key={name} tabIndex={-1}>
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
              onClick={(click) => act(click, action, name)}
            >
              {LABELS[action]}
            </button>
          ))}
          {member && drain && <DrainBadge state={drain.state} />}
        </div>
        {refusal?.process === name && <RefusalNotice refusal={refusal} />}
      </li>
    );
  }

  return (
    <Card
      title="Processes"
      actions={
        <button type="button" onClick={(click) => act(click, 'start')}>
          Start a process
        </button>
      }
    >
      {refusal && !processes.some(({ name }) => name === refusal.process) && (
        <RefusalNotice refusal={refusal} />
      )}
      <ul class="processes" aria-label="Processes">
        {processes.map(row)}
      </ul>
    </Card>
  );
}

/** Goes below the button that was pressed, which can be at the edge of the window. */
function RefusalNotice({ refusal }: { readonly refusal: Refusal }) {
  const notice = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => {
    notice.current?.scrollIntoView({ block: 'nearest' });
  }, [refusal]);
  return (
    <p ref={notice} class="notice error" role="alert">
      <Text>{refusal.error}</Text>
    </p>
  );
}

function MemberBadge({
  member: { state, tasks, removalInMs },
}: {
  readonly member: SandboxMember;
}) {
  if (removalInMs !== null)
    return <span class="badge error">Removed within {Math.ceil(removalInMs / 1_000)} s</span>;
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
