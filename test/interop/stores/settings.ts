import { expect } from 'chai';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { oracleScript, run } from '../../support/oracle.ts';
import type { CoordinatorKind } from '../lost-state/round-application.ts';
import { useSite } from '../lost-state/site.ts';
import type { Setting } from './store-application.ts';

type SettingOf = (id: string, coordinator: CoordinatorKind, version?: string) => Promise<Setting>;

/**
 * Starts a broker and a gateway. The JVM of an earlier Kafka Streams starts on first use.
 *
 * @param flags For the gateway, which otherwise has default settings.
 */
export function useSettings(flags: readonly string[] = []): SettingOf {
  const earlierClients = new Map<string, Promise<LoadClient>>();
  after(() =>
    Promise.all([...earlierClients.values()].map(async (client) => (await client).kill())),
  );
  const site = useSite({ version: KAFKA_VERSION }, flags);

  async function startClient(version: string): Promise<LoadClient> {
    const options = { timeoutMs: 300_000, env: { KAFKA_VERSION: version } };
    const { code, output } = await run('bash', [oracleScript, 'fetch'], options);
    expect(code, output).to.equal(0);
    return startDirectClient(site().cluster.brokers, { version });
  }

  return async (id, coordinator, version = KAFKA_VERSION) => {
    if (version === KAFKA_VERSION) return { id, coordinator, site: site() };
    const client = earlierClients.get(version) ?? startClient(version);
    earlierClients.set(version, client);
    const cluster = { ...site().cluster, client: await client };
    return { id, coordinator, version, site: { ...site(), cluster } };
  };
}
