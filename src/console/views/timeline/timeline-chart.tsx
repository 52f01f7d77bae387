import type { JSX, TargetedKeyboardEvent } from 'preact';
import { useEffect } from 'preact/hooks';
import type { Timeline, TimelinePart } from '../../../history/timeline/types.ts';
import { escapeLine } from '../../../lib/escape.ts';
import { Id, Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { formatTime } from '../../lib/format.ts';
import { setParameters, useRoute } from '../../lib/route.ts';
import { useWidth } from '../../lib/use-width.ts';
import {
  durationOf,
  durationText,
  idOf,
  isBriefPause,
  isNotablePause,
  MARK_SYMBOLS,
  titleOf,
} from './part-text.ts';

const TICK_PX = 200;
const MARK_PX = 30;
const MARK_LINES = 3;
/** A label is omitted if it does not fit, because process names differ only at their ends. */
const CHARACTER_PX = 6.5;
/** The label of a pause is bold, and has padding. */
const PAUSE_LABEL = { characterPx: 7.2, paddingPx: 10 };
const SHADES = 6;

type Props = { readonly timeline: Timeline; readonly selected: TimelinePart | undefined };

export function TimelineChart({ timeline, selected }: Props): JSX.Element {
  const { startMs, endMs, rows, marks } = timeline;
  const [axis, width] = useWidth<HTMLDivElement>();
  const xOf = (atMs: number): number =>
    width * Math.min(1, Math.max(0, (atMs - startMs) / Math.max(1, endMs - startMs)));
  const ticks = Math.max(1, Math.floor(width / TICK_PX));
  const all = rows.flatMap(({ parts }) => parts);
  const processes = [
    ...new Set(
      all.toSorted((a, b) => a.startMs - b.startMs).flatMap(({ process }) => process ?? []),
    ),
  ];
  // Each mark takes the highest line with room, so that its stem crosses no label. The list of events
  // also has those without room.
  const freeFromPx = Array<number>(MARK_LINES).fill(0);
  const placed = marks.flatMap((mark, index) => {
    const line = freeFromPx.findLastIndex((px) => px > xOf(mark.atMs)) + 1;
    if (line === MARK_LINES) return [];
    freeFromPx[line] = xOf(mark.atMs) + MARK_PX;
    return { ...mark, line, number: index + 1 };
  });
  const lines = freeFromPx.filter((px) => px > 0).length;
  // The panel of the selection could otherwise cover its bar.
  const { task, part } = useRoute().parameters;
  useEffect(() => {
    document.querySelector('.bar[aria-pressed=true]')?.scrollIntoView({ block: 'nearest' });
  }, [task, part, width]);

  function bar(task: string, part: TimelinePart, row: readonly TimelinePart[]): JSX.Element {
    const { kind, process = '', accuracy = '' } = part;
    const [left, right] = [xOf(part.startMs), xOf(part.endMs)];
    const labels = { active: process, warmup: '', pause: durationText(part), unknown: 'unknown' };
    const { characterPx, paddingPx } =
      kind === 'pause' ? PAUSE_LABEL : { characterPx: CHARACTER_PX, paddingPx: 0 };
    const brief = isBriefPause(part) ? 'brief' : '';
    const fades = row.some((each) => each.accuracy === 'incomplete' && each.endMs === part.startMs);
    const title = escapeLine(`${task}: ${titleOf(part)}, from ${formatTime(part.startMs)}`);
    return (
      <button
        key={`${kind === 'unknown' ? row.indexOf(part) : idOf(part)} ${process}`}
        type="button"
        class={`bar bar-${kind} ${accuracy} ${brief} ${fades ? 'fades' : ''} shade-${processes.indexOf(process) % SHADES}`}
        style={{ left: `${left}px`, width: `${right - left}px` }}
        title={title}
        aria-label={title}
        aria-pressed={part === selected}
        tabIndex={part === (selected ?? all[0]) ? 0 : -1}
        onClick={() => setParameters({ task, part: idOf(part) })}
        onKeyDown={moveSelection}
      >
        {right - left >= labels[kind].length * characterPx + paddingPx && labels[kind] && (
          <Text>{labels[kind]}</Text>
        )}
      </button>
    );
  }

  return (
    <section class="task-timeline" aria-label="Tasks over time">
      <div class="lane marks detail">
        <span>Task</span>
        <div class="track" ref={axis}>
          {placed.map(({ atMs, kind, text, line, number }) => (
            <span
              key={number}
              title={escapeLine(text)}
              style={{ left: `${xOf(atMs)}px`, height: `${16 * (lines - line) + 6}px` }}
            >
              {MARK_SYMBOLS[kind]}
              {number}
            </span>
          ))}
        </div>
        <span>Longest pause</span>
      </div>
      {rows.map(({ task, parts }) => {
        const [longest] = parts
          .filter(({ kind }) => kind === 'pause')
          .sort((a, b) => durationOf(b) - durationOf(a));
        return (
          <div key={task} class="lane">
            <Id>{task}</Id>
            <div class="track">{width > 0 && parts.map((part) => bar(task, part, parts))}</div>
            <span class={longest && isNotablePause(longest) ? 'notable' : 'muted'}>
              {longest ? durationText(longest) : '–'}
            </span>
          </div>
        );
      })}
      <div class="lane ticks detail">
        <div class="track">
          {Array.from({ length: ticks + 1 }, (_, tick) => (
            <span key={tick}>
              <Time atMs={Math.round(startMs + ((endMs - startMs) * tick) / ticks)} />
            </span>
          ))}
        </div>
      </div>
    </section>
  );
}

/** Left and right follow a task. Up and down take the part of the next task that starts nearest. */
function moveSelection(event: TargetedKeyboardEvent<HTMLElement>): void {
  const bar = event.currentTarget;
  const tracks = [...document.querySelectorAll('.track:has(.bar)')];
  const distance = (other: HTMLElement): number => Math.abs(other.offsetLeft - bar.offsetLeft);
  const nearest = (step: number): Element | undefined => {
    const track = tracks[tracks.findIndex((each) => each.contains(bar)) + step];
    return [...(track?.querySelectorAll('button') ?? [])].sort(
      (a, b) => distance(a) - distance(b),
    )[0];
  };
  const next = {
    ArrowLeft: bar.previousElementSibling,
    ArrowRight: bar.nextElementSibling,
    ArrowUp: nearest(-1),
    ArrowDown: nearest(1),
  }[event.key];
  if (!(next instanceof HTMLElement) || event.altKey || event.metaKey) return;
  event.preventDefault();
  next.focus();
  next.click();
}
