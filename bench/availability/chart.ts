// Draws paused task-seconds as one cluster of bars for each operation.

import { formatCell, type Row, UNBALANCED_NOTE } from './table.ts';

const WIDTH = 860;
const MARGIN = 24;
const PLOT = { left: 216, width: 570, top: 112 };
const BAR = { height: 13, pitch: 15 };
const ROW_GAP = 14;
const TITLE = 'How long tasks pause during deployments and failures';
const SUBTITLE =
  'Paused task-seconds of a Kafka Streams application with 12 stateful tasks. Lower is better.';
const SERIES = [
  { key: 'headgate', label: 'Headgate', legendX: 0 },
  { key: 'streams', label: 'Kafka, streams protocol', legendX: 108 },
  { key: 'classic', label: 'Kafka, classic protocol', legendX: 296 },
  { key: 'staticStreams', label: 'Kafka, streams protocol with static members', legendX: 476 },
] as const;
/** The chart has its own background, so it is legible even if the page's theme is the other one. */
const STYLE = `<style>
text{fill:#1f2328}.note{fill:#59636e}.card{fill:#fff;stroke:#d1d9e0}path{stroke:#d1d9e0}
.headgate{fill:#0969da}rect.streams{fill:#59636e}rect.classic{fill:#afb8c1}rect.staticStreams{fill:#d4a72c}
@media (prefers-color-scheme:dark){
text{fill:#f0f6fc}.note{fill:#9198a1}.card{fill:#0d1117;stroke:#3d444d}path{stroke:#3d444d}
.headgate{fill:#4493f8}rect.streams{fill:#b7bdc8}rect.classic{fill:#656c76}rect.staticStreams{fill:#bb8009}}
</style>`;

export function drawChart(rows: readonly Row[], caption: string): string {
  const barsOf = (row: Row) => SERIES.filter(({ key }) => row[key].groups > 0);
  const cells = rows.flatMap((row) => barsOf(row).map(({ key }) => row[key]));
  const longest = Math.max(1, ...cells.map(({ pauseTaskS }) => pauseTaskS ?? 0));
  const parts: string[] = [];
  let top = PLOT.top;
  for (const row of rows) {
    const bars = barsOf(row);
    const middle = top + (bars.length * BAR.pitch) / 2;
    const [name = '', detail] = row.operation.split(/, (.*)/);
    parts.push(
      `<path d="M${MARGIN} ${top - ROW_GAP / 2 - 1}H${WIDTH - MARGIN}"/>`,
      text(MARGIN, middle + (detail ? -4 : 4), name, 'font-size="14" font-weight="bold"'),
      ...(detail ? [text(MARGIN, middle + 13, detail, 'class="note"')] : []),
    );
    for (const { key } of bars) {
      const width = Math.max(1, Math.round((PLOT.width * (row[key].pauseTaskS ?? 0)) / longest));
      const style = key === 'headgate' ? 'class="headgate" font-weight="bold"' : 'font-size="12"';
      parts.push(
        `<rect class="${key}" x="${PLOT.left}" y="${top}" width="${width}" height="${BAR.height}"/>`,
        text(PLOT.left + width + 6, top + 11, formatCell(row[key]), style),
      );
      top += BAR.pitch;
    }
    top += ROW_GAP;
  }
  const legend = SERIES.filter(({ key }) => rows.some((row) => row[key].groups > 0)).flatMap(
    ({ key, label, legendX }) => [
      `<rect class="${key}" x="${MARGIN + legendX}" y="77" width="13" height="13"/>`,
      text(MARGIN + legendX + 19, 88, label),
    ],
  );
  const note = cells.every(({ isBalanced }) => isBalanced) ? '' : ` ${UNBALANCED_NOTE}`;
  const height = top + 28;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img" font-family="Helvetica, Arial, sans-serif" font-size="13">`,
    `<title>${TITLE}</title>`,
    STYLE,
    `<rect class="card" x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="6"/>`,
    text(MARGIN, 36, TITLE, 'font-size="18" font-weight="bold"'),
    text(MARGIN, 58, SUBTITLE, 'class="note"'),
    ...legend,
    ...parts,
    text(MARGIN, top + 10, caption + note, 'class="note" font-size="12"'),
    '</svg>\n',
  ].join('\n');
}

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<text x="${x}" y="${y}" ${attributes}>${escaped}</text>`;
}
