import { expect } from 'chai';
import { parseAddress } from '../../src/cli/flags.ts';
import { AdminClient } from '../../src/client/admin.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { FakeIo } from '../support/fake-io.ts';
import { JavaProgram, KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { sourceSubtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { classicJoin } from '../support/migration/scripted-members.ts';
import { type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { enableCompaction, withDefaultCoordinator } from '../support/server/default-coordinator.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const CHANGELOG = 'app-sums-changelog';
/** The broker reports these values in another spelling. */
const CONFIG = { 'topic.min.cleanable.dirty.ratio': '0.00010', 'topic.preallocate': 'FALSE' };

describe('the topology of a real application behind a gateway', function () {
  this.timeout(180_000);
  let broker: RealBroker | undefined;

  before(async function () {
    requireKafka(this);
    broker = await startKafka(KAFKA_VERSION, { 'log.cleaner.min.cleanable.ratio': '0.0001' });
  });
  after(() => broker?.stop());

  it('prints as in the application, warns only of the uncompacted changelog, and is deleted once stopped', () =>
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
            await checkDeletion(app, bootstrap, broker?.address ?? '');

            const stateChangelogTopics = [topicInfo('in2', { replicationFactor: 3 })];
            const replicated = topology(sourceSubtopology('0', { stateChangelogTopics }));
            await new ScriptedMember(connection, { groupId: 'g', topology: replicated }).join();
            await waitFor('the warning', () =>
              warnings().find((text) => text.includes('in2 has replication.factor=1')),
            );
          } finally {
            await app.kill();
          }
        },
      ),
    ));
});

/** Joins a classic group without syncing, so that it rebalances until the member's session ends. */
async function startRebalance(broker: string, groupId: string) {
  const client = await WireClient.connect(parseAddress(broker).port);
  const { errorCode } = await client
    .call('JoinGroup', 3, { groupId, ...classicJoin() })
    .finally(() => client.destroy());
  expect(errorCode).to.equal(0);
}

/** Stops the running application, and deletes its offsets and internal topics through the gateway. */
async function checkDeletion(app: JavaProgram<object>, gateway: string, broker: string) {
  const io = new FakeIo();
  const run = (...args: string[]) => io.run('groups', ...args, '--bootstrap', gateway);
  const connect = (address: string) =>
    AdminClient.connect([parseAddress(address)], { clientId: 'test' });
  const [client, direct] = await Promise.all([connect(gateway), connect(broker)]);
  const topics = async () =>
    (await direct.listTopics()).map(({ name }) => name).filter((name) => !name.startsWith('__'));
  try {
    expect(await run('delete-internal-topics', 'app', '--execute')).to.equal(1);
    expect(io.errors).to.contain('it still has members');
    app.send('close-leave');
    await waitFor(
      'the group to be empty',
      async () => (await client.describe('app')).group.groupState === 'Empty' || undefined,
      { timeoutMs: 60_000 },
    );

    await client.commitOffsets('app', [{ topic: 'in', partition: 0, offset: 0n }]);
    expect(await run('delete-offsets', 'app', '--all-topics'), io.errors).to.equal(0);
    expect(await direct.committedOffsets('app')).to.not.be.empty;
    expect(await run('delete-offsets', 'app', '--all-topics', '--execute'), io.errors).to.equal(0);
    expect(await direct.committedOffsets('app')).to.deep.equal([]);

    const before = await topics();
    expect(before.filter((name) => name.startsWith('app-'))).to.have.length(4);
    await direct.commitOffsets('reader', [{ topic: CHANGELOG, partition: 0, offset: 0n }]);
    expect(await run('delete-internal-topics', 'app', '--execute')).to.equal(1);
    expect(io.output, io.errors).to.contain('group "reader" reads it');
    await direct.deleteGroup('reader');
    expect(await run('delete-internal-topics', 'app'), io.errors).to.equal(0);
    await startRebalance(broker, 'busy');
    using _ticks = setInterval(
      () => io.errors.includes('Waiting for') && io.clock.advance(1_000),
      1,
    );
    expect(await run('delete-internal-topics', 'app', '--execute')).to.equal(1);
    expect(io.errors).to.contain('group "busy" are unknown while it rebalances');
    expect(await topics()).to.deep.equal(before);
    expect(
      await run('delete-internal-topics', 'app', '--skip-subscriptions', 'busy', '--execute'),
      io.errors,
    ).to.equal(0);
    await waitFor('the deletion', async () => (await topics()).length <= 2 || undefined);
    expect(await topics()).to.deep.equal(['in', 'in2']);
  } finally {
    client.close();
    direct.close();
  }
}
