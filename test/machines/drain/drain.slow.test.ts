import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { apply } from '../../../machines/state/apply.ts';
import { drainingProcesses, NO_PROCESSES } from '../../../machines/state/draining.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';

const WARMUPS = { numWarmupReplicas: 2 };
const FAR_BEHIND = 19_000;

const stateless = (...names: string[]) => new DrainFixture({ in: 4 }).start(...names);
const stateful = (settings = {}) =>
  new DrainFixture({ topology: 'T', settings: { ...WARMUPS, ...settings } });

function joinStatic(fixture: DrainFixture, name: string, instanceId: string, processId: string) {
  fixture.join(name, { processId, with: { instanceId } });
}

/** Starts the static members `A` and `B`, of the instances `a` and `b`. */
function staticPair(): DrainFixture {
  const fixture = new DrainFixture({ in: 4 });
  joinStatic(fixture, 'A', 'a', 'pA');
  joinStatic(fixture, 'B', 'b', 'pB');
  return fixture.run('A', 'B');
}

function shutDown(fixture: DrainFixture, name: string, instanceId: string): void {
  fixture.leave(name, { memberEpoch: -2, instanceId });
}

function expectRefusal(fixture: DrainFixture, ids: string[], reason: string, text: string): void {
  const { entry } = fixture.coordinator;
  const { outcome, records, because } = fixture.drain(...ids);
  expect(outcome).to.include({ kind: 'refused', reason });
  expect(outcome).to.have.property('message').that.contains(text);
  expect([records, because]).to.deep.equal([[], []]);
  expect(fixture.coordinator.entry).to.deep.equal(entry);
}

describe('overlapping drains', () => {
  for (const order of ['ABC', 'CBA', 'BCA']) {
    it(`finish in the order in which they began (${order})`, () => {
      const names = [...'ABCD'];
      const fixture = new DrainFixture({
        topology: 'T',
        in: 12,
        settings: { numWarmupReplicas: 1 },
      });
      fixture.start(...names);
      for (const name of order) {
        fixture.drain(`p${name}`);
        fixture.runWithLag(FAR_BEHIND, ...names);
      }
      const count = (name: string) =>
        fixture.group.members.get(name)?.assigned.active.flatMap((t) => t.partitions).length ?? 0;
      let releases = '';
      for (let round = 0; round < 200; round++) {
        fixture.coordinator.advance(10);
        for (const name of names) {
          const before = count(name);
          fixture.heartbeat(name, 'told', { with: fixture.member(name).offsetReport(0) });
          releases += name.repeat(Math.max(0, before - count(name)));
        }
      }
      expect(releases).to.equal([...order].map((name) => name.repeat(3)).join(''));
    });
  }
});

describe('a drain', () => {
  it('marks every member of the process and assigns without waiting for a heartbeat', () => {
    const fixture = new DrainFixture({ in: 4 });
    fixture.join('A2', { processId: 'pA' });
    fixture.start('A', 'B').run('A', 'A2', 'B');
    const { groupEpoch } = fixture.group;
    const inputs: string[][] = [];
    const { assignor, nowMs } = fixture.coordinator;
    fixture.coordinator.assignor = (problem) => {
      inputs.push(problem.members.map(({ memberId }) => memberId));
      return assignor(problem);
    };

    const { records, because } = fixture.drain('pA');

    const mark = {
      type: 'drainMark',
      groupId: GROUP_ID,
      value: { expiresAtMs: nowMs + 86_400_000 },
    };
    expect(records.slice(0, -1)).to.deep.equal(
      ['A', 'A2'].map((memberId) => ({ ...mark, memberId })),
    );
    expect(because).to.deep.equal([
      `A drain of process pA was requested; group epoch ${groupEpoch} -> ${groupEpoch + 1}`,
    ]);
    expect(inputs).to.deep.equal([['B']]);
    expect(fixture.group.assignmentEpoch).to.equal(groupEpoch + 1);
    expect(fixture.run('A', 'A2', 'B').activeOf('B')).to.equal('0:[0-3]');
  });

  it('is safe only after the revocation is confirmed and the new owner has the tasks', () => {
    const fixture = new DrainFixture().start('A', 'B');
    const waits = () => fixture.progress('pA').tasks.map((t) => [t.task, t.status, t.destination]);
    fixture.coordinator.holdRuns = true;
    fixture.drain('pA');
    expect(fixture.progress('pA')).to.include({ state: 'draining', awaitsAssignment: true });
    expect(waits()).to.deep.equal([['0_0', 'unplanned', undefined]]);
    fixture.coordinator.release();
    fixture.heartbeat('B', 'told');
    fixture.heartbeat('A', 'all');
    expect(fixture.activeOf('A')).to.equal('[]');
    expect(waits()).to.deep.equal([['0_0', 'revoking', 'B']]);
    fixture.heartbeat('A', 'told');
    expect(fixture.progress('pA').state).to.equal('draining');
    expect(waits()).to.deep.equal([['0_0', 'awaitingOwner', 'B']]);
    fixture.heartbeat('B', 'told');
    expect(fixture.progress('pA')).to.deep.include({ state: 'safe', tasks: [] });
  });

  it('is not safe while an earlier assignor run may still give the process tasks', () => {
    const fixture = stateless('B');
    fixture.coordinator.holdRuns = true;
    fixture.join('A');
    fixture.drain('pA');
    expect(fixture.progress('pA')).to.deep.include({ state: 'draining', tasks: [] });
    fixture.coordinator.holdRuns = false;
    fixture.deliver(fixture.coordinator.release());
    expect(fixture.progress('pA').state).to.equal('draining');
    expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    expect(fixture.activeOf('B')).to.equal('0:[0-3]');
  });

  it('keeps a stateful task running during its warm-up, and names what it waits for', () => {
    const fixture = stateful().start('A', 'B');
    fixture.drain('pA');
    fixture.runWithLag(FAR_BEHIND, 'A', 'B');
    expect(fixture.activeOf('A')).to.equal('0:[0]');
    expect(fixture.progress('pA').tasks).to.deep.equal([
      {
        task: '0_0',
        role: 'active',
        memberId: 'A',
        destination: 'B',
        status: 'warmup',
        lag: 19_000n,
      },
    ]);
    expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
  });

  it('ignores standbys if only active tasks matter', () => {
    const fixture = stateful({ numStandbyReplicas: 1 }).start('A', 'B');
    fixture.join('C');
    fixture.run('A', 'B', 'C');
    expect(fixture.group.members.get('C')?.assigned.active).to.deep.equal([]);
    fixture.drain('pC');
    expect(fixture.progress('pC', true).state).to.equal('safe');
    expect(fixture.progress('pC').tasks.map(({ role }) => role)).to.deep.equal(['standby']);
    expect(fixture.run('A', 'B', 'C').progress('pC').state).to.equal('safe');
  });

  it('names the replacement of a kept standby, and its lag', () => {
    const fixture = stateful({ numStandbyReplicas: 1 }).start('A', 'B', 'C');
    fixture.drain('pC');
    fixture.runWithLag(FAR_BEHIND, 'A', 'B').run('C');
    const { tasks } = fixture.progress('pC');
    const task = tasks[0]?.task ?? '';
    const destination = task === '0_0' ? 'B' : 'A';
    expect(tasks).to.deep.equal([
      { task, role: 'standby', memberId: 'C', destination, status: 'kept', lag: 19_000n },
    ]);
  });

  it('warns if too few processes remain for the standbys', () => {
    const fixture = stateful({ numStandbyReplicas: 1 }).start('A', 'B', 'C');
    expect(fixture.drain('pA').outcome).to.deep.include({ warnings: [] });
    expect(fixture.drain('pB').outcome).to.deep.include({
      warnings: [
        'Only 1 process remains, so each stateful task will have 0 of its 1 standby replicas.',
      ],
    });
  });

  it('drains several processes with one epoch, or none of them', () => {
    const fixture = stateless('A', 'B', 'C');
    expectRefusal(fixture, ['pA', 'pX'], 'unknownProcess', 'no process with process id "pX"');
    const { groupEpoch } = fixture.group;
    fixture.drain('pA', 'pB', 'pA');
    expect(fixture.group.groupEpoch).to.equal(groupEpoch + 1);
    expect(fixture.run('A', 'B', 'C').activeOf('C')).to.equal('0:[0-3]');
  });

  it('writes nothing for a repeated request or an idle heartbeat', () => {
    const fixture = stateless('A', 'B');
    fixture.drain('pA');
    expect(fixture.drain('pA').records).to.deep.equal([]);
    const { length } = fixture.run('A', 'B').coordinator.log;
    fixture.advance(10_000, 'silent', 'A', 'B');
    expect(fixture.drain('pA').outcome).to.include({ isSafe: true });
    expect(fixture.coordinator.log).to.have.length(length);
  });

  it('covers a member that joins the process later, but does not mark it', () => {
    const fixture = stateless('A', 'B');
    fixture.drain('pA');
    fixture.join('A2', { processId: 'pA' });
    expect(fixture.drain('pA').records).to.deep.equal([]);
    expect(fixture.run('A', 'A2', 'B').activeOf('A2')).to.equal('[]');
    // After a crash, the marked member is the process's previous run.
    fixture.advance(46_000, 'told', 'A2', 'B');
    expect(fixture.run('A2', 'B').activeOf('A2')).to.equal('0:[2-3]');
    expect(fixture.progress('pA').state).to.equal('notDraining');
  });

  it('survives a failover', () => {
    const fixture = stateful().start('A', 'B');
    fixture.drain('pA');
    fixture.runWithLag(FAR_BEHIND, 'A', 'B').coordinator.failOver();
    expect(fixture.progress('pA').state).to.equal('draining');
    expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
  });

  describe('ends', () => {
    it('with an undo, which is idempotent', () => {
      const fixture = stateless('A', 'B');
      fixture.drain('pA');
      fixture.run('A', 'B');
      expect(fixture.undrain('pA').because[0]).to.contain('The drain of process pA was undone');
      expect(fixture.undrain('pA').records).to.deep.equal([]);
      expect(fixture.run('A', 'B').activeOf('A')).to.equal('0:[2-3]');
    });

    it('when it expires', () => {
      const fixture = stateless('A', 'B');
      const { coordinator } = fixture;
      coordinator.coordinatorSettings = {
        ...coordinator.coordinatorSettings,
        drainExpiryMs: 5_000,
      };
      fixture.drain('pA');
      fixture.advance(4_000, 'told', 'A', 'B');
      expect(fixture.progress('pA').state).to.equal('safe');
      fixture.advance(1_000, 'told', 'A', 'B');
      expect(fixture.marked).to.deep.equal([]);
      expect(fixture.run('A', 'B').activeOf('A')).to.equal('0:[2-3]');
    });

    it('when the process leaves, and then no poll can mark it', () => {
      const fixture = stateless('A', 'B');
      fixture.drain('pA');
      fixture.leave('A');
      expect(fixture.progress('pA').state).to.equal('left');
      expectRefusal(fixture, ['pA'], 'unknownProcess', 'It has "pB"');
      fixture.start('A');
      expect(fixture.progress('pA').state).to.equal('notDraining');
      expect(fixture.marked).to.deep.equal([]);
    });

    for (const [name, processId] of [
      ['A', 'pA'],
      ['A2', 'pA'],
      ['A2', 'pA2'],
    ] as const) {
      it(`when a static member returns as ${name} in process ${processId}`, () => {
        const fixture = staticPair();
        fixture.drain('pA');
        shutDown(fixture.run('A', 'B'), 'A', 'a');
        expect(fixture.drain('pA').outcome).to.include({ isSafe: true });
        joinStatic(fixture, name, 'a', processId);
        expect(fixture.marked).to.deep.equal([]);
        expect(fixture.run(name, 'B').activeOf(name)).to.equal('0:[2-3]');
      });
    }

    it('when the member rejoins from another process, but not from the same one', () => {
      const fixture = stateless('A', 'B');
      fixture.drain('pA');
      fixture.join('A');
      expect(fixture.draining).to.deep.equal(['pA']);
      fixture.join('A', { with: { processId: 'other' } });
      expect(fixture.marked).to.deep.equal([]);
    });
  });

  it('does not mark a static member that has shut down', () => {
    const fixture = staticPair();
    shutDown(fixture, 'A', 'a');
    const { outcome, records } = fixture.drain('pA');
    expect(outcome).to.have.nested.property('processes[0].state', 'left');
    expect(records).to.deep.equal([]);
  });

  describe('is suspended', () => {
    it('while every process is marked, so that all tasks keep an owner', () => {
      const fixture = stateless('A', 'B');
      fixture.drain('pA');
      fixture.run('A', 'B').leave('B');
      expect(fixture.run('A').activeOf('A')).to.equal('0:[0-3]');
      expect(fixture.progress('pA').state).to.equal('suspended');
      expectRefusal(fixture, ['pA'], 'lastProcess', 'no other process can take the tasks');
      fixture.join('C');
      expect(fixture.run('A', 'C').progress('pA').state).to.equal('safe');
    });

    it('while the other process restarts with static membership', () => {
      const fixture = staticPair();
      fixture.drain('pA');
      shutDown(fixture.run('A', 'B'), 'B', 'b');
      expect(fixture.progress('pA').state).to.equal('suspended');
      fixture.coordinator.setTopic('in', 6);
      expect(fixture.run('A').activeOf('A')).to.not.equal('[]');
      fixture.join('B', { with: { instanceId: 'b' } });
      expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    });
  });

  describe('is refused', () => {
    it('for an unknown group', () =>
      expectRefusal(new DrainFixture(), ['pA'], 'unknownGroup', 'Cannot find streams group "g"'));

    it('for the last process, and for all processes', () => {
      const fixture = stateless('A', 'B');
      expectRefusal(fixture, ['pA', 'pB'], 'lastProcess', 'stop without a drain');
      fixture.drain('pA');
      expectRefusal(fixture, ['pB'], 'lastProcess', 'stop without a drain');
    });

    it('for a process id that two live instances share, but not after a restart', () => {
      for (const copy of ['b', 'a']) {
        const fixture = new DrainFixture({ in: 4 });
        fixture.clientIds.set('A', 'a-StreamThread-1-consumer');
        fixture.clientIds.set('A2', `${copy}-StreamThread-1-consumer`);
        fixture.start('A', 'B').join('A2', { processId: 'pA' });
        expect(fixture.run('A2', 'B').drain('pA').outcome.kind).to.equal('progress');
        fixture.undrain('pA');
        expectRefusal(
          fixture.run('A', 'A2', 'B'),
          ['pA'],
          'sharedProcessId',
          `"a" on 127.0.0.1 and "${copy}" on 127.0.0.1 share the process id pA. Stop the instance whose state directory is a copy, delete the file kafka-streams-process-metadata`,
        );
      }
    });

    it('if the other processes have a stale topology', () => {
      const fixture = stateless('A');
      fixture.join('B', { with: { topology: { ...fixture.topology, epoch: 1 } } });
      expectRefusal(fixture, ['pB'], 'lastProcess', 'stale topology');
      expect(fixture.drain('pA').outcome.kind).to.equal('progress');
    });

    it('in the kafka profile, unless it is enabled', () => {
      const fixture = new DrainFixture({ profile: 'kafka' }).start('A', 'B');
      expectRefusal(fixture, ['pA'], 'disabled', 'drain.enable');
      fixture.coordinator.behaviour = resolveBehaviour('kafka', { drains: true });
      fixture.drain('pA');
      expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    });

    it('for a stateful group without warm-ups', () => {
      const fixture = stateful({ numWarmupReplicas: 0 }).start('A', 'B');
      expectRefusal(fixture, ['pA'], 'noWarmups', 'streams.num.warmup.replicas');
      fixture.coordinator.behaviour = resolveBehaviour('kafka', { drains: true });
      expectRefusal(fixture, ['pA'], 'noWarmups', 'protocol.profile');
    });

    it('for a stateful group with a client that reports no offsets', () => {
      const fixture = stateful().start('A', 'B');
      fixture.heartbeat('B', 'told', { version: 0 });
      expectRefusal(
        fixture,
        ['pA'],
        'noOffsets',
        '("client-B"). Upgrade them to Kafka Streams 4.4',
      );
    });

    it('for a group with a classic member', () => {
      const fixture = stateless('A', 'B');
      const value = { sessionTimeoutMs: 45_000, metadataVersion: 11 };
      const record = { type: 'classicMember', groupId: GROUP_ID, memberId: 'B', value } as const;
      fixture.coordinator.entry = apply(fixture.coordinator.entry, record);
      expectRefusal(fixture, ['pA'], 'migration', 'being migrated');
    });
  });

  it('keeps the same set of draining processes while other members change', () => {
    const fixture = stateless('A', 'B');
    const current = () => drainingProcesses(fixture.group, fixture.coordinator.behaviour);
    expect(current()).to.equal(NO_PROCESSES);
    fixture.drain('pA');
    const first = current();
    fixture.join('C');
    fixture.run('A', 'B', 'C');
    expect(current()).to.equal(first);
  });
});
