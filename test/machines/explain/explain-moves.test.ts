import { expect } from 'chai';
import { type AnalyzedRun, explainMoves } from '../../../machines/explain/explain-moves.ts';
import {
  type MoveReason,
  type MoveReasons,
  QUALITY_METRICS,
  type QualityMetrics,
  type TargetChange,
  type TargetReport,
} from '../../../machines/model/assignment-analysis.ts';
import { newGroup, newMember } from '../../../machines/model/empty.ts';
import type { Member } from '../../../machines/model/member.ts';
import { withEpoch } from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../../../machines/model/tasks.ts';
import { runCountingYields } from '../../support/machines/run-counting-yields.ts';

function active(...partitions: number[]): TasksByRole {
  return { ...NO_TASKS_BY_ROLE, active: [{ subtopologyId: '0', partitions }] };
}

function standby(...partitions: number[]): TasksByRole {
  return { ...NO_TASKS_BY_ROLE, standby: [{ subtopologyId: '1', partitions }] };
}

function change(memberId: string, before: TasksByRole, after: TasksByRole): TargetChange {
  return { memberId, before, after };
}

function explain(
  changes: readonly TargetChange[],
  run?: AnalyzedRun,
  holder?: Member,
): { readonly lines: readonly string[]; readonly report: TargetReport | undefined } {
  const lines: string[] = [];
  const base = newGroup('g');
  const members = holder === undefined ? base.members : base.members.set(holder.memberId, holder);
  const builder = {
    group: { ...base, members, assignmentEpoch: 3 },
    explain: (line: string) => void lines.push(line.replace(/^Target of epoch 3: /, '')),
  };
  const { result: report } = runCountingYields(explainMoves(builder, changes, run));
  return { lines, report };
}

function linesFor(...changes: readonly TargetChange[]): readonly string[] {
  return explain(changes).lines;
}

const none = NO_TASKS_BY_ROLE;
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);

describe('explainMoves()', () => {
  it('writes one line for tasks with the same source and destination', () => {
    expect(
      linesFor(change('A', none, active(0, 1, 2)), change('B', none, active(3))),
    ).to.deep.equal(['0_0, 0_1, 0_2 are planned for A', '0_3 is planned for B']);
  });

  it('writes one line per previous owner, and one for tasks that had none', () => {
    expect(
      linesFor(
        change('A', active(0, 1, 2), active(0)),
        change('B', active(3), none),
        change('C', none, active(1, 2, 3, 4)),
      ),
    ).to.deep.equal([
      '0_1, 0_2 are planned to move from A to C',
      '0_3 is planned to move from B to C',
      '0_4 is planned for C',
    ]);
  });

  it('reports tasks that are removed without a new owner', () => {
    expect(
      linesFor(change('A', active(0, 1, 2), none), change('B', none, active(2))),
    ).to.deep.equal([
      '0_2 is planned to move from A to B',
      '0_0, 0_1 are planned for removal from A',
    ]);
    expect(linesFor(change('A', active(0), none))).to.deep.equal([
      '0_0 is planned for removal from A',
    ]);
  });

  it('reports new standbys', () => {
    expect(linesFor(change('A', none, standby(0)), change('B', none, standby(1, 2)))).to.deep.equal(
      ['standby of 1_0 is planned for A', 'standbys of 1_1, 1_2 are planned for B'],
    );
  });

  it('pairs new standbys with revoked ones and reports the rest as removed', () => {
    expect(
      linesFor(change('A', standby(0, 1, 2), none), change('B', none, standby(0, 1))),
    ).to.deep.equal([
      'standbys of 1_0, 1_1 are planned to move from A to B',
      'standby of 1_2 is planned for removal from A: the new target has fewer standbys',
    ]);
  });

  it('tells a promoted standby from a removed one', () => {
    const promoted = { ...none, active: standby(0).standby };
    expect(linesFor(change('A', standby(0, 1), promoted))).to.deep.equal([
      '1_0 is planned for A',
      'standby of 1_0 is planned for promotion to active on A',
      'standby of 1_1 is planned for removal from A: the new target has fewer standbys',
    ]);
  });

  it('reports that no tasks move', () => {
    expect(linesFor(change('A', none, none))).to.deep.equal(['no tasks move']);
  });

  it('names at most 20 tasks in a line and has at most 20 lines, with a count of the rest', () => {
    const [many] = linesFor(change('A', none, active(...upTo(25))));
    expect(many).to.match(/^0_0, .*, 0_19 and 5 more are planned for A$/);
    const lines = linesFor(...upTo(22).map((i) => change(`M${i}`, none, active(i))));
    expect(lines.slice(19)).to.deep.equal(['0_19 is planned for M19', 'and 2 more moves']);
  });
});

describe('explainMoves() with an assignment analysis', () => {
  /** Two members share six tasks, five of them stateful, so the stateful quota is 2.5. */
  const figures = {
    ...Object.fromEntries(QUALITY_METRICS.map((name) => [name, 0])),
    tasks: 6,
    statefulTasks: 5,
    sharers: 2,
    tagDiversity: [],
  } as unknown as QualityMetrics;

  function runOf(reasons: MoveReasons): AnalyzedRun {
    return { assignor: 'sticky', analysis: { quality: figures, reasons } };
  }

  const toShare: MoveReason = { leaving: 'aboveStatefulShare', landing: 'belowShare' };
  const toDisk: MoveReason = { leaving: 'aboveStatefulShare', landing: 'onDisk' };
  const newStandby: MoveReason = { leaving: 'tooFewCopies', landing: 'assignor' };
  const run = runOf({
    forActives: () => (partition) =>
      partition === 4 ? toDisk : partition === 0 ? undefined : toShare,
    forStandbys: (memberId) => () => (memberId === 'B' ? newStandby : undefined),
  });

  it('says that the previous owner is draining', () => {
    const drained = runOf({
      forActives: () => () => ({ leaving: 'draining', landing: 'onDisk' }),
      forStandbys: () => () => undefined,
    });
    const changes = [change('A', active(0), none), change('B', none, active(0))];
    expect(explain(changes, drained).lines).to.deep.equal([
      '0_0 is planned to move from A to B: the process of the previous owner is draining; the process of B has the state on disk',
    ]);
  });

  it('writes one line per source, destination and reason, and includes the quota', () => {
    const changes = [
      change('A', active(0, 1, 2, 3, 4), active(1)),
      change('B', none, { ...active(2, 3, 4), standby: standby(1, 2).standby }),
    ];
    expect(explain(changes, run)).to.deep.equal({
      lines: [
        '0_2, 0_3 are planned to move from A to B: the previous owner exceeded its quota of stateful active tasks (2.5); B was below its quota',
        '0_4 is planned to move from A to B: the previous owner exceeded its quota of stateful active tasks (2.5); the process of B has the state on disk',
        '0_0 is planned for removal from A',
        'standbys of 1_1, 1_2 are planned for B: more standbys were needed; placed by the sticky assignor',
      ],
      report: {
        assignor: 'sticky',
        figures,
        moves: [
          {
            role: 'active',
            from: 'A',
            to: 'B',
            reason: toShare,
            said: 'is planned to move from A to B: the previous owner exceeded its quota of stateful active tasks (2.5); B was below its quota',
            tasks: ['0_2', '0_3'],
          },
          {
            role: 'active',
            from: 'A',
            to: 'B',
            reason: toDisk,
            said: 'is planned to move from A to B: the previous owner exceeded its quota of stateful active tasks (2.5); the process of B has the state on disk',
            tasks: ['0_4'],
          },
          {
            role: 'active',
            from: 'A',
            to: null,
            reason: null,
            said: 'is planned for removal from A',
            tasks: ['0_0'],
          },
          {
            role: 'standby',
            from: null,
            to: 'B',
            reason: newStandby,
            said: 'is planned for B: more standbys were needed; placed by the sticky assignor',
            tasks: ['1_1', '1_2'],
          },
        ],
        movesLeftOut: 0,
      },
    });
  });

  it('notes that the new owner already has a task, and omits an unknown reason', () => {
    const changes = [change('A', active(0), none), change('B', none, active(0))];
    const holder = {
      ...newMember('B'),
      assigned: { ...none, active: withEpoch(active(0).active, 2) },
    };
    expect(explain(changes, run, holder).lines).to.deep.equal(['0_0 is planned to stay with B']);
    expect(explain(changes, run, newMember('B')).lines).to.deep.equal([
      '0_0 is planned to move from A to B',
    ]);
  });

  it('names the member that runs a task whose previous move is incomplete', () => {
    const changes = [change('B', active(1, 2), none), change('C', none, active(1, 2))];
    const holder = {
      ...newMember('A'),
      assigned: { ...none, active: withEpoch(active(1).active, 2) },
    };
    expect(explain(changes, undefined, holder).lines).to.deep.equal([
      '0_1 is planned to move from A to C',
      '0_2 is planned to move from B to C',
    ]);
    expect(explain(changes, run, holder).report?.moves[0]).to.include({ from: 'B', owner: 'A' });
  });

  it('does not say that a task without an owner moves from a member', () => {
    const reason: MoveReason = { leaving: 'unowned', landing: 'belowShare' };
    const unowned = runOf({ forActives: () => () => reason, forStandbys: () => () => undefined });
    const changes = [change('A', active(0), none), change('B', none, active(0))];
    expect(explain(changes, unowned).lines).to.deep.equal([
      '0_0 is planned for B instead of A: it had no owner; B was below its quota',
    ]);
  });

  it('does not call a task ownerless if a drain changes the target of its move', () => {
    const changes = [change('B', active(0), none), change('C', none, active(0))];
    const revoking = {
      ...newMember('A'),
      pendingRevocation: { ...none, active: withEpoch(active(0).active, 2) },
    };
    for (const leaving of ['unowned', 'unheard'] as const) {
      const reason: MoveReason = { leaving, landing: 'belowShare' };
      const moving = {
        ...runOf({ forActives: () => () => reason, forStandbys: () => () => undefined }),
        draining: new Set(['other']),
      };
      expect(explain(changes, moving, revoking).lines).to.deep.equal([
        '0_0 is planned to move from A to C: it was already moving; C was below its quota',
      ]);
      expect(explain(changes, moving, newMember('B')).lines).to.deep.equal([
        '0_0 is planned for C instead of B: it was still on its way to B; C was below its quota',
      ]);
    }
  });

  it('reports the first 200 moved tasks and counts the rest', () => {
    const { report } = explain([change('A', none, active(...upTo(230)))], run);
    expect(report?.moves.map(({ tasks }) => tasks.length)).to.deep.equal([1, 199]);
    expect(report?.movesLeftOut).to.equal(30);
  });

  it('returns a report even if no tasks move', () => {
    expect(explain([change('A', none, none)], run)).to.deep.equal({
      lines: ['no tasks move'],
      report: { assignor: 'sticky', figures, moves: [], movesLeftOut: 0 },
    });
  });
});
