/** Deliberate resets, after which a real application must start at once and count from 1. */

import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { toolClasses } from '../../support/kafka/kafka-tools.ts';
import { kafkaTool } from '../../support/oracle.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { RESET_TOOL } from './case-steps.ts';
import { everyKey, RoundApplication, type Variant } from './round-application.ts';
import { REPARTITIONED_COUNT } from './scenarios.ts';
import { type ConcurrentTest, concurrently, useSite } from './site.ts';

/** A classic instance does not leave when it closes. */
const CLASSIC = { protocol: 'classic', config: { 'session.timeout.ms': 10_000 } };
const DIRECT: Variant = { mode: 'direct', guarantee: 'at-least-once' };
const GATEWAY: Variant = { mode: 'gateway', guarantee: 'exactly-once' };

type FirstRun = { readonly isKilled?: boolean; readonly isTakenOver?: boolean };
type Steps = (app: RoundApplication) => Promise<unknown>;

async function runTool(main: string, server: string, args: readonly string[]): Promise<void> {
  const { code, output } = await kafkaTool(main, ['--bootstrap-server', server, ...args]);
  expect(code, output).to.equal(0);
}

describe('real applications that are reset on purpose', () => {
  // A producer must not create a topic that a test has deleted.
  const site = useSite({ version: '4.4.0', settings: { 'auto.create.topics.enable': 'false' } });
  const headgate = () => site().coordinator.bootstrap;
  const brokers = () => site().cluster.brokers;

  async function withApplication(id: string, variant: Variant, steps: Steps): Promise<void> {
    const app = new RoundApplication(id, site(), variant, REPARTITIONED_COUNT);
    try {
      await app.createTopics();
      await steps(app);
    } catch (error) {
      console.log(`      ${id} failed: ${error}\n${app.problems().join('\n')}`);
      throw error;
    } finally {
      await app.stop();
    }
  }

  function test(title: string, id: string, variant: Variant, steps: Steps): ConcurrentTest {
    return { title: `${title} (${id})`, run: () => withApplication(id, variant, steps) };
  }

  /** Leaves the instance `a` running, with the counts of two rounds committed. */
  async function countTwoRounds(
    app: RoundApplication,
    { isKilled, isTakenOver }: FirstRun = {},
  ): Promise<void> {
    const start = () => (isKilled ? app.startKillable('a') : app.start('a'));
    await (isTakenOver ? app.start('classic', CLASSIC) : start());
    await app.process([1, 2]);
    await app.expectValues(everyKey(1, 2));
    await app.commitsEnd(`${app.id}-spread-repartition`);
    if (!isTakenOver) return;
    await start();
    await app.joinsOrFails('a');
    await app.close('classic');
    await app.settled(1);
  }

  /** Neither the reset nor the next start waits for Headgate. */
  function resetting(reset: Steps, firstRun?: FirstRun): Steps {
    return async (app) => {
      await countTwoRounds(app, firstRun);
      await app.close('a');
      await reset(app);
      expect(await app.internalTopics(), 'the internal topics after the reset').to.deep.equal([]);
      app.deleteLocalState('a');
      await app.start('a');
      await app.write([3]);
      await app.expectValues(everyKey(1, 2, 1, 2, 3));
      expect(app.events('uncaught')).to.deep.equal([]);
    };
  }

  function resetTool(server: () => string, ...flags: readonly string[]): Steps {
    return ({ id, input }) =>
      runTool(RESET_TOOL, server(), ['--application-id', id, '--input-topics', input, ...flags]);
  }

  function groupsTool(server: () => string, ...flags: readonly string[]): Steps {
    return ({ id }) =>
      runTool(toolClasses['kafka-streams-groups'], server(), ['--group', id, ...flags]);
  }

  function testSuite(firstRun?: FirstRun): Steps {
    return async (app) => {
      await countTwoRounds(app, firstRun);
      await app.close('a');
      const topics = [app.input, app.output];
      await app.deleteTopics(...topics, ...(await app.internalTopics()));
      app.deleteLocalState('a');
      await app.createTopics(topics);
      await countTwoRounds(app);
      expect(app.events('uncaught')).to.deep.equal([]);
    };
  }

  const REWIND = ['--reset-offsets', '--to-earliest', '--execute'];

  describe('in the common ways', () => {
    concurrently([
      test(
        'starts after the reset tool through Headgate, which stops a group whose id continues its own',
        'orders',
        GATEWAY,
        (orders) =>
          withApplication('orders-eu', DIRECT, async (neighbour) => {
            const isCounted = countTwoRounds(neighbour);
            const reset: Steps = (app) => isCounted.then(() => resetTool(headgate)(app));
            await Promise.all([isCounted, resetting(reset)(orders)]);
            expect(await neighbour.refusal()).to.include(
              'A changelog was deleted with the state in it (orders-eu-counts-changelog)',
            );
            expect(await neighbour.internalTopics()).to.deep.equal([]);
            await neighbour.expectValues(everyKey(1, 2));
          }),
      ),
      test('starts in a test suite after a close', 'closed', DIRECT, testSuite()),
    ]);
  });

  extendedSuite('in further ways', () => {
    concurrently([
      test(
        'starts after kafka-streams-groups.sh through Headgate',
        'groups',
        DIRECT,
        resetting(
          groupsTool(headgate, ...REWIND, '--all-input-topics', '--delete-all-internal-topics'),
        ),
      ),
      test(
        'starts after kafka-streams-groups.sh has deleted the group through Headgate',
        'deleted',
        GATEWAY,
        resetting(groupsTool(headgate, '--delete', '--delete-all-internal-topics')),
      ),
      // The brokers have no streams group, so the tool cannot find the internal topics there.
      test(
        'starts after a rewind by kafka-streams-groups.sh on the brokers',
        'rewound',
        GATEWAY,
        resetting(async (app) => {
          await groupsTool(brokers, ...REWIND, '--input-topic', app.input)(app);
          await app.deleteTopics(...(await app.internalTopics()));
        }),
      ),
      test(
        'continues after the reset tool on the brokers has refused its running group',
        'refused',
        DIRECT,
        async (app) => {
          await countTwoRounds(app);
          const failure = await rejectionOf(resetTool(brokers)(app));
          expect(String(failure)).to.include('is still active');
          await app.write([3]);
          await app.expectValues(everyKey(1, 2, 3));
        },
      ),
      test(
        'starts after the reset tool on the brokers',
        'stopped',
        DIRECT,
        resetting((app) => app.stopAll().then(() => resetTool(brokers)(app))),
      ),
      test(
        'starts after a takeover and the reset tool on the brokers',
        'adopted',
        GATEWAY,
        resetting(resetTool(brokers), { isTakenOver: true }),
      ),
      test(
        'starts after a kill and the reset tool with --force on the brokers',
        'forced',
        GATEWAY,
        resetting(resetTool(brokers, '--force'), { isKilled: true }),
      ),
      test(
        'starts after a kill, the end of the session and the reset tool through Headgate',
        'expired',
        GATEWAY,
        resetting((app) => app.stopAll().then(() => resetTool(headgate)(app)), { isKilled: true }),
      ),
      test('starts in a test suite after a kill', 'killed', GATEWAY, testSuite({ isKilled: true })),
    ]);
  });
});
