import { expect } from 'chai';
import { PropertyError } from '../../../src/security/client/errors.ts';
import { parseJaas } from '../../../src/security/client/jaas.ts';
import { fc } from '../../support/fast-check.ts';

describe('parseJaas()', () => {
  it('reads quotes, bare words, escapes and comments', () => {
    const text = String.raw`a.B REQUIRED /* x=y */ a = 'it"s' b=x-1_y c="\101\t\\\";//"d=""; // end`;
    expect(Object.fromEntries(parseJaas(text))).to.deep.equal({
      a: 'it"s',
      b: 'x-1_y',
      c: 'A\t\\";//',
      d: '',
    });
  });

  it('rejects malformed text without quoting it', () => {
    const options = [
      'p="hunter2"',
      'p="hunter2;',
      'p=“hunter2”;',
      'hunter2;',
      'p=a hunter2;',
      '; N required p=hunter2;',
    ];
    for (const text of ['M p=hunter2;', ...options.map((rest) => `M required ${rest}`)]) {
      expect(() => parseJaas(text), text).to.throw(PropertyError, /^(?!.*hunter2)/);
    }
  });

  it('returns any quoted password unchanged', async () => {
    const roundTrip = (password: string) =>
      parseJaas(`M required p=${JSON.stringify(password)};`).get('p') === password;
    await fc.assert(fc.property(fc.oneof(fc.string(), fc.string({ unit: 'grapheme' })), roundTrip));
  });

  it('throws only its own error for arbitrary options', async () => {
    const texts = fc.string({ unit: fc.constantFrom(...'a="\'\\/*; \n') });
    const parse = (text: string) => {
      try {
        parseJaas(`M required ${text};`);
      } catch (error) {
        expect(error).to.be.instanceOf(PropertyError);
      }
    };
    await fc.assert(fc.property(texts, parse), { numRuns: 500 });
  });
});
