import { pathToFileURL } from 'node:url';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Config } from '../config/config.ts';
import { systemClock } from '../lib/clock.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { KeyValues } from '../store/key-values.ts';
import { BuiltInStore } from './built-in-store.ts';
import type { TopologyDescriptionPlugin } from './plugin-api.d.ts';

/** The configured plugin module cannot be loaded. */
export class DescriptionPluginError extends Error {
  override readonly name = 'DescriptionPluginError';
}

const REQUIRED_METHODS = ['setTopology', 'getTopology', 'deleteTopology'];

/**
 * Opens the plugin that stores topology descriptions: the configured module, or else the built-in
 * store. Returns undefined if descriptions are disabled.
 */
export async function openPlugin(
  config: Config,
  keyValues: KeyValues,
): Promise<TopologyDescriptionPlugin | undefined> {
  const { pluginFile, versionsMax, timeoutMs } = config.descriptions;
  if (pluginFile === undefined)
    return versionsMax === 0 ? undefined : new BuiltInStore(keyValues, systemClock, versionsMax);
  try {
    const plugin = await withTimeout(systemClock, timeoutMs, loadModule(pluginFile, config));
    if (plugin !== undefined) return plugin;
    throw new Error(`it did not start within ${timeoutMs} ms (topology.description.timeout.ms)`);
  } catch (cause) {
    throw new DescriptionPluginError(
      `Cannot load the topology description plugin ${pluginFile}: ${errorMessage(cause)}`,
      { cause },
    );
  }
}

async function loadModule(file: string, { settings }: Config): Promise<TopologyDescriptionPlugin> {
  const { default: plugin } = await import(pathToFileURL(file).href);
  const missing = REQUIRED_METHODS.filter((name) => typeof plugin?.[name] !== 'function');
  if (missing.length > 0) throw new Error(`its default export lacks ${missing.join(', ')}`);
  await plugin.configure?.(Object.fromEntries(settings.map(({ name, text }) => [name, text])));
  return plugin;
}
