import type { StatusResponse } from '../admin/views.ts';
import { AdminClient } from '../client/admin.ts';
import { ClientError } from '../client/client-error.ts';
import { formatHostPort, type HostPort, parseHostPort } from '../config/host-port.ts';
import { askAdmin } from './admin-http.ts';
import { CommandError, WRONGLY_ASKED } from './command-io.ts';

const CLIENT_ID = 'headgate-cli';
const BOOTSTRAP: HostPort = { host: '127.0.0.1', port: 9_092 };

export const BOOTSTRAP_TEXT = formatHostPort(BOOTSTRAP);

export type Places = {
  /** Defaults to the addresses that `admin` reports, or else to {@link DEFAULT_BOOTSTRAP}. */
  readonly bootstrap?: readonly HostPort[];
  readonly admin?: HostPort;
};

/**
 * Connects to the coordinator given by `--bootstrap` or `--admin`. If both are given, they must
 * refer to the same coordinator, because commands combine their responses.
 *
 * @throws {CommandError} If the admin request fails or the coordinators differ.
 * @throws {ClientError} If no broker is reachable.
 */
export async function connectTo({ bootstrap, admin }: Places): Promise<AdminClient> {
  if (admin === undefined) return connected(bootstrap ?? [BOOTSTRAP], '--bootstrap');
  const { addresses } = await askAdmin<StatusResponse>(admin, '/status');
  if (bootstrap === undefined) return connected(addresses.flatMap(placeOf), '--admin');
  const client = await connected(bootstrap, '--bootstrap');
  try {
    const brokers = (await client.brokers()).map(formatHostPort);
    if (!brokers.some((broker) => addresses.includes(broker))) {
      throw new CommandError(differText({ bootstrap, admin, addresses, brokers }), {
        exitCode: WRONGLY_ASKED,
      });
    }
    return client;
  } catch (error) {
    client.close();
    throw error;
  }
}

function placeOf(address: string): readonly HostPort[] {
  const place = parseHostPort(address);
  return place === undefined ? [] : [place];
}

async function connected(places: readonly HostPort[], flag: string): Promise<AdminClient> {
  try {
    return await AdminClient.connect(places, { clientId: CLIENT_ID });
  } catch (cause) {
    if (!(cause instanceof ClientError)) throw cause;
    throw new ClientError(cause.failure, `${cause.message} (${flag})`, { cause });
  }
}

function differText(seen: {
  readonly bootstrap: readonly HostPort[];
  readonly admin: HostPort;
  readonly addresses: readonly string[];
  readonly brokers: readonly string[];
}): string {
  const asked = seen.bootstrap.map(formatHostPort).join();
  const hint = 'Correct or omit one of the options.';
  return (
    `--bootstrap ${asked} and --admin ${formatHostPort(seen.admin)} refer to different coordinators: ` +
    `the first advertises ${seen.brokers.join() || 'no broker'} and the second ${seen.addresses.join()}. ${hint}`
  );
}
