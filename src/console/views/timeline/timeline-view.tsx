import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Period, Timeline, TimelinePart } from '../../../history/timeline/types.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { LiveViewLink } from '../../components/live-view-link.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Pager, usePage } from '../../components/pager.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { compareNaturally, formatCount, formatNumber } from '../../lib/format.ts';
import { groupHref, hrefWith, setParameters, useRoute } from '../../lib/route.ts';
import { useShortcut } from '../../lib/use-shortcut.ts';
import type { ViewProps } from '../view-props.ts';
import {
  durationOf,
  durationText,
  findPart,
  isBriefPause,
  isNotablePause,
  MARK_SYMBOLS,
  noPauseText,
  rangeText,
  startMsOf,
  titleOf,
} from './part-text.ts';
import { TimelineChart } from './timeline-chart.tsx';

const PERIODS = { 5: '5 min', 15: '15 min', 60: '1 h', 1440: '1 day', 10080: '7 days' };
const KEYS = {
  active: 'Active, coloured by process',
  warmup: 'Warm-up, coloured by process',
  'pause brief': 'Brief pause',
  pause: 'Pause',
  'pause estimate': 'Estimated pause',
  'active fades': 'Start not observed',
  unknown: 'Unknown',
};
const DEFAULT_MINUTES = '15';
const CAUSES_MAX = 5;
/** The id of a part has only its start, so its link shows this much time on either side. */
const PASSED_MARGIN_MS = 150_000;

export function TimelineView({ group }: ViewProps): JSX.Element {
  const { groupId } = group;
  const { from, to, minutes, rebalance, page, task = '', part = '' } = useRoute().parameters;
  // Only a selected task that the page lacks is requested, because a new request empties the chart.
  const [addedTask, setAddedTask] = useState<string>();
  const query = { from, to, minutes, rebalance, page, task: task && addedTask };
  const resource = useResource('timeline', { group: groupId, ...query });
  const { data } = resource;
  const row = data?.rows.find((each) => each.task === task);
  const selected = findPart(row?.parts ?? [], part);
  const isMissing = data !== undefined && task !== '' && part !== '' && selected === undefined;
  const isOnOtherPage =
    isMissing && !row && data.rows.length < data.taskCount && addedTask !== task;
  useEffect(() => {
    if (isOnOtherPage) setAddedTask(task);
  }, [isOnOtherPage, task]);
  // The pager stays while a page loads, so that it keeps the focus.
  const taskCount = useRef(0);
  taskCount.current = resource.data?.taskCount ?? taskCount.current;
  const pager = usePage('page', taskCount.current);
  const isFixed = Boolean(to || rebalance);
  const current = from ?? to ?? rebalance ?? minutes ?? DEFAULT_MINUTES;
  const periods = (
    <nav class="segments" aria-label="Period">
      {Object.entries(PERIODS).map(([value, label]) => (
        <a
          key={value}
          href={groupHref(groupId, 'timeline', { minutes: value, ...(selected && { task, part }) })}
          aria-current={value === current}
        >
          {label}
        </a>
      ))}
    </nav>
  );
  return (
    <>
      <Card title="Timeline" actions={periods}>
        <Loaded resource={resource} isLinked>
          {(timeline) =>
            timeline.notice ? (
              <EmptyState title={timeline.notice}>{isFixed && <LiveViewLink />}</EmptyState>
            ) : (
              <>
                {isFixed && (
                  <p class="causes row">
                    <span>This period does not follow the present.</span> <LiveViewLink />
                  </p>
                )}
                <Causes timeline={timeline} group={group} />
                {isMissing && !isOnOtherPage && (
                  <MissingPart task={task} part={part} period={timeline} />
                )}
                <TimelineChart timeline={timeline} selected={selected} />
              </>
            )
          }
        </Loaded>
        <Pager page={pager} />
        {resource.data && !resource.data.notice && <Events timeline={resource.data} />}
      </Card>
      {selected && <PartDetails task={task} part={selected} />}
    </>
  );
}

/** A live period moves on, so it passes every selection in time. */
function MissingPart({
  task,
  part,
  period,
}: {
  readonly task: string;
  readonly part: string;
  readonly period: Period;
}): JSX.Element {
  const startMs = startMsOf(part);
  const isPassed = startMs < period.startMs;
  return (
    <p class="causes row muted">
      <Text>{`The selected part of task ${task} is ${isPassed ? 'before this period' : 'not on this timeline'}.`}</Text>
      {isPassed && (
        <a href={periodHref({ startMs, endMs: startMs }, PASSED_MARGIN_MS)}>Show its period</a>
      )}
    </p>
  );
}

/** Links to a fixed period, and keeps the selection. */
function periodHref({ startMs, endMs }: Period, marginMs: number): string {
  const period = { from: Math.max(0, startMs - marginMs), to: endMs + marginMs };
  return hrefWith({ ...period, rebalance: undefined, minutes: undefined, page: undefined });
}

/** Groups pauses by their cause, the longest first. */
function byCause(
  rows: Timeline['rows'],
  accepts: (part: TimelinePart) => boolean,
): Map<string, (TimelinePart & { readonly task: string })[]> {
  const pauses = rows.flatMap(({ task, parts }) =>
    parts.filter(accepts).map((part) => ({ ...part, task })),
  );
  return Map.groupBy(
    pauses.sort((a, b) => durationOf(b) - durationOf(a)),
    ({ reasons }) => reasons[0] ?? '',
  );
}

/** Sums up the pauses of the page. */
function Causes({ timeline, group }: ViewProps & { readonly timeline: Timeline }): JSX.Element {
  const { rows, taskCount } = timeline;
  const isPartial = rows.some(({ parts }) =>
    parts.some(({ kind, accuracy }) => kind === 'unknown' || accuracy === 'incomplete'),
  );
  const causes = byCause(rows, isNotablePause);
  const briefCauses = byCause(rows, isBriefPause);
  return (
    <section class="lines causes" aria-label="Pauses">
      {rows.length < taskCount && (
        <p class="muted">The tasks with the longest pauses come first. On this page:</p>
      )}
      {causes.size === 0 && <p>{noPauseText(group, timeline)}</p>}
      {[...causes].slice(0, CAUSES_MAX).map(([cause, parts]) => {
        const tasks = [...new Set(parts.map(({ task }) => task))].sort(compareNaturally);
        return (
          <p key={cause}>
            <strong>
              <Text>{`${tasks.length === 1 ? 'Task' : 'Tasks'} ${tasks.join(', ')} paused for ${rangeText(parts)}.`}</Text>
            </strong>{' '}
            Cause: <Text>{cause}</Text>
          </p>
        );
      })}
      {[...briefCauses].slice(0, Math.max(0, CAUSES_MAX - causes.size)).map(([cause, parts]) => (
        <p key={`brief ${cause}`} class="muted">
          {formatCount(new Set(parts.map(({ task }) => task)).size, 'task')} paused briefly, the
          longest for {parts[0] && durationText(parts[0])}. Cause: <Text>{cause}</Text>
        </p>
      ))}
      {isPartial && <p class="muted">Part of this period is unknown, and can hide a pause.</p>}
      {causes.size + briefCauses.size > CAUSES_MAX && (
        <p class="muted">Shorter pauses have other causes.</p>
      )}
    </section>
  );
}

function Events({ timeline: { marks, markCount } }: { readonly timeline: Timeline }): JSX.Element {
  return (
    <div class="part stack detail">
      <div class="row timeline-keys">
        {Object.entries(KEYS).map(([kind, label]) => (
          <span key={kind}>
            <i class={`bar bar-${kind}`} /> {label}
          </span>
        ))}
        {Object.entries(MARK_SYMBOLS).map(([kind, symbol]) => (
          <span key={kind}>
            {symbol} {kind === 'load' ? 'restart or failover of Headgate' : kind}
          </span>
        ))}
      </div>
      {marks.length < markCount && (
        <p>
          The latest {marks.length} of {formatNumber(markCount)} events:
        </p>
      )}
      <ol class="timeline-events" aria-label="Events">
        {marks.map(({ atMs, kind, text }, index) => (
          <li key={index}>
            <strong>
              {MARK_SYMBOLS[kind]}
              {index + 1}
            </strong>
            <Time atMs={atMs} />
            <Text>{text}</Text>
          </li>
        ))}
      </ol>
      <p>
        A pause lasts from the old owner's last sign of life until the new owner has restored the
        state. Select a part for its times and reason. Pauses are deduced from heartbeats, so they
        omit a hung thread, a brief restoration, and the client's time to close a task.
      </p>
    </div>
  );
}

function PartDetails({
  task,
  part,
}: {
  readonly task: string;
  readonly part: TimelinePart;
}): JSX.Element {
  const close = (): void => {
    document.querySelector<HTMLElement>('.bar[aria-pressed=true]')?.focus();
    setParameters({ task: undefined, part: undefined });
  };
  useShortcut('Escape', close);
  const marginMs = Math.max(5_000, Math.round(durationOf(part) / 2));
  return (
    <section class="card padded lines part-details" aria-label="Selected part" aria-live="polite">
      <div class="row">
        <TaskLink task={task} />
        <h2>
          <Text>{titleOf(part)}</Text>
        </h2>
        <span class="muted">
          <Time atMs={part.startMs} /> to <Time atMs={part.endMs} />
        </span>
        <a href={periodHref(part, marginMs)}>Zoom in</a>
        <button type="button" class="link" onClick={close}>
          Close
        </button>
      </div>
      {part.reasons.map((reason, index) => (
        <p key={index}>
          <Text>{reason}</Text>
        </p>
      ))}
    </section>
  );
}
