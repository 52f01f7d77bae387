// An older Node.js must be able to load this file, so it is JavaScript without recent syntax.

/** The same version as `engines` in package.json */
const MINIMUM_VERSION = '26.15';

/**
 * Returns the error message for a version of Node.js that is too old, and otherwise undefined.
 * @type {(version: string) => string | undefined}
 */
export function describeOldNode(version) {
  if (version.localeCompare(MINIMUM_VERSION, 'en', { numeric: true }) >= 0) return undefined;
  return `Headgate needs Node.js ${MINIMUM_VERSION} or later, but this is Node.js ${version}. Install a newer one from https://nodejs.org.`;
}
