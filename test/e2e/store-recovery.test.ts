import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { FakeIo } from '../support/fake-io.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { fileEndingIn, flipBit, readFiles } from '../support/store/store-files.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

/** One commit spans several chunks of a backup, so a backup without a snapshot would split it. */
const PARTITIONS = 500;

async function runStore(exitCode: number, ...args: readonly string[]): Promise<string> {
  const io = new FakeIo();
  expect(await io.run('store', ...args), io.errors).to.equal(exitCode);
  return io.output + io.errors;
}

async function withAdmin<T>(address: HostPort, work: (admin: AdminClient) => Promise<T>) {
  const admin = await AdminClient.connect([address], { clientId: 'test' });
  return work(admin).finally(() => admin.close());
}

async function joinGroup(address: HostPort, groupId: string): Promise<void> {
  const member = await ScriptedMember.connect({ ...address, groupId, topics: ['in'] });
  expect((await member.join()).errorCode).to.equal(0);
  member.close();
}

async function commitAll(connection: ClientConnection, offset: number): Promise<void> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: BigInt(offset),
  }));
  const { topics } = await connection.request(
    'OffsetCommit',
    { groupId: 'writer', generationIdOrMemberEpoch: -1, topics: [{ name: 'in', partitions }] },
    { version: 9 },
  );
  expect(topics[0]?.partitions[0]?.errorCode).to.equal(0);
}

/** Returns the committed offset, which must be the same for all partitions. */
async function commonOffset(address: HostPort): Promise<number> {
  const committed = await withAdmin(address, (admin) => admin.committedOffsets('writer'));
  const offsets = committed.map(({ offset }) => Number(offset));
  expect(offsets).to.deep.equal(Array(PARTITIONS).fill(offsets[0]));
  return offsets[0] ?? -1;
}

describe('headgate store with default settings', () => {
  afterEach(() => HeadgateProcess.killAll());

  it('backs up under write load, refuses damage, and recovers by restore or salvage', () =>
    inTemporaryFolder(async (parent) => {
      const path = (name: string) => join(parent, name);
      const server = HeadgateProcess.serveWithDefaults(path('data'), '--admin-port', '0');
      const address = await server.ready();
      const adminAddress = JSON.parse(await server.waitForLine(server.err, /"admin":/)).admin;
      await withAdmin(address, (admin) => admin.createTopic('in', PARTITIONS));
      await joinGroup(address, 'app');
      const connection = await ClientConnection.open(address, { clientId: 'test' });
      let offset = 0;
      while (offset < 10) await commitAll(connection, ++offset);
      let isBackingUp = true;
      const backup = runStore(0, 'backup', path('backup'), '--admin', adminAddress).finally(() => {
        isBackingUp = false;
      });
      while (isBackingUp) await commitAll(connection, ++offset);
      await backup;
      connection.close();
      expect(await runStore(1, 'backup', path('backup'), '--admin', adminAddress)).to.include(
        'already exists',
      );
      expect(await runStore(1, 'verify', path('data'))).to.include('in use by another process');
      await server.kill('SIGKILL');
      await runStore(0, 'verify', path('data'));

      const [name, log] = fileEndingIn(readFiles(path('data')), '.log');
      writeFileSync(join(path('data'), name), flipBit(log, log.length * 4));
      const refused = HeadgateProcess.serveWithDefaults(path('data'));
      expect(await refused.exited).to.equal(1);
      expect(refused.err.join('\n')).to.include(`is damaged (${name}: invalid record`);
      expect(await runStore(1, 'verify', path('data'))).to.include('is damaged');

      await runStore(0, 'verify', path('backup'));
      await runStore(0, 'restore', path('backup'), path('restored'));
      const restored = await HeadgateProcess.serveWithDefaults(path('restored')).ready();
      expect(await commonOffset(restored)).to.be.within(10, offset);
      const { group } = await withAdmin(restored, (admin) => admin.describe('app'));
      expect(group.members).to.have.length(1);

      await runStore(2, 'salvage', path('data'), path('salvaged'));
      // The command opens no port, so it does not need the token from the server's environment.
      const flags = ['--accept-data-loss', '--set', 'admin.host=0.0.0.0'];
      await runStore(0, 'salvage', path('data'), path('salvaged'), ...flags);
      const salvaged = await HeadgateProcess.serveWithDefaults(path('salvaged')).ready();
      await joinGroup(salvaged, 'writer');
      expect(await commonOffset(salvaged)).to.be.within(10, offset);
    })).timeout(120_000);
});
