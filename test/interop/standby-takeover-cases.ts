import { expect } from 'chai';
import { entryLines } from '../../src/history/entry-text.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { Deployment, type Instance } from '../support/kafka/deployment.ts';
import { readJournal } from '../support/kafka/lag-api.ts';

const GROUP_ID = 'takeover';
const OUTPUT = 'takeover-counts';
const PARTITIONS = 4;
const TASKS = 2 * PARTITIONS;
/**
 * Each store exceeds the acceptable recovery lag of 10,000 records. A key
 * recurs too rarely for the record cache to merge its updates, so its output must be 1, 2, 3.
 */
const KEYS = 46_000;
const RECORDS_PER_SECOND = 200;
/** 100 ms is the default commit interval under exactly-once. */
const EXACTLY_ONCE = { 'processing.guarantee': 'exactly_once_v2', 'commit.interval.ms': 100 };

/** Defines tests that continue with one exactly-once application, whose input never stops. */
export function standbyTakeoverCases(gateway: () => { bootstrap: string; admin: string }): void {
  let app: Deployment | undefined;
  let a: Instance;
  let produced = 0;
  let isProducing = true;
  let producing: Promise<void>;

  const deployment = () => app ?? expect.fail('The application has not started');
  const start = (clientId: string) => deployment().start(clientId, 'count', OUTPUT, { clientId });

  async function produce(count: number, perSecond = 0): Promise<void> {
    await deployment().produceRange({ from: produced, count, keys: KEYS, perSecond });
    produced += count;
  }

  async function groups(...args: string[]): Promise<string> {
    const command = new HeadgateProcess(['groups', ...args]);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
    return command.out.join('\n');
  }

  async function journalSince(sinceMs: number): Promise<string> {
    const entries = await readJournal(gateway().admin, GROUP_ID);
    const text = entries.filter(({ atMs }) => atMs >= sinceMs).flatMap(entryLines);
    return text.join('\n');
  }

  /** Checks that no active task of the instance has restored more than a small part of its state. */
  function expectNoRestoration({ lines }: Instance): void {
    const restored = lines.filter(({ event }) => event === 'restore-end');
    expect(Math.max(0, ...restored.map(({ records = 0 }) => records))).to.be.below(5_000);
  }

  before(async () => {
    app = new Deployment(gateway().bootstrap, GROUP_ID, {
      config: EXACTLY_ONCE,
      partitions: PARTITIONS,
    });
    await app.createTopics(OUTPUT);
    a = start('a');
    start('b');
    await app.balanced(TASKS);
    const setting = ['--set', 'streams.num.standby.replicas=1'];
    await groups('config', GROUP_ID, ...setting, '--bootstrap', gateway().bootstrap);
    await produce(KEYS);
    expect(await app.summarize(OUTPUT, KEYS)).to.include({ records: KEYS });
    producing = (async () => {
      while (isProducing) await produce(RECORDS_PER_SECOND, RECORDS_PER_SECOND);
    })();
    // The last test reports a failure of the producer.
    producing.catch(() => {});
  });

  after(async () => {
    isProducing = false;
    await app?.destroy();
  });

  it('notices a killed instance before its session timeout, and promotes the standbys', async () => {
    await a.waitFor('two standbys', () => {
      const [thread] = a.lines.findLast(({ event }) => event === 'tasks')?.threads ?? [];
      return thread?.standby.length === PARTITIONS / 2;
    });
    const sinceMs = Date.now();
    await deployment().kill('b');
    await deployment().balanced(TASKS);
    expectNoRestoration(a);
    const journal = await journalSince(sinceMs);
    expect(journal).to.match(/moved from b-t1 to a-t1 because b-t1 .*connection/);
  });

  it('has counted every record exactly once', async () => {
    isProducing = false;
    await producing;
    expect(produced).to.be.above(KEYS);
    expect(await deployment().summarize(OUTPUT, produced)).to.deep.equal({
      records: produced,
      keys: KEYS,
      broken: 0,
      timedOut: false,
    });
  });
}
