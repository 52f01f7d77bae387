import type { Config } from '../../../src/config/config.ts';
import { resolveConfig } from '../../../src/config/resolve.ts';

export type Settings = Readonly<Record<string, string>>;

/** The default configuration on free ports, changed by `settings`. */
export function testConfig(settings: Settings): Config {
  return resolveConfig({ flags: { port: '0', 'admin.port': '0', ...settings } }).config;
}
