import { ClientConnection } from '../../src/client/connection.ts';
import type { HostPort } from '../../src/lib/host-port.ts';

const GROUP_RESOURCE = 32;
const CONFIGS = [
  { name: 'streams.takeover.timeout.ms', value: '4000' },
  { name: 'streams.takeover.standby.required', value: 'false' },
];

/** Gives the groups `idle-0`, `idle-1` and so on a takeover timeout and optional standbys. */
export async function enableTakeovers(address: HostPort, groupCount: number): Promise<void> {
  const connection = await ClientConnection.open(address, { clientId: 'bench' });
  for (let index = 0; index < groupCount; index++) {
    const resources = [
      { resourceType: GROUP_RESOURCE, resourceName: `idle-${index}`, configs: CONFIGS },
    ];
    const [response] = (await connection.request('IncrementalAlterConfigs', { resources }))
      .responses;
    if (response?.errorCode !== 0)
      throw new Error(`Cannot configure a group: ${JSON.stringify(response)}`);
  }
  connection.close();
}
