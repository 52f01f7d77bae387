import { expect } from 'chai';
import { formatSummary, type Summarized } from '../../../bench/availability/summary.ts';

const BASE = { error: undefined, pauseTaskS: 0, longestPauseS: 0, balancedS: 90, lost: 0 };
const steady = { ...BASE, scenario: 'steady', arm: 'headgate' };
const headgate = { ...BASE, scenario: 'replace', arm: 'headgate+drain=true' };
const kafka = { ...headgate, arm: 'kafka-streams', pauseTaskS: 210, longestPauseS: 52.5 };
const linesOf = (...results: Summarized[]) => formatSummary(results).trim().split('\n');

describe('the summary of an availability run', () => {
  it("shows Kafka's pause above Headgate's, and leaves out the undisturbed application", () => {
    expect(linesOf(steady, headgate, { ...kafka, balancedS: null }).slice(0, -2)).to.deep.equal([
      'Coordinator             Longest pause  All pauses        Operation took  Lost records',
      'Kafka 4.4.0             52.5 s         210 task-seconds  unfinished      0',
      'Headgate, with a drain  at most 1 s    0 task-seconds    90 s            0',
      '',
    ]);
  });

  it('gives no figure for a failed case', () => {
    const lines = linesOf(kafka, { ...headgate, error: '2 records were lost.' });
    expect(lines.filter((line) => line.startsWith('Headgate'))).to.deep.equal([
      'Headgate, with a drain failed: 2 records were lost. Use --keep DIR for the logs.',
    ]);
  });

  it('says when the machine was too busy', () => {
    expect(linesOf(kafka, headgate, { ...steady, pauseTaskS: 14 }).at(-1)).to.equal(
      'An undisturbed application paused for 14 task-seconds, so the machine was too busy for a fair result.',
    );
  });
});
