import { expect } from 'chai';
import type { AssignmentMember } from '../../../../machines/model/assignment.ts';
import { LeastLoaded } from '../../../../workers/assignors/common/least-loaded.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../../../support/assignors/assignment.ts';

/** Creates members a, b, … in separate processes A, B, …. */
function soloMembers(...overrides: readonly Partial<AssignmentMember>[]): AssignmentMember[] {
  return overrides.map((override, i) => {
    const memberId = String.fromCharCode(97 + i);
    return assignmentMember(memberId, { processId: memberId.toUpperCase(), ...override });
  });
}

describe('pickForDiversity()', () => {
  const tags = (zone?: string, cluster?: string) => ({
    clientTags: [
      ...(zone === undefined ? [] : [{ key: 'zone', value: zone }]),
      ...(cluster === undefined ? [] : [{ key: 'cluster', value: cluster }]),
    ],
  });
  const standbyOn = (
    members: readonly AssignmentMember[],
    keys: readonly string[],
    numStandbyReplicas = 1,
  ): string[] => {
    const result = assignDirectly(
      assignmentProblem({
        subtopologies: [{ subtopologyId: '0', taskCount: 1, stateful: true }],
        numStandbyReplicas,
        rackAwareAssignmentTags: keys,
        members,
      }),
    );
    return members.flatMap(({ memberId }, i) =>
      (result.members[i]?.standby.length ?? 0) > 0 ? [memberId] : [],
    );
  };
  const active = { active: tasks({ '0': [0] }) };

  it('puts the standby on another value of the first key', () => {
    const members = soloMembers({ ...active, ...tags('z1') }, tags('z1'), tags('z2'));
    expect(standbyOn(members, ['zone'])).to.deep.equal(['c']);
    expect(standbyOn(members, [])).to.deep.equal(['b']);
  });

  it('uses later keys only to break ties on the first key', () => {
    const members = soloMembers(
      { ...active, ...tags('z1', 'c1') },
      tags('z1', 'c2'),
      tags('z2', 'c1'),
      tags('z2', 'c2'),
    );
    expect(standbyOn(members, ['zone', 'cluster'])).to.deep.equal(['d']);
    expect(standbyOn(members.slice(0, 3), ['zone', 'cluster'])).to.deep.equal(['c']);
  });

  it('continues with the next key when a key has no unused value', () => {
    const members = soloMembers(
      { ...active, ...tags('z1', 'c1') },
      tags('z1', 'c1'),
      tags('z1', 'c2'),
    );
    expect(standbyOn(members, ['zone', 'cluster'])).to.deep.equal(['c']);
  });

  it('never counts a missing value as new, and still places all standbys (S16)', () => {
    const members = soloMembers({ ...active, ...tags('z1') }, {}, tags('z2'));
    expect(standbyOn(members, ['zone'])).to.deep.equal(['c']);
    expect(standbyOn(members, ['zone'], 2)).to.deep.equal(['b', 'c']);
  });

  it('prefers the previous holder among equally diverse processes', () => {
    const members = soloMembers({ ...active, ...tags('z1') }, tags('z2'), {
      ...tags('z2'),
      standby: tasks({ '0': [0] }),
    });
    expect(standbyOn(members, ['zone'])).to.deep.equal(['c']);
  });

  for (const assignor of ['sticky', 'highly_available']) {
    it(`gives a stale process no new task even if all tag groups are full (${assignor})`, () => {
      // The quota is one task. Member d has the same tags as b and is the only one with state for
      // 0_0.
      const members = [
        assignmentMember('a', { processId: 'A', ...tags('z1') }),
        assignmentMember('b', { processId: 'B', ...tags('z0'), active: tasks({ '0': [1] }) }),
        assignmentMember('c', { processId: 'A', ...tags('z1') }),
        assignmentMember('d', {
          processId: 'D',
          ...tags('z0'),
          topologyEpoch: 0,
          taskOffsets: [{ subtopologyId: '0', partition: 0, offset: 5n }],
        }),
        assignmentMember('e', { processId: 'E', ...tags('z2') }),
      ];
      const result = assignDirectly(
        assignmentProblem({
          assignor,
          subtopologies: [{ subtopologyId: '0', taskCount: 2, stateful: true }],
          numStandbyReplicas: 1,
          rackAwareAssignmentTags: ['zone'],
          members,
        }),
      );
      expect(result.members).to.deep.equal([
        { active: tasks({ '0': [0] }), standby: [] },
        { active: tasks({ '0': [1] }), standby: tasks({ '0': [0] }) },
        { active: [], standby: [] },
        { active: [], standby: [] },
        { active: [], standby: tasks({ '0': [1] }) },
      ]);
    });
  }

  for (const keys of [['host'], ['zone', 'host'], ['host', 'zone']]) {
    it(`probes only a few tag groups with a per-host tag (${keys})`, () => {
      const members = Array.from({ length: 300 }, (_, i) => {
        const processId = `p${String(i).padStart(3, '0')}`;
        const clientTags = [
          { key: 'host', value: processId },
          { key: 'zone', value: `z${i % 2}` },
        ];
        return assignmentMember(`m-${processId}`, { processId, clientTags });
      });
      const calls = countCalls(LeastLoaded.prototype, 'firstUnmarked', () => {
        assignDirectly(
          assignmentProblem({
            subtopologies: [{ subtopologyId: '0', taskCount: 900, stateful: true }],
            numStandbyReplicas: 2,
            rackAwareAssignmentTags: keys,
            members,
          }),
        );
      });
      expect(calls / (900 * 2)).to.be.below(300 / 10);
    });
  }
});

/** Counts the calls to a method during `run`. */
function countCalls<K extends string>(
  owner: Record<K, (...args: never[]) => unknown>,
  name: K,
  run: () => void,
): number {
  const method = owner[name];
  let calls = 0;
  owner[name] = function (this: unknown, ...args: never[]) {
    calls++;
    return method.apply(this, args);
  };
  try {
    run();
  } finally {
    owner[name] = method;
  }
  return calls;
}
