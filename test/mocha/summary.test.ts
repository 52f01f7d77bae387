import { expect } from 'chai';
import { type JobResult, summarize } from './summary.ts';

function job(counts: Partial<JobResult['tally']>, overrides: Partial<JobResult> = {}): JobResult {
  return {
    part: 'e2e',
    name: 'e2e/a',
    hasTests: true,
    tally: { passed: 0, failed: 0, skipped: 0, errors: [], ...counts },
    problem: undefined,
    output: 'last words',
    elapsedSeconds: 1,
    cpuSeconds: 1,
    ...overrides,
  };
}

describe('the summary of a CI run', () => {
  const passing = job({ passed: 2 });
  const command = { hasTests: false, tally: undefined };

  for (const [situation, results, ending] of [
    [
      'a skipped file in an area that ran',
      [passing, job({ skipped: 3 })],
      ['2 passed, 0 failed, 3 skipped'],
    ],
    ['a command that succeeds', [job({}, command)], ['0 passed, 0 failed, 0 skipped']],
    [
      'a command that fails',
      [job({}, { ...command, problem: 'exited with 2' })],
      ['Failed: e2e/a exited with 2\nlast words', '0 passed, 1 failed, 0 skipped'],
    ],
    [
      'a failed test',
      [job({ failed: 1, errors: ['title'] }, { problem: 'exited with 1' }), passing],
      ['Failed in e2e/a: title', '2 passed, 1 failed, 0 skipped'],
    ],
    [
      'a process that dies after its last test',
      [job({ passed: 1 }, { problem: 'exited with SIGKILL' })],
      ['Failed: e2e/a exited with SIGKILL\nlast words', '1 passed, 1 failed, 0 skipped'],
    ],
    [
      'a process that exits with 0 before it reports',
      [passing, job({}, { tally: undefined })],
      ['Failed: e2e/a reported no test\nlast words', '2 passed, 1 failed, 0 skipped'],
    ],
    [
      'an area whose tests are all skipped',
      [job({ skipped: 3 })],
      ['Failed: e2e ran no test', '0 passed, 1 failed, 3 skipped'],
    ],
    ['an area without files', [], ['Failed: e2e ran no test', '0 passed, 1 failed, 0 skipped']],
  ] as const) {
    it(`counts ${situation}`, () => {
      const { lines } = summarize(['e2e'], results);
      expect(lines.slice(lines.lastIndexOf('') + 1)).to.deep.equal(ending);
    });
  }
});
