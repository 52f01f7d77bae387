import { expect } from 'chai';
import { formatSummary } from '../../../bench/availability/summary.ts';
import type { Outcome } from '../../../bench/availability/table.ts';

const restart = (arm: string, pauseTaskS: number, ...pauses: number[]): Outcome => ({
  ...{ scenario: 'rolling-restart', arm: `${arm}+rate=10`, pauseTaskS },
  ...{ balancedS: 90, operationS: 65, movedPauses: pauses.map((seconds) => ({ seconds })) },
});
const steady = { scenario: 'steady', arm: 'headgate', pauseTaskS: 0, balancedS: 0 };
const drained = restart('headgate+tuned=true+drain=true', 0, 0.2, 0.3, 0.8);
const undrained = restart('headgate+tuned=true', 20, 0.9);
const tuned = restart('kafka-classic+tuned=true', 24, 1.5);
const defaults = { ...restart('kafka-classic', 546, 45.5), balancedS: null };
const linesOf = (...results: Outcome[]) => formatSummary(results).trim().split('\n');

describe('the summary of an availability run', () => {
  it("shows Kafka's defaults beside its tuned arm, and leaves out the undisturbed application", () => {
    expect(linesOf(steady, drained, tuned, undrained, defaults).slice(0, 6)).to.deep.equal([
      'Rolling restart                    Task-seconds  Median pause of a move  Longest  Duration',
      'Kafka, classic protocol, defaults  546           45.5 s                  45.5 s   65 s',
      'Kafka, classic protocol, tuned     24            1.5 s                   1.5 s    65 s',
      'Headgate, tuned                    20            0.9 s                   0.9 s    65 s',
      'Headgate, tuned, with a drain      0             0.3 s                   0.8 s    65 s',
      '',
    ]);
  });

  it("ends with one sentence that compares Headgate with Kafka's best arm", () => {
    expect(linesOf(steady, drained, tuned, undrained, defaults).at(-1)).to.equal(
      'Tasks paused for 24 task-seconds at best with Kafka (classic protocol, tuned), and with Headgate for 20 without a drain and 0 with a drain.',
    );
  });

  it('gives no figure for a failed case', () => {
    const lines = linesOf(tuned, { ...drained, error: '2 records were lost.' });
    expect(lines.filter((line) => line.includes('Headgate,'))).to.deep.equal([
      'Headgate, tuned, with a drain failed: 2 records were lost. Use --keep DIR for the logs.',
    ]);
  });

  it("states no result if Kafka's tuned arm failed", () => {
    const lines = linesOf(defaults, { ...tuned, error: 'Interrupted.' }, drained);
    expect(lines.filter((line) => line.startsWith('Tasks paused'))).to.deep.equal([]);
  });

  it('says when the machine was too busy', () => {
    expect(linesOf(tuned, drained, { ...steady, pauseTaskS: 14 }).at(-1)).to.equal(
      'An undisturbed application paused for 14 task-seconds, so the machine was too busy for a fair result.',
    );
  });
});
