import { expect } from 'chai';
import type { HostPort } from '../../src/lib/host-port.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { propertyReport } from '../support/machines/store-reports.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { ReportingApplication } from '../support/server/reporting-application.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

describe("an application's standbys and the last release", () => {
  before(function () {
    skipWithoutRelease(this);
    return releasedMainFile();
  });

  it('are kept through a rollback and the next upgrade, without a restart of the application', () =>
    inTemporaryFolder(async (folder) => {
      const deployment = await FakeDeployment.open({
        store: 'level',
        'data.dir': folder,
        'group.streams.initial.rebalance.delay.ms': '0',
      });
      const flags = Object.entries(deployment.settings).map((entry) => `--set=${entry.join('=')}`);
      const args = ['serve', '--port=0', '--admin-port=off', ...flags];
      let released: HeadgateProcess | undefined;
      try {
        const first = await deployment.start();
        using app = new ReportingApplication(first.address);
        const failOver = async (address: HostPort) => {
          await app.reconnect(address);
          await app.settles(1);
          expect((await app.placement())[0]).to.equal('1 application');
        };
        for (const name of ['a', 'b']) await app.start(name, propertyReport(1));
        await app.settles(1);
        await first.stop();

        released = new HeadgateProcess(args, [], await releasedMainFile());
        await failOver(await released.ready());
        await app.start('c', propertyReport(1));
        await app.stop('a');
        await app.settles(1);
        await released.kill('SIGTERM');

        await failOver((await deployment.start()).address);
      } finally {
        await released?.kill('SIGTERM');
        await deployment.close();
      }
    }));
});
