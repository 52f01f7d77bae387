import { expect } from 'chai';
import { reconcile } from '../../../machines/assignment/reconcile.ts';
import { newGroup, newMember } from '../../../machines/model/empty.ts';
import type { Member } from '../../../machines/model/member.ts';
import { withEpoch } from '../../../machines/model/task-list.ts';
import type { HeldTasks, TasksByRole } from '../../../machines/model/tasks.ts';
import { updateHolders } from '../../../machines/state/holders.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

/** Parses `active|standby|warmup`. */
function roles(text: string): TasksByRole {
  const [active = '[]', standby = '[]', warmup = '[]'] = text.split('|');
  return { active: readTasks(active), standby: readTasks(standby), warmup: readTasks(warmup) };
}
function held(text: string, epoch: number): HeldTasks {
  const { active, standby, warmup } = roles(text);
  return { active: withEpoch(active, epoch), standby, warmup };
}

type Scenario = {
  /** The state, member epoch and previous member epoch: `stable 2/1`. */
  readonly state?: string;
  readonly has?: string;
  readonly revoking?: string;
  readonly target: string;
  readonly epoch?: number;
  /** The tasks reported in the heartbeat, if any. */
  readonly owns?: string;
  /** The tasks of other members, by process. The member under test is in `p1`. */
  readonly others?: Readonly<Record<string, string>>;
};

const STATES = {
  stable: 'stable',
  unrevoked: 'unrevokedTasks',
  unreleased: 'unreleasedTasks',
  unknown: 'unknown',
} as const;

function memberOf({ state = 'stable 2/1', has = '[]', revoking = '[]' }: Scenario): Member {
  const [stateName = '', epochs = ''] = state.split(' ');
  const [memberEpoch = 0, previousMemberEpoch = 0] = epochs.split('/').map(Number);
  return {
    ...newMember('A'),
    processId: 'p1',
    state: STATES[stateName as keyof typeof STATES],
    memberEpoch,
    previousMemberEpoch,
    assigned: held(has, 2),
    pendingRevocation: held(revoking, 2),
  };
}

/** Reconciles and formats the result: `unrevoked 2/2 has 0:[0]|[]|[] revoking 0:[1]|[]|[]`. */
function outcome(scenario: Scenario): string {
  const member = memberOf(scenario);
  let holders = updateHolders(newGroup('g').holders, undefined, member);
  for (const [processId, tasks] of Object.entries(scenario.others ?? {})) {
    const other = { processId, assigned: held(tasks, 1), pendingRevocation: held('[]', 0) };
    holders = updateHolders(holders, undefined, other);
  }
  const { member: after } = reconcile({
    member,
    assignmentEpoch: scenario.epoch ?? 3,
    target: roles(scenario.target),
    owned: scenario.owns === undefined ? undefined : roles(scenario.owns),
    holders,
  });
  if (after === member) return 'same';
  const [state] = Object.entries(STATES).find(([, name]) => name === after.state) ?? [];
  const show = ({ active, standby, warmup }: HeldTasks) =>
    [active, standby, warmup].map(writeTasks).join('|');
  const epochs = `${after.memberEpoch}/${after.previousMemberEpoch}`;
  const revoking = show(after.pendingRevocation);
  return `${state} ${epochs} has ${show(after.assigned)}${revoking === '[]|[]|[]' ? '' : ` revoking ${revoking}`}`;
}

const TABLE: readonly (readonly [string, Scenario, string])[] = [
  [
    'REC-1 leaves a reconciled member unchanged',
    { state: 'stable 3/2', has: '0:[0]', target: '0:[1]' },
    'same',
  ],
  [
    'OUT-2 assigns free tasks and advances the epoch',
    { has: '0:[0]', target: '0:[0-1]' },
    'stable 3/2 has 0:[0-1]|[]|[]',
  ],
  [
    'OUT-4 advances only the epoch if the tasks match',
    { has: '0:[0]', target: '0:[0]' },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
  [
    'OUT-1 revokes tasks that are not in the target',
    { has: '0:[0-1]', target: '0:[0]' },
    'unrevoked 2/2 has 0:[0]|[]|[] revoking 0:[1]|[]|[]',
  ],
  [
    'REC-7 assigns no new tasks during a revocation',
    { has: '0:[0-1]', target: '0:[0,5]' },
    'unrevoked 2/2 has 0:[0]|[]|[] revoking 0:[1]|[]|[]',
  ],
  [
    'REC-8 skips the revocation of a task that the member does not own',
    { has: '0:[0-1]', target: '0:[0,5]', owns: '0:[0]' },
    'stable 3/2 has 0:[0,5]|[]|[]',
  ],
  [
    'REC-2 revokes a task that the member still reports',
    { has: '0:[0-1]', target: '0:[0]', owns: '0:[0-1]' },
    'unrevoked 2/2 has 0:[0]|[]|[] revoking 0:[1]|[]|[]',
  ],
  [
    'OUT-3 BLK-A waits for an active task that another process holds',
    { target: '0:[0]', others: { p2: '0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'OUT-2 assigns free tasks while waiting for the others',
    { target: '0:[0-1]', others: { p2: '0:[0]' } },
    'unreleased 3/2 has 0:[1]|[]|[]',
  ],
  [
    'BLK-A blocks an active task on a standby in the same process',
    { target: '0:[0]', others: { p1: '[]|0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'BLK-A blocks an active task on a warm-up in the same process',
    { target: '0:[0]', others: { p1: '[]|[]|0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'BLK-N assigns an active task despite replicas in other processes',
    { target: '0:[0]', others: { p2: '[]|0:[0]' } },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
  [
    'BLK-S blocks a standby on an active task in the same process',
    { target: '[]|0:[0]', others: { p1: '0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'BLK-S blocks a standby on a standby in the same process',
    { target: '[]|0:[0]', others: { p1: '[]|0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'BLK-N assigns a standby despite holders in other processes',
    { target: '[]|0:[0]', others: { p2: '0:[0]|[]' } },
    'stable 3/2 has []|0:[0]|[]',
  ],
  [
    'BLK-W blocks a warm-up on a replica in the same process',
    { target: '[]|[]|0:[0]', others: { p1: '[]|0:[0]' } },
    'unreleased 3/2 has []|[]|[]',
  ],
  [
    'BLK-N assigns a warm-up despite holders in other processes',
    { target: '[]|[]|0:[0]', others: { p2: '0:[0]|[]' } },
    'stable 3/2 has []|[]|0:[0]',
  ],
  [
    'ROL-1 assigns the standby while revoking the active task',
    { has: '0:[0-1]', target: '0:[0]|0:[1]' },
    'unrevoked 2/2 has 0:[0]|0:[1]|[] revoking 0:[1]|[]|[]',
  ],
  [
    'ROL-1 demotes in one step if the member already reports the standby',
    { has: '0:[0-1]', target: '0:[0]|0:[1]', owns: '0:[0]|0:[1]' },
    'stable 3/2 has 0:[0]|0:[1]|[]',
  ],
  [
    'ROL-2 turns a standby into a warm-up in one step',
    { has: '[]|0:[0]', target: '[]|[]|0:[0]' },
    'stable 3/2 has []|[]|0:[0]',
  ],
  [
    'ROL-2 turns a warm-up into a standby in one step',
    { has: '[]|[]|0:[0]', target: '[]|0:[0]' },
    'stable 3/2 has []|0:[0]|[]',
  ],
  [
    'ROL-2 changes the role of a replica during a revocation',
    { has: '0:[5]|0:[0]', target: '[]|[]|0:[0]' },
    'unrevoked 2/2 has []|[]|0:[0] revoking 0:[5]|[]|[]',
  ],
  [
    'ROL-3 promotes a standby if the active task is free',
    { has: '[]|0:[0]', target: '0:[0]' },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
  [
    'ROL-3 promotes a warm-up if the active task is free',
    { has: '[]|[]|0:[0]', target: '0:[0]' },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
  [
    'ROL-3 keeps the standby until the active task is released',
    { has: '[]|0:[0]', target: '0:[0]', others: { p2: '0:[0]' } },
    'unreleased 3/2 has []|0:[0]|[]',
  ],
  [
    'ROL-3 completes revocations before a promotion',
    { has: '0:[5]|0:[0]', target: '0:[0]' },
    'unrevoked 2/2 has []|0:[0]|[] revoking 0:[5]|[]|[]',
  ],
  [
    'REC-3 changes nothing while the member reports a revoked task',
    { state: 'unrevoked 2/2', has: '0:[0]', revoking: '0:[1]', target: '0:[0]', owns: '0:[0-1]' },
    'same',
  ],
  [
    'REC-3 changes nothing if the member sends no task lists',
    { state: 'unrevoked 2/2', has: '0:[0]', revoking: '0:[1]', target: '0:[0]' },
    'same',
  ],
  [
    'REC-3 becomes stable when the revocation is confirmed',
    { state: 'unrevoked 2/2', has: '0:[0]', revoking: '0:[1]', target: '0:[0]', owns: '0:[0]' },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
  [
    'REC-9 increments the epoch if a newer target revokes more tasks',
    {
      state: 'unrevoked 2/2',
      has: '0:[0]',
      revoking: '0:[1]',
      target: '[]',
      epoch: 5,
      owns: '0:[0]',
    },
    'unrevoked 3/2 has []|[]|[] revoking 0:[0]|[]|[]',
  ],
  [
    'REC-2 revokes a warm-up that the member still reports',
    { has: '[]|[]|0:[0]', target: '[]', owns: '[]|[]|0:[0]' },
    'unrevoked 2/2 has []|[]|[] revoking []|[]|0:[0]',
  ],
  [
    'REC-2 changes nothing while the member reports a revoked warm-up',
    { state: 'unrevoked 2/2', revoking: '[]|[]|0:[0]', target: '[]', owns: '[]|[]|0:[0]' },
    'same',
  ],
  [
    'WU-4 caps the member epoch at the assignment epoch on a further revocation',
    { state: 'unrevoked 3/2', has: '0:[0]', revoking: '0:[1]', target: '[]', owns: '0:[0]' },
    'unrevoked 3/3 has []|[]|[] revoking 0:[0]|[]|[]',
  ],
  [
    'BLK-O delays a revoked task by one heartbeat if a newer target returns it',
    {
      state: 'unrevoked 2/2',
      has: '0:[0]',
      revoking: '0:[1]',
      target: '0:[0-1]',
      epoch: 5,
      owns: '0:[0]',
    },
    'unreleased 5/2 has 0:[0]|[]|[]',
  ],
  [
    'REC-6 updates the previous epoch of a waiting member once',
    { state: 'unreleased 3/0', target: '0:[0]', others: { p2: '0:[0]' } },
    'unreleased 3/3 has []|[]|[]',
  ],
  [
    'REC-6 leaves a waiting member unchanged afterwards',
    { state: 'unreleased 3/3', target: '0:[0]', others: { p2: '0:[0]' } },
    'same',
  ],
  [
    'assigns an awaited task once it is released',
    { state: 'unreleased 3/3', target: '0:[0]' },
    'stable 3/3 has 0:[0]|[]|[]',
  ],
  [
    'revokes tasks from a waiting member for a newer target',
    { state: 'unreleased 3/3', has: '0:[0]', target: '[]', epoch: 4 },
    'unrevoked 3/3 has []|[]|[] revoking 0:[0]|[]|[]',
  ],
  [
    'REC-12 moves a member in an unknown state to the assignment epoch',
    { state: 'unknown 2/1', target: '0:[0]', owns: '[]' },
    'stable 3/2 has 0:[0]|[]|[]',
  ],
];

describe('reconcile()', () => {
  for (const [title, scenario, expected] of TABLE) {
    it(title, () => {
      expect(outcome(scenario)).to.equal(expected);
    });
  }

  it('keeps the assignment epochs of retained tasks and sets those of new ones (REC-5)', () => {
    const scenario: Scenario = { has: '0:[0,2]', target: '0:[0-1]' };
    const { member } = reconcile({
      member: memberOf(scenario),
      assignmentEpoch: 3,
      target: roles(scenario.target),
      owned: roles('0:[0]'),
      holders: newGroup('g').holders,
    });
    expect(member.assigned.active).to.deep.equal([
      { subtopologyId: '0', partitions: [0, 1], assignmentEpochs: [2, 3] },
    ]);
  });
});
