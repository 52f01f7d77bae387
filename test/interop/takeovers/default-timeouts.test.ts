/** When a killed instance is removed, in a group that has a standby and default timeouts. */

import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  SLOW_FEED,
  startDirectClient,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { hasStandbys, ONE_STANDBY } from '../../support/direct/faults.ts';
import type { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { readJournal } from '../../support/kafka/lag-api.ts';
import { defineScenarios, type Scenario } from '../direct/scenarios.ts';
import { useCluster } from '../direct/use-cluster.ts';

/** Runs `a` in a JVM of its own beside `b`, and kills it once both have worked. */
async function crash(app: DirectApplication, gateway: MeteredGateway, a: Options, b: Options) {
  const client = startDirectClient(app.cluster.brokers);
  try {
    await app.createTopics();
    await app.feed(4);
    const victim = new DirectApplication(app.id, { ...app.cluster, client }, gateway, {});
    await Promise.all([victim.start('a', a), app.start('b', b)]);
    await app.settled(2);
    await hasStandbys(app);
    await app.progresses();
  } finally {
    await client.kill();
  }
}

async function journalOf({ id }: DirectApplication, { admin }: MeteredGateway): Promise<string> {
  return (await readJournal(admin, id)).flatMap(({ because }) => because).join('\n');
}

function exactlyOnce(mode: 'gateway' | 'direct'): Scenario {
  return {
    id: `default-${mode}`,
    title: `removes an exactly-once instance after 10 s in ${mode} mode`,
    options: SLOW_FEED,
    flags: ONE_STANDBY,
    async run(app, gateway) {
      const config = {
        ...EXACTLY_ONCE,
        ...(mode === 'gateway' && withoutLibrary(gateway.bootstrap)),
      };
      // Each partition of the output then shows that one instance has committed.
      const options = { config, outputByTask: true };
      await crash(app, gateway, options, options);
      await app.settled(1);
      expect(await journalOf(app, gateway)).to.include('did not reconnect within 10000 ms');
      await app.expectExactOutput();
    },
  };
}

const STATIC_SUCCESSOR: Scenario = {
  id: 'default-static',
  title:
    'lets the successor of a static at-least-once instance wait for the session if it has lost its disk',
  options: SLOW_FEED,
  flags: ONE_STANDBY,
  async run(app, gateway) {
    await crash(app, gateway, { instanceId: 'a' }, { instanceId: 'b' });
    await app.start('c', { instanceId: 'a' });
    await app.group('the successor', ({ members }) =>
      members.some(({ clientId }) => clientId.startsWith(`${app.id}-c-`)),
    );
    await app.settled(2);
    await app.progresses();
    expect(await journalOf(app, gateway))
      .to.match(/Another process has the instance id .* set streams.disconnect.timeout.ms/)
      .and.match(/missed its session timeout/)
      .and.not.match(/closed its connection without leaving/);
  },
};

extendedSuite('a crash in a group with a standby and default timeouts', function () {
  this.timeout(300_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios([exactlyOnce('gateway'), exactlyOnce('direct'), STATIC_SUCCESSOR], () =>
    cluster(),
  );
});
