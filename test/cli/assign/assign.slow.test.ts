import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { type AssignorSuccess, formatResults } from '../../../src/cli/assign/results.ts';
import { ProblemOnDisk, SAMPLE_PROBLEM } from '../../support/assignors/problem-on-disk.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { projectRoot } from '../../support/oracle.ts';

describe('headgate assign', () => {
  let problem: ProblemOnDisk;
  let file: string;
  let io: FakeIo;

  beforeEach(async () => {
    problem = await ProblemOnDisk.open();
    ({ file } = problem);
    io = new FakeIo();
  });

  afterEach(() => problem.close());

  const saveProblem = (content: unknown) => problem.write(content);
  const assign = (...args: readonly string[]) => io.run('assign', '--problem', file, ...args);
  const lines = () => io.output.split('\n').map((line) => line.split(/ {2,}/));

  it('prints the moves and quality metrics', async () => {
    expect(await assign()).to.equal(0);
    expect(io.output).to.equal(
      [
        'Group orders at epoch 7: 3 tasks, 1 standby replica, 3 members in 3 processes',
        '',
        'TASK  ROLE     FROM  TO  REASON',
        '0_1   active   a     c   the previous owner exceeded its quota of stateful active tasks (1); c had a standby',
        '0_1   standby  c     a   a standby was promoted to active; a was the active owner',
        '',
        'METRIC                                  sticky  BEST',
        'active tasks moved                      1 of 3  the minimum',
        '  minimum for balance                   1',
        'stateful active tasks moved             1 of 3  the minimum',
        '  minimum for balance                   1',
        'active tasks without a previous owner   0',
        'standby tasks moved                     1       low',
        'standby tasks without a previous owner  0',
        'standby tasks missing                   0       0',
        'replicas to build                       0       low',
        'replicas kept (Q8)                      3 of 3  all',
        'stateful active task spread (Q1)        0       0 or 1',
        'active task spread (Q2)                 0       0 or 1',
        'process load spread (Q4b)               2       low',
        'unassigned tasks                        0       0',
        'replica diversity by zone (Q10)         1       1',
        '',
      ].join('\n'),
    );
    expect(readFileSync(file, 'utf8')).to.equal(JSON.stringify(SAMPLE_PROBLEM));
  });

  it('escapes control characters in names', async () => {
    const named = JSON.stringify(SAMPLE_PROBLEM).replaceAll(
      '"c"',
      JSON.stringify('c\u001b[31m\nd'),
    );
    saveProblem(JSON.parse(named));
    expect(await assign()).to.equal(0);
    expect(lines()[3]?.slice(0, 4)).to.deep.equal(['0_1', 'active', 'a', 'c\\u001b[31m\\u000ad']);
    expect(io.output).to.match(/^[^\p{Cc}\n]*(\n[^\p{Cc}]*)*$/u);
    expect(lines()).to.have.length(23);
  });

  it('uses the metric names in docs/reference/assignors.md', async () => {
    const [a, b, c] = SAMPLE_PROBLEM.members;
    saveProblem({ ...SAMPLE_PROBLEM, members: [a, { ...b, offsets: { '0': { '1': 5 } } }, c] });
    await assign();
    const names = lines()
      .slice(lines().findIndex(([name]) => name === 'METRIC') + 1, -1)
      .map(([first = '', second = '']) => (first === '' ? second : first));
    const docs = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8')
      .replaceAll('| ... ', '| ')
      .replace('by a tag', 'by zone');
    expect(names).to.have.length(16);
    expect(names.filter((name) => !docs.includes(`\n| ${name} |`))).to.deep.equal([]);
  });

  it('prints the same result as JSON, with documented keys', async () => {
    expect(await assign('--json')).to.equal(0);
    const { problem, answers } = JSON.parse(io.output);
    expect(problem).to.deep.equal({
      cell: 'orders',
      assignor: 'sticky',
      group: { id: 'orders', epoch: 7 },
      dump: null,
      configs: SAMPLE_PROBLEM.configs,
      subtopologies: 1,
      tasks: 3,
      members: 3,
      processes: 3,
    });
    expect(answers).to.have.length(1);
    expect(answers[0].moves).to.deep.equal([
      {
        ...{ task: '0_1', role: 'active', from: 'a', hasLeft: false, to: 'c' },
        reason: { leaving: 'aboveStatefulShare', landing: 'hadStandby' },
        dropped: null,
        isUnderWay: false,
      },
      {
        ...{ task: '0_1', role: 'standby', from: 'c', hasLeft: false, to: 'a' },
        reason: { leaving: 'copyPromoted', landing: 'wasActive' },
        dropped: null,
        isUnderWay: false,
      },
    ]);
    expect(answers[0].figures).to.include({ moved: 1, leastMoved: 1, copiesBuilt: 0 });
    const docs = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
    const [
      {
        assignor: _,
        figures,
        moves: [move],
        ...counts
      },
    ] = answers;
    const keys = [figures, move, counts].flatMap((object) => Object.keys(object));
    expect(keys.filter((key) => !docs.includes(`\`${key}\``))).to.deep.equal([]);
    expect(answers[0]).to.include({
      activesUnowned: 0,
      standbysMoved: 1,
      standbysUnowned: 0,
      standbysMissing: 0,
    });
  });

  it('truncates the moves at --limit', async () => {
    await assign('--limit', '1');
    expect(
      lines()
        .slice(2, 5)
        .map((columns) => columns.slice(0, 4)),
    ).to.deep.equal([
      ['TASK', 'ROLE', 'FROM', 'TO'],
      ['0_1', 'active', 'a', 'c'],
      ['and 1 more (use --limit or --json to see them)'],
    ]);
  });

  it('explains why a replica is dropped', async () => {
    saveProblem({
      cell: 'c',
      configs: { numStandbyReplicas: 0 },
      topology: [
        { id: '0', tasks: 2, stateful: true },
        { id: '1', tasks: 1 },
      ],
      members: [
        { id: 'a', process: 'pa', active: { '0': [0, 1] } },
        { id: 'b', process: 'pb', active: { '0': [1] }, standby: { '0': [0], '1': [0] } },
        { id: 'b2', process: 'pb', standby: { '0': [1] } },
        { id: 'c', process: 'pc', active: { '1': [0] } },
      ],
    });
    expect(await assign()).to.equal(0);
    expect(lines().slice(3, 7)).to.deep.equal([
      ['0_0', 'standby', 'b', '-', 'the task has enough standbys'],
      ['0_1', 'active', 'a', '-', 'the task is active on several members and only one keeps it'],
      ['0_1', 'standby', 'b2', '-', 'its process has another replica of the task'],
      ['1_0', 'standby', 'b', '-', 'stateless tasks have no standbys'],
    ]);
  });

  it('warns about tasks that are active on several members', async () => {
    const contested = {
      cell: 'c',
      topology: [{ id: '0', tasks: 5 }],
      members: ['b', 'a'].map((id) => ({ id, process: id, active: { '0': [3, 1, 2, 0] } })),
    };
    saveProblem(contested);
    expect(await assign()).to.equal(0);
    expect(io.errors).to.equal(
      '4 tasks are active on several members: 0_0 (a, b), 0_1 (a, b), 0_2 (a, b) and 1 more. ' +
        'The member with the lowest id counts as the owner.\n',
    );
    saveProblem({ ...contested, configs: { placeAsKafka: true } });
    await assign();
    expect(io.errors).to.match(
      /: 0_0 .* lowest id counts as the owner \(Kafka-compatible sticky uses the last in Kafka's order\)\.\n$/,
    );
    const names = ['d', 'c', 'b', 'a\nb'];
    const members = names.map((id) => ({ id, process: id, active: { '0': [0] } }));
    saveProblem({ ...contested, members });
    await assign();
    expect(io.errors).to.match(
      /: 0_0 \(a\\u000ab, b, c and 1 more\)\. The member with the lowest id counts as the owner\.\n$/,
    );
  });

  it('reports that no tasks would move', async () => {
    saveProblem({ cell: 'c', topology: [], members: [] });
    expect(await assign()).to.equal(0);
    expect(io.output).to.match(
      /^Problem c: 0 tasks, 0 standby replicas, 0 members in 0 processes\n\nNo tasks would move\n/,
    );
    expect(io.output).to.not.contain('NaN');
  });

  it('compares all assignors or the selected ones', async () => {
    expect(await assign('--compare')).to.equal(0);
    expect(lines()[2]).to.deep.equal(['METRIC', 'sticky', 'balanced', 'highly_available', 'BEST']);
    expect(lines().at(-2)?.slice(-4)).to.deep.equal(['1', '1', '1', '1']);
    expect(await assign('--assignor', 'balanced', '--assignor', 'sticky')).to.equal(0);
    expect(lines()[2]).to.deep.equal(['METRIC', 'balanced', 'sticky', 'BEST']);
  });

  it('shows when and why the problem was saved', async () => {
    saveProblem({
      ...SAMPLE_PROBLEM,
      dump: { at: '2026-11-30T16:03:14.106Z', why: 'broken', detail: 'H1: twice' },
    });
    await assign();
    expect(lines()[1]).to.deep.equal([
      'Saved at 2026-11-30T16:03:14.106Z after an assignor failure (broken): H1: twice',
    ]);
  });

  it('exits with code 1 and the reason if the assignor fails', async () => {
    saveProblem({ ...SAMPLE_PROBLEM, members: [] });
    expect(await assign()).to.equal(1);
    expect(io.errors).to.equal(
      'Assignor sticky failed: Cannot assign the tasks of group "orders": no process is available\n',
    );
  });

  it('exits with code 2 for invalid arguments', async () => {
    const cases: readonly (readonly [args: readonly string[], said: RegExp])[] = [
      [[], /^error: one of --problem or --group is required\n/],
      [['--group', ''], /^error: --group requires a group id\n/],
      [['--problem', 'x', '--write', '-'], /^error: --write needs a file name\./],
      [
        ['--problem', file, '--group', 'g'],
        /^error: --problem and --group cannot be used together\n/,
      ],
      [['--problem', file, '--module', 'x'], /invalid\. "x" is not of the form name=path\.\n/],
      [['--problem', file, '--module', 'a b=x'], /invalid\. "a b" is not a valid name /],
      [
        ['--problem', file, '--module', 'sticky=x'],
        /invalid\. "sticky" is the name of a built-in assignor/,
      ],
      [
        ['--problem', file, '--module', 'x=x', '--module', 'x=y'],
        /invalid\. "x" appears more than once\.\n/,
      ],
      [['--problem', file, '--add-member', 'c,zone'], /Expected \[ID\]\[@PROCESS\]\[,TAG=VALUE/],
      [['--problem', file, '--assignor', 'x'], /^Unknown assignor "x"\. Use one of sticky, /],
      [
        ['--problem', file, '--standbys', '-1'],
        /'--standbys <number>' .*Expected an integer from 0 to 100\./,
      ],
      [['--problem', file, '--tasks', '0'], /Expected SUBTOPOLOGY=NUMBER/],
      [
        ['--problem', file, '--remove-member', 'x'],
        /^Cannot remove member "x": it is not in the problem\n$/,
      ],
      [
        ['--problem', file, '--lag', 'x'],
        /'--lag <number>' .*Expected .* 0 to 9223372036854775807\./,
      ],
      [['--problem', file, '--lag', '9223372036854775808'], /'--lag <number>' argument/],
      [['--problem', file, '--standbys', '101'], /'--standbys <number>' argument '101' is invalid/],
      [['--problem', file, '--tags', 'zone, zone'], /'--tags <tag,..>' .*unique, non-empty names/],
      [['--problem', file, '--tags', 'zone,,rack'], /'--tags <tag,..>' .*non-empty names/],
      [['--problem', file, '--add-member', 'x@'], /Expected \[ID\]\[@PROCESS\]/],
      [['--problem', file, '--add-member', 'x,zone=a,zone=b'], /Each tag may be given only once\./],
      [
        ['--problem', file, '--write', 'a', '--write', 'b'],
        /^error: option '--write <file>' may be given only once\n/,
      ],
    ];
    for (const [args, expected] of cases) {
      expect(await io.run('assign', ...args), args.join(' ')).to.equal(2);
      expect(io.errors).to.match(expected);
    }
  });

  it('rejects a problem whose assignor is not loaded, unless another is selected', async () => {
    saveProblem({ ...SAMPLE_PROBLEM, assignor: 'own' });
    expect(await assign()).to.equal(2);
    expect(io.errors).to.equal(
      'Cannot run assignor "own": not a built-in assignor (sticky, balanced, highly_available). ' +
        'Load it with --module own=PATH, or select another with --assignor.\n',
    );
    expect(await assign('--assignor', 'sticky')).to.equal(0);
  });

  it('explains why an assignor that is not loaded is missing from a comparison', async () => {
    saveProblem({ ...SAMPLE_PROBLEM, assignor: 'own' });
    expect(await assign('--compare')).to.equal(0);
    expect(lines()[2]).to.deep.equal(['METRIC', 'sticky', 'balanced', 'highly_available', 'BEST']);
    expect(lines().at(-2)).to.deep.equal([
      'own: not a built-in assignor (sticky, balanced, highly_available). ' +
        'Load it with --module own=PATH, or select another with --assignor.',
    ]);
  });

  it('counts new and missing tasks separately from moved tasks', async () => {
    saveProblem({
      cell: 'new',
      configs: { numStandbyReplicas: 2 },
      topology: [{ id: '0', tasks: 2, stateful: true }],
      members: [
        { id: 'a', process: 'pa' },
        { id: 'b', process: 'pb' },
      ],
    });
    expect(await assign()).to.equal(0);
    expect(io.errors).to.equal('');
    const rowOf = (name: string) => lines().find(([metric]) => metric === name)?.[1];
    expect(
      [
        'active tasks moved',
        'active tasks without a previous owner',
        'standby tasks moved',
        'standby tasks without a previous owner',
        'standby tasks missing',
      ].map(rowOf),
    ).to.deep.equal([undefined, '2', '0', '2', '2']);
  });

  it('omits metrics that do not apply to a stateless group', async () => {
    saveProblem({
      cell: 'stateless',
      topology: [{ id: '0', tasks: 2 }],
      members: [
        { id: 'a', process: 'pa', active: { '0': [0] } },
        { id: 'b', process: 'pb' },
      ],
    });
    expect(await assign('--compare')).to.equal(0);
    expect(lines().map(([first = '', second = '']) => first || second)).to.deep.equal([
      'Problem stateless: 2 tasks, 0 standby replicas, 2 members in 2 processes',
      '',
      'METRIC',
      'active tasks moved',
      'minimum for balance',
      'active tasks without a previous owner',
      'active task spread (Q2)',
      'process load spread (Q4b)',
      'unassigned tasks',
      '',
    ]);
  });

  it('formats a table of 150,000 moves', async () => {
    // The result for the sample problem supplies one move and the metrics.
    expect(await assign('--json')).to.equal(0);
    const [result]: [AssignorSuccess] = JSON.parse(io.output).answers;
    const moves = new Array(150_000).fill({ ...result.moves[0], reason: null });
    const text = formatResults(SAMPLE_PROBLEM, [{ ...result, moves }], moves.length);
    expect(text.match(/^0_1 +active +a +c\b/gm)?.length).to.equal(150_000);
  });

  it('uses singular nouns for a count of one', async () => {
    saveProblem({
      cell: 'c',
      topology: [{ id: '0', tasks: 1 }],
      members: [{ id: 'a', process: 'p' }],
    });
    await assign();
    expect(lines()[0]).to.deep.equal([
      'Problem c: 1 task, 0 standby replicas, 1 member in 1 process',
    ]);
  });
});
