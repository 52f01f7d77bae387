import type { Log } from '../../actors/ports.ts';
import type { ListenerSecurityConfig, TlsFiles } from '../config/listener-security.ts';
import { systemClock } from '../lib/clock.ts';
import type { SecurityMetrics } from '../observe/security-metrics.ts';
import type { Authorizer } from '../security/authorize.ts';
import { AuthenticationGate } from '../security/listener/authentication-gate.ts';
import type { SaslBackend } from '../security/listener/sasl-backend.ts';
import { TlsAcceptor } from '../security/listener/tls-acceptor.ts';
import { openTlsContext, type TlsContext } from '../security/listener/tls-context.ts';
import { ReloadingFiles } from '../security/reloading-files.ts';
import {
  createSecurityRecorder,
  type PortKind,
  type SecurityRecorder,
} from '../security/security-recorder.ts';
import { parseAcls } from '../security/standalone/acl-file.ts';
import { AclTable } from '../security/standalone/acl-table.ts';
import { UsersBackend } from '../security/standalone/users-backend.ts';
import { parseUsers } from '../security/standalone/users-file.ts';

/** The components that protect Headgate's ports. Each is undefined unless its settings enable it. */
export type ListenerSecurity = {
  readonly recorder: SecurityRecorder;
  readonly tlsContext: TlsContext | undefined;
  readonly adminTlsContext: TlsContext | undefined;
  readonly tlsAcceptor: TlsAcceptor | undefined;
  readonly gate: AuthenticationGate | undefined;
  readonly usersBackend: SaslBackend | undefined;
  readonly aclAuthorizer: Authorizer | undefined;
};

/**
 * Loads the certificates, users and ACLs, and keeps them current until `closers` run.
 *
 * @throws `SecurityFileError` if a file is unreadable or invalid.
 */
export async function openListenerSecurity(
  { tls, sasl, acls, admin, authenticationTimeoutMs: timeoutMs }: ListenerSecurityConfig,
  metrics: SecurityMetrics,
  log: Log,
  closers: (() => Promise<void>)[],
): Promise<ListenerSecurity> {
  const clock = systemClock;
  async function openCertificate(port: PortKind, files: TlsFiles): Promise<TlsContext> {
    const context = await openTlsContext(files, { clock, log });
    closers.push(async () => context.close());
    metrics.watchCertificate(port, context);
    return context;
  }
  async function openFile<T>(name: 'users' | 'acls', path: string, parse: (text: string) => T) {
    const subject = name === 'users' ? 'the users file' : 'the ACL file';
    const file = await ReloadingFiles.open(
      { subject, paths: [path], parse: ([text = '']) => parse(text) },
      { clock, log },
    );
    closers.push(async () => file.close());
    metrics.watchFile(name, file);
    return file;
  }

  const recorder = createSecurityRecorder(metrics, log, clock);
  const shared = { timeoutMs, recorder, clock };
  const context = tls && (await openCertificate('client', tls));
  const users =
    sasl?.usersFile === undefined ? undefined : await openFile('users', sasl.usersFile, parseUsers);
  const table =
    acls && (await openFile('acls', acls.file, (text) => new AclTable(parseAcls(text), acls)));
  return {
    recorder,
    tlsContext: context,
    adminTlsContext: admin.tls && (await openCertificate('admin', admin.tls)),
    tlsAcceptor:
      tls && context && new TlsAcceptor({ ...shared, context, clientAuth: tls.clientAuth }),
    gate: sasl && new AuthenticationGate({ ...shared, mechanisms: sasl.mechanisms }),
    usersBackend: sasl && users && new UsersBackend(() => users.current, sasl.sessionLifetimeMs),
    aclAuthorizer: table && recordingAuthorizer(table, recorder),
  };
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
