import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { taskMoves } from '../../src/history/task-moves.ts';
import { RecordedGroup } from './recorded-group.ts';
import { searchJournal } from './search-journal.ts';

function movesOf(entries: readonly JournalEntry[], task: string) {
  return taskMoves(searchJournal(entries, { task }, undefined), task);
}

describe('taskMoves()', () => {
  let entries: readonly JournalEntry[];
  /** The number of entries while the task still waited for its warm-up. */
  let countDuringWarmup: number;
  let task: string;

  before(async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 6, numStandbyReplicas: 0 });
    await group.join(1);
    await group.run(3);
    await group.join(2);
    await group.run(8, { lag: 1_000_000 });
    await group.run(10, { lag: 0 });
    await group.stop(2);
    await group.run(3);
    await group.join(3);
    await group.run(5, { lag: 1_000_000 });
    entries = group.entries;
    countDuringWarmup = entries.findIndex(({ names }) => names?.[0]?.name === 'orders-3-t1');
    const planned =
      entries.flatMap(({ lines = [] }) => lines).findLast(({ kind }) => kind === 'planned')
        ?.tasks ?? [];
    task = planned.find((id) => movesOf(entries, id).moves.length === 2) ?? '';
  });

  it('times a planned move from its plan, and a failover from the loss of the owner', () => {
    const [warmed, failedOver] = movesOf(entries, task).moves;
    const plannedAtMs = entries.find(({ names }) =>
      names?.some(({ name }) => name === 'orders-2-t1'),
    )?.atMs;
    const leftAtMs = entries.find(({ cause }) => cause === 'leave')?.atMs ?? 0;
    expect(warmed).to.include({
      text: `Task ${task} moved from orders-1-t1 to orders-2-t1 because orders-2-t1 joined the group`,
      durationMs: (warmed?.atMs ?? 0) - (plannedAtMs ?? 0),
      unownedMs: 0,
    });
    expect(warmed?.durationMs).to.be.above(7_000);
    const elapsedMs = (failedOver?.atMs ?? 0) - leftAtMs;
    expect(failedOver).to.include({
      cause: 'orders-2-t1 left the group',
      durationMs: elapsedMs,
      unownedMs: elapsedMs,
      timing: 'took 1 s; no owner for 1 s',
    });
  });

  it('reports a move that is under way as the later step', () => {
    expect(movesOf(entries.slice(0, countDuringWarmup), task).laterStep).to.equal(null);
    expect(movesOf(entries, task).laterStep?.kind).to.equal('planned');
  });

  it('does not depend on the wording of the lines', () => {
    const reworded = entries.map((entry) => ({ ...entry, because: entry.because.map(() => '?') }));
    expect(movesOf(reworded, task).moves).to.deep.equal(movesOf(entries, task).moves);
  });

  it('leaves the durations unknown if the earlier entries were pruned', () => {
    const onlyMoves = entries.filter(({ events }) => events?.some((e) => e.type === 'tasksMoved'));
    expect(movesOf(onlyMoves, task).moves[0]).to.include({
      durationMs: null,
      unownedMs: null,
      timing: null,
    });
  });
});

describe('revocation lines', () => {
  it('say when the task is only a standby on that member', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 0, numStandbyReplicas: 1 });
    for (const n of [1, 2, 3]) {
      await group.join(n);
      await group.run(5, { lag: 0 });
    }
    const lines = group.entries.flatMap(entryLines).join('\n');
    expect(lines)
      .to.match(/must revoke 0_\d(, 0_\d)* within/)
      .and.match(/must revoke standby of 0_\d(, 0_\d)* within/)
      .and.match(/ revoked standby of 0_\d/);
  });
});
