import { expect } from 'chai';
import type { Cluster, Coordinator } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { type Broker, useCluster } from '../direct/use-cluster.ts';

/** The brokers and the Headgate that some applications share. */
export type Site = { readonly cluster: Cluster; readonly coordinator: Coordinator };

/** Starts a broker, a JVM for the applications, and a gateway with default settings. */
export function useSite(
  broker: Broker,
  flags: readonly string[] = [],
): () => Site & { readonly coordinator: MeteredGateway } {
  let gateway: MeteredGateway | undefined;
  // The gateway must stop before its folder is deleted.
  after(() => gateway?.close());
  const cluster = useCluster(broker, KAFKA_VERSION);
  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, [
      '--upstream',
      cluster().brokers,
      ...flags,
    ]);
  });
  return () => ({
    cluster: cluster(),
    coordinator: gateway ?? expect.fail('The gateway has not started'),
  });
}

export type ConcurrentTest = { readonly title: string; run(): Promise<void> };

/** Starts the tests together, because they mostly wait. `TEST_DIRECT` selects by parts of titles. */
export function concurrently(tests: readonly ConcurrentTest[]): void {
  const failures = new Map<ConcurrentTest, Promise<unknown>>();
  const selection = process.env['TEST_DIRECT']?.split(',');
  const selected = tests.filter(({ title }) => selection?.some((id) => title.includes(id)) ?? true);
  before(() => {
    for (const test of selected)
      failures.set(
        test,
        test.run().catch((error) => error),
      );
  });
  for (const test of selected) {
    it(test.title, async () => {
      const failure = await failures.get(test);
      if (failure !== undefined) throw failure;
    });
  }
}
