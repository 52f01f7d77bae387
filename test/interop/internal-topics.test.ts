import { expect } from 'chai';
import { JavaProgram, KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { oracleSkipReason, type RealBroker, startKafka } from '../support/oracle.ts';
import { enableCompaction, withDefaultCoordinator } from '../support/server/default-coordinator.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const CHANGELOG = 'app-sums-changelog';
/** The broker reports these values in another spelling. */
const CONFIG = { 'topic.min.cleanable.dirty.ratio': '0.00010', 'topic.preallocate': 'FALSE' };

describe('the topology of a real application behind a gateway', function () {
  this.timeout(180_000);
  let broker: RealBroker | undefined;

  before(async function () {
    const skipReason = oracleSkipReason();
    if (skipReason !== undefined) {
      console.log(`      skipped: ${skipReason}`);
      this.skip();
    }
    broker = await startKafka(KAFKA_VERSION, { 'log.cleaner.min.cleanable.ratio': '0.0001' });
  });
  after(() => broker?.stop());

  it('prints as in the application, with a warning only for the uncompacted changelog', () =>
    inTemporaryFolder((stateDir) =>
      withDefaultCoordinator(
        { 'upstream.bootstrap.servers': broker?.address ?? '' },
        async ({ bootstrap, connection, groups, log }) => {
          await createTopics(connection, { in: 1, in2: 1, [CHANGELOG]: 1 });
          const app = new JavaProgram<{ text?: string }>(
            'StreamsApp',
            JSON.stringify({ bootstrap, stateDir, shape: 'multi', config: CONFIG }),
          );
          const check = async () =>
            JSON.parse(await groups('describe', 'app', '--json')).internalTopics;
          const warnings = () => log.texts('warn').filter((text) => /internal topic/i.test(text));
          try {
            app.send('topology');
            const expected = await app.waitFor(
              'its topology',
              () => app.lines.find(({ text }) => text)?.text,
            );
            await app.waitFor('the warning', () => warnings()[0]);
            const printed = await waitFor('the description and all internal topics', async () => {
              const text = await groups('topology', 'app');
              return text.endsWith('Missing topics: out\n') ? text : undefined;
            });
            // The client adds the application id to the internal topics in the description it sends.
            expect(printed.replaceAll('app-', '')).to.equal(`${expected}Missing topics: out\n`);
            expect(await check()).to.deep.equal({
              mismatches: [
                {
                  topic: CHANGELOG,
                  config: 'cleanup.policy',
                  expected: 'compact',
                  actual: 'delete',
                },
              ],
              error: null,
            });
            await enableCompaction(connection, CHANGELOG);
            await waitFor(
              'the repair',
              async () => (await check()).mismatches.length === 0 || undefined,
            );
            expect(await check()).to.deep.equal({ mismatches: [], error: null });
            expect(warnings()).to.have.length(1);
            expect(warnings()[0]).to.contain(`${CHANGELOG} has cleanup.policy=delete`);
          } finally {
            await app.kill();
          }
        },
      ),
    ));
});
