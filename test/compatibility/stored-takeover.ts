/** Records and reads groups that have a takeover timeout and have lost a process to it. */

import { expect } from 'chai';
import { JAVA_CLIENT } from '../../src/server/heartbeat-connections.ts';
import { WireClient } from '../support/server/wire-client.ts';
import type { Server, Settings } from './build.ts';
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

type Takeover = {
  readonly groupId: string;
  readonly configs: Settings;
  readonly isStateful: boolean;
};

/** The timeout differs from the minimum of 4,000, so it can only come from the store. */
const TIMEOUT = { 'streams.takeover.timeout.ms': 4_500 };
export const WITH_STANDBY: Takeover = {
  groupId: 'takeover',
  configs: { ...TIMEOUT, 'streams.num.standby.replicas': 1 },
  isStateful: true,
};
export const WITHOUT_STANDBY: Takeover = {
  groupId: 'optional-standbys',
  configs: { ...TIMEOUT, 'streams.takeover.standby.required': 'false' },
  isStateful: false,
};

/** Lets two processes share the tasks, and then silences one until the other has taken over. */
export async function storeTakeover(
  server: Server,
  { groupId, configs, isStateful }: Takeover,
): Promise<void> {
  await configure(server, 'group', groupId, configs);
  const clients: WireClient[] = [];
  const join = async (memberId: string) => {
    // The timeout applies only to a Java member with a connection of its own.
    const client = await WireClient.connect(server.port);
    clients.push(client);
    const software = { clientSoftwareName: JAVA_CLIENT, clientSoftwareVersion: '4.4.0' };
    await client.call('ApiVersions', 3, software);
    const send = createMember({ ...server, client }, { groupId, memberId });
    const fields = { processId: `process-${memberId}`, rebalanceTimeoutMs: 600_000 };
    await send({
      ...fields,
      topology: isStateful ? topology('input') : STATELESS_TOPOLOGY,
      clientTags: [],
    });
    return () => send(isStateful ? progress(90_000n) : {});
  };
  try {
    const survivor = await join('survivor');
    await waitForShares(server, groupId, [survivor, await join('failed')]);
    await waitForShares(server, groupId, [survivor]);
    const journal = await server.get(`/groups/${groupId}/journal`);
    expect(JSON.stringify(journal)).to.include('"process silent"');
  } finally {
    for (const client of clients) client.destroy();
  }
}

/** The heartbeat interval is not stored. Its shorter default shows that the timeout is in effect. */
export async function readTakeover(server: Server, { groupId, configs }: Takeover) {
  const configurationKeys = [...Object.keys(configs), 'streams.heartbeat.interval.ms'];
  const resources = [
    { resourceType: RESOURCE_TYPE.group, resourceName: groupId, configurationKeys },
  ];
  const { results } = await server.client.call('DescribeConfigs', 4, { resources });
  const described = results[0]?.configs ?? [];
  return {
    configs: Object.fromEntries(
      described.map(({ name, value, configSource }) => [name, { value, configSource }]),
    ),
    description: await server.client.call('StreamsGroupDescribe', 0, { groupIds: [groupId] }),
    journal: await readJournal(server.get, groupId),
  };
}
