import { expect } from 'chai';
import { type Finding, judgeLife } from './verdict.ts';

const finding = (kind: Finding['kind'], step: number, more: Partial<Finding> = {}): Finding => ({
  kind,
  step,
  subject: 'count',
  text: '',
  ...more,
});
const REFUSAL = finding('stop', 3, { subject: 'replacedStore', hasCause: true });

describe('the judge of a life', () => {
  for (const [title, classic, headgate] of [
    ['a wrong result where the classic protocol is right', [], finding('wrong', 3)],
    [
      'a wrong result that the classic protocol has too',
      [finding('wrong', 3)],
      finding('wrong', 3),
    ],
    ['a refusal where the classic protocol is right', [finding('wrong', 4)], REFUSAL],
    ['a stop without a cause, wherever it is', [finding('stop', 3)], finding('stop', 3)],
    ['a restoration that the classic protocol saves', [], finding('restoration', 3)],
    ['a failed drain', [finding('wrong', 1)], finding('failedDrain', 3)],
    ['a way out that leads nowhere', [finding('wrong', 3)], finding('deadEnd', 3)],
  ] as const) {
    it(`fails ${title}`, () => {
      expect(judgeLife(classic, [headgate]).failure).to.equal(headgate);
    });
  }

  for (const [title, classic, headgate] of [
    ['a refusal where the classic protocol is wrong', finding('wrong', 3), REFUSAL],
    ["Kafka's own restoration", finding('restoration', 3), finding('restoration', 3)],
    [
      'a wrong result under the classic protocol',
      finding('wrong', 3),
      finding('wrong', 3, { isOnClassic: true }),
    ],
  ] as const) {
    it(`passes ${title} without an exception`, () => {
      expect(judgeLife([classic], [headgate])).to.deep.include({ excused: {} });
      expect(judgeLife([classic], [headgate]).failure).to.equal(undefined);
    });
  }

  it('counts a deliberate refusal and a known gap', () => {
    const headgate = [
      { ...REFUSAL, excuses: ['refusedReplacement'] as const },
      finding('wrong', 5, { excuses: ['staleCopy'] }),
    ];
    expect(judgeLife([finding('wrong', 6)], headgate)).to.deep.equal({
      classic: 'right',
      headgate: 'wrong',
      excused: { refusedReplacement: 1, staleCopy: 1 },
    });
  });
});
