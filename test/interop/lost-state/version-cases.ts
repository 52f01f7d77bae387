/** New versions that must be refused because they would lose state, and similar ones that must start. */

import { expect } from 'chai';
import type { Diagnosis } from '../../../src/admin/api/types.ts';
import type { Options } from '../../support/direct/direct-application.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import {
  type Case,
  expectNextRound,
  expectRefusedStart,
  onBrokers,
  resetOnBrokers,
  stopAfterThreeRounds,
} from './case-steps.ts';
import { expectResults, FIRST_CHANGELOG } from './expectations.ts';
import { OPTIMIZED } from './known-gaps.ts';
import { everyKey, type RoundApplication, type Variant } from './round-application.ts';
import { COUNT, leaveUnreadRound, processThreeRounds, REPARTITIONED_COUNT } from './scenarios.ts';
import { ACCEPT_LOSS, formerNames, resetApplication } from './ways-out.ts';

const UNNAMED_COUNT = { ...COUNT, named: false };
const UNNAMED_REPARTITION = { ...REPARTITIONED_COUNT, named: false, storeName: 'counts' };
const RENUMBERING = { edits: ['filter', 'repartition'] };
const BOTH_GUARANTEES: readonly Variant[] = [
  { mode: 'gateway', guarantee: 'at-least-once' },
  { mode: 'direct', guarantee: 'exactly-once' },
];

function change(app: RoundApplication, options: Options): void {
  app.version = { ...app.version, ...options };
}

function dropsStoreOf({ id }: RoundApplication, topic: string): string {
  return `it drops the store of ${id}-${topic} and adds one`;
}

async function stopAfterFirstJoin(app: RoundApplication): Promise<void> {
  await app.start('a');
  await app.process(['row'], { topic: app.secondInput });
  await app.process([1]);
  await app.stopAll();
}

/** Expects that a reset application counts its input again, and that nothing warns of its change. */
function expectFreshStart(app: RoundApplication): Promise<void> {
  return expectNextRound(app, everyKey(1, 2, 3, 1, 2, 3, 4), {}, async () => {
    await app.commitsEnd();
    await app.settled(1);
    const url = `http://${app.site.coordinator.admin}/api/group?group=${app.id}`;
    const { diagnosis } = await waitForResponse<{ diagnosis: Diagnosis }>(
      'a diagnosis',
      url,
      () => true,
    );
    expect(diagnosis.findings.filter(({ severity }) => severity !== 'info')).to.deep.equal([]);
  });
}

export const REFUSED_VERSIONS: readonly Case[] = [
  {
    id: 'named',
    outcome: 'stops, and continues with the former name,',
    title: 'an unnamed store gets a name',
    version: UNNAMED_COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      change(app, { storeName: 'counts' });
      const refusal = await expectRefusedStart(app, dropsStoreOf(app, FIRST_CHANGELOG));
      await formerNames('storeName').follow(app, refusal);
      await expectNextRound(app, everyKey(1, 2, 3, 4));
    },
  },
  {
    id: 'renamed',
    outcome: 'stops, continues after accept-loss, and rolls back without a command',
    title: 'a store is renamed in a full stop',
    version: COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      change(app, { storeName: 'totals' });
      const refusal = await expectRefusedStart(app, dropsStoreOf(app, 'counts-changelog'));
      await ACCEPT_LOSS.follow(app, refusal);
      await expectNextRound(app, everyKey(1, 2, 3, 1));
      app.version = COUNT;
      await expectNextRound(app, everyKey(1, 2, 3, 1, 4));
    },
  },
  {
    id: 'rollout',
    outcome: 'stops only the new instance, and rolls out after accept-loss,',
    title: 'a store is renamed in a rollout',
    version: COUNT,
    variants: [{ mode: 'direct', guarantee: 'exactly-once' }],
    async run(app) {
      await app.start('a');
      await processThreeRounds(app);
      change(app, { storeName: 'totals', config: { 'topology.epoch': 1 } });
      await app.start('b');
      const refusal = await app.refusal(['b']);
      expect(refusal).to.contain(dropsStoreOf(app, 'counts-changelog'));
      await app.close('b');
      await app.process([4]);
      await app.expectValues(everyKey(1, 2, 3, 4));

      await ACCEPT_LOSS.follow(app, refusal);
      await app.start('b');
      await app.settled(2);
      await app.close('a');
      await app.write([5]);
      await expectResults(app, everyKey(1, 2, 3, 4, 1), {});
      expect(app.events('uncaught')).to.have.length(1);
    },
  },
  {
    id: 'left-join',
    outcome: 'stops, and continues with the former join,',
    title: 'a join of two streams becomes a left join',
    version: { shape: 'dsl', base: 'windows' },
    async run(app) {
      // All records have the same timestamp, so that they are counted in one window.
      const window = { ageDays: 0 };
      change(app, { right: app.secondInput });
      await app.start('a');
      await app.process(['payment'], { topic: app.secondInput, ...window });
      await app.process([1], window);
      await app.expectValues(everyKey(1));
      await app.stopAll();
      change(app, { edits: ['left-join'] });
      const cause = dropsStoreOf(app, 'pairs-other-join-store-changelog');
      const refusal = await expectRefusedStart(app, cause, everyKey(1));
      expect(refusal).to.contain('Keep the names of the stores, the kinds of the joins');
      change(app, { edits: [] });
      await app.start('a');
      await app.write([2], window);
      await expectResults(app, everyKey(1, 2), {});
    },
  },
  {
    id: 'unoptimized',
    outcome: 'stops, and continues after a reset,',
    title: "a table's optimization is switched off, and its disk is new",
    version: { shape: 'join', config: OPTIMIZED },
    async run(app) {
      await stopAfterFirstJoin(app);
      app.deleteLocalState('a');
      change(app, { config: {} });
      const refusal = await expectRefusedStart(app, dropsStoreOf(app, 'in2'), everyKey('1|row'));
      expect(refusal).to.contain('topology.optimization');
      await resetApplication(app);
      await expectNextRound(app, everyKey('1|row', '1|row', '4|row'));
    },
  },
  {
    id: 'backlog',
    outcome: 'stops, and continues after the old version has read them,',
    title: 'a repartition topic with unread records is renumbered',
    version: { ...UNNAMED_REPARTITION, tasks: 1 },
    variants: BOTH_GUARANTEES,
    async run(app) {
      const old = app.version;
      const topic = await leaveUnreadRound(app);
      change(app, RENUMBERING);
      const cause = `it drops ${topic}, whose unread records would never be processed`;
      const refusal = await expectRefusedStart(app, cause, everyKey(1, 2));
      expect(refusal).to.contain('let the old version read that topic to its end');
      app.version = old;
      await expectNextRound(app, everyKey(1, 2, 3, 4));
      change(app, RENUMBERING);
      await expectNextRound(app, everyKey(1, 2, 3, 4, 5));
    },
  },
  {
    id: 'refused-reset',
    outcome: 'starts without a warning',
    title: "Kafka's reset tool runs on the brokers right after a version was refused",
    version: UNNAMED_COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      change(app, { edits: ['filter'] });
      await expectRefusedStart(app, dropsStoreOf(app, FIRST_CHANGELOG));
      await resetOnBrokers(app, '--input-topics', app.input);
      await expectFreshStart(app);
    },
  },
];

export const ALLOWED_VERSIONS: readonly Case[] = [
  {
    id: 'optimized',
    outcome: 'continues',
    title: "a table's optimization is switched on, and its disk is new",
    version: { shape: 'join' },
    async run(app) {
      await stopAfterFirstJoin(app);
      app.deleteLocalState('a');
      change(app, { config: OPTIMIZED });
      await expectNextRound(app, everyKey('1|row', '4|row'));
    },
  },
  {
    id: 'two-releases',
    outcome: 'continues',
    title: 'one release adds a store, and the next removes the old one',
    version: COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      app.version = { ...COUNT, edits: ['store'] };
      await expectNextRound(app, everyKey(1, 2, 3, 4));
      app.version = { ...COUNT, storeName: 'audit' };
      await expectNextRound(app, everyKey(1, 2, 3, 4, 2));
    },
  },
  {
    id: 'empty-store',
    outcome: 'continues',
    title: 'a store with an empty changelog is renamed',
    version: { ...COUNT, edits: ['appended'] },
    async run(app) {
      await stopAfterThreeRounds(app);
      change(app, { secondStoreName: 'totals' });
      await app.write([1], { topic: app.secondInput });
      await expectNextRound(app, everyKey(1, 2, 3, 4), everyKey(1));
    },
  },
  {
    id: 'renumbered',
    outcome: 'continues',
    title: 'a repartition topic that was read to its end is renumbered',
    version: UNNAMED_REPARTITION,
    variants: BOTH_GUARANTEES,
    async run(app) {
      await stopAfterThreeRounds(app);
      change(app, RENUMBERING);
      await expectNextRound(app, everyKey(1, 2, 3, 4));
    },
  },
  {
    id: 'removed',
    outcome: 'starts without a warning',
    title: 'a changed version follows a reset and the deletion of the group on the brokers',
    version: UNNAMED_COUNT,
    async run(app) {
      await stopAfterThreeRounds(app);
      await resetOnBrokers(app, '--input-topics', app.input);
      await onBrokers(app, 'kafka-consumer-groups', '--delete', '--group', app.id);
      expect(await app.offsets()).to.deep.equal({});
      change(app, { edits: ['filter'] });
      await expectFreshStart(app);
    },
  },
];
