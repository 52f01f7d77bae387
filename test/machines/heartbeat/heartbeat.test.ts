import { expect } from 'chai';
import { measureHeartbeatDecision } from '../../../bench/heartbeat-decision.ts';
import { decideHeartbeat } from '../../../machines/heartbeat/heartbeat.ts';
import { decideLoaded } from '../../../machines/heartbeat/loaded.ts';
import { decideDeferralExpired, decideRunFinished } from '../../../machines/heartbeat/target.ts';
import {
  decideRebalanceExpired,
  decideSessionExpired,
} from '../../../machines/heartbeat/timeouts.ts';
import { REPORTED_OFFSETS_MAX } from '../../../machines/heartbeat/validate.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import { MAX_EPOCH } from '../../../machines/model/ids.ts';
import type { Profile } from '../../../machines/model/profile.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { DeferredHeartbeat } from '../../../machines/state/decision.ts';
import { topicsChanged } from '../../../machines/topology/topics-changed.ts';
import { runAssignor } from '../../support/assignors/run-assignor.ts';
import { errorOf, GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';

const CLIENT = { clientId: 'client-A', clientHost: '/127.0.0.1', apiVersion: 1 };

function stableGroup(): GroupFixture {
  const fixture = new GroupFixture();
  fixture.join('A');
  fixture.settle('A');
  return fixture;
}

describe('decideHeartbeat()', () => {
  it('only restarts the session timer for an idle heartbeat', () => {
    const fixture = stableGroup();
    const { entry } = fixture.coordinator;
    const request = fixture.member('A').request('silent');
    const decision = decideHeartbeat(entry, request, CLIENT, fixture.coordinator.context());
    expect(decision.transient).to.equal(entry.transient);
    expect([decision.records, decision.because]).to.deep.equal([[], []]);
    expect(decision.effects).to.deep.equal([
      { type: 'armSession', memberId: 'A', delayMs: 45_000 },
    ]);
    const again = decideHeartbeat(entry, request, CLIENT, fixture.coordinator.context());
    expect(again.records).to.equal(decision.records);
  });

  it('marks a borrower once, without a new epoch, until it joins again', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    const send = (holdsIdentity: boolean, memberEpoch?: number) => {
      const silent = fixture.member('A').request('silent');
      const request = memberEpoch === 0 ? fixture.member('A').join() : silent;
      const client = { ...CLIENT, direct: { holdsIdentity, isThroughGateway: false } };
      const { records } = decideHeartbeat(
        coordinator.entry,
        request,
        client,
        coordinator.context(),
      );
      coordinator.entry = records.reduce(apply, coordinator.entry);
      const mark = coordinator.entry.group?.members.get('A')?.hasBorrowed;
      return [records.map(({ type }) => type), mark];
    };
    expect([send(false), send(true), send(true), send(false), send(false, 0)]).to.deep.equal([
      [[], undefined],
      [['memberMetadata'], true],
      [[], true],
      [[], true],
      [['memberMetadata'], undefined],
    ]);
  });

  it('gives the same benchmark check value for small and large groups', () => {
    expect(measureHeartbeatDecision(10, 100).check).to.equal(200);
    expect(measureHeartbeatDecision(300, 100).check).to.equal(200);
  });

  it('rejects a join that would overflow the group epoch', () => {
    const fixture = stableGroup();
    const { group } = fixture.coordinator.entry;
    if (group === undefined) throw new Error('no group');
    const last = { ...group, groupEpoch: MAX_EPOCH, assignmentEpoch: MAX_EPOCH };
    fixture.coordinator.entry = { ...fixture.coordinator.entry, group: last };
    expect(errorOf(fixture.join('B'))).to.equal('COORDINATOR_NOT_AVAILABLE');
    expect(fixture.coordinator.entry.group).to.equal(last);
  });

  it('applies the group size limit to new members only (SIZE-1)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.coordinatorSettings = { ...coordinator.coordinatorSettings, maxGroupSize: 1 };
    expect(errorOf(fixture.join('B'))).to.equal('GROUP_MAX_SIZE_REACHED');
    expect(errorOf(fixture.join('A'))).to.equal('NONE');
  });

  for (const [profile, error] of [
    ['kip', 'NONE'],
    ['kafka', 'INVALID_REQUEST'],
  ] as const) {
    it(`returns ${error} for a task of an older topology in the ${profile} profile (REQ-16)`, () => {
      const fixture = new GroupFixture({ profile });
      const { coordinator, topology } = fixture;
      const behaviour = { ...coordinator.behaviour, acceptStaleTopologyJoin: true };
      coordinator.behaviour = behaviour;
      fixture.join('B', { with: { topology: { ...topology, epoch: 1 } } });
      fixture.join('A');
      const activeTasks = [{ subtopologyId: 'old', partitions: [0] }];
      const owned = { activeTasks, standbyTasks: [], warmupTasks: [] };
      expect(errorOf(fixture.heartbeat('A', 'silent', { with: owned }))).to.equal(error);
    });
  }

  it('rejects unknown groups and members (MEM-1, MEM-3, LEAVE-1)', () => {
    const fixture = new GroupFixture();
    fixture.member('A').epoch = 5;
    expect(errorOf(fixture.heartbeat('A'))).to.equal('GROUP_ID_NOT_FOUND');
    expect(errorOf(fixture.leave('A'))).to.equal('GROUP_ID_NOT_FOUND');
    fixture.join('B');
    fixture.member('A').epoch = 5;
    expect(errorOf(fixture.heartbeat('A'))).to.equal('UNKNOWN_MEMBER_ID');
    expect(errorOf(fixture.leave('A'))).to.equal('UNKNOWN_MEMBER_ID');
  });

  it('rejects a temporary leave for an unknown group or instance (MEM-1, STAT-6, LEAVE-3)', () => {
    const fixture = new GroupFixture();
    const temporaryLeave = { memberEpoch: -2, instanceId: 'i' };
    expect(errorOf(fixture.leave('A', temporaryLeave))).to.equal('GROUP_ID_NOT_FOUND');
    fixture.join('A');
    expect(errorOf(fixture.leave('A', temporaryLeave))).to.equal('UNKNOWN_MEMBER_ID');
  });

  it('rejects an offset list longer than the task limit', () => {
    const fixture = stableGroup();
    const reported = (count: number) => ({
      taskEndOffsets: Array.from({ length: count }, (_, partition) => ({
        subtopologyId: 'gone',
        partition,
        offset: 1n,
      })),
    });
    const { transient } = fixture.coordinator.entry;
    const many = fixture.heartbeat('A', 'silent', { with: reported(REPORTED_OFFSETS_MAX + 1) });
    expect(errorOf(many)).to.equal('INVALID_REQUEST');
    expect(fixture.coordinator.entry.transient).to.equal(transient);
    const most = fixture.heartbeat('A', 'silent', { with: reported(REPORTED_OFFSETS_MAX) });
    expect(errorOf(most)).to.equal('NONE');
  });

  it('keeps the offsets of all known tasks, but only 64 KiB for other tasks', () => {
    const fixture = stableGroup();
    const known = { subtopologyId: '0', partition: 0, offset: 1n };
    for (const [subtopologyId, keptCount] of [
      ['0', 5_041],
      ['gone', 4_096],
    ] as const) {
      const unknown = Array.from({ length: 6_000 }, (_, index) => ({
        subtopologyId,
        partition: 100 + index,
        offset: 1n,
      }));
      const report = [...unknown, known];
      fixture.heartbeat('A', 'silent', { with: { taskOffsets: report, taskEndOffsets: report } });
      const kept = fixture.coordinator.entry.transient?.members.get('A');
      for (const list of [kept?.taskOffsets, kept?.taskEndOffsets]) {
        expect(list?.length).to.equal(keptCount + 1);
        expect(list?.at(-1)).to.deep.equal(known);
      }
    }
  });

  it('rejects a task reported twice in one offset list (REQ-17)', () => {
    const fixture = stableGroup();
    const offset = { subtopologyId: '0', partition: 0, offset: 1n };
    const twice = { taskOffsets: [offset, offset] };
    expect(errorOf(fixture.heartbeat('A', 'silent', { with: twice, lost: true }))).to.equal(
      'INVALID_REQUEST',
    );
  });

  it('keeps each offset list until it is replaced or cleared (OFS-1, OFS-2)', () => {
    const fixture = stableGroup();
    const offsetReport = (offset: bigint) => [{ subtopologyId: '0', partition: 0, offset }];
    const transient = () => fixture.coordinator.entry.transient.members.get('A');
    fixture.heartbeat('A', 'silent', {
      with: { taskOffsets: offsetReport(2n ** 60n), taskEndOffsets: offsetReport(9n) },
    });
    fixture.heartbeat('A', 'silent', { with: { taskOffsets: offsetReport(3n) } });
    fixture.heartbeat('A');
    expect([transient()?.taskOffsets, transient()?.taskEndOffsets]).to.deep.equal([
      offsetReport(3n),
      offsetReport(9n),
    ]);
    fixture.heartbeat('A', 'silent', { with: { taskEndOffsets: [] } });
    expect([transient()?.taskOffsets, transient()?.taskEndOffsets]).to.deep.equal([
      offsetReport(3n),
      [],
    ]);
    fixture.leave('A');
    expect(transient()).to.equal(undefined);
  });

  it('reports missing client tags only from version 1 (RSP-3)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, rackAwareAssignmentTags: ['zone', 'rack'] };
    const tags = [{ key: 'zone', value: 'z' }];
    const response = fixture.heartbeat('A', 'silent', { with: { clientTags: tags } });
    expect(response?.statuses).to.deep.equal([
      { status: 'MISSING_CLIENT_TAGS', detail: 'The member lacks the client tag rack' },
    ]);
    expect(fixture.heartbeat('A', 'silent', { version: 0 })?.statuses).to.deep.equal([]);
    expect(fixture.heartbeat('A', 'silent', { with: { clientTags: [] } })?.statuses).to.deep.equal([
      { status: 'MISSING_CLIENT_TAGS', detail: 'The member lacks the client tags zone, rack' },
    ]);
  });
});

describe('decideDeferralExpired()', () => {
  const deferred = (fixture: GroupFixture, memberEpoch: number): DeferredHeartbeat => ({
    run: 1,
    request: { ...fixture.member('B').join(), memberEpoch },
    client: CLIENT,
    joined: memberEpoch === 0,
    created: false,
    endpointEpochRaised: false,
  });
  const errorFor = (fixture: GroupFixture, memberEpoch: number) => {
    const { slotOrNone, context } = bound(fixture);
    const { reply } = decideDeferralExpired(slotOrNone, deferred(fixture, memberEpoch), context);
    return reply.kind === 'response' ? reply.value.error : reply.kind;
  };
  const bound = ({ coordinator }: GroupFixture) => ({
    slotOrNone: coordinator.existingEntry,
    context: coordinator.context(),
  });

  it('returns an error if the member or group no longer exists (OFF-8)', () => {
    expect(errorFor(stableGroup(), 0)).to.equal('UNKNOWN_MEMBER_ID');
    expect(errorFor(stableGroup(), 5)).to.equal('UNKNOWN_MEMBER_ID');
    expect(errorFor(new GroupFixture(), 0)).to.equal('UNKNOWN_MEMBER_ID');
    expect(errorFor(new GroupFixture(), 5)).to.equal('GROUP_ID_NOT_FOUND');
  });
});

describe('decideRunFinished()', () => {
  it('ignores the outcome of another run or incarnation (OFF-5)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.holdRuns = true;
    fixture.join('B');
    const [run] = coordinator.heldRuns;
    if (run === undefined) throw new Error('no run');
    const result = runAssignor(coordinator.assignor, run.problem);
    for (const other of [{ incarnation: run.incarnation + 1 }, { run: run.run + 1 }]) {
      const outcome = { kind: 'assigned', ...run, ...other, result } as const;
      const decision = decideRunFinished(
        coordinator.entry,
        outcome,
        undefined,
        coordinator.context(),
      );
      expect([decision.records, decision.transient]).to.deep.equal([
        [],
        coordinator.entry.transient,
      ]);
    }
  });

  it('drops a result if the topology is no longer ready (OFF-5, ASG-9)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.holdRuns = true;
    fixture.join('B');
    coordinator.setTopic('in', 0);
    fixture.heartbeat('A', 'told');
    expect(fixture.describe()[0]).to.match(/^NotReady 4\/4$/);
    const { records, response } = coordinator.release();
    // B is reconciled to the installed target, which is empty.
    expect(records.map(({ type }) => type)).to.deep.equal(['currentAssignment']);
    expect(statusesOf(response)).to.deep.equal(['MISSING_SOURCE_TOPICS']);
  });
});

describe('timers', () => {
  it('are ignored for an unknown member or a stale epoch (FENCE-3)', () => {
    const { coordinator } = stableGroup();
    const context = coordinator.context();
    expect(decideSessionExpired(coordinator.entry, 'X', context)).to.equal(undefined);
    expect(decideSessionExpired(undefined, 'A', context)).to.equal(undefined);
    expect(decideRebalanceExpired(coordinator.entry, 'A', 1, context)).to.equal(undefined);
  });

  it('restart for every member after a load (LOAD-1)', () => {
    const fixture = stableGroup();
    fixture.join('B');
    fixture.heartbeat('A');
    const effects = decideLoaded(fixture.coordinator.entry, fixture.coordinator.context());
    expect(effects).to.have.deep.members([
      { type: 'armSession', memberId: 'A', delayMs: 45_000 },
      { type: 'armRebalance', memberId: 'A', delayMs: 60_000, memberEpoch: 2 },
      { type: 'armSession', memberId: 'B', delayMs: 45_000 },
    ]);
  });
});

describe('topicsChanged()', () => {
  it('marks a group for refresh only if its topology uses a changed topic (TOP-12, H-4)', () => {
    const { entry } = stableGroup().coordinator;
    expect(topicsChanged(entry, new Set(['other']))).to.equal(undefined);
    expect(topicsChanged(entry, new Set(['in']))).to.deep.equal({
      ...entry.transient,
      refreshDue: true,
    });
    const marked = { ...entry, transient: { ...entry.transient, refreshDue: true } };
    expect(topicsChanged(marked, new Set(['in']))).to.equal(undefined);
  });
});

describe('ApiError', () => {
  it('leaves the group unchanged', () => {
    const fixture = stableGroup();
    const { entry } = fixture.coordinator;
    const request = { ...fixture.member('A').request('silent'), memberId: '' };
    const decide = () => decideHeartbeat(entry, request, CLIENT, fixture.coordinator.context());
    expect(decide).to.throw(ApiError);
    expect(fixture.coordinator.entry).to.equal(entry);
  });
});

describe('the initial delay', () => {
  function delayed(profile: Profile = 'kip'): GroupFixture {
    const fixture = new GroupFixture({ profile });
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, initialRebalanceDelayMs: 3000 };
    return fixture;
  }

  it('keeps running if the group empties and another member joins (ASG-3)', () => {
    const fixture = delayed();
    fixture.join('A');
    fixture.coordinator.advance(1000);
    fixture.leave('A');
    fixture.coordinator.advance(1000);
    fixture.join('B');
    fixture.coordinator.advance(1000);
    fixture.settle('B');
    expect(fixture.describe()).to.deep.equal(['Stable 4/4', 'B 4 0:[0-1]|[]']);
  });

  describe('when settings change during the delay (ASG-5)', () => {
    const selected = {
      numStandbyReplicas: 1,
      rackAwareAssignmentTags: ['zone'],
      assignorName: 'balanced',
      assignorSelected: true,
    };
    const unset = {
      numStandbyReplicas: 0,
      rackAwareAssignmentTags: [],
      assignorName: 'sticky',
      assignorSelected: false,
    };

    function configsAtTheEnd(
      before: Partial<GroupSettings>,
      after: Partial<GroupSettings>,
      profile: Profile,
    ) {
      const fixture = delayed(profile);
      const { coordinator } = fixture;
      coordinator.holdRuns = true;
      coordinator.settings = { ...coordinator.settings, ...before };
      fixture.join('A');
      coordinator.settings = { ...coordinator.settings, ...after };
      coordinator.advance(3000);
      const problem = coordinator.heldRuns[0]?.problem;
      return [problem?.assignor, problem?.numStandbyReplicas, problem?.rackAwareAssignmentTags];
    }

    it('uses the stored configs, with defaults for absent keys', () => {
      expect(configsAtTheEnd(selected, unset, 'kip')).to.deep.equal(['balanced', 1, ['zone']]);
      expect(configsAtTheEnd(unset, selected, 'kip')).to.deep.equal(['sticky', 0, []]);
    });

    it('uses the current assignor in the kafka profile', () => {
      expect(configsAtTheEnd(selected, unset, 'kafka')).to.deep.equal(['sticky', 1, ['zone']]);
      expect(configsAtTheEnd(unset, selected, 'kafka')).to.deep.equal(['balanced', 0, []]);
    });
  });

  it('does not start a run while another is in flight (OFF-1)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.holdRuns = true;
    fixture.join('B');
    fixture.leave('A');
    fixture.leave('B');
    coordinator.settings = { ...coordinator.settings, initialRebalanceDelayMs: 3000 };
    fixture.join('C');
    coordinator.advance(3000);
    expect(coordinator.heldRuns).to.have.length(1);
    // The old result is stale, so the next heartbeat starts a new run.
    expect(coordinator.release().records).to.deep.equal([]);
    coordinator.holdRuns = false;
    fixture.settle('C');
    expect(fixture.describe()[1]).to.match(/^C \d 0:\[0-1\]\|\[\]$/);
  });
});

describe('the assignment interval', () => {
  it('counts as elapsed if the wall clock moves backwards (ASG-6)', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, assignmentIntervalMs: 1000 };
    coordinator.nowMs -= 5000;
    expect(statusesOf(fixture.join('B'))).to.deep.equal([]);
  });
});

describe('the endpoint epoch', () => {
  const endpoint = { userEndpoint: { host: 'h', port: 1 } };

  it('increases when a member with an endpoint joins, gets tasks or leaves (IQ-1)', () => {
    const fixture = new GroupFixture();
    const epoch = () => fixture.coordinator.entry.transient.endpointEpoch;
    fixture.join('A');
    fixture.settle('A');
    expect(epoch()).to.equal(0);
    fixture.join('B', { with: endpoint });
    expect(epoch()).to.equal(1);
    fixture.settle('A', 'B');
    expect(epoch(), 'it was given tasks').to.equal(2);
    fixture.leave('A');
    expect(epoch(), 'A has no endpoint').to.equal(2);
    fixture.leave('B');
    expect(epoch()).to.equal(3);
  });
});

describe('the short heartbeat interval', () => {
  it('is granted only below the limit, and its members are counted (RSP-8)', () => {
    const intervals = (mayShortenInterval: boolean) => {
      const fixture = stableGroup();
      const { coordinator } = fixture;
      coordinator.mayShortenInterval = mayShortenInterval;
      coordinator.coordinatorSettings = {
        ...coordinator.coordinatorSettings,
        handoverHeartbeatIntervalMs: 300,
      };
      const intervalsMs = [fixture.join('B'), fixture.heartbeat('A')].map(
        (response) => response?.heartbeatIntervalMs,
      );
      const { shortIntervalMembers } = coordinator.entry.transient;
      fixture.leave('B');
      return [
        ...intervalsMs,
        shortIntervalMembers,
        coordinator.entry.transient.shortIntervalMembers,
      ];
    };
    expect(intervals(true)).to.deep.equal([300, 300, 2, 1]);
    expect(intervals(false)).to.deep.equal([5000, 5000, 0, 0]);
  });
});
