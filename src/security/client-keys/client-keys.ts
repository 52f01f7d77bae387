/**
 * A broker identifies a TLS client by the certificate of its connection, which a gateway cannot pass
 * on. The operator therefore gives the gateway a client key for each application: a certificate with
 * the application's names, and its private key. The gateway opens a client's upstream connection with
 * the key that matches the client's certificate, so the cluster decides its rights as it does with SASL.
 */

import type { Clock } from '../../../actors/ports.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import type { FileSource, ReloadDependencies } from '../reloading-files.ts';
import type { SecurityRecorder } from '../security-recorder.ts';
import type { Session } from '../session.ts';
import { KeyDirectory } from './key-directory.ts';
import { type ClientKey, KeyTable } from './key-table.ts';

/** Returns a client's key. If it has none, records the failure, and the caller must disconnect it. */
export type FindClientKey = (session: Session, clientHost: string) => ClientKey | undefined;

export function clientKeyFiles(
  directory: string,
  { clock, log }: ReloadDependencies,
): FileSource<KeyTable> {
  const scanner = new KeyDirectory(directory);
  return {
    subject: 'the client keys',
    paths: [directory],
    list: () =>
      scanner.scan().catch((cause: unknown) => {
        const remedy = 'Set gateway.client.keys.dir to a directory that Headgate can read.';
        throw new Error(`${describeFileError(cause)}. ${remedy}`, { cause });
      }),
    parse(_texts, _read, previous): KeyTable {
      const nowMs = clock.nowMs();
      const table = new KeyTable(scanner.files, nowMs, previous);
      for (const [file, reason] of table.problems) {
        if (previous?.problems.get(file) !== reason)
          log.warn({ file, reason }, 'Cannot use a file among the client keys');
      }
      const first = table.firstExpiry(nowMs);
      const expiry = first && { subject: first.names, time: new Date(first.atMs).toISOString() };
      log.info({ directory, subjects: table.subjectCount, firstExpiry: expiry }, 'Client keys');
      return table;
    },
  };
}

/** Returns the files that a server which starts now would skip, so that their clients cannot connect. */
export async function findUnusableKeyFiles(
  directory: string,
  nowMs: number,
): Promise<readonly string[]> {
  const scanner = new KeyDirectory(directory);
  await scanner.scan();
  return new KeyTable(scanner.files, nowMs).unusableFiles(nowMs);
}

export function clientKeyFinder(
  directory: string,
  table: { readonly current: KeyTable },
  { clock, recorder }: { readonly clock: Clock; readonly recorder: SecurityRecorder },
): FindClientKey {
  return ({ principal, certificateNames = '' }, client) => {
    const key = table.current.find(certificateNames, clock.nowMs());
    if (key !== undefined) return key;
    const detail = `${directory} has no valid client key for the certificate ${certificateNames}. Add a PEM certificate with the same subject and alternative names, and its private key.`;
    recorder.authenticationFailed({
      port: 'client',
      reason: 'credentials',
      client,
      principal,
      detail,
    });
    return undefined;
  };
}
