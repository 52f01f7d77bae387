import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { type CaseResult, CaseRunner } from '../../bench/availability/random/case-runner.ts';
import {
  BATCH_SIZE,
  FIRST_OVERLAPPING_SEED,
  generateCase,
} from '../../bench/availability/random/generate-case.ts';
import { summarizeBatch } from '../../bench/availability/random/overlapping/summary.ts';
import { Tally } from '../search/tally.ts';
import { extendedSuite } from '../support/extended.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { startKafkaCluster } from '../support/kafka/cluster.ts';
import { requireKafka, skipOrFail } from '../support/prerequisites.ts';
import { rejectionOf } from '../support/rejection-of.ts';

extendedSuite('real applications under overlapping faults of brokers, Headgate and JVMs', () => {
  const cases = Array.from({ length: BATCH_SIZE }, (_, index) =>
    generateCase(FIRST_OVERLAPPING_SEED + index),
  );
  let runner: CaseRunner | undefined;
  let results: readonly CaseResult[] = [];

  before(async function () {
    this.timeout(40 * 60_000);
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
    runner = await CaseRunner.create(tmpdir(), '4.4.0', { isReplicated: true });
    results = await runner.run(cases);
  });

  after(() => runner?.destroy());

  for (const [index, { id, headgateFault }] of cases.entries()) {
    it(`lose no record of ${id}, whose group recovers`, () => {
      const { violations, voidReason, observations } = results[index] ?? expect.fail();
      expect({ violations, voidReason }, `The logs are in ${runner?.logDir}`).to.deep.equal({
        violations: [],
        voidReason: undefined,
      });
      expect(observations.map(({ type }) => type)).to.include('grant');
      const ended = observations.filter(({ type }) => type === 'eventEnds');
      expect(ended).to.have.length(headgateFault.lanes?.flat().length ?? 0);
    });
  }
});

extendedSuite('an at-least-once instance that is removed while its writes are held', () => {
  it('overwrites rows of the next owner, which the summary shows as excused', async function () {
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
    const hold = { part: 'jvm', action: 'hold', target: 'both', choice: 0 } as const;
    const lanes = [[{ ...hold, afterMs: 20_000, lengthMs: 25_000 }]];
    const { slowMs: _, ...withCommand } = generateCase(FIRST_OVERLAPPING_SEED + 2);
    // The cache holds the writes of up to a commit interval, which the instance flushes during its cut.
    const spec = {
      ...withCommand,
      hasCache: true,
      timeouts: {},
      headgateFault: { kind: 'overlapping', lengthsMs: [], lanes },
    } as const;
    const runner = await CaseRunner.create(tmpdir(), '4.4.0', { isReplicated: true });
    try {
      const results = await runner.run([spec]);
      const tally = new Tally();
      summarizeBatch(results, tally);
      console.log(tally.format().replaceAll(/^/gm, '      '));
      const { violations, harm } = results[0] ?? expect.fail();
      expect(violations, `The logs are in ${runner.logDir}`).to.deep.equal([]);
      expect(harm?.wrongRows).to.be.above(0);
      expect(tally.format()).to.contain(
        `at-least-once, with the command for failures: wrong rows with an excuse: ${harm?.wrongRows}`,
      );
    } finally {
      await runner.destroy();
    }
  }).timeout(20 * 60_000);
});

extendedSuite('the cluster of a search', () => {
  it('keeps the logs of brokers that do not start', async function () {
    requireKafka(this);
    const keepLogsIn = mkdtempSync(join(tmpdir(), 'headgate-kept-logs-'));
    try {
      // Only a broker that starts loads this class.
      const settings = { 'authorizer.class.name': 'AbsentAuthorizer' };
      const error = await rejectionOf(startKafkaCluster('4.4.0', settings, { keepLogsIn }));
      const [, folder = ''] = /The logs are kept in (.*)\.$/.exec(String(error)) ?? [];
      expect(readdirSync(folder)).to.have.members(['broker1.log', 'broker2.log', 'broker3.log']);
      expect(readFileSync(join(folder, 'broker1.log'), 'utf8')).to.include('AbsentAuthorizer');
    } finally {
      rmSync(keepLogsIn, { recursive: true });
    }
  }).timeout(120_000);
});
