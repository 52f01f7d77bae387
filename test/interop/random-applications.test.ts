import { tmpdir } from 'node:os';
import { expect } from 'chai';
import { type CaseResult, CaseRunner } from '../../bench/availability/random/case-runner.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { requireKafka, skipOrFail } from '../support/prerequisites.ts';
import { CASES } from './application-cases.ts';

describe('real applications behind HAProxy', () => {
  let runner: CaseRunner | undefined;
  let results: readonly CaseResult[] = [];

  before(async function () {
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
    runner = await CaseRunner.create(tmpdir(), '4.4.0');
    results = await runner.run(CASES);
  });

  after(() => runner?.destroy());

  for (const [index, { title, rounds }] of CASES.entries()) {
    it(title, () => {
      expect(results[index]?.violations, `The logs are in ${runner?.logDir}`).to.deep.equal([]);
      expect(results[index]?.moves, 'moved tasks').to.be.above(0);
      const replaced = results[index]?.observations.filter(({ type }) => type === 'threadReplaced');
      expect(replaced).to.have.length(
        rounds.flat().filter(({ kind }) => kind === 'replaceThread').length,
      );
    });
  }
});
