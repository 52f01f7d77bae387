/** Deleted topics, for which the group's commits must tell a loss from a reset. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import {
  type Case,
  expectNextRound,
  expectRefusedStart,
  onBrokers,
  resetOnBrokers,
  stopAfterThreeRounds,
} from './case-steps.ts';
import { expectResults, STOPPED_GROUP_REFUSAL } from './expectations.ts';
import { SKIP_IN_ONLY_PARTITION } from './known-gaps.ts';
import { everyKey, RoundApplication, type Variant } from './round-application.ts';
import {
  CHANGELOG_OF_STOPPED_GROUP,
  COUNT,
  processThreeRounds,
  REPARTITIONED_COUNT,
  SWAPPED_STORES,
  skipOneRecord,
} from './scenarios.ts';
import { ACCEPT_LOSS, FORMER_ORDER, RESET, REWIND } from './ways-out.ts';

/** The counts of an application whose store is empty before its fourth round. */
const RESTARTED_COUNTS = everyKey(1, 2, 3, 1);
const RECOUNTED = everyKey(1, 2, 3, 1, 2, 3, 4);
const TWO_INPUTS = { shape: 'merge' };
/** Only an instance in direct mode can commit and close while Headgate is down. */
const DIRECT: readonly Variant[] = [{ mode: 'direct', guarantee: 'at-least-once' }];
/** A classic instance does not leave when it closes. */
const SHORT_SESSION = { 'session.timeout.ms': 10_000 };
/** Covers a poll of the metadata, the confirmation of a loss and a heartbeat, with default settings. */
const LOSS_NOTICED_MS = 15_000;

function expectLostChangelog(app: RoundApplication): Promise<string> {
  return expectRefusedStart(app, STOPPED_GROUP_REFUSAL.cause(app.id));
}

/** Runs the instance `a` with the classic protocol on the brokers until the steps have ended. */
async function runClassic(
  { id, site, guarantee, version }: RoundApplication,
  steps: (classic: RoundApplication) => Promise<void>,
): Promise<void> {
  const options = { ...version, config: SHORT_SESSION };
  const classic = new RoundApplication(id, site, { mode: 'classic', guarantee }, options);
  try {
    await classic.start('a');
    await steps(classic);
    await classic.stopAll();
  } finally {
    await classic.stop();
  }
}

/** Closes the instance `a` and runs the steps while Headgate is down. */
async function stopUnseen(app: RoundApplication, steps: () => Promise<void>): Promise<void> {
  const { coordinator } = app.site;
  if (!(coordinator instanceof MeteredGateway)) expect.fail('The site has no gateway to kill');
  await coordinator.kill();
  await app.close('a');
  await steps();
  await coordinator.start();
  await app.stopAll();
}

/** Leaves the instance `a` running, with counts of 3. The first input has two of the rounds. */
async function countBothInputs(app: RoundApplication): Promise<void> {
  await app.start('a');
  await app.process([1, 2]);
  await app.process([1], { topic: app.secondInput });
}

export const LOSSES: readonly Case[] = [
  {
    id: 'skip-then-loss',
    outcome: 'stops, and continues after accept-loss,',
    title: 'a record is skipped, and then the changelog is deleted',
    version: COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      await skipOneRecord(app);
      await app.deleteTopics(`${app.id}-counts-changelog`);
      app.deleteLocalState('a');
      await ACCEPT_LOSS.follow(app, await expectLostChangelog(app));
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'loss-then-skip',
    outcome: 'stops, and continues after accept-loss,',
    title: 'the changelog is deleted, and then a record is skipped',
    version: COUNT,
    async run(app) {
      await CHANGELOG_OF_STOPPED_GROUP.cause(app);
      await skipOneRecord(app);
      await ACCEPT_LOSS.follow(app, await expectLostChangelog(app));
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'skip-and-swap',
    outcome: 'stops, and continues in the former order,',
    title: 'a record is skipped, and two unnamed counts change their order',
    version: SWAPPED_STORES.version,
    async run(app) {
      await SWAPPED_STORES.cause(app);
      await skipOneRecord(app);
      await FORMER_ORDER.follow(app, await expectRefusedStart(app, 'keeps none of its inputs'));
      await app.write([2], { topic: app.secondInput });
      await expectNextRound(app, everyKey(1, 2, 3, 4), everyKey(1, 2));
    },
  },
  {
    id: 'nine',
    outcome: 'stops, and continues after one accept-loss without topics,',
    title: "Kafka's reset tool deletes nine changelogs, and resets no input",
    version: { ...COUNT, furtherStores: 8 },
    async run(app) {
      await stopAfterThreeRounds(app);
      expect(await app.internalTopics()).to.have.length(9);
      await resetOnBrokers(app);
      const refusal = await expectRefusedStart(app, `run "headgate groups accept-loss ${app.id}".`);
      await ACCEPT_LOSS.follow(app, refusal);
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'unseen-loss',
    outcome: 'stops, and continues after a reset,',
    title: 'the changelog is deleted in a stop that Headgate has not seen',
    version: COUNT,
    variants: DIRECT,
    hasOwnHeadgate: true,
    async run(app) {
      await app.start('a');
      await processThreeRounds(app);
      await stopUnseen(app, () => app.deleteTopics(`${app.id}-counts-changelog`));
      app.deleteLocalState('a');
      await RESET.follow(app, await expectLostChangelog(app));
      await expectNextRound(app, RECOUNTED);
    },
  },
  {
    id: 'earlier-loss',
    outcome: 'stops, and continues after its offsets are confirmed,',
    title: 'a classic application has lost its changelog before its migration',
    version: REPARTITIONED_COUNT,
    async run(app) {
      const changelog = `${app.id}-counts-changelog`;
      await runClassic(app, processThreeRounds);
      await app.deleteTopics(changelog);
      app.deleteLocalState('a');
      await app.start('a');
      const refusal = await app.refusal();
      await app.close('a');
      expect(refusal).to.contain(`none of its changelogs exists (${changelog})`);
      expect(refusal).to.contain('--all-topics --to-current --execute');
      await REWIND.follow(app, refusal);
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'one-deleted',
    outcome: 'stops, and continues after the accept-loss that the deletion has printed,',
    title: 'delete-internal-topics deletes one of two changelogs',
    version: { ...COUNT, edits: ['store'] },
    async run(app) {
      await stopAfterThreeRounds(app);
      const deletion = ['delete-internal-topics', app.id, '--topic', `${app.id}-counts-changelog`];
      const advice = await app.headgate('groups', ...deletion, '--execute');
      app.deleteLocalState('a');
      await expectLostChangelog(app);
      await ACCEPT_LOSS.follow(app, advice);
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    ...SKIP_IN_ONLY_PARTITION,
    outcome: 'misses the loss, as the known gaps say,',
    async run(app) {
      await SKIP_IN_ONLY_PARTITION.cause(app);
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
];

export const RESETS: readonly Case[] = [
  {
    id: 'all-deleted',
    outcome: 'starts',
    title: 'delete-internal-topics deletes all topics, and no offset is changed',
    version: REPARTITIONED_COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      await app.headgate('groups', 'delete-internal-topics', app.id, '--execute');
      app.deleteLocalState('a');
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'to-latest',
    outcome: 'starts',
    title: "Kafka's reset tool changes no offset on the brokers",
    version: COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      const offsets = await app.offsets();
      await resetOnBrokers(app, '--input-topics', app.input, '--to-latest');
      expect(await app.offsets()).to.deep.equal(offsets);
      await expectNextRound(app, RESTARTED_COUNTS);
    },
  },
  {
    id: 'consumer-groups',
    outcome: 'starts',
    title: 'kafka-consumer-groups.sh rewinds the group, and its internal topics are deleted',
    version: REPARTITIONED_COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      const rewind = ['--reset-offsets', '--all-topics', '--to-earliest', '--execute'];
      await onBrokers(app, 'kafka-consumer-groups', '--group', app.id, ...rewind);
      await app.deleteTopics(...(await app.internalTopics()));
      app.deleteLocalState('a');
      await expectNextRound(app, RECOUNTED);
    },
  },
  {
    id: 'one-input',
    outcome: 'starts',
    title: 'one of two inputs is reset',
    version: TWO_INPUTS,
    async run(app) {
      await countBothInputs(app);
      await app.stopAll();
      await resetOnBrokers(app, '--input-topics', app.input);
      await expectNextRound(app, everyKey(1, 2, 3, 1, 2, 3));
    },
  },
  {
    id: 'unseen-reset',
    outcome: 'starts',
    title: 'one of two inputs is reset with --force in a stop that Headgate has not seen',
    version: TWO_INPUTS,
    variants: DIRECT,
    hasOwnHeadgate: true,
    async run(app) {
      await countBothInputs(app);
      await stopUnseen(app, () => resetOnBrokers(app, '--input-topics', app.input, '--force'));
      await expectNextRound(app, everyKey(1, 2, 3, 1, 2, 3));
    },
  },
  {
    id: 'returned',
    outcome: 'continues',
    title: 'it returns from the classic protocol after a reset, with an idle partition',
    version: COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      await resetOnBrokers(app, '--input-topics', app.input, '--to-latest');
      await runClassic(app, (classic) => classic.process([1], { keyCount: 1 }));
      await expectNextRound(app, { ...RESTARTED_COUNTS, k0: ['1', '2', '3', '1', '2'] });
    },
  },
  {
    id: 'unwritten',
    outcome: 'keeps running',
    title: 'an input that has never had a record is created again',
    version: { ...COUNT, edits: ['appended'] },
    variants: [
      { mode: 'gateway', guarantee: 'at-least-once' },
      { mode: 'direct', guarantee: 'exactly-once' },
    ],
    async run(app) {
      await app.start('a');
      await processThreeRounds(app);
      await app.deleteTopics(app.secondInput);
      await app.createTopics([app.secondInput]);
      await sleep(LOSS_NOTICED_MS);
      await app.process([1], { topic: app.secondInput });
      await app.write([4]);
      await expectResults(app, everyKey(1, 2, 3, 4), everyKey(1));
      expect(app.events('uncaught')).to.deep.equal([]);
    },
  },
];
