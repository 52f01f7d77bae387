import { expect } from 'chai';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import { type Profile, resolveBehaviour } from '../../../machines/model/profile.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { decideConnectionClosed } from '../../../machines/takeover/closed-connections.ts';
import { activeOf, GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

const RETRY = 'COORDINATOR_LOAD_IN_PROGRESS';

/** A group whose member A is a Java client, so that the connections of its requests are known. */
class JavaGroup extends GroupFixture {
  /** Delivers a request of A on a connection, and drops the response. */
  arrive(request: HeartbeatRequest, connectionId: number, isAbandoned = false) {
    const client = { clientId: 'client-A', clientHost: '/127.0.0.1', apiVersion: 1, connectionId };
    return this.coordinator.heartbeat(request, { ...client, isAbandoned }).response;
  }

  /** Sends a request of A as Java does: once more after a retriable error. */
  send(request: HeartbeatRequest, connectionId: number) {
    const first = this.arrive(request, connectionId);
    const response = first?.error === RETRY ? this.arrive(request, connectionId) : first;
    if (response !== undefined) this.member('A').receive(response);
    return response;
  }

  acknowledge(connectionId: number, fields: Partial<HeartbeatRequest> = {}) {
    return this.send({ ...this.member('A').request('told'), ...fields }, connectionId);
  }

  rebalance(): void {
    const { coordinator } = this;
    coordinator.execute(decideRebalance(coordinator.existingEntry, 'g', coordinator.context()));
  }

  /** Everything that a late request of A must leave as it is. */
  snapshot() {
    const { group, transient } = this.coordinator.entry;
    const { connection, taskOffsets } = transient.members.get('A') ?? {};
    return { members: [...(group?.members ?? [])], connection, taskOffsets };
  }
}

/** A runs both tasks, and has sent its heartbeats on connection 1. */
function groupOfA(instanceId: string | null = null): JavaGroup {
  const group = new JavaGroup({ topology: 'T' });
  group.send({ ...group.member('A').join(), instanceId }, 1);
  group.acknowledge(1, { instanceId });
  return group;
}

function offsets(offset: bigint): Partial<HeartbeatRequest> {
  return { taskOffsets: [{ subtopologyId: '0', partition: 0, offset }], taskEndOffsets: [] };
}

describe('a late request', () => {
  for (const rebalances of [1, 2, 3]) {
    it(`removes no member if its epoch is ${rebalances} behind`, () => {
      const group = groupOfA();
      const late = group.member('A').request('silent');
      for (let count = 0; count < rebalances; count++) {
        group.rebalance();
        group.acknowledge(2);
      }
      const before = group.snapshot();
      group.arrive(late, 1);
      expect(group.snapshot()).to.deep.equal(before);
      expect(group.acknowledge(2)?.error).to.equal('NONE');
    });
  }

  it('removes no member of a client whose connections are unknown', () => {
    const group = new JavaGroup();
    group.join('B');
    const late = { with: group.member('B').request('silent'), lost: true };
    for (const error of ['NONE', 'FENCED_MEMBER_EPOCH']) {
      group.rebalance();
      group.settle('B');
      expect(group.heartbeat('B', 'silent', late)?.error).to.equal(error);
    }
    expect(group.describe()).to.deep.equal(['Stable 4/4', 'B 4 0:[0-1]|[]']);
  });

  it('keeps newer offsets and the connection, also if its own connection is new', () => {
    const group = groupOfA();
    const late = { ...group.member('A').request('silent'), ...offsets(5n) };
    group.acknowledge(2, offsets(9n));
    const before = group.snapshot();
    for (const connectionId of [1, 7]) group.arrive(late, connectionId);
    expect(group.snapshot()).to.deep.equal(before);
  });

  for (const kind of ['heartbeat', 'join'] as const) {
    for (const isReloaded of [false, true]) {
      it(`releases no task if it is a ${kind}${isReloaded ? ' and the first after a failover' : ''}`, () => {
        const group = groupOfA();
        const current = group.member('A').request('told');
        group.join('B');
        group.send(current, 2);
        if (isReloaded) group.coordinator.failOver();
        const late = kind === 'join' ? group.member('A').join() : { ...current, activeTasks: [] };
        group.arrive({ ...late, ...offsets(0n) }, 1);
        group.heartbeat('B', 'told');
        expect(group.describe()).to.deep.equal(['Reconciling 3/3', 'A 2 0:[0]|[]', 'B 3 []|[]']);
      });
    }
  }

  for (const [memberEpoch, instanceId] of [
    [-1, null],
    [-2, 'i'],
  ] as const) {
    it(`is ignored if it is a leave with epoch ${memberEpoch} of a member that has joined again`, () => {
      const group = groupOfA(instanceId);
      const leave = { ...group.member('A').leave(), memberEpoch, instanceId };
      group.send({ ...group.member('A').join(), instanceId }, 2);
      const before = group.snapshot();
      group.arrive(leave, 1);
      expect(group.snapshot()).to.deep.equal(before);
      group.arrive(leave, 2);
      expect(group.coordinator.entry.group?.members.get('A')?.memberEpoch ?? -1).to.equal(
        memberEpoch,
      );
    });
  }

  it('is ignored if it is the first after a failover, and a leave whose client has disconnected', () => {
    const group = groupOfA();
    const leave = group.member('A').leave();
    const isMember = () => group.coordinator.entry.group?.members.has('A');
    group.send(group.member('A').join(), 2);
    group.coordinator.failOver();
    group.arrive(leave, 1, true);
    expect(isMember()).to.equal(true);
    group.arrive(leave, 2);
    expect(isMember()).to.equal(false);
  });

  it('is ignored if it is an abandoned leave, and the member has lost its connection since a failover', () => {
    const group = groupOfA();
    const { coordinator } = group;
    const leave = group.member('A').leave();
    group.send(group.member('A').join(), 2);
    coordinator.failOver();
    group.acknowledge(3);
    const closed = { memberId: 'A', connectionId: 3, isClosedByClient: false };
    const reachability = { silenceMs: () => 0, msSinceAnyBrokerDown: 0 };
    coordinator.execute(
      decideConnectionClosed(coordinator.entry, closed, reachability, coordinator.context()) ??
        expect.fail(),
    );
    group.arrive(leave, 1, true);
    expect(coordinator.entry.group?.members.has('A')).to.equal(true);
    group.arrive(leave, 4);
    expect(coordinator.entry.group?.members.has('A')).to.equal(false);
  });

  it('is not accepted on the previous connection once the member has tried a new one', () => {
    const group = groupOfA();
    const heartbeat = group.member('A').request('told');
    expect(group.arrive(heartbeat, 2)?.error).to.equal(RETRY);
    // If this one were accepted, the close that follows it would look like the death of the process.
    expect(group.arrive(heartbeat, 1)?.error).to.equal(RETRY);
    expect(group.acknowledge(2)?.error).to.equal('NONE');
    expect(group.snapshot().connection).to.deep.equal({ id: 2, state: 'open' });
  });

  it('is ignored if it is a leave of a member that has expired and joined again', () => {
    const group = groupOfA();
    const leave = group.member('A').leave();
    group.coordinator.advance(45_000);
    group.send(group.member('A').join(), 2);
    group.arrive(leave, 1);
    expect(group.acknowledge(2)?.error).to.equal('NONE');
  });

  it("is awaited by a static member's successor, if it is a leave that a failover may have lost", () => {
    const group = groupOfA('i');
    const join = { ...group.member('A').join(), memberId: 'A2', instanceId: 'i' };
    expect(group.arrive(join, 2)?.error).to.equal('UNRELEASED_INSTANCE_ID');
    group.coordinator.failOver();
    expect(group.arrive(join, 2)?.error).to.equal(RETRY);
    group.acknowledge(3, { instanceId: 'i' });
    expect(group.arrive(join, 2)?.error).to.equal('UNRELEASED_INSTANCE_ID');
  });

  it('does not take back the instance id of a static member that has left, if it is a join', () => {
    const group = groupOfA('i');
    const join = { ...group.member('A').join(), instanceId: 'i' };
    group.arrive({ ...group.member('A').leave(), memberEpoch: -2, instanceId: 'i' }, 1);
    group.arrive(join, 7);
    expect(group.join('B', { with: { instanceId: 'i' } })?.error).to.equal('NONE');
  });

  it('adds no member if it is the join of an earlier run, but admits copies that join in turns', () => {
    const group = groupOfA();
    const { processId } = group.coordinator.entry.group?.members.get('A') ?? {};
    const copies = Array.from({ length: 20 }, (_, index) => ({
      ...group.member('A').join(),
      memberId: `copy-${index}`,
      processId: processId ?? null,
    }));
    const joinAll = (count: number) => {
      for (const [index, join] of copies.slice(0, count).entries()) group.arrive(join, index + 2);
      return group.coordinator.entry.group?.members.size;
    };
    expect([joinAll(3), joinAll(3), joinAll(20), joinAll(20)]).to.deep.equal([1, 4, 8, 21]);
  });

  it('does not extend the session of a dead member if its epoch is outdated', () => {
    const group = groupOfA();
    const late = group.member('A').request('silent');
    for (let count = 0; count < 2; count++) {
      group.rebalance();
      group.acknowledge(2);
    }
    group.coordinator.advance(44_000);
    group.arrive(late, 1);
    group.coordinator.advance(1_000);
    expect(group.describe()).to.deep.equal(['Empty 5/5']);
  });
});

describe('a heartbeat on a new connection', () => {
  it('is accepted when it is repeated there, and extends the session until then', () => {
    const group = groupOfA();
    const request = group.member('A').request('silent');
    group.coordinator.advance(44_000);
    expect(group.arrive(request, 2)?.error).to.equal(RETRY);
    group.coordinator.advance(44_000);
    expect(group.arrive(request, 2)?.error).to.equal('NONE');
    expect(group.snapshot().connection).to.deep.equal({ id: 2, state: 'open' });
  });

  it('is accepted at once in the kafka profile', () => {
    const group = groupOfA();
    group.coordinator.behaviour = resolveBehaviour('kafka');
    expect(group.arrive(group.member('A').request('silent'), 2)?.error).to.equal('NONE');
  });
});

describe('a busy stream thread', () => {
  for (const isReloaded of [false, true]) {
    it(`keeps a task until it has opened and closed it${isReloaded ? ', across a failover' : ''}`, () => {
      const group = new JavaGroup();
      const before = group.member('A').join();
      const { memberEpoch = 0 } = group.send(before, 1) ?? {};
      group.join('B');
      if (isReloaded) group.coordinator.failOver();
      group.heartbeat('B', 'told');
      const idle = { ...group.member('A').request('silent'), memberEpoch };
      const outdated = { ...idle, activeTasks: [], standbyTasks: [], warmupTasks: [] };
      for (const request of [idle, outdated]) group.arrive(request, 1);
      group.heartbeat('B', 'told');
      expect(group.describe()).to.deep.equal(['Reconciling 3/3', 'A 2 0:[0-1]|[]', 'B 3 []|[]']);
      for (let count = 0; count < 2; count++) group.acknowledge(1);
      group.heartbeat('B', 'told');
      expect(group.describe()).to.deep.equal(['Stable 3/3', 'A 3 0:[0]|[]', 'B 3 0:[1]|[]']);
    });
  }
});

describe('a lost response', () => {
  for (const isReloaded of [false, true]) {
    const suffix = isReloaded ? ', across a failover' : '';

    it(`does not fence a member whose standbys it promoted${suffix}`, () => {
      const group = new JavaGroup({ topology: 'T' });
      group.coordinator.settings = { ...group.coordinator.settings, numStandbyReplicas: 1 };
      group.join('A');
      group.join('B');
      group.settle('A', 'B');
      expect(group.member('A').request('told').standbyTasks).to.deep.equal(readTasks('0:[1]'));
      group.leave('B');
      group.heartbeat('A', 'silent', { lost: true });
      if (isReloaded) group.coordinator.failOver();
      expect(activeOf(group.heartbeat('A', 'told'))).to.equal('0:[0-1]');
    });

    it(`does not fence a member however many epochs it misses in a row${suffix}`, () => {
      const group = new JavaGroup();
      group.join('A');
      for (let count = 0; count < 4; count++) {
        group.rebalance();
        expect(group.heartbeat('A', 'told', { lost: true })?.error).to.equal('NONE');
        if (isReloaded) group.coordinator.failOver();
      }
      group.settle('A');
      expect(group.describe()).to.deep.equal(['Stable 6/6', 'A 6 0:[0-1]|[]']);
    });
  }
});

describe('ASSIGNMENT_DELAYED', () => {
  function statusesDuringInterval(profile: Profile): readonly (readonly string[])[] {
    const group = new GroupFixture({ profile });
    group.coordinator.settings = { ...group.coordinator.settings, assignmentIntervalMs: 10_000 };
    group.join('A');
    return [group.join('B'), group.heartbeat('A', 'told')].map(statusesOf);
  }

  it('goes only to members without tasks', () => {
    expect(statusesDuringInterval('kip')).to.deep.equal([['ASSIGNMENT_DELAYED'], []]);
  });

  it('goes to all members in the kafka profile', () => {
    const delayed = ['ASSIGNMENT_DELAYED'];
    expect(statusesDuringInterval('kafka')).to.deep.equal([delayed, delayed]);
  });
});
