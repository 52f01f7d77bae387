import { setMaxListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { type Addresses, Application, type Rig } from './application.ts';

const TIMEOUT_MS = 900_000;
/** An application needs most of its CPU time when it starts. */
const STAGGER_MS = 3_000;

export type Scenario = {
  /** The application id, which also precedes the names of the topics. */
  readonly id: string;
  readonly title: string;
  run(application: Application): Promise<void>;
};

/**
 * The scenarios mostly wait, so they start one after another beside the tests of the calling suite,
 * each with its own group. Returns a function that defines the tests that await their outcomes.
 */
export function startScenarios(
  scenarios: readonly Scenario[],
  addresses: () => Addresses,
): () => void {
  const runs = new Map<Scenario, { application: Application; outcome: Promise<void> }>();
  const clients: LoadClient[] = [];
  const ended = new AbortController();
  setMaxListeners(scenarios.length, ended.signal);
  let rig: Rig | undefined;

  before(() => {
    const addClient = () => {
      const client = startDirectClient(addresses().bootstrap);
      clients.push(client);
      return client;
    };
    const stateDir = mkdtempSync(join(tmpdir(), 'headgate-streams-'));
    rig = { ...addresses(), stateDir, client: addClient(), tools: new KafkaTools(), addClient };
    for (const [index, scenario] of scenarios.entries()) {
      const application = new Application(rig, scenario.id);
      const outcome = sleep(index * STAGGER_MS, undefined, { signal: ended.signal })
        .then(() => scenario.run(application))
        .then(() => application.stop());
      // The scenario's test reports the failure.
      outcome.catch(() => {});
      runs.set(scenario, { application, outcome });
    }
  });

  after(async () => {
    ended.abort();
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
