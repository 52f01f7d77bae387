import { createServer } from 'node:net';
import { quoteForShell } from '../../machines/lib/quote-for-shell.ts';
import type { Config } from '../config/config.ts';
import { type SettingName, settingsByName } from '../config/definitions.ts';
import { isSecret } from '../config/parse-entry.ts';
import { escapeLine } from '../lib/escape.ts';
import type { HostPort } from '../lib/host-port.ts';
import { CommandError, type CommandIo } from './command-io.ts';
import type { ConfigFlags } from './load-config.ts';
import { isNpmStart, serveCommand } from './shell-command.ts';

type Environment = CommandIo['environment'];

/**
 * A suggested port starts a block of free ports, because a gateway needs another port for each
 * broker.
 */
const BLOCK_SIZE = 10;
const BLOCKS_MAX = 50;

/**
 * If `error` says that the Kafka port or the admin port is in use, returns an error that also
 * gives the command with free ports. Returns any other error unchanged.
 */
export async function withPortAdvice(
  error: unknown,
  config: Config,
  flags: ConfigFlags,
  environment: Environment,
): Promise<unknown> {
  if (!(error instanceof Error)) return error;
  const cause = error.cause as { code?: string; port?: number } | undefined;
  if (cause?.code !== 'EADDRINUSE') return error;
  if (cause.port !== config.listen.port && cause.port !== config.admin?.port) return error;

  // Check both ports. Startup ends at the first port that is in use, but the other one may be in
  // use too.
  const ports: { port?: string; adminPort?: string } = {};
  for (const [flag, address, firstCandidate] of [
    ['port', config.listen, 19_092],
    ['adminPort', config.admin, 20_093],
  ] as const) {
    if (address !== undefined && (address.port === cause.port || !(await isFree(address))))
      ports[flag] = String(await findFreePort(address.host, firstCandidate));
  }
  // A configured address leads clients to the original port, for example through a load balancer.
  const isAdvertised =
    (config.advertised.host ?? config.advertised.port) !== undefined ||
    (config.upstream?.advertisedAddresses.size ?? 0) > 0;
  if (ports.port !== undefined && isAdvertised) return error;
  const command = `${serveCommand(environment)} ${formatFlags({ ...flags, ...ports })}`;
  // Print the whole command only if it is safe to show and to paste. It could reveal a secret in
  // --set, or lack HEADGATE_ variables that were assigned in front of the original command.
  const isPrintable =
    !flags.set?.some(mayBeSecret) &&
    !Object.keys(environment).some((name) => name.startsWith('HEADGATE_')) &&
    escapeLine(command) === command;
  if (isPrintable) return new CommandError(`${error.message}. Run this instead: ${command}`);
  // Tell the user to remove the old port flags, because a flag that is given twice is rejected.
  const replaced = formatFlags(
    Object.fromEntries(Object.entries(flags).filter(([key]) => key in ports)),
  );
  const action = replaced === '' ? 'Add this' : `Remove ${replaced}, and add this`;
  const hasFlags = formatFlags(flags) !== '';
  const separator = isNpmStart(environment) && !hasFlags ? '-- ' : '';
  return new CommandError(
    `${error.message}. ${action} to the end of your command: ${separator}${formatFlags(ports)}`,
  );
}

/**
 * Whether a `--set` assignment may contain a secret. An unknown setting counts as secret, because
 * it may be one of a Kafka broker's password settings, which Headgate ignores. So does a URL, which
 * can have a key in its query.
 */
function mayBeSecret(assignment: string): boolean {
  const name = assignment.slice(0, assignment.indexOf('=')).trim();
  if (name.endsWith('.url')) return true;
  return !Object.hasOwn(settingsByName, name) || isSecret(name as SettingName);
}

function formatFlags(flags: ConfigFlags): string {
  return Object.entries(flags)
    .flatMap(([key, value]) => {
      const flag = `--${key.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
      if (typeof value === 'boolean') return value ? [flag] : [];
      return [value].flat().map((text) => `${flag} ${quoteForShell(text)}`);
    })
    .join(' ');
}

/**
 * Returns the first port of a free block. If no block is free, it returns 0, which lets the
 * operating system choose a port.
 */
async function findFreePort(host: string, first: number): Promise<number> {
  for (let port = first; port < first + BLOCKS_MAX * BLOCK_SIZE; port += BLOCK_SIZE) {
    const block = Array.from({ length: BLOCK_SIZE }, (_, index) => ({ host, port: port + index }));
    if ((await Promise.all(block.map(isFree))).every(Boolean)) return port;
  }
  return 0;
}

function isFree({ host, port }: HostPort): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(false));
    server.listen({ host, port }, () => server.close(() => resolve(true)));
  });
}
