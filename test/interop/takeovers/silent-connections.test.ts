/** An instance crashes a minute after the other one's connections to Headgate have fallen silent, as after the loss of a node. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  SLOW_FEED,
  startDirectClient,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { projectRoot } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from '../direct/rollout.ts';
import { useCluster } from '../direct/use-cluster.ts';

const SILENCE_MS = 60_000;
const PROMOTION_MS_MAX = 40_000;
const ADMIN_TIMEOUT = 'admin.default.api.timeout.ms';

/** Returns the manual's timeouts for an exactly-once application that uses the gateway on Kubernetes. */
function timeoutsOfManual(): Record<string, string> {
  const manual = readFileSync(join(projectRoot, 'docs/applications.md'), 'utf8');
  const [, section = ''] = manual.split('## Through the gateway\n');
  const lines = [...section.matchAll(/^([a-z.]+\.ms)=(\d+)$/gm)];
  return Object.fromEntries(lines.map(([, name, value]) => [name, value]));
}

extendedSuite('a crash after silent connections to Headgate', function () {
  this.timeout(600_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  const cleanUps: (() => Promise<unknown>)[] = [];

  after(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())));

  it("promotes the standbys within 40 s, in direct mode and with the manual's settings for the gateway", async () => {
    const { folder, brokers } = cluster();
    const standby = ['--set', 'group.streams.num.standby.replicas=1'];
    const gateway = await MeteredGateway.open(folder, ['--upstream', brokers, ...standby]);
    const doomed = { ...cluster(), client: startDirectClient(brokers) };
    cleanUps.push(
      () => gateway.close(),
      () => doomed.client.kill(),
    );
    const throughGateway = { ...withoutLibrary(gateway.bootstrap), 'group.protocol': 'streams' };
    const configs = {
      direct: {},
      gateway: { ...throughGateway, ...timeoutsOfManual() },
      control: { ...throughGateway, ...timeoutsOfManual(), [ADMIN_TIMEOUT]: null },
    };
    const apps = await Promise.all(
      Object.entries(configs).map(async ([id, config]) => {
        const options = { ...SLOW_FEED, taskEvents: true, config: { ...EXACTLY_ONCE, ...config } };
        const app = new DirectApplication(id, cluster(), gateway, options);
        await app.run('a');
        await new DirectApplication(id, doomed, gateway, options).start('b');
        await app.group('a task and a standby on each instance', ({ members }) => {
          const hasBoth = members.map(
            ({ assigned }) => `${assigned.active.length}${assigned.standby.length}`,
          );
          return hasBoth.join() === '11,11';
        });
        await app.progresses();
        return app;
      }),
    );

    for (const { id } of apps) gateway.meter.abandon(`${id}-a-`);
    await sleep(SILENCE_MS);
    const lostTasks = await Promise.all(apps.map((app) => app.partitionsOf('b')));
    const crashedAtMs = Date.now();
    await doomed.client.kill();
    const [direct, withSetting, control] = await Promise.all(
      apps.map(async (app, index) => {
        const lastRun = () => {
          const runs = (lostTasks[index] ?? []).map((partition) =>
            app
              .events('task-running')
              .find(({ task, at = 0 }) => task === `0_${partition}` && at > crashedAtMs),
          );
          return runs.every(Boolean) && Math.max(...runs.map((run) => run?.at ?? 0));
        };
        expect(lostTasks[index], app.id).not.to.deep.equal([]);
        const ranAtMs = await waitFor(`the standbys of ${app.id}`, lastRun, WAIT);
        await app.progresses();
        await app.expectExactOutput();
        expect(app.events('uncaught')).to.deep.equal([]);
        return ranAtMs - crashedAtMs;
      }),
    );
    console.log(
      `      The standbys ran after ${JSON.stringify({ direct, withSetting, control })} ms.`,
    );
    expect(direct).to.be.below(PROMOTION_MS_MAX);
    expect(withSetting).to.be.below(PROMOTION_MS_MAX);
    expect(control, `without ${ADMIN_TIMEOUT}`).to.be.above(PROMOTION_MS_MAX);
  });
});
