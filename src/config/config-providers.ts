/** Expands references to Kafka's built-in config providers (KIP-297, KIP-632 and KIP-887). */

import { join } from 'node:path';
import { decodeText, decodeWholeText, hasInvalidBytes } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import type { ReadFile } from '../security/reloading-files.ts';
import type { Environment } from './entries.ts';
import { PROPERTY_NOT_UTF8, parseProperties } from './properties.ts';

/** A reference that cannot be resolved. The message contains no part of a secret. */
export class ConfigProviderError extends Error {
  override readonly name = 'ConfigProviderError';
}

type Provider = (path: string, key: string, read: ReadFile, environment: Environment) => string;

const fromEnvironment: Provider = (_path, key, _read, environment) =>
  environment[key] ?? fail(`the environment variable ${key} is not set`);

const fromProperties: Provider = (path, key, read) => {
  if (path === '') fail(`a reference to a file has the form \${file:PATH:KEY}`);
  const properties = readFile(path, read, (bytes) => parseProperties(decodeText(bytes)));
  // If the key is missing, it may be one that could not be decoded.
  const property =
    properties.get(key) ??
    [...properties].find(([name]) => hasInvalidBytes(name))?.[1] ??
    fail(`${path} has no key "${key}"`);
  if (!hasInvalidBytes(property.raw)) return property.value;
  return fail(`cannot read "${key}" from ${path}, line ${property.line}: ${PROPERTY_NOT_UTF8}`);
};

/** Unlike Kafka's provider, this one drops the final line break that editors and `echo` add. */
const fromDirectory: Provider = (path, key, read) =>
  readFile(join(path, key), read, (bytes) => decodeWholeText(bytes).replace(/\r?\n$/, ''));

const PROVIDERS_BY_NAME = new Map([
  ['env', fromEnvironment],
  ['file', fromProperties],
  ['dir', fromDirectory],
  ['directory', fromDirectory],
]);

const PROVIDERS_BY_CLASS = new Map([
  ['EnvVarConfigProvider', fromEnvironment],
  ['FileConfigProvider', fromProperties],
  ['DirectoryConfigProvider', fromDirectory],
]);

/**
 * Replaces each `${provider:[path:]key}` in a value. As in Kafka, text that names no known or
 * declared provider stays as it is, because it may be part of a password.
 *
 * @param textOf Looks up another property of the same file, to find provider declarations.
 * @throws {ConfigProviderError}
 */
export function expandReferences(
  text: string,
  environment: Environment,
  textOf: (name: string) => string | undefined,
  read: ReadFile,
): string {
  return text.replace(/\$\{([\w-]+):(?:([^}]*):)?([^}:]*)\}/g, (reference, name, path, key) => {
    const className = textOf(`config.providers.${name}.class`)?.trim().split('.').at(-1);
    const provider =
      className === undefined
        ? PROVIDERS_BY_NAME.get(name)
        : (PROVIDERS_BY_CLASS.get(className) ??
          fail(`the config provider "${name}" is not supported; use env, file or directory`));
    return provider?.(path ?? '', key, read, environment) ?? reference;
  });
}

function readFile<T>(path: string, read: ReadFile, parse: (bytes: Buffer) => T): T {
  try {
    return parse(read(path));
  } catch (error) {
    return fail(`cannot read ${path}: ${describeFileError(error)}`);
  }
}

function fail(reason: string): never {
  throw new ConfigProviderError(reason);
}
