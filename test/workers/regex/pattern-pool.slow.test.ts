import { expect } from 'chai';
import {
  PATTERN_LENGTH_MAX,
  PATTERNS_MAX,
  PatternPool,
} from '../../../workers/regex/pattern-pool.ts';
import { matchWith } from '../../../workers/regex/pattern-thread.ts';
import { loadRe2 } from '../../../workers/regex/re2.ts';
import { fc } from '../../support/fast-check.ts';
import { rejectionOf } from '../../support/rejection-of.ts';

describe('PatternPool', () => {
  let pool: PatternPool;
  before(() => {
    pool = new PatternPool({ matchesMax: 3 });
  });
  after(() => pool?.close());

  const matchesOf = async (pattern: string, ...names: string[]) =>
    pool.match([pattern], names.join('\n'));

  const cases: readonly [pattern: string, matches: readonly string[]][] = [
    ['a', ['a']],
    ['a|ab', ['a', 'ab']],
    ['^a|b$', ['a', 'b']],
    ['(?i)A', ['a']],
    ['(?s:.)b', ['ab', 'bb']],
    ['(?m)^a$', ['a']],
    ['a*?', ['a', 'aa']],
    ['\\Qa', ['a']],
    ['\\Qa\\E', ['a']],
    ['(?:)', []],
    ['', []],
  ];
  for (const [pattern, matches] of cases) {
    it(`match() matches only entire names: ${JSON.stringify(pattern)} (R-2)`, async () => {
      const names = ['a', 'aa', 'ab', 'b', 'bb', 'cab'];
      expect(await matchesOf(pattern, ...names)).to.deep.equal({
        status: 'matched',
        matches: [matches],
      });
    });
  }

  it('match() returns the matches of each pattern in input order', async () => {
    expect(await pool.match(['a.*', 'z', '.*a'], 'a\nba\nab')).to.deep.equal({
      status: 'matched',
      matches: [['a', 'ab'], [], ['a', 'ba']],
    });
    expect(await pool.match(['.*'], '')).to.deep.equal({ status: 'matched', matches: [[]] });
  });

  it('matchWith() handles patterns separately when they are too large for one set', async () => {
    const patterns = Array.from({ length: PATTERNS_MAX }, (_, index) => `${index}(a{0,30}){0,30}`);
    const matches = patterns.map((): string[] => []);
    matches[3] = ['3aaa'];
    matches[42] = ['42'];
    // Without the native package, compiling these can exceed the pool's budget on a busy machine.
    const job = { patterns, names: '42\n3aaa\n3b', matchesMax: 3, budgetMs: 60_000 };
    expect(matchWith(await loadRe2(), job)).to.deep.equal({ status: 'matched', matches });
  });

  it('match() agrees with a reference matcher on random patterns (R-2)', async () => {
    const unlimited = new PatternPool({ matchesMax: WORDS.length });
    try {
      await fc.assert(
        fc.property(expressions, async (expression) => {
          const expected = WORDS.filter((word) => matchEnds(expression, word, 0).has(word.length));
          const pattern = formatPattern(expression);
          expect(await unlimited.match([pattern], WORDS.join('\n')), pattern).to.deep.equal({
            status: 'matched',
            matches: [expected],
          });
        }),
        { numRuns: 300 },
      );
    } finally {
      await unlimited.close();
    }
  });

  const invalid = ['(', 'a)|(b', '[a', 'a**', '(?=a)', '(a)\\1', 'a{1001}', 'ab\\', '(?z)a'];
  for (const pattern of invalid) {
    it(`match() rejects invalid RE2 syntax: ${pattern} (R-1)`, async () => {
      const outcome = await matchesOf(pattern, 'a');
      expect(outcome).to.include({ status: 'invalid', pattern });
    });
  }

  it('match() rejects overlong patterns and too many patterns', async () => {
    const long = 'a'.repeat(PATTERN_LENGTH_MAX + 1);
    expect(await matchesOf(long, 'a')).to.deep.equal({
      status: 'invalid',
      pattern: `${'a'.repeat(50)}…`,
      reason: 'it has 1001 characters, expected at most 1000',
    });
    expect(await pool.match(Array(PATTERNS_MAX + 1).fill('b'), 'a')).to.deep.equal({
      status: 'invalid',
      pattern: 'b',
      reason: 'there are 101 patterns, expected at most 100',
    });
  });

  it('match() reports the count when a pattern matches too many topics', async () => {
    expect(await matchesOf('a.*', 'a', 'ab', 'b', 'aa', 'ac')).to.deep.equal({
      status: 'tooMany',
      pattern: 'a.*',
      count: 4,
      max: 3,
    });
  });

  const hostile = [
    '(((a{100}){100}){100})',
    '(((a{0,10}){0,10}){0,10}|.*)*x',
    '(a*)*b',
    '(\\pL{0,100}){0,10}',
    '(.{0,31}){0,31}b',
  ];
  for (const pattern of hostile) {
    it(`match() finishes within its budget for ${pattern} (R-2)`, async () => {
      const names = Array.from({ length: 2_000 }, (_, index) => `${'a'.repeat(240)}${index}`);
      const outcome = await matchesOf(pattern, ...names);
      expect(outcome.status).to.be.oneOf(['invalid', 'matched', 'slow']);
    });
  }

  it('match() returns slow when its time budget is exhausted', async () => {
    const slow = new PatternPool({ matchesMax: 1, budgetMs: 0 });
    try {
      expect(await slow.match(['a'], 'a')).to.deep.equal({ status: 'slow' });
    } finally {
      await slow.close();
    }
  });

  it('match() rejects when the pool is closed during the call', async () => {
    const closed = new PatternPool({ matchesMax: 1 });
    const outcome = rejectionOf(closed.match(['a'], 'a'));
    await closed.close();
    expect(await outcome).to.be.an('error');
  });
});

/**
 * All strings of up to five characters over `a`, `b` and `.`. The dot is the only metacharacter
 * that can occur in a topic name.
 */
const WORDS = wordsOf(5);

function wordsOf(length: number): string[] {
  const shorter = length === 1 ? [''] : wordsOf(length - 1);
  const longer = shorter
    .filter((word) => word.length === length - 1)
    .flatMap((word) => ['a', 'b', '.'].map((letter) => word + letter));
  return [...shorter.filter((word) => word !== ''), ...longer];
}

/** The syntax tree of a pattern. */
type Expression =
  | { readonly kind: 'letter' | 'quoted' | 'anyCase'; readonly letter: string }
  | { readonly kind: 'any' | 'begin' | 'end' }
  | { readonly kind: 'both' | 'either'; readonly of: readonly [Expression, Expression] }
  | { readonly kind: 'many' | 'maybe'; readonly of: Expression };

const expressions: fc.Arbitrary<Expression> = fc.letrec<{ any: Expression }>((tie) => ({
  any: fc.oneof(
    { depthSize: 'small' },
    fc.record({
      kind: fc.constantFrom('letter', 'quoted', 'anyCase'),
      letter: fc.constantFrom('a', 'b', '.'),
    }),
    fc.record({ kind: fc.constantFrom('any', 'begin', 'end') }),
    fc.record({ kind: fc.constantFrom('both', 'either'), of: fc.tuple(tie('any'), tie('any')) }),
    fc.record({ kind: fc.constantFrom('many', 'maybe'), of: tie('any') }),
  ) as fc.Arbitrary<Expression>,
})).any;

/**
 * Formats an expression in RE2 syntax. The top level is not parenthesized, so that alternations and
 * flags expose any error in the anchoring.
 */
function formatPattern(expression: Expression, isInside = false): string {
  switch (expression.kind) {
    case 'letter':
      return expression.letter.replace('.', '\\.');
    case 'quoted':
      // At the top level, leave the quotation unterminated.
      return isInside ? `\\Q${expression.letter}\\E` : `\\Q${expression.letter}`;
    case 'anyCase': {
      const letter = expression.letter.toUpperCase().replace('.', '\\.');
      return isInside ? `(?i:${letter})` : `(?i)${letter}`;
    }
    case 'any':
      return '.';
    case 'begin':
      return '^';
    case 'end':
      return '$';
    case 'both':
      return expression.of.map((child) => `(?:${formatPattern(child, true)})`).join('');
    case 'either':
      return isInside
        ? `(?:${expression.of.map((child) => formatPattern(child, true)).join('|')})`
        : expression.of.map((child) => formatPattern(child, true)).join('|');
    case 'many':
      return `(?:${formatPattern(expression.of, true)})*`;
    case 'maybe':
      return `(?:${formatPattern(expression.of, true)})?`;
  }
}

/** Finds, by brute force, every position at which a match that starts at `from` can end. */
function matchEnds(expression: Expression, word: string, from: number): ReadonlySet<number> {
  switch (expression.kind) {
    case 'letter':
    case 'quoted':
    case 'anyCase':
      return new Set(word[from] === expression.letter ? [from + 1] : []);
    case 'any':
      return new Set(from < word.length ? [from + 1] : []);
    case 'begin':
      return new Set(from === 0 ? [from] : []);
    case 'end':
      return new Set(from === word.length ? [from] : []);
    case 'both': {
      const [first, second] = expression.of;
      return new Set(
        [...matchEnds(first, word, from)].flatMap((index) => [...matchEnds(second, word, index)]),
      );
    }
    case 'either':
      return new Set(expression.of.flatMap((child) => [...matchEnds(child, word, from)]));
    case 'maybe':
      return new Set([from, ...matchEnds(expression.of, word, from)]);
    case 'many': {
      const reached = new Set([from]);
      for (const index of reached)
        for (const next of matchEnds(expression.of, word, index)) reached.add(next);
      return reached;
    }
  }
}
