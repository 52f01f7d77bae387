// Draws the paused task-seconds of everyday events, with the best arms of Kafka and Headgate side by side.

import { CARD, drawCard, text } from '../lib/svg.ts';
import { type Arm, type Comparison, formatSeconds, leastPaused } from './comparison.ts';
import { formatCell, OPERATIONS, UNBALANCED_NOTE } from './table.ts';

const { width: WIDTH, margin: MARGIN } = CARD;
const PLOT = { left: 250, width: 340, top: 76 };
const BAR = { height: 18, pitch: 23 };
const HEADING_HEIGHT = 32;
const ROW_GAP = 6;
const TITLE = 'How long tasks pause in everyday events';
const SUBTITLE = 'Seconds of pauses over 1 s, added up over 12 stateful tasks. Lower is better.';
const STYLES = {
  light: '.headgate{fill:#0969da}.kafka{fill:#818b98}',
  dark: '.headgate{fill:#4493f8}.kafka{fill:#9198a1}',
};

/** The headings of the scenarios that the chart shows, in its order. */
const EVENTS: Readonly<Record<string, string>> = {
  surge: 'A deployment replaces all three instances, and their disks',
  freeze: 'A host fails without notice',
  kill: 'An instance crashes',
  'rolling-restart': 'All three instances restart, and keep their disks',
};

type ChartEvent = { readonly heading: string; readonly arms: readonly [kafka: Arm, headgate: Arm] };

function eventsOf(comparisons: readonly Comparison[]): ChartEvent[] {
  return Object.entries(EVENTS).flatMap(([scenario, heading]) => {
    const found = comparisons.filter(({ operation }) => operation === OPERATIONS[scenario]);
    if (found.length > 1)
      throw new Error(`Cannot draw the chart: several runs have the scenario ${scenario}`);
    const { arms = [], baseline } = found[0] ?? {};
    const own = leastPaused(
      arms.filter(({ spec }) => spec.coordinator === 'headgate' && !spec.isReleased),
    );
    return baseline && own ? [{ heading, arms: [baseline, own] }] : [];
  });
}

function labelOf({ spec }: Arm): string {
  const side = spec.coordinator === 'headgate' ? 'Headgate' : 'Kafka';
  return `${spec.isTuned ? 'Tuned ' : ''}${side}${spec.drain ? ', with a drain' : ''}`;
}

/** A bar leaves out pauses of up to 1 s, so it alone would overstate a gain near that limit. */
function drawLongestPause({ moves }: Arm, y: number): string[] {
  if (moves === undefined) return [];
  const label = `longest pause: ${formatSeconds(moves.longestS, 1)}`;
  return [text(WIDTH - MARGIN, y, label, 'class="note" text-anchor="end"')];
}

export function drawChart(comparisons: readonly Comparison[], caption: string): string {
  const events = eventsOf(comparisons);
  if (events.length === 0)
    throw new Error(
      `Cannot draw the chart: it needs results of both Kafka and Headgate for one of ${Object.keys(EVENTS).join(', ')}`,
    );
  const arms = events.flatMap((event) => event.arms);
  const longest = Math.max(1, ...arms.map(({ pauseTaskS }) => pauseTaskS ?? 0));
  const elements: string[] = [];
  let top = PLOT.top;
  for (const event of events) {
    elements.push(
      `<path d="M${MARGIN} ${top}H${WIDTH - MARGIN}"/>`,
      text(MARGIN, top + 22, event.heading, 'font-size="15" font-weight="bold"'),
    );
    top += HEADING_HEIGHT;
    for (const arm of event.arms) {
      const width = Math.max(2, Math.round((PLOT.width * (arm.pauseTaskS ?? 0)) / longest));
      const side = arm.spec.coordinator === 'headgate' ? 'headgate' : 'kafka';
      elements.push(
        text(MARGIN, top + 14, labelOf(arm), 'font-size="14"'),
        `<rect class="${side}" x="${PLOT.left}" y="${top}" width="${width}" height="${BAR.height}"/>`,
        text(PLOT.left + width + 6, top + 14, formatCell(arm), 'font-size="14"'),
        ...drawLongestPause(arm, top + 14),
      );
      top += BAR.pitch;
    }
    top += ROW_GAP;
  }
  const note = arms.some((arm) => formatCell(arm).includes('†')) ? ` ${UNBALANCED_NOTE}` : '';
  return drawCard({
    title: TITLE,
    subtitle: SUBTITLE,
    caption: caption + note,
    height: top + 34,
    styles: STYLES,
    elements,
  });
}
