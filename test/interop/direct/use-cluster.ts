import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { type Cluster, startDirectClient } from '../../support/direct/direct-application.ts';
import { libraryJar } from '../../support/direct/java-library.ts';
import { oracleScript, type RealBroker, run, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { releasedLibraryJar } from '../../support/released-build.ts';

/** A release of Kafka Streams, with the library of this checkout or that of Headgate's last release. */
type Client = { readonly version: string; readonly hasReleasedLibrary?: boolean };

/** A release of Kafka, with further settings of the broker. */
export type Broker = {
  readonly version: string;
  readonly settings?: Record<string, string | number>;
};

/** Starts a broker, and a JVM for each release of Kafka Streams. */
export function useCluster(broker: string | Broker, ...clients: readonly (string | Client)[]) {
  const { version: brokerVersion, settings }: Broker =
    typeof broker === 'string' ? { version: broker } : broker;
  const clusters: Cluster[] = [];
  let kafka: RealBroker | undefined;
  let folder: string | undefined;
  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    kafka = await startKafka(brokerVersion, settings);
    for (const wanted of clients) {
      const { version, hasReleasedLibrary }: Client =
        typeof wanted === 'string' ? { version: wanted } : wanted;
      const env = { KAFKA_VERSION: version };
      const { code, output } = await run('bash', [oracleScript, 'fetch'], {
        timeoutMs: 300_000,
        env,
      });
      expect(code, output).to.equal(0);
      const jar = hasReleasedLibrary ? await releasedLibraryJar() : libraryJar();
      const client = startDirectClient(kafka.address, { version, jar });
      clusters.push({ brokers: kafka.address, folder, client });
    }
    // A cold JVM can miss its first deadline once all the scenarios start.
    await Promise.all(clusters.map(({ client }) => client.call('ping', {})));
  });
  after(async () => {
    await Promise.all(clusters.map(({ client }) => client.kill()));
    await kafka?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });
  return (index = 0) => clusters[index] ?? expect.fail('The cluster has not started');
}
