import type { X509Certificate } from 'node:crypto';
import { describeReadError } from '../../lib/file-errors.ts';
import { certificateNames } from '../certificate-names.ts';
import type { Identity } from '../keystore/read-store.ts';
import type { ReadFile } from '../reloading-files.ts';
import { type KeyFile, parseKeyFile } from './key-files.ts';

/** A certificate with an application's names, and its private key. */
export type ClientKey = Identity & {
  /** The path of the certificate. */
  readonly file: string;
  /** The certificate's {@link certificateNames}. */
  readonly names: string;
  readonly validFromMs: number;
  readonly validToMs: number;
};

export type KeyProblem = { readonly file: string; readonly reason: string };

/** The client keys of one version of their directory. A faulty file affects only its own key. */
export class KeyTable {
  readonly problems: KeyProblem[] = [];
  readonly #files = new Map<string, KeyFile>();
  /** The keys with each value of `names`. The key that expires last comes first. */
  readonly #keys = new Map<string, ClientKey[]>();

  /** @param previous Its unchanged files are not parsed again, which takes about 1 ms each. */
  constructor(paths: readonly string[], read: ReadFile, nowMs: number, previous?: KeyTable) {
    for (const path of paths) {
      try {
        const bytes = read(path);
        const known = previous === undefined ? undefined : previous.#files.get(path);
        this.#files.set(path, known?.bytes.equals(bytes) ? known : parseKeyFile(bytes));
      } catch (error) {
        this.#report(path, `It cannot be read: ${describeReadError(error)}.`);
      }
    }
    this.#pairFiles(nowMs);
    for (const keys of this.#keys.values()) keys.sort((a, b) => b.validToMs - a.validToMs);
  }

  /** The number of different subjects that have a key, whether or not it is valid. */
  get subjectCount(): number {
    return this.#keys.size;
  }

  /** Returns the valid key with these names that expires last, so that renewals need no order. */
  find(names: string, atMs: number): ClientKey | undefined {
    return this.#keys.get(names)?.find((key) => key.validFromMs <= atMs && atMs < key.validToMs);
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

  #pairFiles(nowMs: number): void {
    const files = [...this.#files.values()];
    const allKeys = new Map(files.flatMap(({ privateKeys }) => [...privateKeys]));
    const certified = new Set(files.map(({ certificate }) => certificate?.publicKey));
    for (const [file, { certificate, privateKeys, problem }] of this.#files) {
      if (problem !== undefined) this.#report(file, problem);
      if ([...privateKeys.keys()].some((publicKey) => !certified.has(publicKey)))
        this.#report(file, NO_CERTIFICATE);
      if (certificate === undefined) continue;
      const { publicKey, chain } = certificate;
      const key = allKeys.get(publicKey);
      if (key === undefined) this.#report(file, NO_PRIVATE_KEY);
      else this.#add({ file, key, chain, ...describe(chain[0]) }, nowMs);
    }
  }

  #add(key: ClientKey, nowMs: number): void {
    const { file, names, validFromMs, validToMs } = key;
    this.#keys.set(names, [...(this.#keys.get(names) ?? []), key]);
    if (validToMs <= nowMs)
      this.#report(file, `It expired on ${new Date(validToMs).toISOString()}. Renew or remove it.`);
    else if (nowMs < validFromMs)
      this.#report(file, `It is not valid until ${new Date(validFromMs).toISOString()}.`);
  }

  #report(file: string, reason: string): void {
    this.problems.push({ file, reason });
  }
}

const NO_PRIVATE_KEY =
  'No file has the private key of its certificate. Add the key as unencrypted PEM.';
const NO_CERTIFICATE =
  "No file begins with a client's certificate for its private key. Add that certificate, or remove the key if it is an authority's.";

function describe(certificate: X509Certificate) {
  return {
    names: certificateNames(certificate),
    validFromMs: Date.parse(certificate.validFrom),
    validToMs: Date.parse(certificate.validTo),
  };
}
