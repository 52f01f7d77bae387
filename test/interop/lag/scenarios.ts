import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import { LoadClient } from '../../support/kafka/load-client.ts';
import { type Addresses, Application, type Rig } from './application.ts';

const TIMEOUT_MS = 900_000;

export type Scenario = {
  /** The application id, which also precedes the names of the topics. */
  readonly id: string;
  readonly title: string;
  run(application: Application): Promise<void>;
};

/**
 * The scenarios mostly wait, so they all start before the first test of the calling suite, each
 * with its own group. Returns a function that defines the tests that await their outcomes.
 */
export function startScenarios(
  scenarios: readonly Scenario[],
  addresses: () => Addresses,
): () => void {
  const runs = new Map<Scenario, { application: Application; outcome: Promise<void> }>();
  const clients: LoadClient[] = [];
  let rig: Rig | undefined;

  before(() => {
    const addClient = () => {
      const client = new LoadClient(addresses().bootstrap);
      clients.push(client);
      return client;
    };
    const stateDir = mkdtempSync(join(tmpdir(), 'headgate-streams-'));
    rig = { ...addresses(), stateDir, client: addClient(), tools: new KafkaTools(), addClient };
    for (const scenario of scenarios) {
      const application = new Application(rig, scenario.id);
      const outcome = scenario.run(application).then(() => application.stop());
      // The scenario's test reports the failure.
      outcome.catch(() => {});
      runs.set(scenario, { application, outcome });
    }
  });

  after(async () => {
    if (rig === undefined) return;
    rig.tools.close();
    await Promise.all(clients.map((client) => client.kill()));
    rmSync(rig.stateDir, { recursive: true, force: true });
  });

  return () => {
    for (const scenario of scenarios) {
      it(scenario.title, async () => {
        const { application, outcome } = runs.get(scenario) ?? expect.fail('Not started');
        await outcome.finally(() => {
          for (const line of application.timings) console.log(`        ${line}`);
        });
      }).timeout(TIMEOUT_MS);
    }
  };
}
