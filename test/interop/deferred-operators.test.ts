import { tmpdir } from 'node:os';
import { expect } from 'chai';
import { type CaseResult, CaseRunner } from '../../bench/availability/random/case-runner.ts';
import { judge } from '../../bench/availability/random/judge.ts';
import { extendedSuite } from '../support/extended.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { requireKafka, skipOrFail } from '../support/prerequisites.ts';
import { KAFKA_CASES, LOST_TASK_CASES } from './application-cases.ts';

extendedSuite('real applications whose operators emit later or only once', () => {
  let runner: CaseRunner | undefined;
  let results: readonly CaseResult[] = [];

  before(async function () {
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
    runner = await CaseRunner.create(tmpdir(), '4.4.0');
    results = await runner.run([...LOST_TASK_CASES, ...KAFKA_CASES]);
  });

  after(() => runner?.destroy());

  function expectPassed(id: string): CaseResult {
    const result = results.find(({ spec }) => spec.id === id) ?? expect.fail(`${id} has not run`);
    expect(result.violations, `The logs are in ${runner?.logDir}`).to.deep.equal([]);
    expect(result.excused).to.deep.equal({});
    return result;
  }

  for (const { id, title, partitions, rounds } of LOST_TASK_CASES) {
    it(title, () => {
      const { observations } = expectPassed(id);
      const lost = observations.filter((event) => event.type === 'close' && event.cause === 'lost');
      expect(lost.length, 'lost tasks').to.be.at.least(partitions * rounds.length);
      const blocks = observations.filter(({ type }) => type === 'blocked');
      expect(blocks).to.have.length(rounds.flat().length);
    });
  }

  for (const { id, title } of KAFKA_CASES) {
    it(title, () => {
      const { spec, observations } = expectPassed(id);
      // Without a fault, at-least-once repeats nothing either.
      expect(judge({ ...spec, exactlyOnce: true }, observations).violations).to.deep.equal([]);
    });
  }
});
