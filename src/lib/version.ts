import { existsSync, readFileSync } from 'node:fs';

/** The version of this build, from the package it was built in. */
export const VERSION: string = readVersion(new URL('package.json', import.meta.url));

/** The package file lies above the built files, wherever those were put. */
function readVersion(file: URL): string {
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')).version;
  const parentFile = new URL('../package.json', file);
  if (parentFile.href === file.href)
    throw new Error('Find the version: no package.json is above it');
  return readVersion(parentFile);
}
