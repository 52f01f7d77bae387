import { existsSync, readFileSync } from 'node:fs';

/** Headgate's version, from `package.json`. */
export const VERSION: string = readVersion(new URL('package.json', import.meta.url));

/** Searches upwards for `package.json`, so that the build directory can be at any depth. */
function readVersion(file: URL): string {
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')).version;
  const parentFile = new URL('../package.json', file);
  if (parentFile.href === file.href)
    throw new Error('Cannot determine the version: package.json was not found');
  return readVersion(parentFile);
}
