/** Records and reads a group whose members report their stores and properties, and a large group's waits. */

import { expect } from 'chai';
import type { JournalResponse } from '../../src/admin/views.ts';
import { propertyReport } from '../support/machines/store-reports.ts';
import { waitFor } from '../support/wait-for.ts';
import { SERVER_WAIT, type Server } from './build.ts';
import {
  configure,
  createMember,
  progress,
  RESOURCE_TYPE,
  STATELESS_TOPOLOGY,
  topology,
  waitForShares,
} from './scenario.ts';
import { readJournal } from './stored-journal.ts';

export const REPORTING = 'reporting';
const LARGE = 'large';
/** The waits of a group with more than 32 members are sampled. */
const LARGE_MEMBER_COUNT = 33;
const CONFIG_KEYS = [
  'streams.movable.stores',
  'streams.num.standby.replicas',
  'streams.rack.aware.assignment.tags',
];

/** The group's standbys and rack-aware tags come from the reports, because it has no such configs. */
export async function storeReports(server: Server): Promise<void> {
  await configure(server, 'group', REPORTING, { 'streams.movable.stores': 'cache,shared' });
  const report = propertyReport(1, 'zone', { cache: 'unlogged', shared: 'custom' });
  const heartbeats: (() => Promise<void>)[] = [];
  for (const zone of ['east', 'west']) {
    const send = createMember(server, { groupId: REPORTING, memberId: zone });
    const clientTags = [...report, { key: 'zone', value: zone }];
    const fields = { processId: zone, rebalanceTimeoutMs: 600_000, clientTags };
    await send({ ...fields, topology: topology('input') });
    heartbeats.push(() => send(progress(90_000n)));
    await waitForShares(server, REPORTING, heartbeats);
  }
}

/** Leaves `large` in a rebalance, whose waits a later sample finds. */
export async function storeSampledWaits(server: Server): Promise<void> {
  for (let index = 0; index < LARGE_MEMBER_COUNT; index++) {
    const send = createMember(server, { groupId: LARGE, memberId: `m${index}` });
    const fields = { processId: `p${index}`, rebalanceTimeoutMs: 600_000 };
    await send({ ...fields, topology: STATELESS_TOPOLOGY });
  }
  const hasSample = async () => {
    const { entries } = await server.get<JournalResponse>(`/groups/${LARGE}/journal`);
    return entries.some(({ cause }) => cause === 'waits changed');
  };
  await waitFor('a sample of the waits', hasSample, SERVER_WAIT);
}

export async function readReports({ client, get }: Server) {
  const resources = [
    { resourceType: RESOURCE_TYPE.group, resourceName: REPORTING, configurationKeys: CONFIG_KEYS },
  ];
  const { results } = await client.call('DescribeConfigs', 4, { resources });
  const journal = await readJournal(get, REPORTING);
  expect(JSON.stringify(journal)).to.include('"waitsChanged"');
  return {
    configs: Object.fromEntries(
      (results[0]?.configs ?? []).map(({ name, value, configSource }) => [
        name,
        { value, configSource },
      ]),
    ),
    description: await client.call('StreamsGroupDescribe', 0, { groupIds: [REPORTING] }),
    journal,
  };
}

export async function readSampledWaits({ get }: Server) {
  const journal = await readJournal(get, LARGE);
  expect(JSON.stringify(journal)).to.include('"waits changed"').and.include('"isSampled":true');
  return journal;
}
