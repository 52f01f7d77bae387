import { expect } from 'chai';
import { formatJournal } from '../../src/cli/output/journal.ts';
import { formatTable } from '../../src/cli/output/table.ts';
import { escapeText } from '../../src/lib/escape.ts';
import { fc } from '../support/fast-check.ts';

describe('terminal escaping', () => {
  it('escapes control and bidirectional characters in tables, and keeps other text', () => {
    expect(formatTable(['ID'], [['é😀\u202e\n\u009b']])).to.equal('ID\né😀\\u202e\\u000a\\u009b\n');
  });

  it('keeps an id on one line of the journal', () => {
    const entry = {
      atMs: 0,
      cause: 'join',
      memberId: 'a\nb',
      state: 'Stable',
      groupEpoch: 1,
      assignmentEpoch: 1,
      because: ['a\nb joined'],
    };
    const text = formatJournal([entry as unknown as Parameters<typeof formatJournal>[0][number]]);
    expect(text).to.match(/^.* a\\u000ab: .*\n {4}a\\u000ab joined\n$/);
  });

  it('preserves the value of JSON', async () => {
    const unit = fc.constantFrom('\\', '"', '\n', '\u007f', '\u202e', '\ud800', '😀', 'u');
    await fc.assert(
      fc.property(fc.string({ unit }), (id) => {
        expect(JSON.parse(escapeText(JSON.stringify(id)))).to.equal(id);
      }),
    );
  });
});
