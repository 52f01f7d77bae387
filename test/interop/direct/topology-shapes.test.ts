/** Topologies that run under the classic protocol, and that Kafka's client mishandles under the streams protocol. */

import { expect } from 'chai';
import type { MigrationStatus } from '../../../src/gateway/migration/status.ts';
import { withoutLibrary } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { SEED } from '../../support/seeds.ts';
import { times } from '../../support/times.ts';
import { hasPatterns, sampleTopologies } from '../random-samples.ts';
import { compareOutputs, hasUnequalInputs, isComparable } from './random-outputs.ts';
import { defineScenarios, type Scenario } from './scenarios.ts';
import {
  CLASSIC,
  GROWN_INPUT,
  GROWN_NARROW_INPUT,
  resetPolicies,
  unequalInputs,
  WITHOUT_LIBRARY,
} from './unequal-scenarios.ts';
import { useCluster } from './use-cluster.ts';

const VERSIONS = ['4.4.0', '4.3.2', '4.2.2'];
const RANDOM_TOPOLOGIES = times(8);

/** Follows the remedy in docs/migration.md. The counts continue only if the topics keep their names. */
function cogroup(id: string): Scenario {
  return {
    id,
    title: `migrates a cogroup with a regrouped input once it calls repartition() (${id})`,
    options: { shape: 'cogroup', in2: `${id}-in2` },
    async run(app) {
      const { client, brokers } = app.cluster;
      const classic = { ...CLASSIC, config: { ...CLASSIC.config, ...withoutLibrary(brokers) } };
      await app.createTopics();
      await client.call('createTopics', { topics: { [`${id}-in2`]: 2 } });
      let written = 0;
      const count = async (name: string, options: object) => {
        await client.call('produce', { topic: app.input, count: 50 });
        await client.call('produce', { topic: `${id}-in2`, count: 50, keyPrefix: 'c' });
        written += 100;
        await app.start(name, { ...options });
        const { records, keys } = await app.digest(written);
        expect(records).to.equal(written);
        const exact = { n: written / 50, last: String(written / 50), steps: true };
        expect(Object.values(keys)).to.deep.equal(new Array(50).fill(exact));
        await app.close(name);
      };
      await count('a', classic);
      expect(String(await rejectionOf(app.start('b')))).to.include('Not all copartition groups');
      await count('c', { ...classic, repartitions: true });
      await count('d', { repartitions: true });
    },
  };
}

const PATTERN_READINESS: Scenario = {
  id: 'pattern-check',
  title: 'names direct mode as the remedy in the readiness check of an application with a pattern',
  options: { patterns: true },
  async run(app, { admin, bootstrap }) {
    await app.createTopics();
    await app.feed(4);
    await app.start('a', {
      ...CLASSIC,
      config: { ...CLASSIC.config, ...withoutLibrary(bootstrap) },
    });
    await app.digest(1);
    const { warnings } = await waitForResponse<MigrationStatus>(
      'the readiness of the group',
      `http://${admin}/groups/${app.id}/migration`,
      ({ blockers }) => blockers.length === 0,
    );
    expect(warnings.join()).to.match(/Pattern .* direct mode.* Headgate\.allowPatterns/);
  },
};

extendedSuite('unequal inputs and cogroups', function () {
  this.timeout(600_000);
  const cluster = useCluster('4.4.0', ...VERSIONS);

  for (const [index, version] of VERSIONS.entries()) {
    describe(`with Kafka Streams ${version}`, () => {
      const scenarios = [
        unequalInputs(`unequal-${version}`, index === 0),
        resetPolicies(`reset-${version}`),
        cogroup(`cogroup-${version}`),
        ...(index === 0
          ? [GROWN_INPUT, GROWN_NARROW_INPUT, WITHOUT_LIBRARY, PATTERN_READINESS]
          : []),
      ];
      defineScenarios(scenarios, () => cluster(index));
    });
  }

  it("gives random topologies with unequal inputs the classic protocol's output", async () => {
    const samples = await sampleTopologies(SEED, 25 * RANDOM_TOPOLOGIES);
    const selected = samples
      .filter((sample) => isComparable(sample) && hasUnequalInputs(sample) && !hasPatterns(sample))
      .slice(0, RANDOM_TOPOLOGIES);
    expect(selected).to.have.length(RANDOM_TOPOLOGIES);
    const gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
    try {
      for (const pair of Map.groupBy(selected, (_, index) => index >> 1).values())
        await Promise.all(pair.map((sample) => compareOutputs(sample, cluster(), gateway)));
    } finally {
      await gateway.close();
    }
  });
});
