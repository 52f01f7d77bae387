import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { charts } from '../../machines/charts/index.ts';
import { readChartModel } from '../../src/charts/chart-model.ts';
import { renderChart } from '../../src/charts/render-chart.ts';
import { expectAccessible, withPage } from './browser.ts';
import { withServer } from './console-server.ts';

/** The least distances, in the chart's units, of a text from any line and from its state's outline. */
const LINE_GAP = 1;
const BOX_GAP = 4;

/**
 * A script that follows every visible line of a chart, including arrowheads and outlines, and lists
 * the texts that it comes too close to. It also lists each text that is outside its state.
 *
 * The edge of a frame's fill counts as a line too, unless a state's caption has changed the layout.
 */
const FIND_COLLISIONS = `(() => {
  const graph = document.querySelector('.graph');
  const toChart = graph.getScreenCTM().inverse();
  const texts = Array.from(graph.querySelectorAll(':is(.node, .edge) > text'), (element) => {
    const { textContent, parentElement: part } = element;
    const first = element.getExtentOfChar(textContent.search(/\\S/));
    const last = element.getExtentOfChar(textContent.trimEnd().length - 1);
    const matrix = toChart.multiply(element.getScreenCTM());
    const min = new DOMPoint(first.x, first.y).matrixTransform(matrix);
    const max = new DOMPoint(last.x + last.width, last.y + last.height).matrixTransform(matrix);
    return { text: textContent.trim(), part, min, max, isState: part.matches('.node') };
  });
  const isMarked = graph.querySelector('.node > [stroke-width]') !== null;
  const found = new Set(texts.length === 0 ? ['The chart has no text'] : []);
  for (const line of graph.querySelectorAll(':scope > g > :is(path, polygon, ellipse)')) {
    const isStroked = !['none', 'rgba(0, 0, 0, 0)'].includes(getComputedStyle(line).stroke);
    if (!isStroked && (isMarked || !line.matches('.frame > *'))) continue;
    for (let along = line.getTotalLength(); along >= 0; along -= 2) {
      const { x, y } = line.getPointAtLength(along);
      for (const { text, min, max, isState } of texts) {
        const distance = Math.max(min.x - x, x - max.x, min.y - y, y - max.y);
        if (distance < (isState ? ${BOX_GAP} : ${LINE_GAP}))
          found.add(text + ' touches ' + line.parentElement.getAttribute('class'));
      }
    }
  }
  for (const { text, part, min, max, isState } of texts) {
    if (isState && ![min, max].every((corner) => part.querySelector('path').isPointInFill(corner)))
      found.add(text + ' is outside its box');
  }
  return [...found];
})()`;

describe('the geometry of the state machine charts', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });

  for (const chart of charts) {
    it(`keeps lines and boxes clear of the text of the ${chart.name} chart, whichever states are marked`, async () => {
      const states = Object.keys(chart.machine.states);
      const markings = [
        {},
        Object.fromEntries(states.map((state) => [state, '12 tasks'])),
        ...states.map((state) => ({ [state]: 'payments-enrichment-production-v2' })),
      ];
      for (const marks of markings) {
        await page.setContent(await renderChart(readChartModel(chart, marks), 'svg'));
        expect(await page.evaluate(FIND_COLLISIONS), JSON.stringify(marks)).to.deep.equal([]);
      }
    });
  }

  describe('in the console', () => {
    const server = withServer();

    for (const name of ['group', 'member', 'handover', 'shard', 'migration']) {
      it(`keeps lines and boxes clear of the text of the ${name} chart`, async () => {
        await server.group('orders').grow('orders-1');
        await page.goto(server.url(`/#/groups/orders/machines?machine=${name}`));
        await page.locator('.node.current').waitFor();
        await expectAccessible(page, `chart-${name}`);
        expect(await page.evaluate(FIND_COLLISIONS)).to.deep.equal([]);
      });
    }
  });
});
