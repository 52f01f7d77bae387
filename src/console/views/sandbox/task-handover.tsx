import {
  SANDBOX_GROUP,
  type SandboxChart,
  type SandboxTask,
} from '../../../cli/demo/sandbox-api.ts';
import { Card } from '../../components/card.tsx';
import { formatDuration } from '../../lib/format.ts';
import { groupHref } from '../../lib/route.ts';
import { OutlineChart } from './outline-chart.tsx';
import { TaskChip } from './task-chip.tsx';

/** The events have numbers, so the steps have letters, which start again after Z. */
const letterOf = (index: number) => String.fromCharCode('A'.charCodeAt(0) + (index % 26));

/** Returns the selected task, or else the one that the last action affected first. */
export function followedTask(
  tasks: readonly SandboxTask[],
  selected: string | undefined,
): SandboxTask {
  const movedAtMs = ({ steps }: SandboxTask) => steps[0]?.atMs ?? Number.MAX_SAFE_INTEGER;
  const [first] = tasks.toSorted(
    (a, b) => movedAtMs(a) - movedAtMs(b) || Number(b.isPaused) - Number(a.isPaused),
  );
  return tasks.find(({ task }) => task === selected) ?? (first as SandboxTask);
}

type Props = {
  readonly chart: SandboxChart;
  readonly tasks: readonly SandboxTask[];
  readonly followed: SandboxTask;
};

/** Follows one task through the handover machine, with every step since the last action. */
export function TaskHandover({ chart, tasks, followed }: Props) {
  const steps = followed.steps.map((step, index) => ({
    ...step,
    label: letterOf(index),
    endMs: followed.steps[index + 1]?.atMs,
  }));
  const actions = (
    <>
      <nav class="chips" aria-label="Task to follow">
        {tasks.map(({ task, isPaused }) => (
          <TaskChip
            key={task}
            task={task}
            isPaused={isPaused}
            isSelected={task === followed.task}
          />
        ))}
      </nav>
      <a href={groupHref(SANDBOX_GROUP, 'machines', { machine: 'handover' })}>Full chart</a>
    </>
  );
  return (
    <div class="handover">
      <Card title={`Handover of task ${followed.task}`} actions={actions}>
        <OutlineChart chart={chart} current={[followed.state]} taken={steps} />
        <div class="steps">
          <p>
            {followed.isPaused && <span class="badge error">Paused</span>} {followed.text}
            {followed.isRestoring && ' It is still restoring the state.'}
          </p>
          <ol aria-label="Steps of the handover">
            {steps.map(({ label, cause, to, hold, atMs, endMs = atMs }) => (
              <li key={label}>
                <span class="number">{label}</span> {cause}
                <span class="muted">
                  {endMs > atMs && ` · ${to} for ${formatDuration(endMs - atMs)}`}
                  {hold && ` · held because ${hold}`}
                </span>
              </li>
            ))}
          </ol>
        </div>
      </Card>
    </div>
  );
}
