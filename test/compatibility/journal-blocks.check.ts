import { readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import type { UnwordedEntry } from '../../actors/ports.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { readAfterCursor } from '../../src/history/journal-cursor.ts';
import type { Timeline } from '../../src/history/timeline/types.ts';
import type { SequencedEntry } from '../../src/store/journal/journal-reader.ts';
import { wordEntry } from '../../src/store/journal/packed-entries.ts';
import type { LevelJournal } from '../../src/store/level/level-journal.ts';
import { RecordedGroup, twoMembers } from '../history/recorded-group.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import {
  DIRECT_RELEASE,
  OPTIONAL_STANDBY_RELEASE,
  releasedBuild,
  skipWithoutRelease,
  TIMELINE_RELEASE,
  UPDATES_RELEASE,
} from '../support/released-build.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { readReports } from '../support/warmup/refiner.ts';

const CURRENT = fileURLToPath(new URL('../..', import.meta.url));

type Options = { bytesMax?: number; retentionMs?: number; nowMs?: number; backup?: string };

/** Opens the store with the code of one build. */
async function withJournal<T>(
  build: string,
  folder: string,
  work: (journal: LevelJournal) => Promise<T>,
  { bytesMax = 1e9, retentionMs = 1e9, nowMs = 0, backup }: Options = {},
): Promise<T> {
  const load = (path: string) => import(join(build, 'src/store', path));
  const { LevelKeyValues } = await load('level/level-key-values.js');
  const keyValues = await LevelKeyValues.open({ folder, shardCount: 1 });
  const log = new RecordingLogger();
  const options = {
    keyValues,
    clock: new ManualClock(nowMs),
    log,
    bounds: { bytesMax, retentionMs },
  };
  const journal = await (await load('level/level-journal.js')).LevelJournal.open(options);
  try {
    const result = await work(journal);
    await journal.flush();
    expect(log.lines).to.deep.equal([]);
    const { saveBackup, streamBackup } = await load('recovery/backup.js');
    if (backup !== undefined) await saveBackup(backup, streamBackup(keyValues, folder));
    return result;
  } finally {
    await journal.close();
    await keyValues.close();
  }
}

const readAll = (journal: LevelJournal) => journal.read('g', { limit: 10_000 });
const timesOf = (entries: readonly SequencedEntry[]) => entries.map(({ atMs }) => atMs);

describe('the journal across an upgrade, a rollback and a second upgrade', function () {
  this.timeout(300_000);
  let released: string;
  let history: readonly UnwordedEntry[];

  before(async function () {
    skipWithoutRelease(this, DIRECT_RELEASE);
    released = join(await releasedBuild(DIRECT_RELEASE), 'dist');
    history = (await twoMembers()).written;
  });

  /** Each phase writes the same history with later times. */
  const entriesOf = (phase: number) =>
    history.map((entry, index) => ({ ...entry, atMs: 1_000 * phase + index }));
  const timesIn = (...phases: number[]) => phases.flatMap(entriesOf).map(({ atMs }) => atMs);

  /** Runs the earlier release in the even phases, and returns what each phase then reads. */
  async function alternate(folder: string): Promise<(readonly SequencedEntry[])[]> {
    const reads = [];
    for (const phase of [0, 1, 2, 3]) {
      const isOld = phase % 2 === 0;
      const write = (journal: LevelJournal) => {
        for (const entry of entriesOf(phase)) journal.write(isOld ? wordEntry(entry) : entry);
        return readAll(journal);
      };
      reads.push(await withJournal(isOld ? released : CURRENT, folder, write));
    }
    return reads;
  }

  it('keeps every entry and cursor, and only hides the blocks from the earlier release', () =>
    inTemporaryFolder(async (folder) => {
      const [, upgraded = [], rolledBack = [], all = []] = await alternate(folder);
      expect(timesOf(rolledBack)).to.deep.equal(timesIn(0, 2));
      const expected = [0, 1, 2, 3].flatMap(entriesOf).map(wordEntry);
      expect(all).to.deep.equal(
        JSON.parse(JSON.stringify(expected.map((entry, sequence) => ({ sequence, ...entry })))),
      );
      await withJournal(CURRENT, folder, async (journal) => {
        for (const [index, cursor] of all.entries()) {
          const next = await readAfterCursor(journal, 'g', cursor, 5);
          expect(next).to.deep.equal(all.slice(index + 1, index + 6));
          expect(await journal.read('g', { limit: index + 1 })).to.deep.equal(
            all.slice(-index - 1),
          );
        }
      });
      const cursor = upgraded.at(-1) as SequencedEntry;
      const next = await withJournal(released, folder, (journal) =>
        readAfterCursor(journal, 'g', cursor, 100),
      );
      expect(timesOf(next)).to.deep.equal(timesIn(2));
    }));

  it(`is shared with ${UPDATES_RELEASE}, which reads, continues and prunes the blocks`, async function () {
    skipWithoutRelease(this, UPDATES_RELEASE);
    const withBlocks = join(await releasedBuild(UPDATES_RELEASE), 'dist');
    await inTemporaryFolder(async (folder) => {
      const written: UnwordedEntry[] = [];
      for (const [phase, build] of [withBlocks, CURRENT, withBlocks, CURRENT].entries()) {
        const entries = await withJournal(build, folder, (journal) => {
          for (const entry of entriesOf(phase)) journal.write(entry);
          return readAll(journal);
        });
        written.push(...entriesOf(phase));
        const expected = written.map((entry, sequence) => ({ sequence, ...wordEntry(entry) }));
        expect(entries).to.deep.equal(JSON.parse(JSON.stringify(expected)));
      }
      const prune = (journal: LevelJournal) => {
        journal.write({ ...(history[0] as UnwordedEntry), groupId: 'other', atMs: 3_500 });
        return readAll(journal);
      };
      const bounds = { nowMs: 3_500, retentionMs: 1_000 };
      await withJournal(withBlocks, folder, prune, bounds);
      expect(timesOf(await withJournal(CURRENT, folder, readAll))).to.deep.equal(timesIn(3));
    });
  });

  it(`has lists of pauses that ${OPTIONAL_STANDBY_RELEASE} reads, keeps and ignores`, async function () {
    skipWithoutRelease(this, OPTIONAL_STANDBY_RELEASE);
    const build = join(await releasedBuild(OPTIONAL_STANDBY_RELEASE), 'dist');
    await inTemporaryFolder(async (folder) => {
      const written = await withJournal(CURRENT, folder, (journal) => {
        for (const entry of entriesOf(0)) journal.write(entry);
        return readAll(journal);
      });
      expect(JSON.stringify(written)).to.include('"longestPauses":[{"task":"0_3"');
      const read = await withJournal(build, folder, readAll);
      expect(read).to.deep.equal(written);
      const former = await import(join(build, 'src/history/entry-text.js'));
      expect(read.flatMap(former.entryLines)).to.deep.equal(written.flatMap(entryLines));
    });
  });

  it(`has the progress of adopted pauses, which ${TIMELINE_RELEASE} reads and draws`, async function () {
    skipWithoutRelease(this, TIMELINE_RELEASE);
    const build = join(await releasedBuild(TIMELINE_RELEASE), 'dist');
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    group.followReports();
    await group.join(1);
    for (let load = 0; load < 2; load++) {
      for (let second = 1; second <= 15; second++) {
        await group.run(1);
        await group.send(1, readReports(`0_1:${second}/50000`));
      }
      await group.reload(5);
    }
    await inTemporaryFolder(async (folder) => {
      const written = await withJournal(CURRENT, folder, (journal) => {
        for (const entry of group.written) journal.write(entry);
        return readAll(journal);
      });
      expect(JSON.stringify(written)).to.include('"pauseContinued"').and.include('"followsLoad"');
      const entries = await withJournal(build, folder, readAll);
      expect(entries).to.deep.equal(written);
      const former = await import(join(build, 'src/history/entry-text.js'));
      expect(entries.flatMap(former.entryLines)).to.deep.equal(written.flatMap(entryLines));
      const { timelineView } = await import(join(build, 'src/admin/api/views/timeline.js'));
      const { PersistentMap } = await import(join(build, 'machines/lib/persistent-map.js'));
      const [member] = group.live?.members.values() ?? [];
      const members = PersistentMap.empty().set(member?.memberId, member);
      const source = {
        group: { ...group.live, members },
        entries,
        incompleteUntilMs: null,
        unrecorded: [],
        silentMs: new Map(),
        nowMs: group.harness.clock.nowMs(),
      };
      const { rows } = runToCompletion<Timeline>(timelineView(source, { minutes: 15, page: 1 }));
      expect(rows[1]?.parts.map(({ kind }) => kind)).to.deep.equal([
        'pause',
        'active',
        'pause',
        'active',
      ]);
    });
  });

  it('is pruned by age and by size in both formats, oldest first', async () => {
    for (const limit of ['age', 'size']) {
      await inTemporaryFolder(async (folder) => {
        await alternate(folder);
        const bytes = await withJournal(CURRENT, folder, async (journal) => journal.bytes);
        const bounds =
          limit === 'age' ? { nowMs: 3_500, retentionMs: 1_000 } : { bytesMax: bytes / 2 };
        const prune = async (journal: LevelJournal) => {
          journal.write({ ...(history[0] as UnwordedEntry), groupId: 'other', atMs: 3_500 });
          const times = timesOf(await readAll(journal));
          expect(times.length).to.be.within(history.length, 3 * history.length);
          expect(times).to.deep.equal(timesIn(0, 1, 2, 3).slice(-times.length));
          expect((await journal.pruned('g'))?.count).to.equal(4 * history.length - times.length);
        };
        await withJournal(CURRENT, folder, prune, bounds);
      });
    }
  });

  it('does not make the earlier release prune its own entries to make room for the blocks', () =>
    inTemporaryFolder(async (folder) => {
      await alternate(folder);
      const bytesMax = await withJournal(
        released,
        folder,
        async (journal) => journal.bytes + 2_000,
      );
      const write = (journal: LevelJournal) => {
        journal.write(wordEntry({ ...(history.at(-1) as UnwordedEntry), groupId: 'other' }));
        return readAll(journal);
      };
      expect(timesOf(await withJournal(released, folder, write, { bytesMax }))).to.deep.equal(
        timesIn(0, 2),
      );
    }));

  it('is whole in a backup, whichever release takes and restores it', () =>
    inTemporaryFolder(async (folder) => {
      const data = join(folder, 'data');
      const all = (await alternate(data)).at(-1);
      for (const [index, build] of [released, CURRENT].entries()) {
        const [backup, restored] = [join(folder, `${index}.backup`), join(folder, `${index}`)];
        await withJournal(build, data, async () => {}, { backup });
        const restorer = build === CURRENT ? released : CURRENT;
        const { restoreBackup } = await import(join(restorer, 'src/store/recovery/backup.js'));
        await restoreBackup(backup, restored);
        expect(await withJournal(CURRENT, restored, readAll)).to.deep.equal(all);
      }
    }));

  it('reads and continues after a crash has cut off its last write', () =>
    inTemporaryFolder(async (folder) => {
      const write = (phase: number) => async (journal: LevelJournal) => {
        for (const entry of entriesOf(phase)) journal.write(entry);
        return timesOf(await readAll(journal));
      };
      await withJournal(CURRENT, folder, async (journal) => {
        await write(0)(journal);
        await write(1)(journal);
      });
      const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
      const log = join(
        folder,
        files
          .filter((name) => name.endsWith('.log'))
          .sort()
          .at(-1) ?? '',
      );
      truncateSync(log, statSync(log).size - 500);
      expect(await withJournal(CURRENT, folder, write(2))).to.deep.equal(timesIn(0, 2));
    }));
});
