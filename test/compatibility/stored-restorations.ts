/** Records and reads a group whose restorations are reported late, and outlast a restart of Headgate. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { RebalancesResponse } from '../../src/admin/api/types.ts';
import type { JournalResponse } from '../../src/admin/views.ts';
import { waitFor } from '../support/wait-for.ts';
import { type Build, SERVER_WAIT, type Server, type Settings } from './build.ts';
import { createMember, createTopics, type Mode, topology, waitForShares } from './scenario.ts';
import { readJournal } from './stored-journal.ts';
import { readPauses } from './stored-pauses.ts';

type Send = ReturnType<typeof createMember>;

const GROUP = 'restoring';
const MEMBER = { groupId: GROUP, memberId: 'restoring' };

/**
 * Lets the only member restore three tasks in turn. The first two give the start's rebalance two
 * `pauseMeasured`. The third gets a `pauseContinued`, and ends only after a restart of the server.
 */
export async function storeRestorations(build: Build, settings: Settings, mode: Mode) {
  const memberEpoch = await build.serve(settings, async (server) => {
    if (mode === 'standalone') await createTopics(server);
    const send = createMember(server, MEMBER);
    await send({ processId: 'p', rebalanceTimeoutMs: 600_000, topology: topology('input') });
    await waitForShares(server, GROUP, [() => send({})]);
    for (const partition of [0, 1]) {
      await restore(send, partition);
      await waitForEvent(server, 'pauseMeasured', () => send(report([])));
    }
    await waitForEvent(server, 'pauseContinued', () => send(report([2])));
    const { groups } = await server.client.call('StreamsGroupDescribe', 0, { groupIds: [GROUP] });
    return groups[0]?.members[0]?.memberEpoch ?? expect.fail('The group has no member');
  });
  await build.serve(settings, async (server) => {
    const sendAs = createMember(server, MEMBER);
    const activeTasks = [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }];
    const send: Send = (fields) => sendAs({ memberEpoch, activeTasks, ...fields });
    await restore(send, 2);
    await waitForEvent(server, 'pauseMeasured', () => send(report([])));
  });
}

export async function readRestorations(server: Server) {
  const journal = await readJournal(server.get, GROUP);
  expect(JSON.stringify(journal)).to.include('"pauseContinued"').and.include('"followsLoad"');
  const path = `/api/rebalances?group=${GROUP}`;
  const { rebalances, otherPauses } = await server.get<RebalancesResponse>(path);
  return {
    journal,
    rebalancePauses: rebalances.map(({ pause }) => pause),
    otherPauses,
    timeline: await readPauses(server, GROUP),
  };
}

/** The member ran all its tasks when the server stopped for the second time. */
export async function readCoordinatorStops({ get }: Server) {
  const { entries } = await get<JournalResponse>(`/groups/${GROUP}/journal`);
  const stops = entries.filter(({ events }) =>
    events?.some(({ type }) => type === 'coordinatorStopped'),
  );
  expect(stops).not.to.deep.equal([]);
  return stops;
}

/** Returns the offsets of a member that is restoring the tasks of these partitions. */
function report(partitions: readonly number[]) {
  const tasksAt = (offset: bigint) =>
    partitions.map((partition) => ({ subtopologyId: '0', partition, offset }));
  return { taskOffsets: tasksAt(1n), taskEndOffsets: tasksAt(90_000n) };
}

/** Reports a restoration for long enough that the server sees it. It reads the reports twice a second. */
async function restore(send: Send, partition: number): Promise<void> {
  await send(report([partition]));
  await sleep(2_000);
}

/** Sends the heartbeat until the journal has a further event of the type. */
async function waitForEvent({ get }: Server, type: string, heartbeat: () => Promise<void>) {
  const count = async () => {
    const { entries } = await get<JournalResponse>(`/groups/${GROUP}/journal`);
    return entries.flatMap(({ events = [] }) => events).filter((each) => each.type === type).length;
  };
  const before = await count();
  const hasMore = async () => {
    await heartbeat();
    return (await count()) > before;
  };
  await waitFor(`the event ${type}`, hasMore, SERVER_WAIT);
}
