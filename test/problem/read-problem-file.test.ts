import { expect } from 'chai';
import type { ProblemFile } from '../../src/problem/problem-file.ts';
import {
  PROBLEM_BYTES_MAX,
  PROBLEM_MEMBERS_MAX,
  PROBLEM_TASKS_MAX,
  PROBLEM_TOTAL_STANDBYS_MAX,
  parseProblemFile,
  readProblemFile,
} from '../../src/problem/read-problem-file.ts';
import { ProblemFileError } from '../../src/problem/validators.ts';
import { fc } from '../support/fast-check.ts';

/** A problem that uses every field. */
const FULL_PROBLEM: ProblemFile = {
  cell: 'orders',
  assignor: 'highly_available',
  configs: {
    numStandbyReplicas: 1,
    rackAwareAssignmentTags: ['zone'],
    acceptableRecoveryLag: '9007199254740993',
    placeAsKafka: true,
  },
  topology: [
    { id: '0', tasks: 4, stateful: true },
    { id: '__proto__', tasks: 2 },
  ],
  members: [
    {
      id: 'a',
      process: 'p1',
      instance: 'i',
      rack: '',
      tags: { zone: '' },
      stale: false,
      active: { '0': [0, 3], ['__proto__']: [1] },
      standby: { '0': [1] },
      warmup: { '0': [2] },
      offsets: { '0': { '3': 12, '1': '9223372036854775807' } },
      endOffsets: { '0': { '3': 0 } },
      target: { active: { '0': [0] }, standby: {} },
    },
    { id: 'b', process: 'p2' },
  ],
  previousBy: 'sticky',
  departed: [{ id: 'z', process: 'p9', active: { '0': [2] } }],
  group: { id: 'orders', epoch: 7, assignmentEpoch: 6, topologyEpoch: 2 },
  dump: { at: '2026-11-30T16:03:14.106Z', why: 'broken', detail: 'H1', by: 'headgate' },
};

/** Copies the full problem and sets the field at `path`, or deletes it if `value` is undefined. */
function withField(path: readonly (string | number)[], value: unknown): unknown {
  const copy = JSON.parse(JSON.stringify(FULL_PROBLEM));
  const [last = '', ...before] = path.toReversed();
  const parent = before.toReversed().reduce((node, key) => node[key], copy);
  if (value === undefined) delete parent[last];
  else parent[last] = value;
  return copy;
}

function errorMessageOf(work: () => unknown): string {
  try {
    work();
  } catch (error) {
    if (error instanceof ProblemFileError) return error.message;
    throw error;
  }
  return 'none';
}

describe('parseProblemFile()', () => {
  it('parses every field', () => {
    expect(parseProblemFile(JSON.stringify(FULL_PROBLEM))).to.deep.equal(FULL_PROBLEM);
  });

  it('requires only a name, a topology and members', () => {
    const minimal = { cell: '', topology: [], members: [] };
    expect(readProblemFile(minimal)).to.deep.equal(minimal);
  });

  type InvalidCase = readonly [path: (string | number)[], value: unknown, text: string];
  const invalidCases: readonly InvalidCase[] = [
    [['cell'], 5, 'cell is 5, expected a string'],
    [['members'], undefined, 'members is missing'],
    [['members', 1, 'process'], undefined, 'members[1].process is missing'],
    [['members', 1, 'process'], '', 'members[1].process is "", expected a non-empty string'],
    [['members', 1, 'id'], 'a', 'members[1].id is "a", which duplicates members[0].id'],
    [['topology', 1, 'id'], '0', 'topology[1].id is "0", which duplicates topology[0].id'],
    [['members', 0, 'standby', '7'], [0], 'members[0].standby has unknown subtopology "7"'],
    [
      ['members', 0, 'offsets', 'x y'],
      { '0': 1 },
      'members[0].offsets has unknown subtopology "x y"',
    ],
    [
      ['members', 0, 'active', '0', 1],
      4,
      'members[0].active["0"][1] has partition 4, expected 0 to 3',
    ],
    [['members', 0, 'active', '0', 1], 0, 'members[0].active["0"][1] repeats partition 0'],
    [
      ['members', 0, 'active', '0', 1],
      -1,
      'members[0].active["0"][1] is -1, expected an integer from 0 to 999999',
    ],
    [
      ['members', 0, 'target', 'active', '0', 0],
      4,
      'members[0].target.active["0"][0] has partition 4, expected 0 to 3',
    ],
    [
      ['departed', 0, 'active', '0', 0],
      9,
      'departed[0].active["0"][0] has partition 9, expected 0 to 3',
    ],
    [
      ['members', 0, 'endOffsets', '0', '4'],
      1,
      'members[0].endOffsets["0"] has partition "4", expected 0 to 3',
    ],
    [
      ['members', 0, 'offsets', '0', '01'],
      1,
      'members[0].offsets["0"] has partition "01", expected 0 to 3',
    ],
    ...[-1, 0.5, 2 ** 53, '9223372036854775808', '-1', '1e3', '', null].map(
      (value): InvalidCase => [
        ['members', 0, 'offsets', '0', '3'],
        value,
        `members[0].offsets["0"]["3"] is ${typeof value === 'string' ? JSON.stringify(value) : value}, expected an integer from 0 to 9223372036854775807 (as a string if above 9007199254740991)`,
      ],
    ),
    [
      ['members', 0, 'stale'],
      true,
      'members[0].stale cannot be true when configs.placeAsKafka is true',
    ],
    [['members', 0, 'stale'], 1, 'members[0].stale is 1, expected true or false'],
    [['members', 0, 'tags'], ['zone'], 'members[0].tags is an array, expected an object'],
    [['members', 0, 'tags', 'zone'], null, 'members[0].tags.zone is null, expected a string'],
    [['members'], {}, 'members is an object, expected an array'],
    [
      ['topology', 0, 'partitions'],
      4,
      'topology[0].partitions is an unknown field, expected one of: id, tasks, stateful',
    ],
    [
      ['configs', 'numStandbyReplicas'],
      -1,
      'configs.numStandbyReplicas is -1, expected an integer from 0 to 100',
    ],
    [
      ['topology', 0, 'tasks'],
      PROBLEM_TASKS_MAX + 1,
      `topology[0].tasks is 1000001, expected an integer from 0 to ${PROBLEM_TASKS_MAX}`,
    ],
    [
      ['topology', 0, 'tasks'],
      PROBLEM_TASKS_MAX - 1,
      `topology[1] brings the total to 1000001 tasks, expected at most ${PROBLEM_TASKS_MAX}`,
    ],
    [
      ['members'],
      Array(PROBLEM_MEMBERS_MAX + 1).fill(0),
      `members has 100001 entries, expected at most ${PROBLEM_MEMBERS_MAX}`,
    ],
    [
      ['members', 0, 'stale'],
      'x'.repeat(99),
      `members[0].stale is "${'x'.repeat(60)}"…, expected true or false`,
    ],
  ];
  for (const [path, value, text] of invalidCases) {
    it(`rejects: ${text}`, () => {
      expect(errorMessageOf(() => readProblemFile(withField(path, value)))).to.equal(text);
    });
  }

  it('rejects too many standbys in total', () => {
    const members = Array.from({ length: 4 }, (_, index) => ({
      id: `${index}`,
      process: `${index}`,
    }));
    const file = {
      cell: 'c',
      configs: { numStandbyReplicas: 50 },
      topology: [{ id: '0', tasks: PROBLEM_TASKS_MAX }],
      members,
    };
    expect(errorMessageOf(() => readProblemFile(file))).to.equal(
      `configs.numStandbyReplicas requires up to 3000000 standbys, expected at most ${PROBLEM_TOTAL_STANDBYS_MAX}`,
    );
  });

  it('rejects input that is too long, not JSON or not an object', () => {
    expect(errorMessageOf(() => parseProblemFile(' '.repeat(PROBLEM_BYTES_MAX + 1)))).to.equal(
      `The input is ${PROBLEM_BYTES_MAX + 1} characters long, expected at most ${PROBLEM_BYTES_MAX}`,
    );
    expect(errorMessageOf(() => parseProblemFile('{"cell":'))).to.match(/^The input is not JSON: /);
    expect(errorMessageOf(() => parseProblemFile('[]'))).to.equal(
      'The input is an array, expected an object',
    );
  });

  it("does not quote a secret's file that was named by mistake", () => {
    const token = 'fedcba9876543210'.repeat(4);
    for (const [text, message] of [
      [token, 'is not JSON: unexpected text near line 1'],
      ['hunter2\n', 'is not JSON: unexpected text near line 1'],
      ['undefined', 'is not JSON: unexpected text near line 1'],
      [`{\n"a": 1,\n"a-long-name": ${token}\n}`, 'is not JSON: unexpected text near line 3'],
      [`"${token}"`, 'is a string, expected an object'],
      ['1234567890123456', 'is a number, expected an object'],
    ] as const)
      expect(errorMessageOf(() => parseProblemFile(text))).to.equal(`The input ${message}`);
  });

  it('ignores a byte order mark', () => {
    const file = { cell: 'c', topology: [], members: [] };
    expect(parseProblemFile(`\uFEFF${JSON.stringify(file)}`)).to.deep.equal(file);
  });

  it('reports deep nesting and very long keys with a short message', () => {
    const nested = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;
    const message = errorMessageOf(() =>
      parseProblemFile(
        `{"cell":"c","topology":[],"members":[],"${'x'.repeat(100_000)}":${nested}}`,
      ),
    );
    expect(message).to.match(/^\["x{60}"…\] is an unknown field, expected one of: cell, /);
    expect(errorMessageOf(() => parseProblemFile(`{"cell":${nested}}`))).to.equal(
      'cell is an array, expected a string',
    );
  });

  it('accepts randomly corrupted text or rejects it with a one-line message', async () => {
    const json = JSON.stringify(FULL_PROBLEM, null, 1);
    const positions = fc.nat({ max: json.length });
    const edits = fc.array(fc.tuple(positions, fc.nat({ max: 5 }), fc.string({ maxLength: 4 })), {
      minLength: 1,
      maxLength: 3,
    });
    await fc.assert(
      fc.property(edits, (list) => {
        const text = list.reduce(
          (before, [index, removed, added]) =>
            before.slice(0, index) + added + before.slice(index + removed),
          json,
        );
        expect(errorMessageOf(() => parseProblemFile(text))).to.match(/^[^\n]+$/);
      }),
    );
  });

  it('accepts a random value in any field or rejects it with its location', async () => {
    const paths = pathsOf(FULL_PROBLEM, []);
    const values = fc.oneof(
      fc.jsonValue({ maxDepth: 2 }),
      fc.constantFrom(-1, 2 ** 53, 0.5, '0', '__proto__'),
    );
    await fc.assert(
      fc.property(fc.constantFrom(...paths), values, (path, value) => {
        const message = errorMessageOf(() => readProblemFile(withField(path, value)));
        expect(message).to.match(/^[^\n]+$/);
        // A change to the topology can be reported at a member whose task no longer exists.
        if (message === 'none' || path[0] === 'topology') return;
        expect(message).to.contain(path[0]);
      }),
      { numRuns: 500 },
    );
  });
});

/** Lists the paths of all nested values. */
function pathsOf(value: unknown, path: readonly (string | number)[]): (string | number)[][] {
  if (typeof value !== 'object' || value === null) return [];
  const keys = Array.isArray(value) ? [...value.keys()] : Object.keys(value);
  return keys.flatMap((key) => [
    [...path, key],
    ...pathsOf((value as Record<string | number, unknown>)[key], [...path, key]),
  ]);
}
