/** Records and reads a group that has a takeover timeout and has lost a process to it. */

import { expect } from 'chai';
import { JAVA_CLIENT } from '../../src/server/heartbeat-connections.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import { SERVER_WAIT, type Server } from './build.ts';
import { configure, createMember, progress, RESOURCE_TYPE, topology } from './scenario.ts';

const GROUP = 'takeover';
const JOURNAL = `/groups/${GROUP}/journal`;
/** The timeout differs from the minimum of 4,000, so it can only come from the store. */
const CONFIGS = { 'streams.takeover.timeout.ms': 4_500, 'streams.num.standby.replicas': 1 };

/** Lets two processes share the tasks, and then silences one until the other has taken over. */
export async function storeTakeover(server: Server): Promise<void> {
  await configure(server, 'group', GROUP, CONFIGS);
  const clients: WireClient[] = [];
  const join = async (memberId: string) => {
    // The timeout applies only to a Java member with a connection of its own.
    const client = await WireClient.connect(server.port);
    clients.push(client);
    const software = { clientSoftwareName: JAVA_CLIENT, clientSoftwareVersion: '4.4.0' };
    await client.call('ApiVersions', 3, software);
    const send = createMember({ ...server, client }, { groupId: GROUP, memberId });
    const fields = { processId: `process-${memberId}`, rebalanceTimeoutMs: 600_000 };
    await send({ ...fields, topology: topology('input'), clientTags: [] });
    return () => send(progress(90_000n));
  };
  const waitForShares = (heartbeats: readonly (() => Promise<void>)[]) =>
    waitFor(
      `a stable group in which ${heartbeats.length} members have active tasks`,
      async () => {
        for (const heartbeat of heartbeats) await heartbeat();
        const [group] = (await describeGroup(server)).groups;
        const owners = group?.members.filter(({ assignment }) => assignment.activeTasks.length > 0);
        return group?.groupState === 'Stable' && owners?.length === heartbeats.length;
      },
      SERVER_WAIT,
    );
  try {
    const survivor = await join('survivor');
    await waitForShares([survivor, await join('failed')]);
    await waitForShares([survivor]);
    expect(JSON.stringify(await server.get(JOURNAL))).to.include('"process silent"');
  } finally {
    for (const client of clients) client.destroy();
  }
}

/** The heartbeat interval is not stored. Its shorter default shows that the timeout is in effect. */
export async function readTakeover(server: Server) {
  const configurationKeys = [...Object.keys(CONFIGS), 'streams.heartbeat.interval.ms'];
  const resources = [{ resourceType: RESOURCE_TYPE.group, resourceName: GROUP, configurationKeys }];
  const { results } = await server.client.call('DescribeConfigs', 4, { resources });
  const configs = results[0]?.configs ?? [];
  return {
    configs: Object.fromEntries(
      configs.map(({ name, value, configSource }) => [name, { value, configSource }]),
    ),
    description: await describeGroup(server),
    journal: await server.get(JOURNAL),
  };
}

function describeGroup({ client }: Server) {
  return client.call('StreamsGroupDescribe', 0, { groupIds: [GROUP] });
}
