import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect } from 'chai';
import { type CaseResult, CaseRunner } from '../../bench/availability/random/case-runner.ts';
import { generateCase } from '../../bench/availability/random/generate-case.ts';
import { extended } from '../support/extended.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { requireKafka, skipOrFail } from '../support/prerequisites.ts';
import { skipWithoutRelease } from '../support/released-build.ts';
import { CASES } from './application-cases.ts';

describe('real applications behind HAProxy', () => {
  let runner: CaseRunner | undefined;
  let results: readonly CaseResult[] = [];

  before(async function () {
    requireKafka(this);
    skipOrFail(this, haproxySkipReason());
    runner = await CaseRunner.create(tmpdir());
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

extended(() => {
  describe('generated applications against the release ac4f76cc', () => {
    // A seed fixes neither the timing nor the member ids, so one finding among its seeds suffices.
    const FAULTS = [
      {
        seeds: [35358, 537918],
        title: 'a drain that hands a task to a dead instance',
        pattern: /for a dead receiver/,
      },
      {
        seeds: [8877, 86157, 267804],
        title: 'in-memory state that is lost between two threads',
        pattern: /revoked from (\S+)-StreamThread-\d, and \1-StreamThread-\d restored/,
      },
      {
        seeds: [1995],
        title: 'a drain that an emptied changelog blocks',
        pattern: /the drain of b has not finished/,
      },
    ];
    let runner: CaseRunner | undefined;
    let results: readonly CaseResult[] = [];

    before(async function () {
      requireKafka(this);
      skipOrFail(this, haproxySkipReason());
      skipWithoutRelease(this, 'ac4f76cc');
      runner = await CaseRunner.create(tmpdir(), 'ac4f76cc');
      results = await runner.run(FAULTS.flatMap(({ seeds }) => seeds.map(generateCase)));
    });

    after(async () => {
      await runner?.destroy();
      if (runner !== undefined) rmSync(runner.logDir, { recursive: true, force: true });
    });

    for (const { seeds, title, pattern } of FAULTS) {
      it(`find ${title} with seed ${seeds.join(' or ')}`, () => {
        const violations = results
          .filter(({ spec }) => seeds.some((seed) => spec.id === `seed${seed}`))
          .flatMap((result) => result.violations)
          .join('\n');
        expect(violations, violations).to.match(pattern);
      });
    }
  });
});
