import { expect } from 'chai';
import {
  HeartbeatGuard,
  type HeartbeatGuardDependencies,
} from '../../../src/gateway/handlers/heartbeat-guard.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { incoming } from '../../support/server/incoming.ts';

describe('HeartbeatGuard', () => {
  const events: Record<string, [(guard: HeartbeatGuard) => void, boolean]> = {
    'is still running': [(guard) => guard.groupChanged('g', 'Stable'), false],
    'is deleted': [(guard) => guard.groupChanged('g', 'Dead'), true],
    'moves to another instance': [(guard) => guard.shardUnloaded(0, ['g']), true],
  };
  for (const [event, [happen, forgets]] of Object.entries(events)) {
    it(`${forgets ? 'forgets' : 'remembers'} the topics of a group that ${event}`, async () => {
      const topology = { subtopologies: [] };
      const group = { state: 'Stable', members: new Map(), topology, otherTopologies: [] };
      let fetches = 0;
      const guard = new HeartbeatGuard({
        coordinator: () => ({ view: () => ({ group }) }),
        placeholders: { isFenced: () => false },
        migrations: { isMigrating: () => false },
        topics: { ensureCached: async () => ++fetches, isCached: () => true },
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
});
