import { expect } from 'chai';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { releasedLibraryJar, skipWithoutRelease } from '../../support/released-build.ts';
import { concurrently, useSite } from '../lost-state/site.ts';
import { expectAdvice, expectDiagnosis, expectExactRows } from './expectations.ts';
import { type Restart, restartWithUnloggedStore } from './scenarios.ts';
import { testOf } from './store-application.ts';

extendedSuite(
  "static members with the last release's library and a store without a changelog",
  () => {
    let jar: string;
    let client: LoadClient | undefined;
    before(async function () {
      this.timeout(300_000);
      skipWithoutRelease(this);
      jar = await releasedLibraryJar();
    });
    after(() => client?.kill());
    const site = useSite({ version: KAFKA_VERSION });

    const keeps = (id: string, title: string, restart: Restart) =>
      testOf(id, `are not drained, and keep the store ${title}`, async () => {
        client ??= startDirectClient(site().cluster.brokers, { jar });
        const cluster = { ...site().cluster, client };
        const outcome = await restartWithUnloggedStore(
          { id, coordinator: 'direct', jar, site: { ...site(), cluster } },
          { isStatic: true, beforeStop: expectDiagnosis, ...restart },
        );
        expectExactRows(outcome);
        expectAdvice(outcome.drain, id);
        expect(outcome.drain).to.contain('topology description');
      });

    concurrently([
      keeps('released-default', 'with default settings', {}),
      keeps('released-standby', 'with standbys', {
        options: { stores: 'mixed' },
        prepare: (app) =>
          app.headgate('groups', 'config', app.id, '--set', 'streams.num.standby.replicas=1'),
      }),
    ]);
  },
);
