import { expect } from 'chai';
import { matchWith } from '../../../workers/regex/pattern-thread.ts';
import { PortableRe2 } from '../../../workers/regex/portable-re2.ts';
import { loadNativeRe2, type Re2 } from '../../../workers/regex/re2.ts';
import { fc } from '../../support/fast-check.ts';
import { times } from '../../support/times.ts';

const NAMES = ['a', 'A', 'aa', 'ab', 'b', 'a.b', 'a-1', 'b_12', 'cab'];
const TOKENS =
  String.raw`a b A . \. - \d \w [ab] [^a] \pL [[:alpha:]] ^ $ \b | * + ? *? {2} {1,3} ( ) (?: (?i) \Q \E (?= \1 [`.split(
    ' ',
  );

const match = (re2: Re2, ...patterns: string[]) =>
  matchWith(re2, { patterns, names: NAMES.join('\n'), matchesMax: NAMES.length, budgetMs: 60_000 });

describe('PortableRe2', () => {
  it('matches whole names for source topics, and any part of a text for the admin API', () => {
    expect(match(PortableRe2, 'a|ab', '(?i)a', '\\Qa.b', '.*\\d+')).to.deep.equal({
      status: 'matched',
      matches: [['a', 'ab'], ['a', 'A'], ['a.b'], ['a-1', 'b_12']],
    });
    const pattern = new PortableRe2('ab$', 'u');
    expect(NAMES.filter((name) => pattern.test(name))).to.deep.equal(['ab', 'cab']);
  });

  it('accepts and matches the same random patterns as the native package', async function () {
    const native = (await loadNativeRe2()) ?? this.skip();
    const patterns = fc.array(fc.constantFrom(...TOKENS), { maxLength: 6 });
    const property = fc.property(patterns, (tokens) => {
      const [expected, actual] = [native, PortableRe2].map((re2) => ({
        ...match(re2, tokens.join('')),
        reason: undefined,
      }));
      expect(actual).to.deep.equal(expected);
    });
    await fc.assert(property, { numRuns: times(200) });
  });

  it('rejects a pattern that expands too far, but not patterns that do so only together', () => {
    for (const pattern of [`(${'a'.repeat(990)}){1000}`, '.{0,1000}'.repeat(100)]) {
      expect(match(PortableRe2, pattern)).to.deep.equal({
        status: 'invalid',
        pattern,
        reason: 'pattern too large',
      });
    }
    expect(match(PortableRe2, ...Array(4).fill('a{2,1000}'))).to.deep.equal({
      status: 'matched',
      matches: Array(4).fill(['aa']),
    });
  });
});
