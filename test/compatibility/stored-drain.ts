/** Records and reads a group that a draining member has left while it still had active tasks. */

import { expect } from 'chai';
import type { RebalancesResponse } from '../../src/admin/api/types.ts';
import type { Server } from './build.ts';
import { drainState, post } from './running-drain.ts';
import { createMember, STATELESS_TOPOLOGY, waitForShares } from './scenario.ts';
import { readJournal } from './stored-journal.ts';

const GROUP = 'unfinished-drain';

export async function storeUnfinishedDrain(server: Server): Promise<void> {
  const join = async (memberId: string) => {
    const send = createMember(server, { groupId: GROUP, memberId });
    await send({ processId: memberId, rebalanceTimeoutMs: 600_000, topology: STATELESS_TOPOLOGY });
    return send;
  };
  const leaving = await join('leaving');
  await waitForShares(server, GROUP, [() => leaving({})]);
  const staying = await join('staying');
  await waitForShares(server, GROUP, [() => leaving({}), () => staying({})]);
  await post(server.admin, `/groups/${GROUP}/drain`, { processIds: ['leaving'] });
  expect(await drainState(server.admin, GROUP)).to.equal('draining');
  await leaving({ memberEpoch: -1 });
  await waitForShares(server, GROUP, [() => staying({})]);
  const { journal } = await readUnfinishedDrain(server);
  expect(JSON.stringify(journal)).to.include('"drainUnfinished"').and.include('"unfinishedDrains"');
}

export async function readUnfinishedDrain({ get }: Server) {
  const { rebalances } = await get<RebalancesResponse>(`/api/rebalances?group=${GROUP}`);
  return {
    journal: await readJournal(get, GROUP),
    unfinishedDrains: rebalances.flatMap(({ unfinishedDrains = [] }) => unfinishedDrains),
  };
}
