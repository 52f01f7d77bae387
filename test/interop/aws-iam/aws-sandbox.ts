/** Gives AWS's libraries made-up credentials, and keeps them from reaching any host of AWS. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { projectRoot } from '../../support/oracle.ts';

export const REGION = 'eu-west-1';
/** The only names that the JVMs can resolve. With AWS_MSK_IAM, a client signs the name of an address. */
export const HOST_NAMES = {
  '127.0.0.1': 'broker.test',
  '127.0.0.2': 'headgate-1.test',
  '127.0.0.3': 'headgate-2.test',
  '127.0.0.4': 'refused.test',
} as const;
const TOKEN_SCRIPT = join(projectRoot, 'docs/examples/deployment/aws-iam/renew-token.mjs');

/** The profiles of the credentials file. `IamValidator.java` accepts the secret `KEY-secret`. */
const PROFILES = {
  alice: ['alice', 'alice-secret'],
  bob: ['bob', 'bob-secret'],
  'wrong-secret': ['alice', 'another-secret'],
} as const;
export type Profile = keyof typeof PROFILES;

export type AwsSandbox = {
  /** The requests to AWS's services or to the instance metadata service. There must be none. */
  readonly requests: readonly string[];
  /** Runs the example's script. The caller stops it. */
  renewToken(file: string, accessKey: string, secret?: string): HeadgateProcess;
  /** Restores the environment. */
  close(): void;
};

/** Replaces the `AWS_*` variables of this process, which the JVMs of the test inherit. */
export async function openAwsSandbox(folder: string): Promise<AwsSandbox> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    response.writeHead(403).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  function write(name: string, lines: readonly string[]): string {
    writeFileSync(join(folder, name), `${lines.join('\n')}\n`);
    return join(folder, name);
  }
  const profiles = Object.entries(PROFILES).map(
    ([name, [key, secret]]) =>
      `[${name}]\naws_access_key_id=${key}\naws_secret_access_key=${secret}`,
  );
  const hosts = Object.entries(HOST_NAMES).map((entry) => entry.join(' '));
  const hostsFile = write('hosts', [...hosts, `127.0.0.1 localhost ${hostname()}`]);
  const variables = {
    AWS_REGION: REGION,
    // A search for credentials ends here at the latest.
    AWS_ACCESS_KEY_ID: 'nobody',
    AWS_SECRET_ACCESS_KEY: 'nobody-secret',
    AWS_SHARED_CREDENTIALS_FILE: write('aws-credentials', profiles),
    AWS_CONFIG_FILE: write('aws-config', []),
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: endpoint,
    AWS_ENDPOINT_URL: endpoint,
    JDK_JAVA_OPTIONS: `-Djdk.net.hosts.file=${hostsFile}`,
  };
  const original = { ...process.env };
  const inherited = Object.keys(original).filter((name) => name.startsWith('AWS_'));
  for (const name of inherited) delete process.env[name];
  Object.assign(process.env, variables);

  return {
    requests,
    renewToken: (file, accessKey, secret = `${accessKey}-secret`) =>
      new HeadgateProcess([REGION, file], [], TOKEN_SCRIPT, {
        // HeadgateProcess starts from the original environment, and omits an undefined variable.
        ...Object.fromEntries(inherited.map((name) => [name, undefined])),
        ...variables,
        AWS_ACCESS_KEY_ID: accessKey,
        AWS_SECRET_ACCESS_KEY: secret,
      }),
    close() {
      server.close();
      for (const name of Object.keys(variables)) delete process.env[name];
      Object.assign(process.env, original);
    },
  };
}
