import { expect } from 'chai';
import type { Finding, GroupVerdict } from '../../../src/admin/api/types.ts';
import { noPauseText, rangeText } from '../../../src/console/views/timeline/part-text.ts';
import type { TimelinePart } from '../../../src/history/timeline/types.ts';

const PERIOD = {
  startMs: new Date(2020, 0, 2, 9).getTime(),
  endMs: new Date(2020, 0, 2, 10).getTime(),
};

describe('the summary of a timeline', () => {
  const pause = (endMs: number, accuracy: TimelinePart['accuracy']): TimelinePart => ({
    kind: 'pause',
    startMs: 0,
    endMs,
    accuracy,
    reasons: [],
  });

  it('qualifies a range of pauses once', () => {
    expect([
      rangeText([pause(1_500, 'lowerBound'), pause(1_400, 'lowerBound')]),
      rangeText([pause(1_500, 'estimate'), pause(1_400, 'estimate')]),
      rangeText([pause(1_500, 'open'), pause(1_400, 'estimate')]),
      rangeText([pause(255, 'estimate')]),
      rangeText([pause(255, undefined)]),
    ]).to.deep.equal([
      'at least 1.4 s to 1.5 s',
      'about 1.4 s to 1.5 s',
      'about 1.4 s to at least 1.5 s',
      'at least 255 ms',
      'at least 255 ms',
    ]);
  });

  it('gives equal figures once, and no upper end to a range with a lower bound', () => {
    expect([
      rangeText([pause(10_200, 'estimate'), pause(10_100, 'lowerBound')]),
      rangeText([pause(10_200, 'open'), pause(10_100, 'estimate')]),
      rangeText([pause(10_200, undefined), pause(10_100, 'estimate')]),
      rangeText([pause(12_000, 'estimate'), pause(5_000, 'incomplete')]),
      rangeText([pause(12_000, 'estimate'), pause(7_000, 'open'), pause(5_000, 'estimate')]),
      rangeText([pause(12_000, undefined), pause(5_000, undefined)]),
    ]).to.deep.equal([
      'at least 10 s',
      'at least 10 s',
      'about 10 s',
      'at least 5.0 s to 12 s',
      'about 5.0 s to at least 12 s',
      '5.0 s to 12 s',
    ]);
  });

  it('does not deny the pauses of other pages', () => {
    const page = { ...PERIOD, rows: [{ task: '0_50', parts: [] }], taskCount: 51 };
    const diagnosis = { severity: 'info', headline: '', findings: [] } as const;
    for (const verdict of ['Healthy', 'Stalled'] as const)
      expect(noPauseText({ verdict, diagnosis }, page)).to.equal(
        'Headgate measured no pause of a second or more for the tasks on this page. The Lag tab shows tasks that stall.',
      );
  });

  it('does not deny a pause below a headline that names one', () => {
    const text = (verdict: GroupVerdict, ...kinds: Finding['kind'][]): string =>
      noPauseText(
        {
          verdict,
          diagnosis: {
            severity: 'info',
            headline: '',
            findings: kinds.map((kind) => ({ kind }) as Finding),
          },
        },
        { ...PERIOD, rows: [], taskCount: 0 },
      );
    expect(text('Healthy'))
      .to.match(/^Headgate measured no change of owner or restoration/)
      .and.include('between 2 Jan 09:00:00 and 2 Jan 10:00:00.');
    for (const each of [text('Stalled'), text('Stopped'), text('Waiting', 'restoringTask')])
      expect(each).to.match(/^The timeline has not measured the problem/);
  });
});
