import { decodeText } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import { Secret } from '../lib/secret.ts';
import type { FileSource, ReadFile } from '../security/reloading-files.ts';
import { ConfigError, type ConfigIssue } from './config-error.ts';
import type { SettingName } from './definitions.ts';
import { type Entry, fileEntries } from './entries.ts';
import { type Expand, parseWithReferences } from './parse-entry.ts';

/** Resolves secret settings again, from the current contents of the files that they came from. */
export type SecretSource = {
  /** Returns the files as they were when the configuration was validated. */
  readonly readAtStartup: ReadFile;
  /** @throws If the setting's files are unreadable, or if its value is invalid. */
  readonly resolve: (name: SettingName, read: ReadFile) => Secret | undefined;
};

/** A secret, and a second one that is accepted while it is being rotated. */
export type SecretPair = {
  readonly current: Secret;
  readonly previous: Secret | undefined;
};

export function createSecretSource({
  file,
  overrides,
  expandWith,
  readAtStartup,
}: {
  /** The server's properties file. */
  readonly file: string | undefined;
  /** The entries of the environment and the command line, in rising order of precedence. */
  readonly overrides: readonly Entry[];
  readonly expandWith: (read: ReadFile) => Expand;
  readonly readAtStartup: ReadFile;
}): SecretSource {
  return {
    readAtStartup,
    resolve(name, read) {
      const hasName = (entry: Entry) => entry.name === name;
      const entry = overrides.findLast(hasName) ?? readServerFile(file, read).find(hasName);
      if (entry === undefined) return undefined;
      const issues: ConfigIssue[] = [];
      const value = parseWithReferences(entry, name, expandWith(read), issues).parsed?.value;
      if (issues.length > 0) throw new ConfigError(issues);
      return value instanceof Secret ? value : undefined;
    },
  };
}

export function readServerFile(file: string | undefined, read: ReadFile): readonly Entry[] {
  try {
    return file === undefined ? [] : fileEntries(file, decodeText(read(file)));
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${describeFileError(cause)}`, { cause });
  }
}

/**
 * Describes the files of a secret that is set, and of its optional second value.
 *
 * @param problemOf Returns the reason why a secret cannot be used, if there is one.
 */
export function secretPairFiles(
  { resolve }: SecretSource,
  names: readonly [current: SettingName, previous: SettingName],
  problemOf: (secret: Secret) => string | undefined = () => undefined,
): FileSource<SecretPair> {
  return {
    subject: names[0],
    parse(_, read, known) {
      const [current, previous] = names.map((name) => {
        const secret = resolve(name, read);
        const problem = secret && problemOf(secret);
        if (problem !== undefined) throw new Error(`${name}: ${problem}`);
        return secret;
      });
      // An emptied or truncated file must not turn authentication off.
      if (current === undefined) throw new Error('it is no longer set');
      const isSame =
        current.reveal() === known?.current.reveal() &&
        previous?.reveal() === known.previous?.reveal();
      return isSame ? known : { current, previous };
    },
  };
}
