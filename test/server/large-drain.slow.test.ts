import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { SimulatedMember } from '../support/machines/simulated-member.ts';
import { STATEFUL, subtopology, topology } from '../support/machines/topology-samples.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const FAR_BEHIND = 19_000;
const HANDOVER_INTERVAL_MS = 300;

function membersOf(instances: number, threads: number, of: Topology): SimulatedMember[] {
  return Array.from(
    { length: instances * threads },
    (_, index) => new SimulatedMember(`m${index}`, `p${Math.floor(index / threads)}`, of),
  );
}

describe('a drain of 100 of 250 instances whose warm-ups never catch up', () => {
  let folder = '';
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'headgate-'));
  });
  after(async () => {
    await closeCoordinators();
    await rm(folder, { recursive: true, force: true });
  });

  it('asks for at most 1,500 heartbeats per second, and leaves the handover interval to other groups', async () => {
    const { running, connection, get } = await openCoordinator(folder, {
      'group.streams.initial.rebalance.delay.ms': '3000',
      'group.streams.assignment.interval.ms': '1000',
    });
    const client = await WireClient.connect(running.address.port);
    /** Sends a heartbeat for each member, and returns the intervals in the responses. */
    const heartbeat = async (groupId: string, members: readonly SimulatedMember[], lag: number) => {
      const intervalsMs: number[] = [];
      for (const member of members) {
        const request = { ...member.request('told'), ...member.offsetReport(lag), groupId };
        const response = await client.call('StreamsGroupHeartbeat', 1, request);
        const { errorCode, memberEpoch, activeTasks, standbyTasks, warmupTasks } = response;
        expect(errorCode, response.errorMessage ?? '').to.equal(ERROR_CODES.NONE);
        const assignment = { memberEpoch, activeTasks, standbyTasks, warmupTasks };
        member.receive({ ...heartbeatErrorResponse('NONE', null), ...assignment });
        intervalsMs.push(response.heartbeatIntervalMs);
      }
      return intervalsMs;
    };
    const fleet = membersOf(250, 4, STATEFUL);
    const settle = (lag: number, stagedTasks: number) =>
      waitFor(
        `a stable group with ${stagedTasks} staged tasks`,
        async () => {
          await heartbeat('large', fleet, lag);
          const { state, pending } = JSON.parse(await get('/groups/large/state'));
          return state === 'Stable' && pending.staged.length === stagedTasks;
        },
        { timeoutMs: 50_000 },
      );
    // All members join before the topic exists, so that the first assignment needs no warm-up.
    await heartbeat('large', fleet, 0);
    await createTopics(connection, { in: 3_000, other: 2 });
    await settle(0, 0);

    const processIds = Array.from({ length: 100 }, (_, index) => `p${index}`);
    const drain = await fetch(`http://127.0.0.1:${running.adminAddress?.port}/groups/large/drain`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ processIds }),
    });
    expect(await drain.json()).to.include({ safe: false });
    await settle(FAR_BEHIND, 1_200);
    const intervalsMs = await heartbeat('large', fleet, FAR_BEHIND);
    const perSecond = intervalsMs.reduce((sum, intervalMs) => sum + 1_000 / intervalMs, 0);
    expect(perSecond).to.be.within(1_000, 1_500);

    const pair = membersOf(2, 1, topology(subtopology('0', { sourceTopics: ['other'] })));
    await waitFor('the tasks of the other group', async () => {
      await heartbeat('other', pair.slice(0, 1), 0);
      return pair[0]?.assigned.active.length === 1;
    });
    await waitFor('the handover interval in the other group', async () => {
      const [intervalMs = Number.NaN] = await heartbeat('other', pair.slice(1), 0);
      return intervalMs <= HANDOVER_INTERVAL_MS;
    });
    client.destroy();
  }).timeout(120_000);
});
