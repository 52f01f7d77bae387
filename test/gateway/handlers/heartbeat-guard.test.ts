import { expect } from 'chai';
import { newGroup } from '../../../machines/model/empty.ts';
import {
  HeartbeatGuard,
  type HeartbeatGuardDependencies,
} from '../../../src/gateway/handlers/heartbeat-guard.ts';
import { responseBody, withBody } from '../../../src/gateway/proxy/local-response.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { GroupFixture, statusesOf, topologyOf } from '../../support/machines/group-fixture.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { incoming } from '../../support/server/incoming.ts';

const NO_COMMITTERS = { isForeignCommitter: () => false };

describe('HeartbeatGuard', () => {
  const events: Record<string, [(guard: HeartbeatGuard) => void, boolean]> = {
    'is still running': [(guard) => guard.groupChanged('g', 'Stable'), false],
    'is deleted': [(guard) => guard.groupChanged('g', 'Dead'), true],
    'moves to another instance': [(guard) => guard.shardUnloaded(0, ['g']), true],
  };
  for (const [event, [happen, forgets]] of Object.entries(events)) {
    it(`${forgets ? 'forgets' : 'remembers'} the topics of a group that ${event}`, async () => {
      const topology = { subtopologies: [] };
      const group = { ...newGroup('g'), state: 'Stable', topology };
      let fetches = 0;
      const guard = new HeartbeatGuard({
        coordinator: () => ({ view: () => ({ group, transient: {} }) }),
        placeholders: { isFenced: () => false, foreign: NO_COMMITTERS },
        migrations: { isMigrating: () => false },
        topics: {
          ensureCached: async () => ++fetches,
          isCached: () => true,
          confirmIds: async () => {},
        },
        clock: new ManualClock(),
      } as unknown as HeartbeatGuardDependencies);
      const memberFields = { groupId: 'g', memberId: 'm', memberEpoch: 1 };
      const handle = guard.handler(async () => Buffer.alloc(0) as never);
      await handle({ ...incoming(0), memberFields });
      happen(guard);
      await handle({ ...incoming(0), memberFields });
      expect(fetches).to.equal(forgets ? 2 : 1);
    });
  }

  describe('of a group whose source topic is missing', () => {
    function guardWith(ensureCurrent: (fixture: GroupFixture) => Promise<unknown>) {
      const fixture = new GroupFixture({ topology: 'T' });
      fixture.coordinator.setTopic('in', 0);
      fixture.join('A');
      const clock = new ManualClock();
      const fetched: string[] = [];
      const guard = new HeartbeatGuard({
        coordinator: () => ({ view: () => fixture.coordinator.entry }),
        placeholders: { isFenced: () => false, identity: () => ({}), foreign: NO_COMMITTERS },
        migrations: { isMigrating: () => false },
        topics: {
          ensureCached: async () => true,
          isCached: () => true,
          confirmIds: async () => {},
          ensureCurrent: (names: string[]) => {
            fetched.push(names.toSorted().join());
            return ensureCurrent(fixture);
          },
        },
        clock,
      } as unknown as HeartbeatGuardDependencies);
      const handle = guard.handler(async () => statusesOf(fixture.heartbeat('A')) as never);
      const memberFields = { groupId: 'g', memberId: 'A', memberEpoch: 1 };
      return { clock, fetched, heartbeat: () => handle({ ...incoming(0), memberFields }) };
    }

    it('fetches all its topics before each heartbeat, until that one exists', async () => {
      let exists = false;
      const { fetched, heartbeat } = guardWith(async ({ coordinator }) => {
        if (exists) coordinator.setTopic('in', 2);
      });
      expect(String(await heartbeat())).to.contain('MISSING_SOURCE_TOPICS');
      exists = true;
      expect(String(await heartbeat())).not.to.contain('MISSING_SOURCE_TOPICS');
      await heartbeat();
      expect(fetched).to.deep.equal(Array(2).fill('app-store-changelog,in'));
    });

    it('answers after a second if the cluster does not', async () => {
      const { clock, heartbeat } = guardWith(() => new Promise(() => undefined));
      const response = heartbeat();
      await clock.advance(1_000);
      expect(String(await response)).to.contain('MISSING_SOURCE_TOPICS');
    });
  });

  it('extends a session before its heartbeat waits for the confirmation of a loss', async () => {
    const group = new GuardedGroup();
    group.run(topologyOf('T'), 'A');
    group.isConfirmed = false;
    group.delete('app-store-changelog');
    const extended: string[] = [];
    const clock = new ManualClock();
    const guard = new HeartbeatGuard({
      coordinator: () => ({
        view: () => group.coordinator.entry,
        extendSession: (_groupId: string, memberId: string) => extended.push(memberId),
      }),
      placeholders: { isFenced: () => false, identity: () => ({}), foreign: NO_COMMITTERS },
      migrations: { isMigrating: () => false },
      topics: {
        view: () => group.coordinator.context().topics,
        ensureCached: async () => true,
        isCached: () => true,
        confirmIds: () => new Promise(() => undefined),
      },
      clock,
    } as unknown as HeartbeatGuardDependencies);
    const memberFields = { groupId: 'g', memberId: 'A', memberEpoch: 1 };
    void guard.handler(async () => 'close' as const)({ ...incoming(0), memberFields });
    await clock.advance(1);
    expect(extended).to.deep.equal(['A']);
  });

  it('passes on the join of a known member only once the ownership of its shard is confirmed', async () => {
    const fixture = new GroupFixture({ topology: 'T' });
    fixture.join('A');
    let isOwner = false;
    let joins = 0;
    const guard = new HeartbeatGuard({
      coordinator: () => ({
        view: () => fixture.coordinator.entry,
        extendSession: () => undefined,
        validateFirstJoin: async () => undefined,
      }),
      ownership: { confirm: async () => isOwner || Promise.reject(new Error('Fenced')) },
      placeholders: {
        isFenced: () => false,
        ensureJoined: async () => 'joined',
        joinDurationMs: () => 0,
        finishLeaving: async () => undefined,
        foreign: { ...NO_COMMITTERS, admit: async () => undefined },
      },
      settings: { group: () => ({}) },
      migrations: {
        admit: async () => undefined,
        disconnectedMemberIds: () => [],
        removePredecessors: () => undefined,
      },
      topics: {
        ensureCurrent: async () => true,
        ensureCached: async () => true,
        isCached: () => true,
        confirmIds: async () => {},
        authorizationFailure: () => undefined,
      },
      stateEvidence: { forJoin: async () => ({}) },
      clock: new ManualClock(),
      config: { behaviour: fixture.coordinator.behaviour, streamsEnabled: true },
    } as unknown as HeartbeatGuardDependencies);
    const handle = guard.handler(async () => {
      joins++;
      return 'close' as const;
    });
    const api = 'StreamsGroupHeartbeat';
    const join = withBody(api, incoming(0), fixture.member('A').join());
    const response = await handle(join);
    expect(joins).to.equal(0);
    expect(responseBody(api, join, response).errorCode).to.equal(
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    );
    isOwner = true;
    await handle(join);
    expect(joins).to.equal(1);
  });
});
