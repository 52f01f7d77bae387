import { pathToFileURL } from 'node:url';
import type { TopologyDescriptionPlugin } from './plugin-api.d.ts';

const REQUIRED_METHODS = ['setTopology', 'getTopology', 'deleteTopology'];

/** Imports a plugin module and checks its default export, without configuring it. */
export async function importPlugin(file: string): Promise<TopologyDescriptionPlugin> {
  const { default: plugin } = await import(pathToFileURL(file).href);
  const missing = REQUIRED_METHODS.filter((name) => typeof plugin?.[name] !== 'function');
  if (missing.length > 0) throw new Error(`its default export lacks ${missing.join(', ')}`);
  return plugin;
}
