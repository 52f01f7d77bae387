import { isUtf8 } from 'node:buffer';
import { expect } from 'chai';
import { decodeText, decodeWholeText, hasInvalidBytes } from '../../src/lib/decode-text.ts';
import { fc } from '../support/fast-check.ts';

describe('decodeText()', () => {
  it('reads any text in UTF-8, and in UTF-16 with a byte order mark', async () => {
    const texts = fc.string({ unit: 'binary' }).filter((text) => !/[\0\ufeff\ufffd]/.test(text));
    await fc.assert(
      fc.property(texts, (text) => {
        const marked = `\ufeff${text}`;
        for (const bytes of [
          Buffer.from(text),
          Buffer.from(marked),
          Buffer.from(marked, 'utf16le'),
          Buffer.from(marked, 'utf16le').swap16(),
        ])
          expect(decodeWholeText(bytes)).to.equal(text);
      }),
    );
  });

  it('marks exactly the lines that are not UTF-8', async () => {
    const byte = fc.constantFrom(0x23, 0x61, 0xa0, 0xa4, 0xc3, 0xe4, 0xed, 0xf0);
    await fc.assert(
      fc.property(fc.array(fc.array(byte, { maxLength: 5 }), { minLength: 1 }), (lines) => {
        const text = decodeText(Buffer.from(lines.flatMap((line) => [...line, 0x0a])));
        expect(text.split('\n').slice(0, -1).map(hasInvalidBytes)).to.deep.equal(
          lines.map((line) => !isUtf8(Buffer.from(line))),
        );
      }),
    );
  });

  it('accepts U+FFFD in a valid file', () => {
    expect(decodeWholeText(Buffer.from('j\ufffdger'))).to.equal('j\ufffdger');
  });

  it('names the line at which UTF-16 is cut off', () => {
    const bytes = Buffer.from('\ufeffa\r\nbc', 'utf16le').subarray(0, -1);
    expect(() => decodeWholeText(bytes)).to.throw(/^line 2: .* Save the file as UTF-8$/);
  });
});
