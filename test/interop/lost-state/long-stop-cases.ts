/**
 * The cases of a stop of several retentions. They share one timeline:
 *
 * 1. Each application processes its first rounds, and all of them stop.
 * 2. The gateway of release 0.10.0 is upgraded, and the broker is killed and started again.
 * 3. The offsets of two controls expire, one after the other, while the cases do what they do `meanwhile`.
 * 4. The applications `resume`.
 * 5. The upgraded gateway is rolled back.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import type { Options } from '../../support/direct/direct-application.ts';
import { mainFile } from '../../support/headgate-process.ts';
import { readJournal, waitForResponse } from '../../support/kafka/lag-api.ts';
import { STOPPED_GROUP_REFUSAL } from './expectations.ts';
import {
  CLEANUP_INTERVAL_MS,
  READABLE_ID,
  RETENTION_MS,
  type Rig,
  UpstreamGroup,
} from './long-stop-rig.ts';
import { everyKey, RoundApplication, type Values, type Variant } from './round-application.ts';
import { COUNT } from './scenarios.ts';
import { ACCEPT_LOSS } from './ways-out.ts';

type Step = (app: RoundApplication, rig: Rig) => Promise<void>;

export type Case = {
  readonly id: string;
  readonly title: string;
  readonly site: keyof Rig['sites'];
  readonly variant?: Variant;
  readonly version?: Options;
  /** Leaves the application running. By default, it counts two rounds. */
  readonly run?: Step;
  readonly afterStop?: Step;
  readonly meanwhile?: Step;
  readonly resume?: Step;
  readonly afterRollback?: Step;
};

export const GATEWAY: Variant = { mode: 'gateway', guarantee: 'at-least-once' };
export const DIRECT: Variant = { mode: 'direct', guarantee: 'exactly-once' };
const REJOIN_INTERVAL_MS = RETENTION_MS / 4;

export async function countTwoRounds(app: RoundApplication): Promise<void> {
  await app.start('a');
  await app.process([1, 2]);
  await app.expectValues(everyKey(1, 2));
}

/** Starts the application with one more round, and compares all of its output. */
async function runRound(app: RoundApplication, output: Values): Promise<void> {
  const failures = app.events('uncaught');
  await app.write([0]);
  await app.start('a');
  await expectRunning(app, output);
  expect(app.events('uncaught')).to.deep.equal(failures);
}

async function expectRunning(app: RoundApplication, output: Values): Promise<void> {
  await app.commitsEnd();
  if (app.isOnHeadgate) await app.settled(1);
  await app.expectValues(output);
}

async function findingsOf({ id, site }: RoundApplication): Promise<readonly string[]> {
  const url = `http://${site.coordinator.admin}/api/group?group=${id}`;
  const { diagnosis } = await waitForResponse<OverviewResponse>('the diagnosis', url, () => true);
  return diagnosis.findings.map(({ kind, text }) => `${kind}: ${text}`);
}

async function expectNoWarning(app: RoundApplication): Promise<void> {
  expect((await findingsOf(app)).join('\n')).not.to.match(/^(missingRight|expiringOffsets):/m);
}

async function countThirdRound(app: RoundApplication): Promise<void> {
  await expectNoWarning(app);
  await runRound(app, everyKey(1, 2, 3));
  await expectNoWarning(app);
}

/** Skips a round with a reset, and counts the next one after the broker's cleanups. */
function skipRound(reset: Step): Step {
  return async (app, rig) => {
    await app.write(['skipped']);
    await reset(app, rig);
    const offsets = await app.offsets();
    await sleep(2 * CLEANUP_INTERVAL_MS);
    expect(await app.offsets()).to.deep.equal(offsets);
    await countThirdRound(app);
  };
}

/** Kafka's tool refuses a group during a rejoin, so it runs right after one. */
const resetOnBrokers: Step = async (app, rig) => {
  const { broker, tools } = rig;
  const group = new UpstreamGroup(rig, app.id);
  await group.rejoinBegins();
  await group.has(0);
  const { output } = await tools.run('kafka-consumer-groups', [
    ...['--bootstrap-server', broker.secureBootstrap, '--group', app.id],
    ...['--command-config', broker.clientConfig('alice')],
    ...['--reset-offsets', '--topic', app.input, '--to-latest', '--execute'],
  ]);
  expect(await app.hasCommittedEnd(), output).to.equal(true);
};

const resetThroughHeadgate: Step = async (app, rig) => {
  await new UpstreamGroup(rig, app.id).rejoinBegins();
  await app.headgate(
    ...['groups', 'reset-offsets', app.id, '--bootstrap', app.site.coordinator.bootstrap],
    ...['--topic', app.input, '--to-latest', '--execute'],
  );
};

export const CASES: readonly Case[] = [
  {
    id: 'direct',
    title: 'keeps the offsets of an application in direct mode',
    site: 'steady',
    variant: DIRECT,
    resume: countThirdRound,
  },
  {
    id: 'former',
    title: 'keeps the offsets of a topic that the version no longer reads',
    site: 'steady',
    version: { ...COUNT, edits: ['merge'] },
    async run(app) {
      await app.start('a');
      await app.process([1], { topic: app.secondInput });
      await app.stopAll();
      await app.start('a', { edits: [] });
      await app.process([2]);
      await app.expectValues(everyKey(1, 2));
    },
    async resume(app) {
      expect(await app.hasCommittedEnd(app.secondInput)).to.equal(true);
      await countThirdRound(app);
    },
  },
  {
    id: 'reset',
    title: 'keeps a late reset on the brokers',
    site: 'steady',
    resume: skipRound(resetOnBrokers),
  },
  {
    id: 'through',
    title: 'keeps a late reset through Headgate that meets a rejoin',
    site: 'steady',
    resume: skipRound(resetThroughHeadgate),
  },
  {
    id: 'returning',
    title: 'runs an application that starts on Headgate during a rejoin',
    site: 'steady',
    async resume(app, rig) {
      await new UpstreamGroup(rig, app.id).rejoinBegins();
      await runRound(app, everyKey(1, 2, 3));
    },
  },
  {
    id: 'classic',
    title: 'runs a classic application that starts during a rejoin, and then pauses the rejoins',
    site: 'steady',
    async meanwhile(app, rig) {
      const group = new UpstreamGroup(rig, app.id);
      // A classic instance does not leave its group, so its session must end.
      const version = { ...app.version, config: { 'consumer.session.timeout.ms': 6_000 } };
      const variant = { ...GATEWAY, mode: 'classic' } as const;
      const classic = new RoundApplication(app.id, app.site, variant, version);
      await group.rejoinBegins();
      await Promise.all([runRound(classic, everyKey(1, 2, 3)), group.has(2)]);
      await classic.close('a');
      await group.has(0);
      expect(await group.staysEmpty(2 * REJOIN_INTERVAL_MS), 'no rejoin').to.equal(true);
      const journal = await readJournal(app.site.coordinator.admin, app.id);
      expect(JSON.stringify(journal)).to.contain('Headgate no longer keeps its offsets');

      await runRound(app, everyKey(1, 2, 3, 4));
      await app.stopAll();
      await group.rejoinBegins();
    },
    resume: (app) => runRound(app, everyKey(1, 2, 3, 4, 5)),
  },
  {
    id: 'versioned',
    title: "refuses a table that becomes versioned, with only the manual's ACLs",
    site: 'steady',
    version: { shape: 'join' },
    async run(app) {
      await app.start('a');
      await app.process([25], { topic: app.secondInput, ageDays: 25 });
      await app.process([24], { ageDays: 24 });
    },
    async meanwhile(app) {
      const topic = `${app.id}-table-changelog`;
      const lagMs = 2_678_400_000;
      // A versioned store cannot open the files of a plain one.
      app.deleteLocalState('a');
      app.version = { ...app.version, historyDays: 30 };
      await app.start('a');
      expect(await app.refusal()).to.contain(`min.compaction.lag.ms=${lagMs} for ${topic}`);
      await app.stopAll();
      const set = { 'min.compaction.lag.ms': lagMs };
      await app.cluster.client.call('setTopicConfig', { topic, set });
    },
    async resume(app) {
      await app.start('a');
      await app.process([20], { topic: app.secondInput, ageDays: 20 });
      await app.write([15], { ageDays: 15 });
      await expectRunning(app, everyKey('24|25', '15|20'));
      await expectNoWarning(app);
    },
  },
  {
    id: 'denied',
    title: 'reports the lack of DESCRIBE_CONFIGS while the group runs',
    site: 'underprivileged',
    async run(app) {
      await countTwoRounds(app);
      const finding = await app.waitFor('the finding', async () =>
        (await findingsOf(app)).find((each) => each.startsWith('missingRight:')),
      );
      expect(finding).to.contain('DESCRIBE_CONFIGS');
      await expectRunning(app, everyKey(1, 2));
    },
  },
  {
    id: 'failover',
    title: 'keeps the offsets through the crash of an instance during a rejoin',
    site: 'pair',
    async meanwhile(app, rig) {
      const { owner } = await rig.instances.locate(app.id);
      await new UpstreamGroup(rig, app.id).rejoinBegins();
      await rig.instances.stop(owner, 'SIGKILL');
    },
    resume: countThirdRound,
  },
  {
    id: 'restarts',
    title: 'keeps the offsets through frequent restarts, and leaves a store that 0.10.0 opens',
    site: 'upgraded',
    // Release 0.10.0 could not extend the retention, so only the rejoins keep these offsets.
    async afterStop(app) {
      expect((await findingsOf(app)).join('\n')).to.match(/^expiringOffsets:/m);
    },
    async meanwhile(_app, { upgraded }) {
      const endMs = performance.now() + 1.5 * RETENTION_MS;
      while (performance.now() < endMs) {
        await sleep(0.8 * REJOIN_INTERVAL_MS);
        await upgraded.kill();
        await upgraded.start([], mainFile);
      }
    },
    afterRollback: (app) => runRound(app, everyKey(1, 2, 3)),
  },
  {
    id: 'deleted',
    title: 'refuses a group that 0.10.0 has stopped, once its changelog is deleted',
    site: 'upgraded',
    version: COUNT,
    async resume(app) {
      await app.deleteTopics(`${app.id}-counts-changelog`);
      app.deleteLocalState('a');
      await app.start('a');
      const refusal = await app.refusal();
      expect(refusal).to.contain(STOPPED_GROUP_REFUSAL.cause(app.id));
      await app.stopAll();
      await ACCEPT_LOSS.follow(app, refusal);
      await runRound(app, everyKey(1, 2, 1));
    },
  },
  {
    id: READABLE_ID,
    title: 'keeps a late reset on the brokers beside offsets that 0.10.0 has committed',
    site: 'upgraded',
    afterStop: expectNoWarning,
    resume: skipRound(resetOnBrokers),
  },
];
