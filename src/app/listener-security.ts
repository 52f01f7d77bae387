import type { Log } from '../../actors/ports.ts';
import { type AdminTokenSet, adminTokenFiles } from '../config/admin-token-files.ts';
import type { Config } from '../config/config.ts';
import type { ListenerSecurityConfig, TlsFiles } from '../config/listener-security.ts';
import { type SecretPair, secretPairFiles } from '../config/secret-source.ts';
import { systemClock } from '../lib/clock.ts';
import type { SecurityMetrics, WatchedFile } from '../observe/security-metrics.ts';
import type { ClientSecurity } from '../security/client/client-security.ts';
import {
  clientKeyFiles,
  clientKeyFinder,
  type FindClientKey,
} from '../security/client-keys/client-keys.ts';
import { type FileSource, ReloadingFiles } from '../security/reloading-files.ts';
import {
  createSecurityRecorder,
  type PortKind,
  type SecurityRecorder,
} from '../security/security-recorder.ts';
import type { Authorizer } from '../server/security/authorizer.ts';
import { AuthenticationGate } from '../server/security/listener/authentication-gate.ts';
import type { SaslBackend } from '../server/security/listener/sasl-backend.ts';
import { TlsAcceptor } from '../server/security/listener/tls-acceptor.ts';
import { openTlsContext, type TlsContext } from '../server/security/listener/tls-context.ts';
import { parseAcls } from '../server/security/standalone/acl-file.ts';
import { AclTable } from '../server/security/standalone/acl-table.ts';
import { disconnectRemovedUsers } from '../server/security/standalone/disconnect-removed-users.ts';
import { UsersBackend } from '../server/security/standalone/users-backend.ts';
import { parseUsers } from '../server/security/standalone/users-file.ts';

/** The components that protect Headgate's ports. Each is undefined unless its settings enable it. */
export type ListenerSecurity = {
  readonly recorder: SecurityRecorder;
  readonly tlsContext: TlsContext | undefined;
  readonly adminTlsContext: TlsContext | undefined;
  readonly adminTokens: ReloadingFiles<AdminTokenSet> | undefined;
  readonly peerSecrets: ReloadingFiles<SecretPair> | undefined;
  readonly findClientKey: FindClientKey | undefined;
  readonly tlsAcceptor: TlsAcceptor | undefined;
  readonly gate: AuthenticationGate | undefined;
  readonly usersBackend: SaslBackend | undefined;
  readonly aclAuthorizer: Authorizer | undefined;
};

/** Awaits the loading of a file. Only a check that serves nobody may turn a failure into undefined. */
export type Attempt = <T>(loading: Promise<T>) => Promise<T | undefined>;

/**
 * Loads the certificates, secrets, users and ACLs, and keeps them current until `closers` run.
 *
 * @throws `SecurityFileError` if a file is unreadable or invalid.
 */
export async function openListenerSecurity(
  { security: config, upstream }: Pick<Config, 'security' | 'upstream'>,
  metrics: SecurityMetrics,
  log: Log,
  closers: (() => Promise<void>)[],
  attempt: Attempt,
): Promise<ListenerSecurity> {
  const { tls, sasl, acls, admin, secrets, authenticationTimeoutMs: timeoutMs } = config;
  const clock = systemClock;
  async function openCertificate(port: PortKind, files: TlsFiles): Promise<TlsContext | undefined> {
    const name = port === 'admin' ? 'admin.ssl.key.password' : 'ssl.key.password';
    const context = await attempt(openTlsContext(files, { clock, log }, { source: secrets, name }));
    if (context === undefined) return undefined;
    closers.push(async () => context.close());
    metrics.watchCertificate(port, context);
    return context;
  }
  async function open<T>(
    name: WatchedFile,
    source: FileSource<T>,
  ): Promise<ReloadingFiles<T> | undefined> {
    const files = await attempt(ReloadingFiles.open(source, { clock, log }, secrets.readAtStartup));
    if (files === undefined) return undefined;
    closers.push(async () => files.close());
    metrics.watchFile(name, files);
    return files;
  }
  const adminTokens = adminTokenFiles(secrets);
  const peerSecrets = secretPairFiles(secrets, ['ha.peer.secret', 'ha.peer.previous.secret']);

  const recorder = createSecurityRecorder(metrics, log, clock);
  const shared = { timeoutMs, recorder, clock };
  async function openClientKeys(directory: string): Promise<FindClientKey | undefined> {
    const keys = await open('client_keys', clientKeyFiles(directory, { clock, log }));
    if (keys === undefined) return undefined;
    metrics.watchFile('client_keys', {
      get isStale() {
        return keys.isStale || keys.current.isStale(clock.nowMs());
      },
    });
    metrics.watchExpiry(
      'client_keys',
      () => keys.current.firstExpiry(clock.nowMs())?.atMs ?? Number.POSITIVE_INFINITY,
    );
    return clientKeyFinder(directory, keys, shared);
  }
  const context = tls && (await openCertificate('client', tls));
  const keysDir = upstream?.clientKeysDir;
  const findClientKey = keysDir === undefined ? undefined : await openClientKeys(keysDir);
  const users =
    sasl?.usersFile === undefined
      ? undefined
      : await open('users', {
          subject: 'the users file',
          paths: [sasl.usersFile],
          parse: ([text = '']) => parseUsers(text),
        });
  const gate = sasl && new AuthenticationGate({ ...shared, mechanisms: sasl.mechanisms });
  if (gate && users) {
    const cancel = disconnectRemovedUsers(users, gate, clock);
    closers.push(async () => cancel());
  }
  const table = acls && (await open('acls', aclFile(acls, log)));
  return {
    recorder,
    tlsContext: context,
    adminTlsContext: admin.tls && (await openCertificate('admin', admin.tls)),
    adminTokens: admin.token && (await open('admin_token', adminTokens)),
    peerSecrets: config.peerSecret && (await open('peer_secret', peerSecrets)),
    findClientKey,
    tlsAcceptor:
      tls &&
      context &&
      new TlsAcceptor({ ...shared, context, findClientKey, clientAuth: tls.clientAuth }),
    gate,
    usersBackend: sasl && users && new UsersBackend(() => users.current, sasl.sessionLifetimeMs),
    aclAuthorizer: table && recordingAuthorizer(table, recorder),
  };
}

export function aclFile(
  acls: NonNullable<ListenerSecurityConfig['acls']>,
  log: Log,
): FileSource<AclTable> {
  return {
    subject: 'the ACL file',
    paths: [acls.file],
    parse([text = ''], _, previous) {
      if (previous !== undefined && acls.allowIfNoAcl && text.trim() === '')
        throw new Error('it is empty, which would allow everything. To do that, leave a comment.');
      const warn = (reason: string) =>
        log.warn({ file: acls.file, reason }, 'A rule in the ACL file may be mistyped');
      return new AclTable(parseAcls(text, warn), acls);
    },
  };
}

/** Keeps the credentials of the upstream connections current until `closers` run. */
export function watchUpstreamCredentials(
  { files, tls }: ClientSecurity,
  metrics: SecurityMetrics,
  log: Log,
  closers: (() => Promise<void>)[],
): void {
  if (files === undefined) return;
  files.poll({ clock: systemClock, log });
  closers.push(async () => files.close());
  metrics.watchFile('upstream_credentials', files);
  if (tls?.hasClientCertificate)
    metrics.watchExpiry('upstream', () => Date.parse(tls.clientCertificate()?.validTo ?? ''));
}

/** Decides by the current rules, and records each denial. */
function recordingAuthorizer(
  table: ReloadingFiles<AclTable>,
  recorder: SecurityRecorder,
): Authorizer {
  return {
    allows(requester, operation, resourceType, resourceName, purpose) {
      if (table.current.allows(requester, operation, resourceType, resourceName)) return true;
      const { clientHost: client, principal } = requester;
      if (purpose !== 'filter')
        recorder.denied({ client, principal, operation, resourceType, resourceName });
      return false;
    },
  };
}
