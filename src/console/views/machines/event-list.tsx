import { useLayoutEffect, useRef } from 'preact/hooks';
import type { MachineEventsResponse, StateChange } from '../../../admin/api/types.ts';
import { memberStateLabel } from '../../../lib/member-state-labels.ts';
import { EmptyState } from '../../components/empty-state.tsx';
import { LiveViewLink } from '../../components/live-view-link.tsx';
import { Text } from '../../components/text.tsx';
import { Time } from '../../components/time.tsx';
import { formatCount, formatDuration } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import { neighbours, type Timeline, type TimelineEvent } from './timeline.ts';

const CHANGES_PER_ROW = 2;
const TEXT_LENGTH_MAX = 160;

type Props = {
  readonly timeline: Timeline;
  readonly isNumbered?: boolean;
  /** The time from which the first event is measured. */
  readonly startMs?: number | undefined;
};

/** Lists events, oldest first, so that new ones do not move those in view. */
export function EventList({ timeline, isNumbered, startMs }: Props) {
  const { events, earlier, later, selected, select } = timeline;
  const { member, rebalance } = useRoute().parameters;
  const area = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  const index = events.findIndex(({ sequence }) => sequence === selected);
  const last = events.at(-1)?.sequence;

  // Unlike `scrollIntoView`, this never scrolls the page, which would hide the chart on a phone.
  useLayoutEffect(() => {
    const list = area.current;
    const row = list?.querySelector<HTMLElement>('[aria-current=true]');
    isAtEnd.current = selected === undefined;
    if (!list || !row) return undefined;
    const reveal = () => {
      const lowest = row.offsetTop + row.offsetHeight - list.clientHeight;
      list.scrollTop = Math.min(row.offsetTop, Math.max(lowest, list.scrollTop));
    };
    reveal();
    if (document.activeElement?.closest('.events li')) row.focus({ preventScroll: true });
    // The list shrinks when the details of the event arrive beside it.
    const observer = new ResizeObserver(reveal);
    observer.observe(list);
    return () => observer.disconnect();
  }, [selected, index]);
  useLayoutEffect(() => {
    if (selected === undefined && isAtEnd.current)
      area.current?.scrollTo(0, area.current.scrollHeight);
  }, [selected, last, events.length]);

  function onKeyDown(event: KeyboardEvent): void {
    if (event.key !== 'ArrowUp' && event.key !== 'ArrowDown') return;
    event.preventDefault();
    select(neighbours(timeline)[event.key === 'ArrowUp' ? 'previous' : 'next'] ?? selected);
  }

  if (events.length === 0)
    return (
      <EmptyState title="No matching event is recorded">
        {(member || rebalance) && !timeline.isUnknown && <LiveViewLink />}
      </EmptyState>
    );
  return (
    <div
      ref={area}
      class="events"
      onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
        isAtEnd.current = scrollTop + clientHeight >= scrollHeight - 2;
      }}
    >
      {earlier > 0 && (
        <button type="button" class="link" onClick={() => select(events[0]?.sequence)}>
          {formatCount(earlier, 'earlier event')}
        </button>
      )}
      <ol aria-label="Events">
        {events.map((event, position) => (
          <li key={event.sequence}>
            <button
              type="button"
              class="info"
              aria-current={event.sequence === selected}
              tabIndex={event.sequence === (index < 0 ? last : selected) ? 0 : -1}
              onClick={() => select(event.sequence)}
              onKeyDown={onKeyDown}
            >
              {isNumbered && <span class="number">{position + 1}</span>}
              <EventSummary event={event} previousMs={events[position - 1]?.atMs ?? startMs} />
            </button>
          </li>
        ))}
      </ol>
      {later > 0 && (
        <button type="button" class="link" onClick={() => select(last)}>
          {formatCount(later, 'later event')}
        </button>
      )}
    </div>
  );
}

function EventSummary({
  event: { atMs, groupEpoch, text, changes },
  previousMs,
}: {
  readonly event: TimelineEvent;
  readonly previousMs: number | undefined;
}) {
  const facts = [
    ...(previousMs === undefined ? [] : [`+${formatDuration(atMs - previousMs)}`]),
    ...(groupEpoch === undefined ? [] : [`epoch ${groupEpoch}`]),
    ...changes.slice(0, CHANGES_PER_ROW).map(changeText),
    ...(changes.length > CHANGES_PER_ROW ? [`${changes.length - CHANGES_PER_ROW} more`] : []),
  ];
  return (
    <>
      <span>
        <Text>{text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text}</Text>
      </span>
      <span class="detail">
        <Time atMs={atMs} /> · {facts.join(' · ')}
      </span>
    </>
  );
}

function changeText({ machine, from, to }: StateChange): string {
  const name = (state: string) => (machine === 'member' ? memberStateLabel(state) : state);
  return `${machine} ${from === null ? '' : `${name(from)} `}→ ${name(to)}`;
}

export function UnknownEventNotice() {
  return (
    <p class="notice warning row" role="alert">
      <span>The history does not have this event. It may have been pruned.</span>
      <LiveViewLink />
    </p>
  );
}

export function HistoryNotices({
  history: { incompleteUntilMs, earlierReleaseUntilMs },
}: {
  readonly history: MachineEventsResponse;
}) {
  if (incompleteUntilMs === null && earlierReleaseUntilMs === null) return null;
  return (
    <p class="notice warning">
      {incompleteUntilMs !== null && (
        <>
          Events up to <Time atMs={incompleteUntilMs} /> are incomplete: entries were pruned,
          dropped or are too old to be read.{' '}
        </>
      )}
      {earlierReleaseUntilMs !== null && (
        <>
          An earlier release wrote entries up to <Time atMs={earlierReleaseUntilMs} />. They may
          lack causes, members and tasks.
        </>
      )}
    </p>
  );
}
