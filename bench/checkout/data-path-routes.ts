// Starts one Kafka broker and three routes to it: direct, through HAProxy and through Headgate.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts, oracleEnvironment, oracleScript } from '../../test/support/oracle.ts';
import { createAuthority, writeIdentity } from '../../test/support/security/certificates.ts';
import { withServer } from '../lib/server-process.ts';

export const PROTOCOLS = ['PLAINTEXT', 'SSL'] as const;
export type Protocol = (typeof PROTOCOLS)[number];
export type Properties = Readonly<Record<string, string>>;

export type Route = {
  readonly port: number;
  readonly clientProperties: Properties;
  readonly relay?: ChildProcess;
};
export type Routes = Readonly<Record<'direct' | 'haproxy' | 'headgate', Route>>;

export const HOST = '127.0.0.1';
const COMMAND_TIMEOUT_MS = 180_000;
/**
 * Each listener's port, as an offset from the first port. HAProxy does not rewrite metadata, so the
 * broker has a separate listener, `behindHaproxy`, that advertises HAProxy's address.
 */
const PORT_OFFSETS = {
  PLAINTEXT: { direct: 0, behindHaproxy: 2, haproxy: 3 },
  SSL: { direct: 4, behindHaproxy: 5, haproxy: 6 },
};
const CONTROLLER_OFFSET = 1;
const PORT_COUNT = 7;

/** Runs `oracle.sh` with the JVM's default options, and returns its standard output. */
export async function runOracle(...args: readonly string[]): Promise<string> {
  const options = { env: { ...oracleEnvironment, ORACLE_JVM: '' }, timeout: COMMAND_TIMEOUT_MS };
  return (await promisify(execFile)('bash', [oracleScript, ...args], options)).stdout;
}

export function toPairs(properties: Properties): string[] {
  return Object.entries(properties).map((entry) => entry.join('='));
}

/** Calls `work` for each protocol in turn. With SSL, both relays decrypt and encrypt again. */
export async function withRoutes(
  folder: string,
  protocols: readonly Protocol[],
  work: (protocol: Protocol, routes: Routes) => Promise<void>,
): Promise<void> {
  const files = await writeTlsFiles(folder);
  const firstPort = await freePorts(PORT_COUNT);
  const brokerFolder = join(folder, 'kafka');
  const haproxy = await startHaproxy(folder, firstPort, files);
  try {
    await runOracle('start', brokerFolder, String(firstPort), ...brokerSettings(firstPort, files));
    for (const protocol of protocols) {
      const offsets = PORT_OFFSETS[protocol];
      const clientProperties = {
        'security.protocol': protocol,
        ...(protocol === 'SSL' && {
          'ssl.truststore.type': 'PEM',
          'ssl.truststore.location': files.ca,
        }),
      };
      const direct = { port: firstPort + offsets.direct, clientProperties };
      await withServer(gatewaySettings(protocol, direct, files), (gateway, { port }) =>
        work(protocol, {
          direct,
          haproxy: { port: firstPort + offsets.haproxy, clientProperties, relay: haproxy },
          headgate: { port, clientProperties, relay: gateway },
        }),
      );
    }
  } finally {
    haproxy.kill();
    if (existsSync(join(brokerFolder, 'pid'))) await runOracle('stop', brokerFolder, 'KILL');
  }
}

type TlsFiles = Readonly<Record<'ca' | 'cert' | 'key' | 'certAndKey', string>>;

async function writeTlsFiles(folder: string): Promise<TlsFiles> {
  const authority = createAuthority();
  const identity = authority.issue('server');
  const certAndKey = join(folder, 'server.pem');
  await writeFile(certAndKey, identity.cert + identity.key);
  const ca = writeIdentity(folder, 'ca', authority).cert;
  return { ...writeIdentity(folder, 'server', identity), ca, certAndKey };
}

function brokerSettings(firstPort: number, files: TlsFiles): string[] {
  const listener = (name: string, offset: number) => `${name}://${HOST}:${firstPort + offset}`;
  const listeners = (relayPort: 'behindHaproxy' | 'haproxy') => [
    ...PROTOCOLS.map((name) => listener(name, PORT_OFFSETS[name].direct)),
    ...PROTOCOLS.map((name) => listener(`RELAY_${name}`, PORT_OFFSETS[name][relayPort])),
    listener('CONTROLLER', CONTROLLER_OFFSET),
  ];
  const protocolMap = PROTOCOLS.map((name) => `${name}:${name},RELAY_${name}:${name}`);
  return [
    `listeners=${listeners('behindHaproxy').join()}`,
    `advertised.listeners=${listeners('haproxy').join()}`,
    `listener.security.protocol.map=CONTROLLER:PLAINTEXT,${protocolMap.join()}`,
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${files.certAndKey}`,
    'group.initial.rebalance.delay.ms=0',
    'log.initial.task.delay.ms=0',
    'log.segment.delete.delay.ms=100',
  ];
}

function gatewaySettings(protocol: Protocol, upstream: Route, files: TlsFiles): string[] {
  return [
    `upstream.bootstrap.servers=${HOST}:${upstream.port}`,
    ...toPairs(upstream.clientProperties).map((pair) => `upstream.${pair}`),
    `security.protocol=${protocol}`,
    ...(protocol === 'SSL'
      ? [`ssl.certificate.location=${files.cert}`, `ssl.key.location=${files.key}`]
      : []),
  ];
}

async function startHaproxy(folder: string, firstPort: number, files: TlsFiles) {
  const { PLAINTEXT, SSL } = PORT_OFFSETS;
  const path = join(folder, 'haproxy.cfg');
  await writeFile(
    path,
    `global
  maxconn 100
defaults
  mode tcp
  timeout connect 5s
  timeout client 60s
  timeout server 60s
listen plaintext
  bind ${HOST}:${firstPort + PLAINTEXT.haproxy}
  server broker ${HOST}:${firstPort + PLAINTEXT.behindHaproxy}
listen tls
  bind ${HOST}:${firstPort + SSL.haproxy} ssl crt ${files.certAndKey}
  server broker ${HOST}:${firstPort + SSL.behindHaproxy} ssl ca-file ${files.ca}
`,
  );
  const haproxy = spawn('haproxy', ['-f', path], { stdio: ['ignore', 'ignore', 'inherit'] });
  await once(haproxy, 'spawn').catch((cause: unknown) => {
    throw new Error('Cannot run haproxy. Install it and add it to PATH.', { cause });
  });
  return haproxy;
}
