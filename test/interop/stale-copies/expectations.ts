import { readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect } from 'chai';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { ConcurrentTest } from '../lost-state/site.ts';
import { type Rows, RowsApplication, type Store, type Variant } from './rows-application.ts';
import { DELETED, KEPT, type Outcome, type Scenario } from './scenarios.ts';
import type { Site } from './site.ts';

const VERDICTS = {
  discarded: 'is discarded and restored, because',
  setAside: 'is set aside in ',
  kept: 'may be stale, but is kept, because',
};
const ROUTINE_WARNING = /NetworkClient|StreamsConfig -|OS temp directory|non-default kafka client/;

export type Verdict = keyof typeof VERDICTS;
export type Expectation = (app: RowsApplication, outcome: Outcome) => void | Promise<void>;

export type Case = {
  readonly name: string;
  readonly title: string;
  readonly scenario: Scenario;
  readonly expectation: Expectation;
  readonly variant?: Variant;
};

/** The title ends with the application id, by which `TEST_DIRECT` can select the test. */
export function testOf(site: () => Site, testCase: Case, overrides: Variant = {}): ConcurrentTest {
  const variant = { ...testCase.variant, ...overrides };
  const { coordinator = 'direct', guarantee, version = KAFKA_VERSION, config = {} } = variant;
  const mode = guarantee === 'exactly_once_v2' ? 'eos' : 'alos';
  const stores = 'enable.transactional.statestores' in config ? 'tx' : '';
  const id = `${testCase.name}-${coordinator}-${mode}${stores}-${version}`;
  return {
    title: `${testCase.title} (${id})`,
    run: () =>
      withApplication(new RowsApplication(id, site(), variant), async (app) =>
        testCase.expectation(app, await testCase.scenario(app)),
      ),
  };
}

/** Prints the application's log if the work fails, and stops the application in any case. */
export async function withApplication<T>(
  app: RowsApplication,
  work: (app: RowsApplication) => Promise<T>,
): Promise<T> {
  try {
    return await work(app);
  } catch (error) {
    const lines = app.log.filter((line) => !ROUTINE_WARNING.test(line)).slice(-20);
    console.log(`      ${app.id} failed: ${error}\n${lines.join('\n')}`);
    throw error;
  } finally {
    await app.stop();
  }
}

/** Compares all rows. The message counts the differences, because a diff has hundreds of lines. */
export function expectRows(actual: Rows | undefined, expected: Rows, store: string): void {
  const keys = Object.keys(actual ?? {});
  const extra = keys.filter((key) => !(key in expected)).length;
  const wrong = Object.keys(expected).filter((key) => actual?.[key] !== expected[key]).length;
  const message = `${store} has ${extra} extra rows, and ${wrong} missing or wrong rows`;
  expect(actual, message).to.deep.equal(expected);
}

export function expectVerdicts(app: RowsApplication, expected: readonly Verdict[]): void {
  const isLogged = (verdict: Verdict) => app.log.some((line) => line.includes(VERDICTS[verdict]));
  const logged = (Object.keys(VERDICTS) as Verdict[]).filter(isLogged);
  expect(logged, "the library's log").to.have.members(expected);
}

/** Expects the right rows, all of them read from the changelog, apart from the last tick. */
export function expectRestored(
  app: RowsApplication,
  { rows, expected, restored }: Outcome,
  stores: readonly Store[] = app.variant.stores,
): void {
  const rowCount = Object.keys(expected).filter((key) => !key.startsWith('tick')).length;
  for (const store of stores) expectRows(rows[store], expected, store);
  for (const store of stores)
    expect(restored[store], `the records restored into ${store}`).to.be.at.least(rowCount);
}

export const isDiscarded: Expectation = (app, outcome) => {
  expectRestored(app, outcome);
  expectVerdicts(app, ['discarded']);
};

/** The copy reads exactly the records that it has missed, and the library says nothing. */
export const isContinued: Expectation = (app, outcome) => {
  const { rows, expected, restored, superseded = 0 } = outcome;
  const unread = outcome.unread ?? expect.fail('The scenario has not counted the new records');
  for (const store of app.variant.stores) {
    expectRows(rows[store], expected, store);
    const message = `the records restored into ${store}`;
    expect(restored[store], message).to.be.within(unread - superseded, unread);
  }
  expectVerdicts(app, []);
};

/** A stale copy stays in use, so the deleted rows are back, and no other row is restored. */
export function staysStale(...verdicts: readonly Verdict[]): Expectation {
  return (app, { rows, expected, restored }) => {
    for (const store of app.variant.stores) {
      expectRows(rows[store], { ...expected, ...DELETED }, store);
      expect(restored[store], `the records restored into ${store}`).to.be.below(
        Object.keys(KEPT).length,
      );
    }
    expectVerdicts(app, verdicts);
  };
}

/** Returns the folders that the log names for the copies that were set aside. */
export function foldersSetAside(app: RowsApplication): readonly string[] {
  const pattern = new RegExp(`${VERDICTS.setAside}(\\S+?)[.,;:]?(\\s|$)`);
  return [...new Set(app.log.flatMap((line) => line.match(pattern)?.[1] ?? []))];
}

/** Opens the store `plain` of each task in these folders, and returns the rows without the ticks. */
export async function rowsIn(app: RowsApplication, folders: readonly string[]): Promise<Rows> {
  const jvm = await app.site.sharedJvm(app.variant.version);
  const databases = folders
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) => join(folder, file)),
    )
    .filter((file) => basename(file) === 'CURRENT' && basename(dirname(file)) === 'plain');
  const parts = await Promise.all(
    databases.map((file) => jvm.call('readRocksDb', { path: dirname(file) })),
  );
  const rows = Object.entries<string>(Object.assign({}, ...parts));
  return Object.fromEntries(rows.filter(([key]) => !key.startsWith('tick')));
}

/** The stores follow the new changelog, and the folders that the log names have the old rows. */
export const isSetAside: Expectation = async (app, outcome) => {
  expectRestored(app, outcome);
  const folders = foldersSetAside(app);
  expect(folders, 'the folders in the log').to.not.be.empty;
  for (const folder of folders) expect(folder).to.contain(`${app.folderOn('a')}/`);
  if (app.variant.stores.includes('plain'))
    expectRows(await rowsIn(app, folders), { ...KEPT, ...DELETED }, 'the copy that is set aside');
};
