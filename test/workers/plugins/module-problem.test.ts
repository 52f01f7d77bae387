import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { type AssignmentProblem, toGroupProblem } from '../../../machines/model/assignment.ts';
import type {
  Assignment,
  Assignor,
  Member,
  Problem,
  Task,
  TaskId,
} from '../../../workers/assignor-api.d.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem, listResult, readResult } from '../../../workers/encoding/encode.ts';
import { buildModuleProblem, readAssignment } from '../../../workers/plugins/module-problem.ts';
import {
  decodeModuleRequest,
  encodeModuleRequest,
} from '../../../workers/plugins/module-request.ts';
import runAssignment, { type AssignmentOutcome } from '../../../workers/thread.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../../support/assignors/assignment.ts';
import { AssignmentScenario } from '../../support/assignors/assignment-scenario.ts';
import { projectRoot } from '../../support/oracle.ts';

const buffers = new BufferPool();

/** Encodes and decodes a problem as a call to a module does, but without a child process. */
function simulateCall(problem: AssignmentProblem) {
  const encoded = encodeProblem(problem, buffers);
  const moduleProblem = buildModuleProblem(
    decodeModuleRequest(encodeModuleRequest(toGroupProblem(problem), encoded)),
  );
  return {
    problem: moduleProblem.problem,
    /** Validates a module's return value. Returns the result, or the outcome if it is invalid. */
    respond: (assignment: unknown) => {
      const placement = readAssignment(assignment, moduleProblem);
      const outcome = runAssignment({ buffer: encoded.workspace.buffer, placement });
      return outcome.status === 'assigned' ? listResult(problem, readResult(encoded)) : outcome;
    },
  };
}

const GROUP = assignmentProblem({
  subtopologies: [
    { subtopologyId: '0', taskCount: 2, stateful: true },
    { subtopologyId: 'out_1', taskCount: 1, stateful: false },
  ],
  numStandbyReplicas: 2,
  rackAwareAssignmentTags: ['zone'],
  members: [
    assignmentMember('a', {
      processId: 'P2',
      instanceId: 'one',
      rackId: 'r1',
      clientTags: [
        { key: 'zone', value: 'z1' },
        { key: 'disk', value: 'nvme' },
      ],
      active: tasks({ 0: [0], out_1: [0] }),
      taskOffsets: [{ subtopologyId: '0', partition: 1, offset: 5n }],
    }),
    assignmentMember('b', {
      processId: 'P1',
      standby: tasks({ 0: [0] }),
      topologyEpoch: 7,
      taskOffsets: [{ subtopologyId: '0', partition: 0, offset: 90n }],
      taskEndOffsets: [{ subtopologyId: '0', partition: 0, offset: 100n }],
    }),
  ],
});

const INVALID: Readonly<Record<string, [unknown, string]>> = {
  nothing: [
    undefined,
    'The module returned undefined, expected a Map or an object keyed by member id',
  ],
  'a list': [[], 'The module returned an array, expected a Map or an object keyed by member id'],
  'an unknown member': [{ z: {} }, 'Unknown member "z"'],
  'a member id that is not a string': [new Map([[7, {}]]), 'Unknown member 7'],
  'a member assignment that is not an object': [
    { a: 3 },
    'The assignment of member "a" is 3, expected { active, standby }',
  ],
  'a task list that is not an array': [
    { a: { active: '0_0' } },
    'The active list of member "a" is "0_0", expected an array',
  ],
  'an unknown task': [
    { a: { active: ['0_9'] } },
    'The active list of member "a" contains "0_9", which is not a known task id',
  ],
  'a task id that is not a string': [
    { a: { active: [{ taskId: '0_0' }] } },
    'The active list of member "a" contains an object, which is not a known task id',
  ],
  'a sparse array': [
    { a: { active: new Array(2) } },
    'The active list of member "a" contains undefined, which is not a known task id',
  ],
  'a huge sparse array': [
    { a: { active: new Array(1e9) } },
    'The active list of member "a" contains undefined, which is not a known task id',
  ],
  'an unknown task after all known tasks': [
    { a: { active: ['0_0', '0_1', 'out_1_0', '9_9'] } },
    'The active list of member "a" contains "9_9", which is not a known task id',
  ],
  'too many tasks': [
    { a: { active: ['0_0', '0_1', 'out_1_0', '0_0'] } },
    'The active list of member "a" has 4 entries, but there are only 3 tasks',
  ],
  'an unknown key': [
    { a: { actives: ['0_0', '0_1', 'out_1_0'] } },
    'Unknown key "actives" for member "a", expected active or standby',
  ],
  'a task with two active owners': [
    { a: { active: ['0_0'] }, b: { active: ['0_0'] } },
    'Task 0_0 is active on both "a" and "b"',
  ],
  'a standby of a stateless task': [
    { a: { standby: ['out_1_0'] } },
    'Task out_1_0 is stateless and cannot have a standby',
  ],
  'too many standbys': [{ a: { standby: ['0_0', '0_0'] } }, 'Task 0_0 has more than 1 standbys'],
  'a task twice on a process': [
    { a: { active: ['0_0', '0_1', 'out_1_0'], standby: ['0_0'] } },
    'Task 0_0 appears twice on process "P2": active on "a" and standby on "a"',
  ],
  'an unassigned task': [
    { a: { active: ['0_0', 'out_1_0'] } },
    'Task 0_1 is not active on any member',
  ],
};

describe('an assignor module', () => {
  it('receives the group with member and task ids', () => {
    const expected: Problem = {
      groupId: 'g',
      tasks: [
        {
          taskId: '0_0',
          subtopologyId: '0',
          partition: 0,
          stateful: true,
          activeOn: 'a',
          copies: [{ memberId: 'b', processId: 'P1', role: 'standby', caughtUp: true, offset: 90 }],
        },
        {
          taskId: '0_1',
          subtopologyId: '0',
          partition: 1,
          stateful: true,
          activeOn: null,
          copies: [{ memberId: 'a', processId: 'P2', role: 'disk', caughtUp: false, offset: 5 }],
        },
        {
          taskId: 'out_1_0',
          subtopologyId: 'out_1',
          partition: 0,
          stateful: false,
          activeOn: 'a',
          copies: [],
        },
      ],
      members: [
        {
          memberId: 'a',
          processId: 'P2',
          instanceId: 'one',
          rackId: 'r1',
          clientTags: { zone: 'z1', disk: 'nvme' },
          takesNewTasks: true,
          active: ['0_0', 'out_1_0'],
          standby: [],
        },
        {
          memberId: 'b',
          processId: 'P1',
          instanceId: null,
          rackId: null,
          clientTags: {},
          takesNewTasks: false,
          active: [],
          standby: ['0_0'],
        },
      ],
      processes: [
        { processId: 'P1', memberIds: ['b'] },
        { processId: 'P2', memberIds: ['a'] },
      ],
      standbysPerTask: 1,
      rackAwareAssignmentTags: ['zone'],
    };
    expect(simulateCall(GROUP).problem).to.deep.equal(expected);
  });

  for (const [title, [assignment, expected]] of Object.entries(INVALID)) {
    it(`gets a specific error for an invalid result: ${title}`, () => {
      expect(() => simulateCall(GROUP).respond(assignment)).to.throw(Error, expected);
    });
  }

  it('may return a Map or an object', () => {
    const assignment = { a: { active: ['out_1_0', '0_1', '0_0'] }, b: { standby: ['0_0'] } };
    const expected = {
      members: [
        { active: tasks({ 0: [0, 1], out_1: [0] }), standby: [] },
        { active: [], standby: tasks({ 0: [0] }) },
      ],
      unassigned: [],
    };
    expect(simulateCall(GROUP).respond(assignment)).to.deep.equal(expected);
    expect(simulateCall(GROUP).respond(new Map(Object.entries(assignment)))).to.deep.equal(
      expected,
    );
  });

  it('must satisfy the hard invariants (H5, ASG-11)', () => {
    const broken = (assignment: Assignment) => {
      const outcome = simulateCall(GROUP).respond(assignment) as AssignmentOutcome;
      return outcome.status === 'broken' ? outcome.violation.split(':')[0] : outcome.status;
    };
    const all = ['0_0', '0_1', 'out_1_0'];
    expect(broken({ a: { active: all } })).to.equal('H5');
    expect(broken({ b: { active: all } })).to.equal('Stale topology');
  });

  it('gets an error that names the task with too few standbys', () => {
    const current = {
      ...GROUP,
      members: GROUP.members.map((member) => ({ ...member, topologyEpoch: 1 })),
    };
    const assignment = { a: { active: ['0_0', '0_1', 'out_1_0'] }, b: { standby: ['0_1'] } };
    expect(() => simulateCall(current).respond(assignment)).to.throw(
      Error,
      'Task 0_0 has 0 standbys, expected 1',
    );
  });

  it('may modify its input', () => {
    const { problem, respond } = simulateCall(GROUP);
    const { tasks: input, members } = problem as unknown as { tasks: Task[]; members: Member[] };
    const [first] = input.splice(0);
    input.push(...members.splice(0).map(() => first as Task));
    expect(
      respond({ a: { active: ['out_1_0', '0_1', '0_0'] }, b: { standby: ['0_0'] } }),
    ).to.have.property('members');
  });

  it('need not satisfy the quotas of sticky (H7)', () => {
    const uneven = assignmentProblem({
      subtopologies: [{ subtopologyId: '0', taskCount: 4, stateful: false }],
      members: [assignmentMember('a'), assignmentMember('b')],
    });
    const all = tasks({ 0: [0, 1, 2, 3] });
    expect(
      simulateCall(uneven).respond({ a: { active: ['0_0', '0_1', '0_2', '0_3'] } }),
    ).to.deep.equal({
      members: [
        { active: all, standby: [] },
        { active: [], standby: [] },
      ],
      unassigned: [],
    });
  });

  it('can express the result of a built-in assignor', () => {
    // Members are numbered in a different order with placeAsKafka.
    const asKafka = randomProblems(20).map((problem) => ({ ...problem, placeAsKafka: true }));
    for (const problem of [...randomProblems(40), ...asKafka]) {
      const builtIn = assignDirectly(problem);
      const names = (list: (typeof builtIn)['unassigned']): TaskId[] =>
        list.flatMap(({ subtopologyId, partitions }) =>
          partitions.map((partition) => `${subtopologyId}_${partition}`),
        );
      const assignment = new Map(
        problem.members.map(({ memberId }, i) => {
          const { active = [], standby = [] } = builtIn.members[i] ?? {};
          return [memberId, { active: names(active), standby: names(standby) }];
        }),
      );
      expect(simulateCall(problem).respond(assignment)).to.deep.equal(builtIn);
    }
  });
});

describe('the example in docs/reference/assignors.md', () => {
  it('satisfies the invariants when all members take new tasks (H1 to H6)', async () => {
    const text = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
    const [, code = ''] = /^```js\n(.*?)^```$/ms.exec(text) ?? [];
    const url = `data:text/javascript,${encodeURIComponent(code)}`;
    const { default: assign } = (await import(url)) as { default: Assignor };
    let standbys = 0;
    for (const problem of randomProblems(80)) {
      const { problem: input, respond } = simulateCall(problem);
      if (input.members.some(({ takesNewTasks }) => !takesNewTasks)) continue;
      standbys += input.standbysPerTask;
      expect(respond(await assign(input))).to.have.property('members');
    }
    expect(standbys).to.be.above(0);
  });
});

describe('docs/examples/nvme-first.mjs', () => {
  let nvmeFirst: Assignor;
  before(async () => {
    const { href } = new URL(`file://${projectRoot}/docs/examples/nvme-first.mjs`);
    ({ default: nvmeFirst } = (await import(href)) as { default: Assignor });
  });

  it('satisfies the invariants for random groups (H1 to H6, ASG-11)', async () => {
    for (const problem of randomProblems(150)) {
      const { problem: input, respond } = simulateCall(problem);
      expect(respond(await nvmeFirst(input))).to.have.property('members');
    }
  });

  it('keeps standbys in place when a member joins, up to an even share', async () => {
    const member = (memberId: string, active: readonly number[], standby: readonly number[]) =>
      assignmentMember(memberId, {
        processId: memberId,
        clientTags: [{ key: 'disk', value: 'nvme' }],
        active: active.length === 0 ? [] : tasks({ 0: [...active] }),
        standby: standby.length === 0 ? [] : tasks({ 0: [...standby] }),
      });
    const problem = assignmentProblem({
      subtopologies: [{ subtopologyId: '0', taskCount: 6, stateful: true }],
      members: [
        member('a', [0, 1, 2], [3, 4, 5]),
        member('b', [3, 4, 5], [0, 1, 2]),
        member('c', [], []),
      ],
      numStandbyReplicas: 1,
    });
    const { problem: input, respond } = simulateCall(problem);
    expect(respond(await nvmeFirst(input))).to.deep.equal({
      members: [
        { active: tasks({ 0: [0, 1] }), standby: tasks({ 0: [3, 4] }) },
        { active: tasks({ 0: [2, 3] }), standby: tasks({ 0: [0, 1, 5] }) },
        { active: tasks({ 0: [4, 5] }), standby: tasks({ 0: [2] }) },
      ],
      unassigned: [],
    });
  });

  it('places stateful tasks on tagged members and keeps them there', async () => {
    const problem = assignmentProblem({
      subtopologies: [
        { subtopologyId: '0', taskCount: 4, stateful: true },
        { subtopologyId: '1', taskCount: 2, stateful: false },
      ],
      members: ['a', 'b', 'c'].map((memberId) =>
        assignmentMember(memberId, {
          processId: memberId,
          clientTags: [{ key: 'disk', value: memberId === 'a' ? 'hdd' : 'nvme' }],
          active: memberId === 'c' ? tasks({ 0: [0, 1] }) : [],
        }),
      ),
    });
    const { problem: input, respond } = simulateCall(problem);
    expect(respond(await nvmeFirst(input))).to.deep.equal({
      members: [
        { active: tasks({ 1: [0, 1] }), standby: [] },
        { active: tasks({ 0: [2, 3] }), standby: [] },
        { active: tasks({ 0: [0, 1] }), standby: [] },
      ],
      unassigned: [],
    });
  });
});

/** Generates small groups after random changes, including stale members and state on disk. */
function randomProblems(count: number): AssignmentProblem[] {
  return Array.from({ length: count }, (_, seed) => {
    const scenario = new AssignmentScenario(seed, 'small');
    for (let change = 0; change < 3; change++) {
      scenario.apply(assignDirectly(scenario.problem));
      scenario.change();
    }
    return scenario.problem;
  }).filter(({ members }) => members.length > 0);
}
