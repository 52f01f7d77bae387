import { resolve } from 'node:path';
import type { Secret } from '../lib/secret.ts';
import type { SettingName, SettingValues } from './definitions.ts';
import type { SecretSource } from './secret-source.ts';

export type ClientAuth = SettingValues['ssl.client.auth'];

export type TlsFiles = {
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly keyPassword?: Secret | undefined;
  readonly caFile?: string | undefined;
};

export type AclPolicy = {
  readonly superUsers: readonly string[];
  readonly allowIfNoAcl: boolean;
};

/** How Headgate's own ports are protected. An undefined part is off, and all paths are absolute. */
export type ListenerSecurityConfig = {
  readonly protocol: SettingValues['security.protocol'];
  readonly authenticationTimeoutMs: number;
  readonly tls: (TlsFiles & { readonly clientAuth: ClientAuth }) | undefined;
  readonly sasl: SaslConfig | undefined;
  readonly acls: (AclPolicy & { readonly file: string }) | undefined;
  readonly admin: { readonly tls: TlsFiles | undefined; readonly token: Secret | undefined };
  /** Undefined unless the instance has a peer port that requires it. */
  readonly peerSecret: Secret | undefined;
  readonly secrets: SecretSource;
};

type SaslConfig = {
  readonly mechanisms: readonly string[];
  /** Undefined in gateway mode, where the cluster verifies credentials and limits sessions. */
  readonly usersFile: string | undefined;
  readonly sessionLifetimeMs: number;
};

type FileSetting = {
  [Name in SettingName]: SettingValues[Name] extends string | undefined ? Name : never;
}[SettingName];

export function usesTls(values: SettingValues): boolean {
  return values['security.protocol'].endsWith('SSL');
}

export function usesSasl(values: SettingValues): boolean {
  return values['security.protocol'].startsWith('SASL');
}

/** Whether every client must prove its identity. The HTTP ports then require a token too. */
export function authenticatesClients(values: SettingValues): boolean {
  return usesSasl(values) || (usesTls(values) && values['ssl.client.auth'] === 'required');
}

/** Only a cluster can verify these, so they need gateway mode. */
export const GATEWAY_MECHANISMS: readonly string[] = ['OAUTHBEARER', 'AWS_MSK_IAM', 'GSSAPI'];

export function supportedMechanisms(values: SettingValues): readonly string[] {
  const isGateway = values['upstream.bootstrap.servers'] !== undefined;
  return ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', ...(isGateway ? GATEWAY_MECHANISMS : [])];
}

/** Kerberos needs a broker listener with the gateway's principal, so it is off unless it is listed. */
function defaultMechanisms(values: SettingValues): readonly string[] {
  return supportedMechanisms(values).filter((name) => name !== 'GSSAPI');
}

/** @param directoryOf Returns the directory against which a setting's relative path is resolved. */
export function buildListenerSecurity(
  values: SettingValues,
  directoryOf: (name: SettingName) => string,
  secrets: SecretSource,
): ListenerSecurityConfig {
  function pathOf(name: FileSetting): string | undefined {
    const path = values[name];
    return path === undefined ? undefined : resolve(directoryOf(name), path);
  }
  function tlsFiles(prefix: 'ssl' | 'admin.ssl'): TlsFiles | undefined {
    const certificateFile = pathOf(`${prefix}.certificate.location`);
    const keyFile = pathOf(`${prefix}.key.location`);
    if (certificateFile === undefined || keyFile === undefined) return undefined;
    return { certificateFile, keyFile, keyPassword: values[`${prefix}.key.password`] };
  }
  const tls = tlsFiles('ssl');
  const enabled = values['sasl.enabled.mechanisms'];
  const sasl = {
    mechanisms: enabled.length > 0 ? enabled : defaultMechanisms(values),
    usersFile: pathOf('sasl.users.file'),
    sessionLifetimeMs: values['connections.max.reauth.ms'],
  };
  const aclFile = pathOf('acl.file');
  const policy = {
    superUsers: values['super.users'] ?? [],
    allowIfNoAcl: values['allow.everyone.if.no.acl.found'],
  };
  return {
    protocol: values['security.protocol'],
    authenticationTimeoutMs: values['connection.authentication.timeout.ms'],
    tls: tls && {
      ...tls,
      caFile: pathOf('ssl.ca.location'),
      clientAuth: values['ssl.client.auth'],
    },
    sasl: usesSasl(values) ? sasl : undefined,
    acls: aclFile === undefined ? undefined : { ...policy, file: aclFile },
    admin: { tls: tlsFiles('admin.ssl'), token: values['admin.token'] },
    peerSecret: values.store === 'kafka' ? values['ha.peer.secret'] : undefined,
    secrets,
  };
}
