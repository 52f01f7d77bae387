import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { DirectApplication, SLOW_FEED } from '../../support/direct/direct-application.ts';
import { awaitTasks } from './draining-process.ts';
import { buildApplication, MavenApplication } from './maven-application.ts';
import type { Scenario } from './scenarios.ts';

function propertiesOf(stream: string, { id, cluster }: DirectApplication): string[] {
  return [
    `application.id=${id}`,
    `client.id=${id}-a`,
    `state.dir=${mkdtempSync(join(cluster.folder, 'state-'))}`,
    'statestore.cache.max.bytes=0',
    'close-timeout=20s',
  ].map((property) => `-Dkafka.streams.${stream}.${property}`);
}

export const MICRONAUT_DRAIN: Scenario = {
  id: 'drain-micronaut',
  title: 'drains two Micronaut streams on SIGTERM, before the framework closes them',
  options: SLOW_FEED,
  async run(app, gateway) {
    const refunds = new DirectApplication('drain-refunds', app.cluster, gateway, SLOW_FEED);
    const both = [app, refunds];
    const jvmOptions = await buildApplication(app.cluster, 'micronaut/MicronautApplication.java');
    await Promise.all(both.map((each) => each.run('b')));
    const a = new MavenApplication([
      ...jvmOptions,
      ...['-Dmicronaut.server.host=127.0.0.1', '-Dmicronaut.server.port=-1'],
      '-Dmicronaut.env.deduction=false',
      '-Dkafka.health.enabled=false',
      `-Dkafka.bootstrap.servers=${app.cluster.brokers}`,
      `-Dheadgate.bootstrap.servers=${gateway.bootstrap}`,
      ...propertiesOf('default', app),
      ...propertiesOf('refunds', refunds),
      'example.MicronautApplication',
    ]);
    const test = async () => {
      await a.logs('Startup completed');
      for (const each of both) {
        await awaitTasks(each, gateway.bootstrap, 'a task on a', (count) => count('a') === 1);
        await each.progresses();
      }
      a.child.kill('SIGTERM');
      for (const each of both) {
        expect(await a.drainResult(each.id)).to.contain('It is safe to stop');
        await each.progresses();
        await each.expectExactOutput();
      }
      const afterDrains = a.log.slice(a.log.lastIndexOf('It is safe to stop'));
      expect(afterDrains).to.contain('Embedded Application shutting down');
      expect(afterDrains.match(/PENDING_SHUTDOWN to NOT_RUNNING/g)).to.have.length(2);
    };
    await a.during(test).finally(() => refunds.stop());
  },
};
