import type { KeyObject } from 'node:crypto';
import { dirname } from 'node:path';
import { createSecureContext } from 'node:tls';
import { certificateNames } from '../certificate-names.ts';
import { type Identity, pemOptions } from '../keystore/read-store.ts';
import type { Chain, KeyFile } from './key-file.ts';

/** A certificate with an application's names, and its private key. */
export type ClientKey = Identity & {
  /** The path of the certificate. */
  readonly file: string;
  /** The path of the private key. */
  readonly keyFile: string;
  /** The certificate's {@link certificateNames}. */
  readonly names: string;
  readonly validFromMs: number;
  readonly validToMs: number;
};

type PrivateKey = { readonly key: KeyObject; readonly keyFile: string };

const NO_PRIVATE_KEY =
  'No file has the private key of its certificate. Add the key as unencrypted PEM.';
const EMPTIED = 'It no longer has a certificate. Restore it, or delete the file to remove the key.';
const NO_CERTIFICATE =
  "No file begins with a client's certificate for its private key. Add a certificate that is not an authority's, or remove the key.";

/**
 * The client keys of one version of their directory. A faulty file affects only its own key.
 *
 * A key outlasts a faulty replacement for as long as both of its files exist. For example, an
 * operator copies a new private key over the old one, and its certificate a minute later. Meanwhile,
 * the two files do not match, and the previous key stays in use.
 */
export class KeyTable {
  /** What is wrong with each faulty file, by path. */
  readonly problems = new Map<string, string>();
  /** The keys with each value of `names`, in the order of preference. */
  readonly #keys = new Map<string, ClientKey[]>();
  /** The keys that have outlasted their files' contents. */
  readonly #kept: readonly ClientKey[];

  constructor(files: ReadonlyMap<string, KeyFile>, nowMs: number, previous?: KeyTable) {
    const earlier = previous === undefined ? [] : [...previous.#keys.values()].flat();
    const loaded = new Set(this.#pairFiles(files, earlier, nowMs));
    const { problems } = this;
    for (const { file } of earlier) {
      const isEmptied = files.has(file) && files.get(file)?.certificate === undefined;
      if (isEmptied && !problems.has(file)) problems.set(file, EMPTIED);
    }
    const isFaulty = (path: string) => problems.has(path) || problems.has(dirname(path));
    const exists = (path: string) => files.has(path) || isFaulty(path);
    this.#kept = earlier.filter(
      (key) => !loaded.has(key) && isFaulty(key.file) && exists(key.keyFile),
    );
    for (const key of [...inOrderOfPreference(loaded), ...inOrderOfPreference(this.#kept)])
      this.#keys.set(key.names, [...(this.#keys.get(key.names) ?? []), key]);
  }

  /** The number of different subjects that have a key, whether or not it is valid. */
  get subjectCount(): number {
    return this.#keys.size;
  }

  /**
   * Returns the valid key with these names that expires last, so that renewals need no order. A key
   * that has outlasted its files is used only if no other is valid.
   */
  find(names: string, atMs: number): ClientKey | undefined {
    return this.#keys.get(names)?.find((key) => key.validFromMs <= atMs && atMs < key.validToMs);
  }

  /** Whether a key is in use that a restart would not load. */
  isStale(nowMs: number): boolean {
    return this.#kept.some((key) => this.find(key.names, nowMs) === key);
  }

  /** Returns the faulty files, except those of a subject that has a valid key, as during a renewal. */
  unusableFiles(nowMs: number): readonly string[] {
    const served = [...this.#keys].flatMap(([names, keys]) =>
      this.find(names, nowMs) ? keys : [],
    );
    return [...new Set(this.problems.keys()).difference(new Set(served.map(({ file }) => file)))];
  }

  /** Returns the subject that is the first to have no valid key, and the time from which it has none. */
  firstExpiry(nowMs: number): { readonly names: string; readonly atMs: number } | undefined {
    const expiries = [...this.#keys].map(([names, [last]]) => {
      let atMs = Math.min(nowMs, last?.validToMs ?? nowMs);
      for (let key = this.find(names, atMs); key !== undefined; key = this.find(names, atMs))
        atMs = key.validToMs;
      return { names, atMs };
    });
    return expiries.sort((a, b) => a.atMs - b.atMs)[0];
  }

  /**
   * Pairs each certificate with its private key, and adds the faulty files to `problems`.
   *
   * @param earlier An unchanged key is reused, because its TLS context is expensive to create.
   */
  *#pairFiles(
    files: ReadonlyMap<string, KeyFile>,
    earlier: readonly ClientKey[],
    nowMs: number,
  ): Iterable<ClientKey> {
    const knownKeys = new Map(earlier.map((key) => [key.chain, key]));
    const allKeys = new Map<string, PrivateKey>();
    for (const [keyFile, { privateKeys }] of files)
      for (const [publicKey, key] of privateKeys) allKeys.set(publicKey, { key, keyFile });
    const certified = new Set([...files.values()].map(({ certificate }) => certificate?.publicKey));
    for (const [file, { certificate, privateKeys, problem }] of files) {
      if (problem !== undefined) this.problems.set(file, problem);
      if ([...privateKeys.keys()].some((publicKey) => !certified.has(publicKey)))
        this.problems.set(file, NO_CERTIFICATE);
      if (certificate === undefined) continue;
      const known = knownKeys.get(certificate.chain);
      const privateKey = allKeys.get(certificate.publicKey);
      const key =
        known !== undefined && known.key === privateKey?.key
          ? known
          : createKey(file, certificate.chain, privateKey);
      const reason = typeof key === 'string' ? key : validityProblem(key, nowMs);
      if (reason !== undefined) this.problems.set(file, reason);
      if (typeof key !== 'string') yield key;
    }
  }
}

/**
 * Puts the key that expires last first. The longer chain breaks a tie, because a certificate can be
 * in two files, such as cert.pem and fullchain.pem.
 */
function inOrderOfPreference(keys: Iterable<ClientKey>): readonly ClientKey[] {
  return [...keys].sort((a, b) => b.validToMs - a.validToMs || b.chain.length - a.chain.length);
}

/** Returns the key, or why it is unusable. */
function createKey(file: string, chain: Chain, found: PrivateKey | undefined): ClientKey | string {
  if (found === undefined) return NO_PRIVATE_KEY;
  try {
    createSecureContext(pemOptions({ key: found.key, chain }));
  } catch (error) {
    return `OpenSSL rejects it (${(error as NodeJS.ErrnoException).code}). Replace it.`;
  }
  const [certificate] = chain;
  return {
    ...found,
    file,
    chain,
    names: certificateNames(certificate),
    validFromMs: Date.parse(certificate.validFrom),
    validToMs: Date.parse(certificate.validTo),
  };
}

function validityProblem({ validFromMs, validToMs }: ClientKey, nowMs: number): string | undefined {
  if (validToMs <= nowMs)
    return `It expired on ${new Date(validToMs).toISOString()}. Renew or remove it.`;
  return nowMs < validFromMs
    ? `It is not valid until ${new Date(validFromMs).toISOString()}.`
    : undefined;
}
