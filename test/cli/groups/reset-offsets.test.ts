import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { CommandError } from '../../../src/cli/command-io.ts';
import { parseResetRequest, type ResetFlags } from '../../../src/cli/groups/reset-request.ts';
import { AdminClient } from '../../../src/client/admin.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import { listOffsets } from '../../../src/client/offsets.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { fc } from '../../support/fast-check.ts';
import { type OpenCoordinator, openCoordinator } from '../../support/server/open-coordinator.ts';

describe('groups reset-offsets', () => {
  const io = new FakeIo();
  let folder: string;
  let server: OpenCoordinator;
  let admin: AdminClient;
  let member: ScriptedMember;

  const reset = (args: string) =>
    io.run(
      'groups',
      'reset-offsets',
      'g',
      `--bootstrap=${formatHostPort(server.running.address)}`,
      ...args.split(' '),
    );
  const offsets = async () => (await listOffsets(admin, 'g')).map(({ offset }) => offset);

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-reset-'));
    server = await openCoordinator(folder, { store: 'memory' });
    admin = await AdminClient.connect([server.running.address], { clientId: 'test' });
    await admin.createTopic('in', 2);
    await admin.createTopic('other', 1);
    member = new ScriptedMember(server.connection, { groupId: 'g', topics: ['in'] });
    await member.join();
    await member.leave();
  });

  beforeEach(() =>
    admin.commitOffsets(
      'g',
      [10n, 20n].map((offset, partition) => ({ topic: 'in', partition, offset })),
    ),
  );

  after(async () => {
    admin.close();
    await server.close();
    rmSync(folder, { recursive: true });
  });

  it('only prints the plan without --execute', async () => {
    expect(await reset('--topic in:1 --topic other --to-offset 5')).to.equal(0);
    expect(io.output.split('\n')).to.deep.equal([
      'TOPIC  PARTITION  OLD-OFFSET  NEW-OFFSET',
      'in     1          20          5',
      'other  0          -           5',
      '',
    ]);
    expect(await offsets()).to.deep.equal([10n, 20n]);
  });

  for (const [args, expected] of [
    ['--all-input-topics --to-earliest', [0n, 0n]],
    ['--all-topics --shift-by -15', [0n, 5n]],
    ['--input-topic in:1 --to-offset 9007199254740993', [10n, 9007199254740993n]],
  ] as const) {
    it(`executes ${args}`, async () => {
      expect(await reset(`${args} --execute`), io.errors).to.equal(0);
      expect(await offsets()).to.deep.equal(expected);
    });
  }

  it('restores exported offsets from a file', async () => {
    const file = join(folder, 'offsets.csv');
    await reset('--all-topics --to-current --export');
    writeFileSync(file, io.output);
    expect(await reset('--all-topics --to-earliest --execute')).to.equal(0);
    await reset(`--from-file ${file} --execute`);
    expect(await offsets()).to.deep.equal([10n, 20n]);
  });

  it('undoes the first commit of a partition, which a plain export cannot record', async () => {
    const file = join(folder, 'undo.csv');
    await admin.deleteOffsets('g', [{ topic: 'in', partition: 1 }]);
    await reset('--all-input-topics --to-current --export');
    expect(io.output).to.equal('in,0,10\nin,1,0\n');
    expect(io.errors).to.match(/No offset was committed for in:1\..*--export-undo/);

    const args = `--all-input-topics --to-offset 50 --export-undo ${file}`;
    expect(await reset(args), io.errors).to.equal(0);
    expect(readFileSync(file, 'utf8')).to.equal('in,0,10\nin,1,none\n');
    expect(await offsets()).to.deep.equal([10n]);
    expect(await reset(`${args} --execute`), io.errors).to.equal(0);

    expect(await reset(`--from-file ${file} --json`)).to.equal(0);
    expect(JSON.parse(io.output)[1]).to.include({ partition: 1, newOffset: null });
    expect(await offsets()).to.deep.equal([50n, 50n]);
    for (const attempt of ['first', 'repeated']) {
      expect(await reset(`--from-file ${file} --execute`), io.errors).to.equal(0);
      expect(await offsets(), attempt).to.deep.equal([10n]);
    }
  });

  it('changes nothing if the undo file cannot be written, or has other offsets', async () => {
    const earlier = join(folder, 'earlier.csv');
    writeFileSync(earlier, 'in,0,3\n');
    for (const [file, cause] of [
      [earlier, 'it has other contents'],
      [join(folder, 'missing/undo.csv'), 'no such file or directory'],
      [folder, 'illegal operation on a directory'],
    ]) {
      expect(await reset(`--all-topics --to-earliest --export-undo ${file} --execute`)).to.equal(1);
      expect(io.errors).to.contain(cause);
    }
    expect(readFileSync(earlier, 'utf8')).to.equal('in,0,3\n');
    expect(await offsets()).to.deep.equal([10n, 20n]);
  });

  it('names the invalid line of a file and changes nothing', async () => {
    const file = join(folder, 'invalid.csv');
    for (const line of ['in,1', 'in,0,2', 'in,1,-1', 'in,1,9223372036854775808']) {
      writeFileSync(file, `"in",0,1\r\n${line}\n`);
      expect(await reset(`--from-file ${file} --execute`)).to.equal(2);
      expect(io.errors).to.contain('line 2');
    }
    expect(await offsets()).to.deep.equal([10n, 20n]);
  });

  for (const [args, code, message] of [
    ['--to-earliest', 2, 'exactly one of --all-input-topics'],
    ['--topic in --to-earliest --to-latest', 2, 'exactly one of --to-earliest'],
    ['--topic in --to-earliest --dry-run', 2, 'cannot be used with'],
    ['--topic in: --to-earliest', 2, 'Invalid --topic'],
    ['--topic in --to-datetime 2026-02-30T00:00:00', 2, 'Invalid --to-datetime'],
    ['--topic in --by-duration P1M', 2, 'Invalid --by-duration'],
    ['--topic in --by-duration 60', 2, 'expected a duration such as 90s'],
    ['--topic in --by-duration 2h', 1, 'stores no records'],
    ['--topic in --by-duration PT1M', 1, 'stores no records'],
    ['--topic in --to-datetime 2999-01-01T00:00:00', 1, 'stores no records'],
    ['--topic in:0,2 --to-earliest', 1, 'has no partition 2'],
    ['--topic in --topic missing --to-earliest', 1, '"missing" does not exist'],
    ['--topic in --topic other --shift-by 1', 1, 'Cannot shift other:0'],
  ] as const) {
    it(`rejects ${args} and changes nothing`, async () => {
      expect(await reset(`${args} --execute`)).to.equal(code);
      expect(io.errors).to.contain(message);
      expect(await offsets()).to.deep.equal([10n, 20n]);
    });
  }

  it('rejects a group that has members, even in a dry run', async () => {
    await member.join();
    const code = await reset('--all-topics --to-earliest');
    await member.leave();
    expect(code).to.equal(1);
    expect(io.errors).to.contain('it still has members');
  });
});

describe('parseResetRequest', () => {
  const NOW_MS = Date.UTC(2026, 0, 31);
  const targetOf = (flags: ResetFlags) =>
    parseResetRequest({ allTopics: true, ...flags }, NOW_MS).target;

  it('parses times and durations', () => {
    for (const [flags, timeMs] of [
      [{ toDatetime: '2026-01-31T00:00:00.250' }, NOW_MS + 250],
      [{ toDatetime: '2026-01-31T05:30:00+0530' }, NOW_MS],
      [{ toDatetime: '2026-01-30T16:00:00.000-08' }, NOW_MS],
      [{ toDatetime: '1969-12-31T23:59:59.999Z' }, 0],
      [{ byDuration: 'P1DT1H1M1.5S' }, NOW_MS - 90_061_500],
      [{ byDuration: 'P99999D' }, 0],
    ] as const) {
      expect(targetOf(flags)).to.deep.equal({ kind: 'time', timeMs });
    }
  });

  it('returns a valid target or a usage error for any mutation of a valid value', async () => {
    const samples = Object.entries({
      toDatetime: '2026-01-31T08:00:00.000+01:00',
      byDuration: 'P1DT2H3M4.5S',
      shiftBy: '-9223372036854775807',
    });
    const insertion = fc.string({ unit: fc.constantFrom(...'0239+-.:TZe \n'), maxLength: 2 });
    const property = fc.property(
      fc.constantFrom(...samples),
      fc.nat(28),
      insertion,
      ([flag, text], index, inserted) => {
        try {
          const target = targetOf({
            [flag]: text.slice(0, index) + inserted + text.slice(index + 1),
          });
          if (target.kind === 'time')
            return Number.isSafeInteger(target.timeMs) && target.timeMs >= 0;
          return target.kind === 'shift' && BigInt.asIntN(64, target.value) === target.value;
        } catch (error) {
          return error instanceof CommandError;
        }
      },
    );
    await fc.assert(property, { numRuns: 1_000 });
  });
});
