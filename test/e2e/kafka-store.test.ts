import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import { Build, type Server } from '../compatibility/build.ts';
import { GROUPS, withDeployment } from '../compatibility/scenario.ts';
import { readStoredData } from '../compatibility/server-probes.ts';
import { breakingChanges, fixture, PROJECT_ROOT, readFixture } from '../compatibility/snapshot.ts';
import { FakeIo } from '../support/fake-io.ts';

describe('store=kafka', () => {
  it("imports the first release's store, serves it without a data directory, and backs it up", () =>
    withDeployment('gateway', async (settings, dataDir, cluster = expect.fail('no cluster')) => {
      cluster.restoreHandlers();
      await cp(fixture('gateway'), dataDir, { recursive: true });
      const path = (name: string) => join(dataDir, '..', name);
      const build = new Build(PROJECT_ROOT);
      const io = new FakeIo();
      const flags = [
        `--upstream=${settings['upstream.bootstrap.servers']}`,
        `--data-dir=${dataDir}`,
      ];

      // Ports are not stored in Kafka, and journal entries are numbered again.
      const { ports, ...recorded } = readFixture('gateway-data');
      for (const groupId of GROUPS)
        for (const entry of recorded.journals[groupId].entries) delete entry.sequence;
      const expectAllData = async (server: Server) =>
        expect(breakingChanges(recorded, await readStoredData(server, 'gateway'))).to.deep.equal(
          [],
        );

      expect(await build.run(['store', 'import', ...flags])).to.include(
        `gateway.addresses=1=127.0.0.1:${ports[0]},2=127.0.0.1:${ports[1]}`,
      );

      // Not even root can create a directory below a file.
      await writeFile(path('file'), '');
      await build.serve(
        { ...settings, store: 'kafka', 'data.dir': path('file/data') },
        async (server) => {
          await expectAllData(server);
          expect(await io.run('store', 'import', ...flags)).to.equal(1);
          expect(io.errors).to.include('instances are using it');
          expect(
            await io.run('store', 'backup', path('backup'), `--admin=${server.admin}`),
            io.errors,
          ).to.equal(0);
        },
      );

      expect(
        await io.run('store', 'restore', path('backup'), path('restored')),
        io.errors,
      ).to.equal(0);
      await build.serve({ ...settings, 'data.dir': path('restored') }, expectAllData);
    })).timeout(120_000);
});
