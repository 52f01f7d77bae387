import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import {
  type Cluster,
  DirectApplication,
  EXACTLY_ONCE,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { hasStandbys } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { EXCEPTIONS } from '../../support/exceptions.ts';
import { extendedSuite } from '../../support/extended.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { readJournal } from '../../support/kafka/lag-api.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { waitFor } from '../../support/wait-for.ts';
import { useCluster } from '../direct/use-cluster.ts';
import { TAKEOVER_FLAGS } from './watched-group.ts';

const FREEZES = 50;
/** This many JVMs freeze independently. Another one runs the input and the survivors. */
const JVM_COUNT = 7;
/** With input this frequent, a thread is nearly always in a transaction. */
const FEED_INTERVAL_MS = 100;
/** The abort follows the removal by about 0.5 s, so a thread can resume before, during or after it. */
const RANDOM_DELAY_MAX_MS = 2_500;
const random = new SeededRandom(1);
/** An overloaded Headgate leaves a silent member to its session timeout, so that is short too. */
const SHORT_SESSION = ['min.session', 'session'].flatMap((name) => [
  '--set',
  `group.streams.${name}.timeout.ms=10000`,
]);
const WAIT = { timeoutMs: 120_000, pause: () => sleep(500) };
/** The client's faults after a removal, which need no abort. */
const OTHER_DEATHS = [
  'offsetsOfRemovedMember',
  'pollWithoutSubscription',
  'assignmentWithoutSubscription',
  'topologyAfterJoin',
] as const;

type Result = { readonly journal: string; readonly deaths: readonly string[] };

extendedSuite('exactly-once applications through the gateway on a busy machine', function () {
  this.timeout(1_200_000);
  const cluster = useCluster('4.4.0', ...new Array<string>(JVM_COUNT + 1).fill(KAFKA_VERSION));
  let gateway: MeteredGateway;
  let busyLoop: Worker;

  before(async () => {
    const { folder, brokers } = cluster();
    gateway = await MeteredGateway.open(folder, [
      '--upstream',
      brokers,
      ...TAKEOVER_FLAGS,
      ...SHORT_SESSION,
    ]);
    busyLoop = new Worker('for (;;);', { eval: true });
  });

  after(async () => {
    await busyLoop?.terminate();
    await gateway?.close();
  });

  /** Freezes instance `a` until it is removed. The group is new, so no earlier removal affects it. */
  async function freezeOnce(id: string, jvm: Cluster): Promise<Result> {
    const config = { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS, ...withoutLibrary(gateway.bootstrap) };
    const options = { config, feedIntervalMs: FEED_INTERVAL_MS };
    const app = new DirectApplication(id, cluster(), gateway, options);
    const victim = new DirectApplication(id, jvm, gateway, options);
    const deaths = () => victim.events('uncaught').map((death) => JSON.stringify(death));
    const journal = async () =>
      (await readJournal(gateway.admin, id)).flatMap(({ because }) => because).join('\n');
    await app.createTopics();
    await Promise.all([victim.start('a'), app.start('b')]);
    await hasStandbys(app);
    await app.feed(2);
    await app.progresses();

    await sleep(random.below(RANDOM_DELAY_MAX_MS));
    jvm.client.signal('SIGSTOP');
    await app.feed(0);
    await waitFor(`a removal from ${id}`, async () => /was removed/.test(await journal()), WAIT);
    await sleep(random.below(RANDOM_DELAY_MAX_MS));
    jvm.client.signal('SIGCONT');

    const isDecided = async () => deaths().length > 0 || (await app.partitionsOf('a')).length > 0;
    await waitFor(`the return of ${id}-a`, isDecided, WAIT);
    await app.feed(2);
    await sleep(5 * FEED_INTERVAL_MS);
    await app.expectExactOutput();
    expect(app.events('uncaught'), `the deaths of ${id}-b`).to.deep.equal([]);
    const result = { journal: await journal(), deaths: deaths() };
    await Promise.all([victim.close('a'), app.close('b')]);
    console.log(`      ${id}: ${result.deaths.join() || 'rejoined'}`);
    return result;
  }

  it(`lose no thread to an abort in ${FREEZES} freezes at random moments`, async () => {
    const results: Result[] = [];
    let started = 0;
    await Promise.all(
      Array.from({ length: JVM_COUNT }, async (_, index) => {
        while (started < FREEZES)
          results.push(await freezeOnce(`freeze-${++started}`, cluster(index + 1)));
      }),
    );
    const count = (pattern: RegExp) =>
      results.filter(({ journal }) => pattern.test(journal)).length;
    const deaths = results.flatMap((result) => result.deaths);
    const counts = {
      takeovers: count(/was removed because its process was silent/),
      aborts: count(/The open transaction .* aborted/),
      // The warning is rate-limited, so this is a lower bound.
      replacedErrors: gateway.log.filter((line) => line.includes('brokerError')).length,
      deaths: deaths.length,
    };
    console.log(`      ${results.length} removals: ${JSON.stringify(counts)}`);
    const isExcused = (death: string) =>
      OTHER_DEATHS.some((id) => death.includes(EXCEPTIONS[id].quote));
    expect(deaths.filter((death) => !isExcused(death))).to.deep.equal([]);
    expect(counts.aborts, 'the aborts').to.be.at.least(FREEZES / 5);
  });
});
