/** What Headgate must do in each scenario, and the results after each way out that it offers. */

import { expect } from 'chai';
import { everyKey, KEYS, type RoundApplication, type Values } from './round-application.ts';
import {
  CHANGELOG_OF_RUNNING_GROUP,
  CHANGELOG_OF_STOPPED_GROUP,
  EARLY_KEYS,
  RECREATED_INPUT,
  type Scenario,
  SHIFTED_NAME,
  SWAPPED_STORES,
  UNREAD_REPARTITION,
  VERSIONED_TABLE,
} from './scenarios.ts';
import {
  ACCEPT_LOSS,
  FORMER_ORDER,
  formerNames,
  REPAIR_CONFIG,
  RESET,
  REWIND,
  type WayOut,
} from './ways-out.ts';

export type Recovery = {
  readonly wayOut: WayOut;
  /** The records that the output gains after the refusal. */
  readonly output: Values;
  /** All records of the second output, if there are any. */
  readonly secondOutput?: Values;
};

export type Refusal = {
  readonly scenario: Scenario;
  /** Returns a part of the message in the application's log. */
  cause(id: string): string;
  /** Checks the output up to the refusal. */
  expectOutput(output: Values): void;
  /** Checks anything else before the instances are closed. */
  expectAtRefusal?(app: RoundApplication): unknown;
  readonly recoveries: readonly [Recovery, ...Recovery[]];
};

export const FIRST_CHANGELOG = 'KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog';

function exactly(expected: Values): Refusal['expectOutput'] {
  return (output) => expect(output).to.deep.equal(expected);
}

/** Each key must have the values `certain`. Those of `possible` race with the stop, and may follow. */
function raced(certain: Values, possible: Values): Refusal['expectOutput'] {
  return (output) => {
    const expected = KEYS.map((key) => {
      const later = output[key]?.slice(certain[key]?.length) ?? [];
      const allowed = possible[key]?.filter((value) => later.includes(value)) ?? [];
      return [key, [...(certain[key] ?? []), ...allowed]];
    });
    expect(output).to.deep.equal(Object.fromEntries(expected));
  };
}

function earlyKeys(...values: readonly number[]): Values {
  return Object.fromEntries(EARLY_KEYS.map((key) => [key, values.map(String)]));
}

function expectNoSafeDrain({ instances }: RoundApplication): void {
  expect(instances, 'the instances after the drain').to.deep.equal(['a', 'b']);
}

export const STOPPED_GROUP_REFUSAL: Refusal = {
  scenario: CHANGELOG_OF_STOPPED_GROUP,
  cause: (id) => `A changelog was deleted with the state in it (${id}-counts-changelog)`,
  expectOutput: exactly(everyKey(1, 2, 3)),
  recoveries: [
    { wayOut: RESET, output: everyKey(1, 2, 3, 4) },
    { wayOut: ACCEPT_LOSS, output: everyKey(1) },
  ],
};

export const RUNNING_GROUP_REFUSAL: Refusal = {
  scenario: CHANGELOG_OF_RUNNING_GROUP,
  cause: STOPPED_GROUP_REFUSAL.cause,
  expectOutput: raced(everyKey(1, 2, 3), earlyKeys(4)),
  expectAtRefusal: expectNoSafeDrain,
  recoveries: [
    { wayOut: ACCEPT_LOSS, output: { ...everyKey(1), ...earlyKeys(1, 2) } },
    { wayOut: RESET, output: { ...everyKey(1, 2, 3, 4), ...earlyKeys(1, 2, 3, 4, 5) } },
  ],
};

/** With the brokers' defaults, the blocked write creates the changelog again, with one partition. */
export const RECREATED_CHANGELOG_REFUSAL: Refusal = {
  ...RUNNING_GROUP_REFUSAL,
  async expectAtRefusal(app) {
    expectNoSafeDrain(app);
    const prefix = `${app.id}-counts-changelog`;
    const topics = await app.cluster.client.call('topics', { prefix });
    expect(topics).to.deep.equal({ [prefix]: { partitions: 1, replicas: 1, config: {} } });
  },
};

export const REFUSALS: readonly Refusal[] = [
  {
    scenario: SHIFTED_NAME,
    cause: (id) => `it drops the store of ${id}-${FIRST_CHANGELOG} and adds one`,
    expectOutput: exactly(everyKey(1, 2, 3)),
    recoveries: [
      { wayOut: formerNames('storeName'), output: everyKey(4) },
      { wayOut: ACCEPT_LOSS, output: everyKey(1) },
    ],
  },
  {
    scenario: SWAPPED_STORES,
    cause: (id) => `Cannot start this topology: the unnamed store of ${id}-${FIRST_CHANGELOG}, `,
    expectOutput: exactly(everyKey(1, 2, 3)),
    recoveries: [
      {
        wayOut: formerNames('secondStoreName', 'storeName'),
        output: everyKey(4),
        secondOutput: everyKey(1, 2),
      },
      { wayOut: FORMER_ORDER, output: everyKey(4), secondOutput: everyKey(1, 2) },
    ],
  },
  STOPPED_GROUP_REFUSAL,
  RUNNING_GROUP_REFUSAL,
  {
    scenario: RECREATED_INPUT,
    cause: (id) => `so its first records may have been skipped (${id}-in)`,
    expectOutput: raced(everyKey(1, 2, 3), everyKey(4, 5, 6, 7, 8)),
    recoveries: [{ wayOut: REWIND, output: everyKey(4, 5, 6, 7, 8) }],
  },
  {
    scenario: VERSIONED_TABLE,
    cause: (id) =>
      `min.compaction.lag.ms=2678400000 for ${id}-table-changelog, but that topic has 0`,
    expectOutput: exactly(everyKey('24|25')),
    recoveries: [{ wayOut: REPAIR_CONFIG, output: everyKey('15|20', '14|20') }],
  },
  {
    scenario: UNREAD_REPARTITION,
    cause: (id) => `may have had unread records (${id}-spread-repartition)`,
    expectOutput: exactly(everyKey(1, 2)),
    recoveries: [
      { wayOut: ACCEPT_LOSS, output: everyKey(3) },
      { wayOut: RESET, output: everyKey(1, 2, 3, 4) },
    ],
  },
];

/**
 * Runs a scenario to its refusal, follows a way out, and expects a running application.
 *
 * @param interlude Runs between the scenario's cause and its next steps.
 */
export async function expectRefusal(
  app: RoundApplication,
  { scenario, cause, expectOutput, expectAtRefusal }: Refusal,
  { wayOut, output, secondOutput = {} }: Recovery,
  interlude?: () => Promise<void>,
): Promise<void> {
  await app.createTopics();
  await scenario.cause(app);
  await interlude?.();
  await scenario.carryOn(app);
  const refusal = await app.refusal();
  expect(refusal).to.contain(cause(app.id));
  await expectAtRefusal?.(app);
  await app.stopAll();
  const before = await app.values();
  expectOutput(before);

  const failures = app.events('uncaught');
  await wayOut.follow(app, refusal);
  await app.start(scenario.survivor ?? 'a');
  await scenario.finish?.(app);
  const all = KEYS.map((key) => [key, [...(before[key] ?? []), ...(output[key] ?? [])]]);
  await expectResults(app, Object.fromEntries(all), secondOutput);
  expect(app.events('uncaught')).to.deep.equal(failures);
}

/** Runs a scenario in which nothing may stop. */
export async function expectNoRefusal(
  app: RoundApplication,
  scenario: Scenario,
  output: Values,
): Promise<void> {
  await app.createTopics();
  await scenario.cause(app);
  await scenario.carryOn(app);
  await expectResults(app, output, {});
  expect(app.events('uncaught')).to.deep.equal([]);
}

/** Compares the output of the one running instance, and again after it has committed and closed. */
export async function expectResults(
  app: RoundApplication,
  output: Values,
  secondOutput: Values,
): Promise<void> {
  await app.expectValues(output);
  await app.expectValues(secondOutput, app.secondOutput);
  await app.commitsEnd();
  await app.settled(1);
  await app.stopAll();
  await app.expectValues(output);
}
