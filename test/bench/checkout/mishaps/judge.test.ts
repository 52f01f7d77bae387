import { expect } from 'chai';
import {
  GRACE_MS,
  judge,
  type Observation,
  STALL_MS,
} from '../../../../bench/checkout/mishaps/judge.ts';

const EXPECTED = { output: { a: ['1', '2', '3'], b: ['1'] }, cause: /changelog was deleted/ };
const RUNNING: Observation = { output: EXPECTED.output, isComplete: true, failures: [] };
const STOPPED = { failures: ['StreamsException: a changelog was deleted'] };
const FIRST_RESULT = { output: { a: ['1'] } };

/** Judges an application whose observations depend on the time since its mishap. */
async function run(observe: (nowMs: number) => Partial<Observation>) {
  let nowMs = 0;
  const clock = { now: () => nowMs, sleep: async (ms: number) => (nowMs += ms) };
  const cell = await judge(async () => ({ ...RUNNING, ...observe(nowMs) }), EXPECTED, clock);
  return { ...cell, nowMs };
}

describe('the judge of a mishap', () => {
  it('calls the expected results right once they have lasted', async () => {
    expect(await run(() => ({}))).to.deep.equal({
      verdict: 'right',
      evidence: '2 keys are right.',
      nowMs: GRACE_MS,
    });
  });

  it('notices a wrong result that follows the right ones', async () => {
    const output = { a: ['1', '2', '3', '1'], b: ['1'] };
    expect(await run((nowMs) => (nowMs > 10_000 ? { output } : {}))).to.include({
      verdict: 'wrong',
      evidence: '1 of 2 keys differ: a has ["1","2","3","1"] instead of ["1","2","3"].',
    });
  });

  it('calls missing results wrong once the input is committed', async () => {
    expect(await run(() => ({ output: { a: ['1', '2', '3'] } }))).to.deep.equal({
      verdict: 'wrong',
      evidence: '1 of 2 keys differ: b has nothing instead of ["1"].',
      nowMs: GRACE_MS,
    });
  });

  it('calls a stall wrong', async () => {
    const cell = await run(() => ({ ...FIRST_RESULT, isComplete: false }));
    expect(cell).to.include({ verdict: 'wrong', nowMs: STALL_MS });
    expect(cell.evidence).to.match(/^It has stalled/);
  });

  it('waits for results that are only late, also if the input seemed committed', async () => {
    const late = (nowMs: number) => ({ output: {}, isComplete: nowMs === 0 });
    const cell = await run((nowMs) => (nowMs < STALL_MS - 10_000 ? late(nowMs) : {}));
    expect(cell.verdict).to.equal('right');
  });

  it('says that an application stops if it fails with the cause, even after skipped records', async () => {
    const output = { a: ['1', '3'] };
    const cell = await run((nowMs) => ({ output, ...(nowMs > 10_000 && STOPPED) }));
    expect(cell).to.include({ verdict: 'stops', evidence: STOPPED.failures[0] });
  });

  it('does not let a stop excuse a wrong value', async () => {
    const cell = await run(() => ({ ...STOPPED, output: { a: ['1', '2', '1'] } }));
    expect(cell.verdict).to.equal('wrong');
  });

  it('gives no verdict if the application has never worked', async () => {
    const error = await run(() => ({ output: {}, isComplete: false })).catch(String);
    expect(error).to.equal('Error: The application has never had output.');
  });

  it('gives no verdict if a thread fails for another reason', async () => {
    const error = await run(() => ({ failures: ['OutOfMemoryError'] })).catch(String);
    expect(error).to.equal('Error: A thread has failed for another reason: OutOfMemoryError');
  });
});
