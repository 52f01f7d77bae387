/** Instances with a Kafka store, for verdicts on requests that one of them relays to the others. */

import { join } from 'node:path';
import { shardOf } from '../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../src/admin/api/types.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import type { SecureCluster } from '../../support/kafka/secure-cluster.ts';
import { freePorts } from '../../support/oracle.ts';
import { ADMIN_TOKEN, fetchWithToken } from '../../support/security/admin-token.ts';
import { waitFor } from '../../support/wait-for.ts';

const SHARD_COUNT = 3;
/** The distance of a broker's SSL listener from its SASL_SSL listener. */
const SSL_PORT_OFFSET = 2;

export type RelayingInstances = {
  /** The receiver, which uses SASL_SSL. */
  readonly address: HostPort;
  /** A group of an owner with SASL_SSL, and one of an owner with a shared certificate identity. */
  readonly groupIds: readonly string[];
};

/** The instances are super users, so any use of their identity for a client changes a verdict. */
export async function startRelayingInstances(
  cluster: SecureCluster,
  cleanups: (() => unknown)[],
): Promise<RelayingInstances> {
  const file = (path: string) => join(cluster.directory, path);
  const saslPort = Number(cluster.secureBootstrap.split(':')[1]);
  const withSasl = [cluster.secureBootstrap, 'admin', 'security.protocol=SASL_SSL'];
  const withCertificates = [
    `127.0.0.1:${saslPort + SSL_PORT_OFFSET}`,
    'admin-mtls',
    'security.protocol=SSL',
    'ssl.client.auth=required',
    `ssl.ca.location=${cluster.caFile}`,
    'gateway.allow.shared.identity=true',
  ];
  const common = [
    'store=kafka',
    'ha.name=relay',
    `offsets.topic.num.partitions=${SHARD_COUNT}`,
    'ha.peer.secret=the-secret-of-this-deployment',
    'assignor.threads=1',
    `admin.token=${ADMIN_TOKEN}`,
    `ssl.certificate.location=${file('tls/gateway.crt')}`,
    `ssl.key.location=${file('tls/gateway.key')}`,
  ];
  async function start([upstream = '', user, ...settings]: readonly string[]) {
    const adminPort = await freePorts(1);
    const instance = new HeadgateProcess([
      ...['serve', '--port', '0', '--admin-port', String(adminPort), '--upstream', upstream],
      ...['--upstream-config', file(`clients/${user}.properties`)],
      ...[...common, ...settings].flatMap((setting) => ['--set', setting]),
    ]);
    cleanups.push(() => instance.kill('SIGKILL'));
    return { address: await instance.ready(), adminPort };
  }
  const [receiver, ...owners] = await Promise.all([
    start(withSasl),
    start(withSasl),
    start(withCertificates),
  ]);
  const instances = await waitFor('each instance to serve a shard', async () => {
    const response = await fetchWithToken(`http://127.0.0.1:${receiver.adminPort}/instances`);
    const { instances, shards } = (await response.json()) as InstancesResponse;
    const isBalanced =
      instances.filter((other) => other.shards.length === 1).length === SHARD_COUNT;
    return isBalanced && shards.every(({ state }) => state === 'active') ? instances : undefined;
  });
  const candidates = Array.from({ length: 100 }, (_, index) => `acl-relayed-${index}`);
  const groupIds = owners.map(({ address }) => {
    const shard = instances.find((row) => row.address.endsWith(`:${address.port}`))?.shards[0];
    const groupId = candidates.find((id) => shardOf(id, SHARD_COUNT) === shard);
    if (groupId === undefined) throw new Error('The owner has no shard');
    return groupId;
  });
  return { address: receiver.address, groupIds };
}
