/** The steps that `version-cases.ts` and `commit-cases.ts` share. */

import { expect } from 'chai';
import { toolClasses } from '../../support/kafka/kafka-tools.ts';
import { kafkaTool } from '../../support/oracle.ts';
import { expectResults } from './expectations.ts';
import { everyKey, type RoundApplication, type Values, type Variant } from './round-application.ts';
import { processThreeRounds, restartWithFourthRound, type Scenario } from './scenarios.ts';

export type Case = Pick<Scenario, 'id' | 'title' | 'version'> & {
  /** Precedes the word "when" and the title. */
  readonly outcome: string;
  /** By default, the case runs in one variant, which depends on its position. */
  readonly variants?: readonly Variant[];
  /** Whether the case kills Headgate, and so needs one that no other case uses. */
  readonly hasOwnHeadgate?: boolean;
  /** Starts with the application's inputs and outputs, which are empty. */
  run(app: RoundApplication): Promise<void>;
};

export const RESET_TOOL = 'org.apache.kafka.tools.StreamsResetter';

export async function stopAfterThreeRounds(app: RoundApplication): Promise<void> {
  await app.start('a');
  await processThreeRounds(app);
  await app.stopAll();
}

/** Expects that a start fails with this cause and adds nothing to the output. Returns the refusal. */
export async function expectRefusedStart(
  app: RoundApplication,
  cause: string,
  output = everyKey(1, 2, 3),
): Promise<string> {
  await app.start('a');
  const refusal = await app.refusal();
  expect(refusal).to.contain(cause);
  await app.stopAll();
  await app.expectValues(output);
  return refusal;
}

/**
 * Starts the application with one more round, compares its whole output, and stops it again.
 *
 * @param whileRunning Runs before the comparison.
 */
export async function expectNextRound(
  app: RoundApplication,
  output: Values,
  secondOutput: Values = {},
  whileRunning?: () => Promise<void>,
): Promise<void> {
  const failures = app.events('uncaught');
  await restartWithFourthRound(app);
  await whileRunning?.();
  await expectResults(app, output, secondOutput);
  expect(app.events('uncaught')).to.deep.equal(failures);
}

/** Runs one of Kafka's tools on the brokers, so that Headgate does not see its requests. */
export async function onBrokers(
  { cluster: { brokers, clientConfig } }: RoundApplication,
  tool: typeof RESET_TOOL | 'kafka-consumer-groups',
  ...args: readonly string[]
): Promise<void> {
  const { code, output } = await kafkaTool(tool === RESET_TOOL ? tool : toolClasses[tool], [
    ...['--bootstrap-server', brokers],
    ...(clientConfig === undefined ? [] : ['--command-config', clientConfig]),
    ...args,
  ]);
  expect(code, output).to.equal(0);
}

/** Runs Kafka's reset tool, which deletes the internal topics, and deletes the local state. */
export async function resetOnBrokers(
  app: RoundApplication,
  ...flags: readonly string[]
): Promise<void> {
  await onBrokers(app, RESET_TOOL, '--application-id', app.id, ...flags);
  expect(await app.internalTopics(), 'the internal topics after the reset').to.deep.equal([]);
  app.deleteLocalState('a');
}
