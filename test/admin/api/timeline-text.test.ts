import { expect } from 'chai';
import type { Finding, GroupVerdict } from '../../../src/admin/api/types.ts';
import { noPauseText, rangeText } from '../../../src/console/views/timeline/part-text.ts';
import type { TimelinePart } from '../../../src/history/timeline/types.ts';

describe('the summary of a timeline', () => {
  it('qualifies a range of pauses once', () => {
    const pause = (endMs: number, accuracy: TimelinePart['accuracy']): TimelinePart => ({
      kind: 'pause',
      startMs: 0,
      endMs,
      accuracy,
      reasons: [],
    });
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

  it('does not deny a pause below a headline that names one', () => {
    const text = (verdict: GroupVerdict, ...kinds: Finding['kind'][]): string =>
      noPauseText({
        verdict,
        diagnosis: {
          severity: 'info',
          headline: '',
          findings: kinds.map((kind) => ({ kind }) as Finding),
        },
      });
    expect(text('Healthy')).to.match(/^Headgate measured no change of owner or restoration/);
    for (const each of [text('Stalled'), text('Stopped'), text('Waiting', 'restoringTask')])
      expect(each).to.match(/^The timeline has not measured the problem/);
  });
});
