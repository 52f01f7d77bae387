import { expect } from 'chai';
import type { GroupView } from '../../../actors/group-coordinator.ts';
import type { JournalEntry } from '../../../actors/ports.ts';
import type {
  MovedTasks,
  QualityMetrics,
  TargetReport,
} from '../../../machines/model/assignment-analysis.ts';
import { newGroup, newMember, newTransientState } from '../../../machines/model/empty.ts';
import type { SequencedEntry } from '../../../src/store/journal/journal-reader.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { AdminFixture } from '../../support/server/admin-fixture.ts';

function entry(atMs: number, memberId: string | null, because: readonly string[]): JournalEntry {
  return {
    groupId: 'orders',
    atMs,
    groupEpoch: 4,
    assignmentEpoch: 3,
    state: 'Assigning',
    cause: 'heartbeat',
    memberId,
    because,
  };
}

function moveTo(memberId: string): Omit<MovedTasks, 'said' | 'tasks'> {
  const reason = { leaving: 'aboveShare', landing: 'belowShare' } as const;
  return { role: 'active', from: 'A', to: memberId, reason };
}

/** The entries of these tests have no events, like those of the first release. */
const UNKNOWN_WAITS =
  '    > The waits are unknown: entries are missing, or an earlier release wrote them.';

describe('commands that use the admin API', () => {
  let admin: AdminFixture;
  let io: FakeIo;
  let journal: readonly JournalEntry[];

  beforeEach(async () => {
    io = new FakeIo();
    journal = [
      entry(0, 'A', ['A must revoke 0_2 within 1000 ms', 'A keeps 10_2']),
      entry(1, 'B', ['B was assigned 10_2, 0_21']),
      entry(2, null, ['Target of epoch 4: 0_2 moves from A to B']),
    ];
    const base = newGroup('orders');
    const view: GroupView = {
      group: { ...base, members: base.members.set('A', newMember('A')), state: 'Stable' },
      transient: newTransientState(1),
    };
    admin = await new AdminFixture().open({
      coordinator: {
        groupIds: () => ['orders'],
        view: (id) => (id === 'orders' ? view : undefined),
        problem: () => undefined,
        shards: () => [],
      },
      journal: {
        read: async () => journal as readonly SequencedEntry[],
        pruned: async (id) => (id === 'noisy' ? { count: 7, latestAtMs: 5 } : undefined),
      },
    });
  });

  afterEach(() => admin.close());

  const run = (...args: readonly string[]) =>
    io.run(...args, '--admin', `127.0.0.1:${admin.server.address.port}`);

  it('why says that entries were pruned, even if none remain', async () => {
    journal = [];
    expect(await run('groups', 'why', 'noisy')).to.equal(0);
    expect(io.errors).to.include(
      'up to 1970-01-01 00:00:00.005 UTC is incomplete: 7 entries were pruned',
    );
  });

  it('why names the member that a migration removed', async () => {
    journal = [{ ...entry(0, 'A', []), cause: 'migration' }];
    expect(await run('groups', 'why', 'orders', '--steps')).to.equal(0);
    expect(io.output).to.include('UTC  removal of A during a migration: state');
  });

  it('why prints each entry with its explanation', async () => {
    expect(await run('groups', 'why', 'orders', '--limit', '3')).to.equal(0);
    expect(io.output).to.equal(
      [
        '1970-01-01 00:00:00.000 UTC  heartbeat from A: state Assigning, group epoch 4, assignment epoch 3',
        UNKNOWN_WAITS,
        '    A must revoke 0_2 within 1000 ms',
        '    A keeps 10_2',
        '1970-01-01 00:00:00.001 UTC  heartbeat from B: state Assigning, group epoch 4, assignment epoch 3',
        UNKNOWN_WAITS,
        '    B was assigned 10_2, 0_21',
        '1970-01-01 00:00:00.002 UTC  heartbeat: state Assigning, group epoch 4, assignment epoch 3',
        UNKNOWN_WAITS,
        '    Target of epoch 4: 0_2 moves from A to B',
        '',
      ].join('\n'),
    );
  });

  it('why begins each step with its waits, also if their entry is not shown', async () => {
    const waits = [{ reason: 'receiverSilent', names: ['C'], tasks: 2 }] as const;
    journal = [
      { ...entry(0, null, []), cause: 'waits changed', events: [{ type: 'waitsChanged', waits }] },
      { ...entry(1, 'A', ['A keeps 10_2']), events: [] },
    ];
    for (const filter of [
      ['--limit', '1'],
      ['--member', 'A'],
    ]) {
      await run('groups', 'why', 'orders', '--steps', ...filter);
      expect(io.output.split('\n').slice(1)).to.deep.equal([
        '    > 2 tasks are held, because C is to receive a task, but is busy or silent.',
        '    A keeps 10_2',
        '',
      ]);
    }
  });

  it('why names the member that caused each entry', async () => {
    const causes = ['target ready', 'session expired', 'rebalance timed out', 'join'] as const;
    journal = causes.map((cause) => ({
      ...entry(0, 'A', []),
      cause,
    }));
    await run('groups', 'why', 'orders', '--steps');
    const headings = io.output
      .split('\n')
      .filter((line) => line !== UNKNOWN_WAITS)
      .map((line) => line.slice(29).split(': ')[0]);
    expect(headings).to.deep.equal([
      'target assignment ready (triggered by A)',
      'session timeout of A',
      'rebalance timeout of A',
      'join request from A',
      '',
    ]);
  });

  it('why uses the same heading for a target assignment that no member triggered', async () => {
    journal = [{ ...entry(0, null, []), cause: 'target ready' }];
    await run('groups', 'why', 'orders', '--steps');
    expect(io.output).to.contain('UTC  target assignment ready: state');
  });

  const linesOf = () => JSON.parse(io.output).entries.map((item: JournalEntry) => item.because);

  it('why --task keeps only lines with that exact task id', async () => {
    await run('groups', 'why', 'orders', '--task', '0_2', '--json');
    expect(linesOf()).to.deep.equal([
      ['A must revoke 0_2 within 1000 ms'],
      ['Target of epoch 4: 0_2 moves from A to B'],
    ]);
  });

  /** The move of active task 0_4 is in this report but not in the truncated explanation below. */
  const report: TargetReport = {
    assignor: 'sticky',
    figures: {
      tasks: 9,
      statefulTasks: 6,
      sharers: 2,
      unassigned: 0,
      statefulSpread: 0,
      activeSpread: 1,
      loadSpread: 0.5,
      held: 8,
      moved: 4,
      leastMoved: 4,
      statefulHeld: 6,
      statefulMoved: 3,
      leastStatefulMoved: 2,
      copiesBuilt: 5,
      copiesHeld: 2,
      copiesKept: 1,
      statesOnDisk: 3,
      statesReused: 2,
      tagDiversity: [
        { tag: 'zone', diversity: 0.75 },
        { tag: 'rack', diversity: null },
      ],
    },
    moves: [
      { ...moveTo('B'), said: 'moves from A to B: its owner …', tasks: ['0_2', '0_3'] },
      { ...moveTo('C'), said: 'moves from A to C: its owner …', tasks: ['0_4'] },
      { ...moveTo('B'), role: 'standby', from: null, said: 'goes to B: why', tasks: ['0_4'] },
    ],
    movesLeftOut: 7,
  };
  const truncatedJournal = (): JournalEntry[] => [
    {
      ...entry(3, 'A', [
        'Target of epoch 3: 0_2, 0_3 move from A to B: their owner …',
        'Target of epoch 3: standby of 0_4 goes to B: why',
        'Target of epoch 3: and 8 more moves',
      ]),
      cause: 'target ready',
      report,
    },
  ];

  it('why --task recovers a move that the explanation omits from the report', async () => {
    journal = truncatedJournal();
    await run('groups', 'why', 'orders', '--task', '0_4');
    expect(io.output).to.equal(
      [
        '1970-01-01 00:00:00.003 UTC  target assignment ready (triggered by A): state Assigning, group epoch 4, assignment epoch 3',
        UNKNOWN_WAITS,
        '    Target of epoch 3: standby of 0_4 goes to B: why',
        '    Target of epoch 3: 0_4 moves from A to C: its owner …',
        '',
      ].join('\n'),
    );
    await run('groups', 'why', 'orders', '--task', '0_3', '--json');
    expect(JSON.parse(io.output).entries).to.deep.equal([
      {
        ...truncatedJournal()[0],
        because: ['Target of epoch 3: 0_2, 0_3 move from A to B: their owner …'],
        lines: [{ kind: 'planned', tasks: ['0_3'] }],
        report: { ...report, moves: report.moves.slice(0, 1) },
      },
    ]);
  });

  it('why --member finds a member that only the report mentions', async () => {
    journal = truncatedJournal();
    await run('groups', 'why', 'orders', '--member', 'C', '--json');
    expect(JSON.parse(io.output).entries).to.deep.equal(truncatedJournal());
  });

  it('why prints the quality metrics that apply', async () => {
    const qualityOf = async (changes: Partial<QualityMetrics>) => {
      const figures = { ...report.figures, ...changes };
      journal = truncatedJournal().map((item) => ({ ...item, report: { ...report, figures } }));
      await run('groups', 'why', 'orders', '--steps');
      return io.output.split('\n').filter((line) => line.startsWith('    Quality: '));
    };
    expect(await qualityOf({})).to.deep.equal([
      '    Quality: 1 active task to place (unowned, in transit or being drained); ' +
        '4 of the other 8 planned to move (minimum for balance: 4), 3 of 6 stateful (minimum: 2); ' +
        '5 replicas to build, 1 of 2 kept, 2 of 3 on-disk states reused; ' +
        'spread: active tasks 1, stateful 0, process load 0.50; replica diversity: zone 0.75',
    ]);
    const none = { held: 0, statefulTasks: 0, statefulHeld: 0, tagDiversity: [], unassigned: 8 };
    expect(await qualityOf(none)).to.deep.equal([
      '    Quality: 9 active tasks without a current owner; spread: active tasks 1; 8 tasks unassigned',
    ]);
  });

  it('why --member keeps entries that the member caused or is mentioned in', async () => {
    await run('groups', 'why', 'orders', '--member', 'B', '--json');
    expect(linesOf()).to.deep.equal([
      ['B was assigned 10_2, 0_21'],
      ['Target of epoch 4: 0_2 moves from A to B'],
    ]);
  });

  it('why applies --limit after both filters', async () => {
    journal = [entry(0, 'A', ['A revoked 0_2']), entry(1, 'B', ['B was assigned 0_2'])];
    await run(
      'groups',
      'why',
      'orders',
      '--task',
      '0_2',
      '--member',
      'A',
      '--limit',
      '1',
      '--json',
    );
    expect(linesOf()).to.deep.equal([['A revoked 0_2']]);
  });

  it('why reports an empty result, an invalid task id and an unknown group', async () => {
    expect(await run('groups', 'why', 'orders', '--task', '9_9')).to.equal(0);
    expect(io.errors).to.equal('The journal of group "orders" has no entries about task 9_9\n');
    io.errors = '';
    await run('groups', 'why', 'orders', '--task', '0_2', '--member', 'nobody');
    expect(io.errors).to.equal(
      'The journal of group "orders" has no entries about task 0_2 and member "nobody"\n',
    );
    io.errors = '';
    expect(await run('groups', 'why', 'orders', '--task', 'foo')).to.equal(2);
    expect(io.errors).to.contain('Expected SUBTOPOLOGY_PARTITION, such as 0_2.');
    io.errors = '';
    journal = [];
    expect(await run('groups', 'why', 'nobody')).to.equal(1);
    expect(io.errors).to.contain('Cannot find group "nobody"');
  });

  it('visualize --group highlights the current state', async () => {
    expect(await run('visualize', 'member', '--group', 'orders', '--format', 'json')).to.equal(0);
    expect(JSON.parse(io.output).marks).to.deep.equal({ stable: 'A' });
  });

  it('reports an unreachable admin server in one line', async () => {
    const { port } = admin.server.address;
    await admin.close();
    expect(await run('groups', 'why', 'orders')).to.equal(1);
    expect(io.errors).to.equal(
      `Cannot reach the admin server at 127.0.0.1:${port}: connection refused (--admin)\n`,
    );
  });
});

describe('headgate visualize', () => {
  it('writes the group chart as SVG to standard output', async () => {
    const io = new FakeIo();
    expect(await io.run('visualize')).to.equal(0);
    expect(io.output).to.match(/^<\?xml.*\n[\s\S]*Reconciling[\s\S]*<\/svg>\n$/);
  });

  it('exits with code 2 for an unknown chart or format, and 1 for an unwritable file', async () => {
    const io = new FakeIo();
    expect(await io.run('visualize', 'cat')).to.equal(2);
    expect(io.errors).to.equal(
      'Unknown chart "cat": expected one of group, member, shard, placeholder, description, migration, handover\n',
    );
    expect(await io.run('visualize', 'group', '--format', 'png')).to.equal(2);
    expect(await io.run('visualize', 'group', '--out', '/nowhere/x.svg')).to.equal(1);
    expect(io.errors).to.match(/^Cannot write \/nowhere\/x\.svg: /);
  });
});
