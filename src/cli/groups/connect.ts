import type { StatusResponse } from '../../admin/views.ts';
import { AdminClient } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { formatHostPort, type HostPort, parseHostPort } from '../../lib/host-port.ts';
import type { ClientSecurity } from '../../security/client/client-security.ts';
import { findSecurityError } from '../../security/client/errors.ts';
import { WITHOUT_COMMAND_CONFIG } from '../command-config.ts';
import { CommandError, EXIT_USAGE } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';

const CLIENT_ID = 'headgate-cli';
export const DEFAULT_BOOTSTRAP: HostPort = { host: '127.0.0.1', port: 9_092 };

export const DEFAULT_BOOTSTRAP_TEXT = formatHostPort(DEFAULT_BOOTSTRAP);

export type AddressFlags = {
  /** Defaults to the addresses that `admin` reports, or else to {@link DEFAULT_BOOTSTRAP}. */
  readonly bootstrap?: readonly HostPort[];
  /** Loaded from `--command-config`. */
  readonly security?: ClientSecurity | undefined;
  readonly admin?: HostPort;
};

/**
 * Connects to the coordinator given by `--bootstrap` or `--admin`. If both are given, they must
 * refer to the same coordinator, because commands combine their responses.
 *
 * @throws {CommandError} If the admin request fails or the coordinators differ.
 * @throws {ClientError} If no broker is reachable.
 */
export async function connectToCoordinator(
  { bootstrap, admin, security = WITHOUT_COMMAND_CONFIG }: AddressFlags,
  signal?: AbortSignal,
): Promise<AdminClient> {
  if (admin === undefined)
    return connect(bootstrap ?? [DEFAULT_BOOTSTRAP], '--bootstrap', security, signal);
  const { addresses } = await fetchAdmin<StatusResponse>(admin, '/status');
  if (bootstrap === undefined)
    return connect(addresses.flatMap(parseIfValid), '--admin', security, signal);
  const client = await connect(bootstrap, '--bootstrap', security, signal);
  try {
    const brokers = await client.brokers();
    if (!advertisesAny(addresses, brokers)) {
      throw new CommandError(mismatchMessage({ bootstrap, admin, addresses, brokers }), {
        exitCode: EXIT_USAGE,
      });
    }
    return client;
  } catch (error) {
    client.close();
    throw error;
  }
}

/** Whether the addresses that an admin API reports include one of the brokers. */
export function advertisesAny(addresses: readonly string[], brokers: readonly HostPort[]): boolean {
  return brokers.some((broker) => addresses.includes(formatHostPort(broker)));
}

function parseIfValid(address: string): readonly HostPort[] {
  const parsed = parseHostPort(address);
  return parsed === undefined ? [] : [parsed];
}

async function connect(
  addresses: readonly HostPort[],
  flag: string,
  security: ClientSecurity,
  signal: AbortSignal | undefined,
): Promise<AdminClient> {
  try {
    return await AdminClient.connect(addresses, { clientId: CLIENT_ID, security }, signal);
  } catch (cause) {
    if (!(cause instanceof ClientError) || findSecurityError(cause) !== undefined) throw cause;
    throw new ClientError(cause.failure, `${cause.message} (${flag})`, { cause });
  }
}

function mismatchMessage(mismatch: {
  readonly bootstrap: readonly HostPort[];
  readonly admin: HostPort;
  readonly addresses: readonly string[];
  readonly brokers: readonly HostPort[];
}): string {
  const bootstrap = mismatch.bootstrap.map(formatHostPort).join();
  const hint = 'Correct or omit one of the options.';
  return (
    `--bootstrap ${bootstrap} and --admin ${formatHostPort(mismatch.admin)} refer to different coordinators: ` +
    `the first advertises ${mismatch.brokers.map(formatHostPort).join() || 'no broker'} and the second ${mismatch.addresses.join()}. ${hint}`
  );
}
