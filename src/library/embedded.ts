/** The entry point `headgate`. Its types are declared in embedded-api.d.ts. */

import './throw-on-old-node.ts';
import { rejectUnknownOptions } from '../client/validate.ts';
import { ConfigError, resolveConfig } from '../config/resolve.ts';
import { formatHostPort } from '../lib/host-port.ts';
import type * as api from './embedded-api.js';

const SILENT: api.Logger = { debug() {}, info() {}, warn() {}, error() {} };

export const startCoordinator: typeof api.startCoordinator = async (options = {}) => {
  rejectUnknownOptions(options, ['settings', 'logger', 'signal']);
  const { settings, logger: log = SILENT, signal } = options;
  signal?.throwIfAborted();
  const { config, warnings } = resolveSettings(settings);
  for (const warning of warnings) log.warn({}, warning);
  // The server's modules use top-level await, so a static import would break `require('headgate')`.
  const { startCoordinator: start } = await import('../app/coordinator.ts');
  const running = await start(config, { log, signal, processMetrics: false });
  let stopping: Promise<void> | undefined;
  return {
    bootstrap: formatHostPort(running.address),
    adminAddress: running.adminAddress && formatHostPort(running.adminAddress),
    close() {
      stopping ??= running.stop();
      return stopping;
    },
  };
};

function resolveSettings(settings: api.CoordinatorOptions['settings'] = {}) {
  const flags = Object.entries(settings)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, String(value)] as const);
  try {
    // biome-ignore lint/style/noProcessEnv: A variable is read only if a setting refers to it.
    return resolveConfig({ flags, secretVariables: process.env });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ConfigError(
      error.issues.map((issue) => ({
        ...issue,
        location: issue.location.replace('command line', 'settings'),
      })),
    );
  }
}
