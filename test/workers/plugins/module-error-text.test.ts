import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { moduleErrorText } from '../../../workers/plugins/module-error-text.ts';

const HREF = 'file:///own.mjs';

/** Clears the stack trace, so that the text is predictable. */
function withoutStack<E extends Error>(error: E): E {
  error.stack = '';
  return error;
}

describe('moduleErrorText()', () => {
  const circular = new Error('round and round');
  circular.cause = circular;
  const cases: readonly [what: string, thrown: unknown, text: string][] = [
    ['an error', new Error('no room'), 'no room'],
    ['an error with a name', new RangeError('no room'), 'RangeError: no room'],
    ['an error without a message', new TypeError(), 'TypeError'],
    ['an error of another realm', runInNewContext("new TypeError('far')"), 'TypeError: far'],
    [
      'an error with causes',
      new Error('no room', { cause: new TypeError('no disk', { cause: 'rust' }) }),
      "no room; cause: TypeError: no disk; cause: 'rust'",
    ],
    [
      'an error that is its own cause',
      circular,
      `round and round${'; cause: round and round'.repeat(3)}`,
    ],
    ['an object', { code: 5 }, 'The module threw { code: 5 }, which is not an Error'],
    ['a string', 'no room', "The module threw 'no room', which is not an Error"],
    ['nothing', undefined, 'The module threw undefined, which is not an Error'],
    [
      'an object with a custom inspect function',
      { [Symbol.for('nodejs.util.inspect.custom')]: () => 'forged', toString: 1 },
      'The module threw { toString: 1, Symbol(nodejs.util.inspect.custom): [Function: [nodejs.util.inspect.custom]] }, which is not an Error',
    ],
    [
      'a large object',
      Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`k${i}`, i])),
      `The module threw { ${Array.from({ length: 1_000 }, (_, i) => `k${i}: ${i}`)
        .join(', ')
        .slice(0, 298)}…, which is not an Error`,
    ],
    [
      'an error that cannot be read',
      Object.defineProperty(new Error(), 'message', {
        get() {
          throw new Error('no');
        },
      }),
      'The module threw a value that cannot be inspected',
    ],
  ];
  for (const [title, thrown, text] of cases) {
    it(`describes ${title}`, () => {
      const error = thrown instanceof Error ? withoutStack(thrown) : thrown;
      expect(moduleErrorText(error, HREF)).to.equal(text);
    });
  }

  it('reports the first stack frame in the module, followed by the causes', () => {
    const error = new Error('no room', { cause: new Error('no disk') });
    error.stack = `Error: no room\n    at node:fs:1:1\n    at own (${HREF}:3:9)\n    at ${HREF}:1:1`;
    expect(moduleErrorText(error, HREF)).to.equal(`no room (at own (${HREF}:3:9)); cause: no disk`);
  });
});
