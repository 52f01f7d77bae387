import { constants } from 'node:buffer';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { CommandError } from '../../../src/cli/command-io.ts';
import {
  OFFSETS_FILE_BYTES_MAX,
  parseOffsets,
  readOffsetsFile,
} from '../../../src/cli/groups/offsets-file.ts';
import { fc } from '../../support/fast-check.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const OFFSETS = [
  { topic: 'in', partition: 0, offset: 9007199254740993n },
  { topic: 'a.b', partition: 1, offset: 20n },
];

describe('an offsets file', () => {
  for (const [form, text] of Object.entries({
    'quotes and spaces': ' "in" , "0","9007199254740993"\r"a.b",1, " 20 "',
    'semicolons and empty cells': 'sep=;\r\nin;0;9007199254740993;;\r\n;;;;\r\na.b;1;20,00;;\r\n',
    'other columns': ',topic,partition,offset,note\n,in,0,9007199254740993,"a, b"\n,a.b,1,20,',
    comments: '# Saved 1,2,3\nin,0,9007199254740993\n#in,1,5\n"# a, b",,\n  # "c\na.b,1,20',
    'a title':
      'Offsets, before the "reset"\nDate;2026-01-31\n\ntopic,partition,offset\nin,0,9007199254740993\na.b,1,20',
    'a header in a comment':
      '# topic, offset, partition\n# topic,partition,offset\nin,9007199254740993,0\na.b,20,1',
    'notes that start with #': '#,topic,partition,offset\n#7,in,0,9007199254740993\n# a\n,a.b,1,20',
    'a header in another order': 'Topic,New offset,Partition\nin,9007199254740993,0\na.b,20.0,1',
  })) {
    it(`may have ${form}`, () => expect(parseOffsets(text, 'f')).to.deep.equal(OFFSETS));
  }

  it('may say that a partition has no commit, but not by an empty cell', () => {
    expect(parseOffsets('in;0; None ', 'f')).to.deep.equal([
      { topic: 'in', partition: 0, offset: null },
    ]);
    expect(() => parseOffsets('topic,partition,offset\nin,0,', 'f')).to.throw('is not an integer');
  });

  it('may be tab-separated UTF-16 or UTF-8 with a byte order mark', () =>
    inTemporaryFolder(async (folder) => {
      const text = '\ufeffTOPIC\tPARTITION\tOFFSET\r\nin\t0\t9007199254740993\r\na.b\t1\t20\t\r\n';
      for (const encoding of ['utf16le', 'utf8'] as const) {
        writeFileSync(join(folder, 'f'), text, encoding);
        expect(readOffsetsFile(join(folder, 'f'))).to.deep.equal(OFFSETS);
      }
    }));

  for (const [line, message] of [
    ['in,1,1.23E+15', 'was rounded by a spreadsheet'],
    ['in;1;1,23E+15', 'was rounded by a spreadsheet'],
    ['in;1;1.000', 'thousands separator'],
    ['in,1,"1,234"', 'thousands separator'],
    ['in,1,1,234', 'expected TOPIC,PARTITION,OFFSET'],
    ['in,,5', 'the partition "" is not an integer'],
    ['#REF!,1,5', 'is not a topic name'],
    ['#N/A,1,5', 'is not a topic name'],
    ['Total', 'A title or comment must start with #'],
    ['in,1,"5', 'is not an integer'],
    ['topic,partition,offset', 'is not an integer'],
  ] as const) {
    it(`is rejected for the line ${line}`, () => {
      expect(() => parseOffsets(`in,0,1\n${line}`, 'f')).to.throw(
        new RegExp(`^f, line 2: .*${message}`),
      );
    });
  }

  it('takes no damaged row for a title', () => {
    for (const text of ['in 0 5\nin,1,7', 'in,0,1.2E+15\ntopic,partition,offset\nin,1,7'])
      expect(() => parseOffsets(text, 'f'), text).to.throw(/^f, line 1: /);
  });

  it('names a skipped title that starts with a topic and a partition', () => {
    const warnings: string[] = [];
    const text = 'Offsets\norders,0,\ntopic,partition,offset\nin,1,7';
    expect(parseOffsets(text, 'f', (warning) => warnings.push(warning))).to.have.length(1);
    expect(warnings).to.deep.equal([
      'f, line 2: skipped "orders,0," as a title, because it has no offset',
    ]);
  });

  it('is rejected if a cell continues on a line that could pass for a row', () => {
    const text = 'topic,partition,offset,note\nin,0,5,"before:\nin,1,7,rejected"';
    expect(() => parseOffsets(text, 'f')).to.throw(/^f, line 2: a quote is not closed/);
  });

  it('may be as long as any string, and so as any undo file', () =>
    inTemporaryFolder(async (folder) => {
      expect(OFFSETS_FILE_BYTES_MAX).to.be.above(constants.MAX_STRING_LENGTH);
      const file = join(folder, 'f');
      const rows = Array.from({ length: 70_000 }, (_, index) => `${'t'.repeat(249)},${index},1\n`);
      writeFileSync(file, rows.join(''));
      expect(readOffsetsFile(file)).to.have.length(rows.length);
      truncateSync(file, OFFSETS_FILE_BYTES_MAX + 1);
      expect(() => readOffsetsFile(file)).to.throw(`${file}: it exceeds the limit of 512 MiB`);
    }));

  it('is rejected at its first line if it is a log, without a look at its end', () => {
    const log = `${'12:00:00 INFO Started\n'.repeat(2_000)}${'x'.repeat(100_000)}`;
    expect(() => parseOffsets(log, 'f')).to.throw(/^f, line 1: expected TOPIC,PARTITION,OFFSET/);
    expect(() => parseOffsets('{}'.repeat(50_000), 'f')).to.throw(
      'f, line 1: it exceeds the limit of 65536 characters',
    );
  });

  it('may have a title of 1,000 lines, and any number of comments', () => {
    const rows = 'topic,partition,offset\nin,0,1';
    for (const top of ['Title\n'.repeat(1_000), '# Comment\n'.repeat(2_000)])
      expect(parseOffsets(top + rows, 'f')).to.have.length(1);
  });

  it('gives a usage error or an offset that is written in it', async () => {
    const unit = fc.constantFrom('in,0,', 'in;1;', '12', '0', ...',;\t". E\r\n');
    const property = fc.property(fc.string({ unit, maxLength: 8 }), (text) => {
      try {
        return parseOffsets(text, 'f').every(({ offset }) => text.includes(String(offset)));
      } catch (error) {
        return error instanceof CommandError;
      }
    });
    await fc.assert(property, { numRuns: 500 });
  });
});
