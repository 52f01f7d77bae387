import type { Config } from '../config/config.ts';
import { GATEWAY_FLAGS } from '../lib/gateway-flags.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { VERSION } from '../lib/version.ts';
import { storeNames } from '../store/kafka/format.ts';
import type { CommandIo, CoordinatorHandle } from './command-io.ts';
import { type ConfigFlags, loadConfig } from './load-config.ts';
import { withPortAdvice } from './port-advice.ts';
import { programCommand, serveCommand } from './shell-command.ts';
import { stopSignal, waitForAbort } from './stop-signal.ts';

/** The time allowed for closing resources after `stop.timeout.ms`, before a forced exit. */
const CLOSE_GRACE_MS = 5_000;

/**
 * Runs a coordinator until the process receives a stop signal. Prints one line on standard output
 * when clients can connect; scripts depend on its wording.
 *
 * The first signal starts a graceful shutdown, even during startup, and a second exits immediately.
 * A shutdown that exceeds its deadline exits with code 1.
 */
export async function serve(flags: ConfigFlags, io: CommandIo): Promise<void> {
  io.tolerateLostOutput?.();
  const { config, warnings } = loadConfig(flags, io);
  const { log, print, flush } = io.createLogger(config.log, io);
  for (const warning of warnings) log.warn({}, warning);
  const signal = stopSignal(io);
  let cancelForcedExit = () => {};
  signal.addEventListener('abort', () => {
    log.info(
      { timeoutMs: config.stopTimeoutMs },
      'Shutting down; send the signal again to exit immediately',
    );
    const limitMs = config.stopTimeoutMs + CLOSE_GRACE_MS;
    cancelForcedExit = io.after(limitMs, () => {
      flush();
      io.err(`Shutdown did not finish within ${limitMs} ms; forcing exit\n`);
      io.exit(1);
    });
  });
  try {
    const coordinator = await io.startCoordinator(config, { log, signal });
    try {
      io.out(`Headgate ready on ${formatHostPort(coordinator.address)}\n`);
      log.info(readyLogFields(config, coordinator), 'Ready');
      if (io.isTerminal) print(formatNextSteps(config, coordinator, io.environment));
      await waitForAbort(signal);
    } finally {
      await coordinator.stop();
    }
    log.info({}, 'Stopped');
  } catch (error) {
    if (!signal.aborted || error !== signal.reason)
      throw await withPortAdvice(error, config, flags, io.environment);
    log.info({}, 'Stopped before clients could be served');
  } finally {
    cancelForcedExit();
    flush();
  }
}

function adminUrl({ security }: Config, address: HostPort): string {
  return `${security.admin.tls === undefined ? 'http' : 'https'}://${formatHostPort(address)}/`;
}

function readyLogFields(
  config: Config,
  { address, adminAddress, nodeAddresses }: CoordinatorHandle,
) {
  const { store, upstream, behaviour } = config;
  const nodes = [...nodeAddresses].map(
    ([id, nodeAddress]) => `${id}=${formatHostPort(nodeAddress)}`,
  );
  return {
    version: VERSION,
    address: formatHostPort(address),
    admin: adminAddress === undefined ? 'off' : formatHostPort(adminAddress),
    ...(adminAddress && { console: `${adminUrl(config, adminAddress)}console/` }),
    store: store.kind === 'level' ? store.dataDir : store.kind,
    upstream: upstream?.bootstrapServers.map(formatHostPort).join(',') ?? 'none',
    ...(nodes.length === 0 ? {} : { nodes: nodes.join(',') }),
    profile: behaviour.profile,
  };
}

function formatNextSteps(
  config: Config,
  { address, adminAddress }: CoordinatorHandle,
  environment: CommandIo['environment'],
): string {
  const program = programCommand(environment);
  const storage = {
    level: `in ${config.store.dataDir}`,
    kafka: `in the topic ${storeNames(config.store.name).stateTopic}`,
    memory: 'in memory (lost on exit)',
  }[config.store.kind];
  const bootstrap = formatHostPort(address);
  const { protocol } = config.security;
  const isSecured = protocol !== 'PLAINTEXT';
  const lines = [
    '',
    `  Kafka clients   bootstrap.servers=${bootstrap}${isSecured ? ` security.protocol=${protocol}` : ''}`,
    `  Group state     ${storage}`,
    ...(adminAddress === undefined
      ? []
      : [
          `  Console         ${adminUrl(config, adminAddress)}console/`,
          `  Admin API       ${adminUrl(config, adminAddress)}`,
        ]),
    ...(config.upstream === undefined
      ? [
          '  Mode            standalone. For Kafka Streams applications, restart with the address of a broker:',
          `                  ${serveCommand(environment)} ${GATEWAY_FLAGS}`,
        ]
      : []),
    '',
    '  Try these in another terminal:',
    `    ${program} groups list --bootstrap ${bootstrap}${isSecured ? ' --command-config client.properties' : ''}`,
    `    ${program} demo --keep`,
    `    ${program} visualize group --out group.svg`,
    '',
  ];
  return lines.map((line) => `${line}\n`).join('');
}
