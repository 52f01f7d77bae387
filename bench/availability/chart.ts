// Draws paused task-seconds as one cluster of bars for each operation.

import { CARD, drawCard, text } from '../lib/svg.ts';
import type { Arm, Comparison } from './comparison.ts';
import { formatCell, UNBALANCED_NOTE } from './table.ts';

const { width: WIDTH, margin: MARGIN } = CARD;
const PLOT = { left: 370, width: 420, top: 76 };
const BAR = { height: 13, pitch: 17 };
const HEADING_HEIGHT = 28;
const ROW_GAP = 6;
const TITLE = 'How long tasks pause during deployments and failures';
const SUBTITLE =
  'Paused task-seconds of a Kafka Streams application with 12 stateful tasks. Lower is better.';
const STYLES = {
  light: '.headgate{fill:#0969da}.baseline{fill:#59636e}.kafka{fill:#afb8c1}',
  dark: '.headgate{fill:#4493f8}.baseline{fill:#b7bdc8}.kafka{fill:#656c76}',
};

function classOf(arm: Arm, { baseline }: Comparison): string {
  if (arm.spec.coordinator === 'headgate') return 'headgate';
  return arm === baseline ? 'baseline' : 'kafka';
}

export function drawChart(comparisons: readonly Comparison[], caption: string): string {
  const arms = comparisons.flatMap((comparison) => comparison.arms);
  const longest = Math.max(1, ...arms.map(({ pauseTaskS }) => pauseTaskS ?? 0));
  const elements: string[] = [];
  let top = PLOT.top;
  for (const comparison of comparisons) {
    elements.push(
      `<path d="M${MARGIN} ${top}H${WIDTH - MARGIN}"/>`,
      text(MARGIN, top + 20, comparison.operation, 'font-size="14" font-weight="bold"'),
    );
    top += HEADING_HEIGHT;
    for (const arm of comparison.arms) {
      const width = Math.max(1, Math.round((PLOT.width * (arm.pauseTaskS ?? 0)) / longest));
      const best = arm === comparison.baseline ? ", Kafka's best" : '';
      elements.push(
        text(MARGIN, top + 11, arm.name, 'font-size="12"'),
        `<rect class="${classOf(arm, comparison)}" x="${PLOT.left}" y="${top}" width="${width}" height="${BAR.height}"/>`,
        text(PLOT.left + width + 6, top + 11, formatCell(arm) + best, 'font-size="12"'),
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
