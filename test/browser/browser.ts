import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import axe from 'axe-core';
import { expect } from 'chai';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { waitFor } from '../support/wait-for.ts';

const BROWSERS = ['chromium', 'chromium-browser', 'google-chrome'];
/** Chromium without its user interface. The whole browser draws a new window for each test. */
const HEADLESS_SHELL = 'chromium-headless-shell';
/** The themes differ only in their colours, so the other rules need to run in just one of them. */
const COLOUR_RULES = ['color-contrast', 'link-in-text-block'];

/** Returns the path of the first of `names` that is on the `PATH`. */
export function findChromium(names: readonly string[] = BROWSERS): string {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const paths = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  const path = paths.find(existsSync);
  if (path === undefined)
    throw new Error(`Browser tests need one of these on PATH: ${names.join(', ')}`);
  return path;
}

/**
 * Gives each test of the enclosing suite a new page. A test fails if its page throws, violates the
 * Content-Security-Policy or sends a request to another origin.
 */
export function withPage(onPage: (page: Page) => void): void {
  let browser: Browser;
  let page: Page;
  let problems: string[];

  before(async () => {
    browser = await chromium.launch({
      executablePath: findChromium([HEADLESS_SHELL, ...BROWSERS]),
      args: ['--disable-gpu', '--disable-quic'],
    });
  });

  beforeEach(async () => {
    problems = [];
    page = await browser.newPage({ viewport: { width: 1360, height: 860 } });
    page.on('pageerror', (error) => problems.push(String(error.stack)));
    page.on('console', (message) => {
      if (/Content.Security.Policy/.test(message.text())) problems.push(message.text());
    });
    let origin: string | undefined;
    page.on('request', (request) => {
      origin ??= new URL(request.url()).origin;
      if (new URL(request.url()).origin !== origin) problems.push(`Requested ${request.url()}`);
    });
    onPage(page);
  });

  afterEach(async function () {
    if (this.currentTest?.isFailed()) console.log(await page.locator('body').ariaSnapshot());
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  after(() => browser?.close());
}

export function see(scope: Page | Locator, text: string | RegExp): Promise<void> {
  return scope.getByText(text).first().waitFor();
}

export function link(scope: Page | Locator, name: string): Locator {
  return scope.getByRole('link', { name, exact: true }).first();
}

export function rows(page: Page, table: string): Locator {
  return page.getByRole('table', { name: table, exact: true }).locator('tbody tr');
}

export async function expectCount(locator: Locator, count: number): Promise<void> {
  await waitFor(
    `${count} of ${locator}`,
    async () => (await locator.count()) === count || undefined,
  );
}

/** Waits until the whole of an element is in the window, with its center covered by nothing. */
export async function expectInView(page: Page, selector: string): Promise<void> {
  const findProblem = `(() => {
    const element = document.querySelector(${JSON.stringify(selector)});
    if (!element) return 'It does not exist';
    const { x, y, width, height } = element.getBoundingClientRect();
    const name = element.textContent.slice(0, 40);
    if (x < -1 || y < -1 || x + width > innerWidth + 1 || y + height > innerHeight + 1)
      return name + ' is outside the window';
    // The parts of a chart overlap each other.
    const owner = element.closest('svg') ?? element;
    const isOnTop = owner.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    return isOnTop ? '' : name + ' is covered';
  })()`;
  let problem = '';
  await waitFor(
    `${selector} to be in view`,
    async () => {
      problem = await page.evaluate<string>(findProblem);
      return problem === '' || undefined;
    },
    { details: () => problem },
  );
}

/** Returns the size in pixels at which the smallest of these texts of a diagram is drawn. */
export function smallestFontPx(page: Page, selector: string): Promise<number> {
  return page.evaluate(`Math.min(...Array.from(document.querySelectorAll('${selector}'),
    (text) => text.getAttribute('font-size') * text.getScreenCTM().a))`);
}

/** Checks a view on a desktop and on a phone, where the page must not scroll sideways. */
export async function expectAccessibleAtBothWidths(page: Page, name: string): Promise<void> {
  await page.setViewportSize({ width: 390, height: 800 });
  await expectAccessible(page, `${name}-390`, ['light']);
  expect(await page.evaluate('document.documentElement.scrollWidth')).to.equal(390);
  await page.setViewportSize({ width: 1360, height: 860 });
  await expectAccessible(page, name);
}

/** Runs axe-core in both themes, and saves screenshots if `TEST_SCREENSHOTS` names a folder. */
export async function expectAccessible(
  page: Page,
  name: string,
  themes: readonly ('dark' | 'light')[] = ['dark', 'light'],
): Promise<void> {
  await expectCount(page.locator('[aria-busy]'), 0);
  if (await page.evaluate('!window.axe')) await page.evaluate(axe.source);
  const folder = process.env['TEST_SCREENSHOTS'];
  const found: string[] = [];
  for (const colorScheme of themes) {
    await page.emulateMedia({ colorScheme });
    if (folder)
      await page.screenshot({ path: join(folder, `${name}-${colorScheme}.png`), fullPage: true });
    const options: axe.RunOptions = {
      resultTypes: ['violations'],
      ...(colorScheme === 'dark' && themes.includes('light') && { runOnly: COLOUR_RULES }),
    };
    const violations = await page.evaluate<axe.Result[]>(
      `axe.run(${JSON.stringify(options)}).then((result) => result.violations)`,
    );
    found.push(...violations.map(({ id, nodes }) => `${colorScheme}: ${id}: ${nodes[0]?.html}`));
  }
  expect(found).to.deep.equal([]);
}
