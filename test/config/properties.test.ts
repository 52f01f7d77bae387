import { expect } from 'chai';
import { PropertiesError, parseProperties } from '../../src/config/properties.ts';
import { fc } from '../support/fast-check.ts';

const entriesOf = (text: string) =>
  [...parseProperties(text)].map(([key, { value }]) => [key, value]);
const read = (text: string) => Object.fromEntries(entriesOf(text));

/** Formats an entry with every character as a Unicode escape. */
function formatEntry(key: string, value: string): string {
  const escaped = (text: string) =>
    [...Array(text.length).keys()]
      .map((index) => `\\u${text.charCodeAt(index).toString(16).padStart(4, '0')}`)
      .join('');
  return `${escaped(key)}=${escaped(value)}`;
}

describe('parseProperties()', () => {
  it('accepts "=", ":" and whitespace as separators', () => {
    expect(read('a=1\nb : 2\nc 3\nd\n  e\t=  4')).to.deep.equal({
      a: '1',
      b: '2',
      c: '3',
      d: '',
      e: '4',
    });
  });

  it('skips comments and blank lines', () => {
    expect(read('# a=1\n  ! b=2\n\n   \nc=#3')).to.deep.equal({ c: '#3' });
  });

  it('continues a line only after an odd number of backslashes', () => {
    expect(read('a=1,\\\n    2,\\\r\n\t3\nb=c:\\\\\nd=4')).to.deep.equal({
      a: '1,2,3',
      b: 'c:\\',
      d: '4',
    });
  });

  it('does not continue a comment or start one on a continuation line', () => {
    expect(read('# comment \\\na=1\\\n#2')).to.deep.equal({ a: '1#2' });
  });

  it('reads escapes in keys and values', () => {
    expect(read('a\\ b\\=c=\\t\\u0041\\q\\\\')).to.deep.equal({ 'a b=c': '\tAq\\' });
  });

  it('keeps the last duplicate key and trailing whitespace', () => {
    expect(read('a=1\na=2 ')).to.deep.equal({ a: '2 ' });
  });

  it('ignores a backslash at the end of the file', () => {
    expect(read('a=1\\')).to.deep.equal({ a: '1' });
  });

  it('reports the line of an invalid escape', () => {
    expect(() => parseProperties('a=1\nb=\\u00g1'))
      .to.throw(PropertiesError, 'Escape "\\u" must be followed by four hexadecimal digits')
      .with.property('line', 2);
  });

  it('quotes nothing around an invalid escape, and allows one in a comment', () => {
    expect(() => parseProperties('# C:\\users\na=\\u00\\\n e4\nb=\\uhunter2'))
      .to.throw(PropertiesError, /^Escape "\\u" must be followed by four hexadecimal digits$/)
      .with.property('line', 4);
  });

  it('ignores no-break spaces and byte order marks at the start of a line', () => {
    expect(read('\u00a0a=1\n\ufeff# b\n\ufeffc=\u00a02')).to.deep.equal({ a: '1', c: '\u00a02' });
  });

  it('counts a line of only whitespace between different line breaks', () => {
    expect(parseProperties('\r \na=1').get('a')).to.include({ line: 3 });
  });

  it('round-trips arbitrary escaped keys and values', async () => {
    const text = fc.string({ unit: 'binary', maxLength: 8 });
    await fc.assert(
      fc.property(fc.dictionary(text, text, { maxKeys: 6, noNullPrototype: true }), (entries) => {
        const file = Object.entries(entries).map(([key, value]) => formatEntry(key, value));
        expect(entriesOf(file.join('\n')).sort()).to.deep.equal(Object.entries(entries).sort());
      }),
    );
  });

  it('reads the same value and counts lines wherever an entry is continued', async () => {
    const part = fc.string({ unit: fc.constantFrom('a', '#', '!', '=', ':', '\\', 'u', 'é') });
    const newline = fc.constantFrom('\n', '\r', '\r\n');
    await fc.assert(
      fc.property(fc.array(part, { minLength: 1 }), newline, (parts, end) => {
        const value = parts.map((text) => text.replaceAll('\\', '\\\\')).join(`\\${end} \t`);
        const entries = parseProperties(`a=${value}${end}b=1`);
        expect(entries.get('a')).to.include({
          value: parts.join(''),
          isContinued: parts.length > 1,
        });
        expect(entries.get('b')).to.include({ value: '1', line: parts.length + 1 });
      }),
    );
  });

  it('throws only PropertiesError for arbitrary input', async () => {
    const piece = fc.constantFrom('\\', 'u', '0', ' ', '=', ':', '\n', '\r', '#', 'a', '\t');
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 20 }), (pieces) => {
        try {
          parseProperties(pieces.join(''));
        } catch (error) {
          expect(error).to.be.instanceOf(PropertiesError);
        }
      }),
    );
  });
});
