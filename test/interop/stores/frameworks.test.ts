import { join } from 'node:path';
import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { buildApplication, MavenApplication } from '../direct/maven-application.ts';
import { expectExactRows, expectWarningAndRefusal } from './expectations.ts';
import { useSettings } from './settings.ts';
import { StoreApplication } from './store-application.ts';

type Framework = {
  readonly name: string;
  readonly source: string;
  /** Returns the arguments of `java` that follow its options. */
  argumentsOf(id: string, brokers: string, streamsProperties: readonly string[]): string[];
};

const FRAMEWORKS: readonly Framework[] = [
  {
    name: 'spring',
    source: 'spring/UnloggedSpringApplication.java',
    argumentsOf: (id, brokers, streamsProperties) => [
      'example.UnloggedSpringApplication',
      '--spring.main.web-application-type=none',
      `--spring.kafka.bootstrap-servers=${brokers}`,
      `--spring.kafka.streams.application-id=${id}`,
      ...streamsProperties.map((property) => `--spring.kafka.streams.properties.${property}`),
    ],
  },
  {
    name: 'micronaut',
    source: 'micronaut/UnloggedMicronautApplication.java',
    argumentsOf: (id, brokers, streamsProperties) => [
      ...['-Dmicronaut.server.host=127.0.0.1', '-Dmicronaut.server.port=-1'],
      '-Dmicronaut.env.deduction=false',
      '-Dkafka.health.enabled=false',
      `-Dkafka.bootstrap.servers=${brokers}`,
      ...[`application.id=${id}`, 'close-timeout=20s', ...streamsProperties].map(
        (property) => `-Dkafka.streams.default.${property}`,
      ),
      'example.UnloggedMicronautApplication',
    ],
  },
];

extendedSuite("the manual's recipes for frameworks, with a store that has no changelog", () => {
  const settingOf = useSettings();

  // These tests run one after the other, because a framework must start within the session timeout.
  for (const { name: id, source, argumentsOf } of FRAMEWORKS) {
    it(`keeps the store through a restart of ${id}`, async () => {
      const setting = await settingOf(id, 'direct');
      const { cluster, coordinator } = setting.site;
      const args = [
        ...(await buildApplication(cluster, source)),
        `-Dheadgate.bootstrap.servers=${coordinator.bootstrap}`,
        ...argumentsOf(id, cluster.brokers, [
          `client.id=${id}-a`,
          `state.dir=${join(cluster.folder, `${id}-a`)}`,
          'statestore.cache.max.bytes=0',
        ]),
      ];
      await StoreApplication.play(setting, { stores: 'unlogged' }, async (app) => {
        let drain = '';
        const first = new MavenApplication(args);
        await first.during(async () => {
          await app.start('b');
          await app.everyMemberWorks(2);
          await app.writeRounds(1, 2, 3);
          await app.rows(3);
          first.child.kill('SIGTERM');
          drain = await first.drainResult(id);
        });
        await app.writeRounds(4);
        await new MavenApplication(args).during(async () => {
          await app.rows(4);
          await app.everyMemberWorks(2);
          await app.writeRounds(5);
          const outcome = { rows: await app.rows(5), rounds: 5, drain, log: first.log.split('\n') };
          expectExactRows(outcome);
          expectWarningAndRefusal(outcome, id);
          expect(await app.removals()).to.deep.equal(['replaced']);
        });
      });
    });
  }
});
