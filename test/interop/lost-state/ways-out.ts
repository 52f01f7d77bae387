/** Follows the advice of a refusal, with the commands that it prints. No instance is running. */

import { expect } from 'chai';
import { toolClasses } from '../../support/kafka/kafka-tools.ts';
import { kafkaTool } from '../../support/oracle.ts';
import type { RoundApplication } from './round-application.ts';
import { SWAPPED_STORES } from './scenarios.ts';

export type WayOut = {
  /** Completes the phrase "continues after". */
  readonly title: string;
  follow(app: RoundApplication, refusal: string): Promise<void>;
};

/** Returns the arguments of the quoted command that starts with these words, after its program. */
function printedArguments(refusal: string, start: string): readonly string[] {
  const command = refusal.split('"').find((part) => part.startsWith(start));
  if (command === undefined) expect.fail(`The refusal does not print "${start}": ${refusal}`);
  return command
    .split(' ')
    .slice(1)
    .map((word) => word.replace(/^'(.*)'$/, '$1'));
}

/** @param options The options that name the stores, in the order of their former generated names. */
export function formerNames(...options: readonly string[]): WayOut {
  return {
    title: 'the stores get their former names',
    async follow(app, refusal) {
      const args = printedArguments(refusal, 'headgate groups topology');
      const topology = await app.headgate(...args, app.id);
      const names = [...new Set(topology.match(/KSTREAM-AGGREGATE-STATE-STORE-\d+/g))].sort();
      const named = Object.fromEntries(options.map((option, index) => [option, names[index]]));
      app.version = { ...app.version, ...named };
    },
  };
}

export const FORMER_ORDER: WayOut = {
  title: 'the operators get their former order',
  async follow(app, refusal) {
    expect(refusal).to.contain('Declare the operators in their former order');
    app.version = SWAPPED_STORES.version;
  },
};

export const ACCEPT_LOSS: WayOut = {
  title: 'the loss is accepted',
  async follow(app, refusal) {
    const args = printedArguments(refusal, 'headgate groups accept-loss');
    const dryRun = await app.headgate(...args);
    expect(dryRun).to.contain('Add --execute');
    if (dryRun.includes('If a producer has created the topic again')) {
      const existing = (await app.internalTopics()).filter((topic) => dryRun.includes(topic));
      await app.deleteTopics(...existing);
    }
    await app.headgate(...args, '--execute');
  },
};

/** These are the steps of "Resetting an application" in the manual. The flags are those of the deletion. */
export async function resetApplication(app: RoundApplication, ...flags: string[]): Promise<void> {
  const rewind = ['reset-offsets', app.id, '--all-input-topics', '--to-earliest'];
  await app.headgate('groups', ...rewind, '--execute');
  await app.headgate('groups', 'delete-internal-topics', app.id, ...flags, '--execute');
  app.deleteLocalState('a', 'b');
}

export const RESET: WayOut = {
  title: 'a reset',
  async follow(app, refusal) {
    expect(refusal).to.contain('docs/application-changes.md#resetting-an-application');
    await resetApplication(app);
  },
};

export const REWIND: WayOut = {
  title: 'its offsets are reset',
  async follow(app, refusal) {
    await app.headgate(...printedArguments(refusal, 'headgate groups reset-offsets'));
  },
};

export const REPAIR_CONFIG: WayOut = {
  title: 'the config is repaired',
  async follow(app, refusal) {
    const args = printedArguments(refusal, 'kafka-configs.sh').map((word) =>
      word === 'BROKER' ? app.cluster.brokers : word,
    );
    const { code, output } = await kafkaTool(toolClasses['kafka-configs'], args);
    expect(code, output).to.equal(0);
  },
};
