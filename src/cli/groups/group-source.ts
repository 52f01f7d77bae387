import type { GroupListResponse } from '../../admin/api/types.ts';
import type { StatusResponse } from '../../admin/views.ts';
import type { AdminClient } from '../../client/admin.ts';
import { ClientError, isRetriable } from '../../client/client-error.ts';
import { isLoopback } from '../../config/security-checks.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatHostPort, type HostPort, parseHostPort } from '../../lib/host-port.ts';
import { findSecurityError } from '../../security/client/errors.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { connectToCoordinator, DEFAULT_BOOTSTRAP } from './connect.ts';
import { type DetailsFlags, guessAdmin, tryReadDetails, withGuessTimeout } from './live-details.ts';

/** How long the Kafka port may take before the admin API is asked in its place. */
const KAFKA_WAIT_MS = 5_000;
const SLOW = Symbol('slow');

type SourceFlags = DetailsFlags & { readonly json?: true; readonly all?: true };

export async function withGroupSource<T>(
  flags: SourceFlags,
  io: CommandIo,
  action: (source: GroupSource) => Promise<T>,
): Promise<T> {
  const source = new GroupSource(flags, io);
  try {
    return await action(source);
  } finally {
    source.close();
  }
}

/** Reads from a server's Kafka port until that fails, and then from the same server's admin API. */
export class GroupSource {
  readonly #flags: SourceFlags;
  readonly #io: CommandIo;
  readonly #closing = new AbortController();
  #connecting: Promise<AdminClient> | undefined;
  #isConnected = false;
  #fallback: AdminEndpoint | undefined;

  constructor(flags: SourceFlags, io: CommandIo) {
    this.#flags = flags;
    this.#io = io;
  }

  /** The admin address that the user has given, or that has replaced the Kafka port. */
  get admin(): AdminEndpoint | undefined {
    return this.#flags.admin ?? this.#fallback;
  }

  /** Without a usable admin API, this waits for `viaKafka` and has its outcome. */
  async read<T>(
    viaKafka: (client: AdminClient) => Promise<T>,
    viaAdmin: (admin: AdminEndpoint) => Promise<T>,
  ): Promise<T> {
    if (this.#fallback !== undefined) return viaAdmin(this.#fallback);
    const reading = this.#connect().then(viaKafka);
    const attempt = reading.then(() => undefined, returnIfPortFailure);
    let cancel = () => {};
    const slow = new Promise<typeof SLOW>((resolve) => {
      cancel = this.#io.after(KAFKA_WAIT_MS, () => resolve(SLOW));
    });
    let failure = await Promise.race([attempt, slow]).finally(cancel);
    if (failure === SLOW) {
      await this.#tryFallback(SLOW);
      failure = this.#fallback === undefined ? await attempt : undefined;
    }
    if (failure !== undefined) await this.#tryFallback(failure);
    return this.#fallback === undefined ? reading : viaAdmin(this.#fallback);
  }

  /** Checks that `--bootstrap` and `--admin` belong to one server. */
  async verify(): Promise<void> {
    const nothing = async () => {};
    if (this.#flags.bootstrap !== undefined) await this.read(nothing, nothing);
  }

  /** See {@link tryReadDetails}. */
  async tryDetails<T>(
    read: (admin: AdminEndpoint) => Promise<T>,
    { isQuiet = false } = {},
  ): Promise<T | undefined> {
    if (this.#fallback !== undefined) return read(this.#fallback);
    const client = await this.#connect();
    return tryReadDetails({ client, flags: this.#flags, io: this.#io, isQuiet }, read);
  }

  close(): void {
    this.#closing.abort();
  }

  async #connect(): Promise<AdminClient> {
    this.#connecting ??= connectToCoordinator(this.#flags, this.#closing.signal);
    const client = await this.#connecting;
    this.#isConnected = true;
    return client;
  }

  async #tryFallback(failure: ClientError | typeof SLOW): Promise<void> {
    const found = await this.#findAdmin().catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
    });
    if (!found) return;
    const { admin, isSameServer } = found;
    const address = formatHostPort(admin);
    if (!isSameServer) {
      if (failure === SLOW) return;
      this.#io.err(
        `The admin API at ${address} does not advertise the bootstrap address, so it may belong to another server. To read it anyway, give only --admin.\n`,
      );
      return;
    }
    const list = await fetchAdmin<GroupListResponse>(admin, '/api/groups?limit=1').catch(
      () => undefined,
    );
    const { brokersUnreachable, unavailableShards = 0 } = list ?? {};
    // A slow port is worth the wait if the admin API lacks JSON keys, other groups or a loading shard.
    const wouldOmit = this.#flags.json || this.#flags.all || unavailableShards > 0;
    if (failure === SLOW && wouldOmit && !brokersUnreachable) return;
    const reason = failure === SLOW ? `No response within ${KAFKA_WAIT_MS} ms` : failure.message;
    const cause = brokersUnreachable
      ? 'No broker is reachable from Headgate.'
      : `The Kafka port failed. ${escapeLine(reason.replace(/( \(--\w+\)|\.)$/, ''))}.`;
    this.#io.err(`${cause} Showing only what the admin API at ${address} has.\n`);
    this.#fallback = admin;
    this.close();
  }

  async #findAdmin(): Promise<{ admin: AdminEndpoint; isSameServer: boolean } | undefined> {
    const { admin, bootstrap, json } = this.#flags;
    if (admin !== undefined) {
      const { addresses } = await fetchAdmin<StatusResponse>(admin, '/status');
      // Connecting has compared the two servers.
      const isKnown = bootstrap === undefined || this.#isConnected;
      return { admin, isSameServer: isKnown || advertisesBootstrap(admin, addresses, bootstrap) };
    }
    // JSON never has details from a guessed address.
    if (json) return undefined;
    const guess = await withGuessTimeout(this.#io, (deadline) =>
      guessAdmin({ flags: this.#flags, io: this.#io }, deadline),
    );
    if (guess === undefined) return undefined;
    const { deadline: _, ...endpoint } = guess.admin;
    // Without any address, the user means the local server, under whichever name it advertises.
    const isSameServer =
      bootstrap === undefined
        ? guess.addresses.some((address) => parseHostPort(address)?.port === DEFAULT_BOOTSTRAP.port)
        : advertisesBootstrap(endpoint, guess.addresses, bootstrap);
    return { admin: endpoint, isSameServer };
  }
}

/** A final answer about the request, such as an unknown group or a missing ACL, is rethrown. */
function returnIfPortFailure(error: unknown): ClientError {
  if (!(error instanceof ClientError)) throw error;
  if (error.error === undefined || isRetriable(error) || findSecurityError(error)) return error;
  throw error;
}

/** A loopback address that a server on another host advertises is not the user's loopback address. */
function advertisesBootstrap(
  admin: HostPort,
  addresses: readonly string[],
  bootstrap: readonly HostPort[],
): boolean {
  const normalize = (address: string) => address.toLowerCase().replace(/^localhost:/, '127.0.0.1:');
  const advertised = new Set(addresses.map(normalize));
  return bootstrap.some(
    (address) =>
      advertised.has(normalize(formatHostPort(address))) &&
      (isLoopback(admin.host) || !isLoopback(address.host)),
  );
}
