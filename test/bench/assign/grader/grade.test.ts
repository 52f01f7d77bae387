import { expect } from 'chai';
import { type Assignment, withAssignment } from '../../../../bench/assign/cases.ts';
import { grade } from '../../../../bench/assign/grader/grade.ts';
import type { ProblemFile, ProblemMember } from '../../../../src/problem/problem-file.ts';

const INT64_MAX = '9223372036854775807';
const MEMBER_IDS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** Three processes of two members. Subtopology `s` is stateful, and `l` is stateless. */
const PROBLEM: ProblemFile = {
  cell: 'example',
  assignor: 'sticky',
  configs: { numStandbyReplicas: 1, rackAwareAssignmentTags: ['zone'] },
  topology: [
    { id: 's', tasks: 6, stateful: true },
    { id: 'l', tasks: 6 },
  ],
  members: MEMBER_IDS.map((id, index) => {
    const process = Math.floor(index / 2);
    return { id, process: `p${process}`, tags: { zone: `z${process % 2}` } };
  }),
};

/** Member i runs s_i and l_i, and has a standby of a task that runs on the next process. */
const VALID: Assignment = Object.fromEntries(
  MEMBER_IDS.map((id, i) => [id, { active: { s: [i], l: [i] }, standby: { s: [(i + 2) % 6] } }]),
);

type Changes = Readonly<Record<string, object>>;

/** Returns the valid assignment with some roles of some members replaced. */
function outputWith(changes: Changes = {}) {
  const assignment = { ...VALID };
  for (const [id, roles] of Object.entries(changes)) assignment[id] = { ...VALID[id], ...roles };
  return { assignment };
}

function withMembers(
  problem: ProblemFile,
  changes: Readonly<Record<string, Partial<ProblemMember>>>,
): ProblemFile {
  const members = problem.members.map((member) => ({ ...member, ...changes[member.id] }));
  return { ...problem, members };
}

describe('grade()', () => {
  describe('invariants', () => {
    it('accepts a valid assignment', () => {
      expect(grade(PROBLEM, outputWith())).to.deep.include({ state: 'graded', rules: {} });
    });

    const violations: readonly [code: string, description: string, changes: Changes][] = [
      ['H1', 'a task without an owner', { a: { active: { s: [0] } } }],
      ['H1', 'a task with two owners', { c: { active: { s: [2], l: [0, 2] } } }],
      ['H2', 'an unknown member', { ghost: {} }],
      ['H2', 'an unknown subtopology', { a: { active: { s: [0], l: [0], x: [0] } } }],
      ['H2', 'a partition out of range', { a: { active: { s: [0], l: [0, 6] } } }],
      ['H2', 'a negative partition', { a: { standby: { s: [2, -1] } } }],
      ['H2', 'an empty partition list', { a: { standby: { s: [2], l: [] } } }],
      ['H2', 'an unknown role', { a: { sleeping: { s: [1] } } }],
      ['H3', "a standby on the owner's process", { a: { standby: { s: [1] } } }],
      ['H3', 'a standby on the owner', { a: { standby: { s: [0] } } }],
      ['H3', 'two standbys on one process', { b: { standby: { s: [3, 2] } } }],
      ['H3', 'a duplicate partition', { a: { standby: { s: [2, 2] } } }],
      ['H4', 'a standby of a stateless task', { a: { standby: { s: [2], l: [3] } } }],
      ['H5', 'too few standbys', { a: { standby: {} } }],
      ['H5', 'too many standbys', { e: { standby: { s: [0, 2] } } }],
      ['H6', 'a warm-up task', { a: { warmup: { s: [5] } } }],
      [
        'H7',
        'an exceeded quota',
        { a: { active: { s: [0], l: [0, 1] } }, b: { active: { s: [1] } } },
      ],
      [
        'H7s',
        'an exceeded stateful quota',
        { a: { active: { s: [0, 4] } }, e: { active: { l: [0, 4] } } },
      ],
    ];
    for (const [code, description, changes] of violations) {
      it(`reports ${code} for ${description}`, () => {
        expect(grade(PROBLEM, outputWith(changes)).rules).to.include({ [code]: 1 });
      });
    }

    it('reports H1 for a task listed as unassigned although members are eligible', () => {
      for (const output of [outputWith(), outputWith({ a: { active: { s: [0] } } })]) {
        expect(grade(PROBLEM, { ...output, unassigned: ['l_0'] }).rules).to.deep.equal({ H1: 1 });
      }
    });

    it('reports H2 for a missing member', () => {
      const { f: _missing, ...assignment } = VALID;
      expect(grade(PROBLEM, { assignment }).rules).to.include({ H2: 1 });
    });

    it('reports H5 for standbys in a group with one process', () => {
      const members = PROBLEM.members.map((member) => ({ ...member, process: 'p' }));
      expect(grade({ ...PROBLEM, members }, outputWith()).rules).to.include({ H5: 6 });
    });

    it('reports STALE when a member with a stale topology receives a new task', () => {
      const problem = withMembers(PROBLEM, {
        a: { stale: true, active: { s: [0] }, standby: { s: [2] } },
      });
      expect(grade(problem, outputWith()).rules).to.deep.equal({ STALE: 1 });
    });

    it('reports an error unless the group is empty or the assignor is absent', () => {
      expect(grade(PROBLEM, { error: 'Oops' }).rules).to.deep.equal({ ERROR: 1 });
      expect(grade({ ...PROBLEM, members: [] }, { error: 'none' }).state).to.equal('refused');
      expect(grade(PROBLEM, { error: 'ABSENT: balanced' }).state).to.equal('absent');
    });

    it('accepts idle members when there are more members than tasks', () => {
      const problem = {
        ...PROBLEM,
        topology: [{ id: 's', tasks: 1, stateful: true }],
        configs: {},
      };
      const idle = Object.fromEntries(MEMBER_IDS.map((id) => [id, {}]));
      const { rules, q } = grade(problem, { assignment: { ...idle, a: { active: { s: [0] } } } });
      expect(rules).to.deep.equal({});
      expect(q).to.include({ Q1: 1 });
    });
  });

  describe('quality metrics', () => {
    const rebalancing: ProblemFile = {
      ...withMembers(withAssignment(PROBLEM, VALID), {
        a: { active: { s: [0], l: [1] } },
        b: { active: { l: [0] } },
        c: { active: { s: [2, 1], l: [2] }, standby: { s: [4, 0] } },
        e: { standby: {}, offsets: { s: { 0: 5 } } },
        f: { offsets: { s: { 2: 5 } } },
      }),
      departed: [
        { id: 'g', process: 'p8', active: { s: [5] } },
        { id: 'h', process: 'p9', standby: { s: [5] } },
      ],
    };

    it('computes every metric of a rebalance', () => {
      expect(grade(rebalancing, outputWith()).q).to.deep.equal({
        Q1: 0,
        Q2: 0,
        Q3: 0,
        Q4a: 0,
        Q4b: 0,
        Q4c: 0,
        Q5: 9 / 12, // l_0, l_1 and s_1 change member.
        Q6: 11 / 12, // Only s_1 changes process.
        Q7: 2, // The replicas of s_0 and s_1 leave p1.
        Q7x: 0,
        moved: 3,
        movedx: 2, // Balance requires only one move, away from c.
        built: 2,
        Q8sp: 5 / 6,
        Q8sm: 5 / 6,
        Q8lm: 4 / 6,
        Q8bp: 5 / 6,
        Q8bm: 5 / 6,
        Q9: 1 / 2, // The state on e is reused, but the state on f is not.
        Q9b: 1, // s_1 was caught up only on p1.
        Q10: 5 / 6, // s_0 and s_1 have both replicas in zone z0.
        Q11: 0, // s_5 still has replicas in the group.
      });
    });

    it('counts tasks whose replicas were all on departed members', () => {
      const noTasks = { active: {}, standby: {} };
      const problem = withMembers(rebalancing, { d: noTasks, f: noTasks });
      expect(grade(problem, outputWith()).q).to.include({ Q11: 1 });
    });

    it('measures the spread of an unbalanced assignment', () => {
      const output = outputWith({
        a: { active: { s: [0, 1], l: [0, 1] }, standby: {} },
        b: { active: {} },
        e: { standby: { s: [0, 2] } },
      });
      expect(grade(PROBLEM, output).q).to.include({ Q1: 2, Q2: 4, Q3: 2, Q4a: 3, Q4b: 1, Q4c: 1 });
    });

    it('treats a standby as caught up only if its lag is known and acceptable', () => {
      for (const [offset, endOffset, coldStarts] of [
        [0, 10_000, 1],
        [0, 10_001, 0],
        [INT64_MAX, INT64_MAX, 0],
      ] as const) {
        const problem = withMembers(PROBLEM, {
          c: {
            standby: { s: [0] },
            offsets: { s: { 0: offset } },
            endOffsets: { s: { 0: endOffset } },
          },
        });
        expect(grade(problem, outputWith()).q).to.include({ Q9b: coldStarts });
      }
    });
  });
});
