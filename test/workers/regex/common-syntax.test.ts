import { expect } from 'chai';
import { compile } from '../../../workers/regex/pattern-thread.ts';
import { PortableRe2 } from '../../../workers/regex/portable-re2.ts';
import { combineEngines, loadNativeRe2, loadRe2, type Re2 } from '../../../workers/regex/re2.ts';
import { fc } from '../../support/fast-check.ts';
import { times } from '../../support/times.ts';

const NAMES = ['a', 'A', 'Aa', 'A1', '1', '-', 'u', 'C'];
/** The native package alone misreads some patterns for these, as when `[(?<]` matches P. */
const TEXTS = [
  ...NAMES,
  'P',
  '/',
  '\\/',
  '\\',
  '(',
  '[',
  ':',
  '\x01',
  'α',
  '\\u41',
  'a{1000000000}',
];
const TOKENS =
  String.raw`a A 1 - : / . * ? | ^ { } {2} {1000000000} ( ) (?i) (?<n> (?P<é> (?< [ [^ ]
  [:alpha:] [:] \ \\ \Q \E \C \d \x41 \u \u41 \u0041 \u{41} \c \cA \pL \p{L} \p{Letter} \P{Uppercase_Letter}
  \p{sc=Greek} \p{Script=Latin} \p{^Lu} \p{Cased_Letter} \p{Hex_Digit} \p{Ascii}`.split(/\s+/);

const withoutNative = combineEngines(PortableRe2);

/** Returns the texts that match as a whole and those that contain a match, unless it is invalid. */
function matches(re2: Re2, pattern: string, texts: readonly string[]) {
  try {
    const compiled = [compile(re2, [pattern]), new re2(pattern, 'u')];
    return compiled.map((each) => texts.filter((text) => each.test(text)));
  } catch {
    return undefined;
  }
}

describe('the syntax of patterns', () => {
  for (const [pattern, expected] of [
    [String.raw`\u0041\u{61}|\u31`, ['Aa', '1']],
    [String.raw`[\cA-\cB]`, ['\x01']],
    [String.raw`\p{Lowercase_Letter}`, ['a', 'u', 'α']],
    [String.raw`[\p{Script=Greek}\p{Decimal_Number}]`, ['1', 'α']],
    [String.raw`A\C`, ['Aa', 'A1']],
    [String.raw`[\C]`, undefined],
    [String.raw`\\u41`, ['\\u41']],
    [String.raw`\Q\u41\E|\Q/`, ['/', '\\u41']],
    [String.raw`\p{Hex_Digit}{2}`, ['Aa', 'A1']],
    ['[(?<]', ['(']],
    ['[[:]', ['[', ':']],
    ['(?<é>a)', ['a']],
    ['a{1000000000}', ['a{1000000000}']],
  ] as const) {
    it(`gives ${pattern} one meaning with and without the native package`, async () => {
      for (const re2 of [await loadRe2(), withoutNative]) {
        expect(matches(re2, pattern, TEXTS)?.[0]).to.deep.equal(expected);
      }
    });
  }

  it('reads random patterns alike, and accepts all that either engine accepts', async function () {
    const native = (await loadNativeRe2()) ?? this.skip();
    const withNative = combineEngines(PortableRe2, native);
    const patterns = fc.array(fc.constantFrom(...TOKENS), { maxLength: 6 });
    const property = fc.property(patterns, (tokens) => {
      const pattern = tokens.join('');
      expect(matches(withNative, pattern, TEXTS), pattern).to.deep.equal(
        matches(withoutNative, pattern, TEXTS),
      );
      // Where both engines accept a pattern, the port has the meaning that RE2 documents.
      const plain = matches(PortableRe2, pattern, NAMES) ?? matches(native, pattern, NAMES);
      if (plain) expect(matches(withNative, pattern, NAMES), pattern).to.deep.equal(plain);
    });
    await fc.assert(property, { numRuns: times(300) });
  });
});
