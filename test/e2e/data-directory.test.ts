import { chmodSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { inspect } from 'node:util';
import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { restoreBackup, saveBackup } from '../../src/store/recovery/backup.ts';
import { salvageStore } from '../../src/store/recovery/salvage.ts';
import { errorName } from '../../src/wire/errors.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const modeOf = (path: string) => (statSync(path).mode & 0o777).toString(8);

async function backUp({ running }: OpenCoordinator, file: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${running.adminAddress?.port}/store/backup`);
  const bytes = Buffer.from(await response.arrayBuffer());
  await saveBackup(file, ReadableStream.from([bytes]));
}

async function commit(connection: ClientConnection, committedOffset: bigint) {
  const [topic] = (await connection.request('Metadata', { topics: null })).topics;
  const { topics } = await connection.request('OffsetCommit', {
    groupId: 'g',
    topics: [
      {
        name: 'in',
        topicId: topic?.topicId ?? '',
        partitions: [{ partitionIndex: 0, committedOffset }],
      },
    ],
  });
  return topics.flatMap(({ partitions }) =>
    partitions.map(({ errorCode }) => errorName(errorCode)),
  );
}

describe('the data directory', function () {
  this.timeout(30_000);
  let umask: number;
  before(() => {
    umask = process.umask(0o022);
  });
  after(() => process.umask(umask));
  afterEach(closeCoordinators);

  for (const [title, existingMode, expected] of [
    ['is private if it is new', undefined, '700'],
    ['keeps its mode if it exists', 0o750, '750'],
  ] as const) {
    it(`${title}, after a start, a restore and a salvage`, () =>
      inTemporaryFolder(async (root) => {
        const parent = join(root, 'parent');
        const started = join(parent, 'started');
        const restored = join(parent, 'restored');
        const salvaged = join(parent, 'salvaged');
        const folders = [started, restored, salvaged];
        if (existingMode !== undefined)
          for (const folder of folders) {
            mkdirSync(folder, { recursive: true });
            chmodSync(folder, existingMode);
          }
        const server = await openCoordinator(started);
        await backUp(server, join(root, 'backup'));
        await server.close();
        await restoreBackup(join(root, 'backup'), restored);
        await salvageStore({ from: started, to: salvaged, shardCount: 50 });
        expect([parent, ...folders].map(modeOf)).to.deep.equal([
          '755',
          expected,
          expected,
          expected,
        ]);
      }));
  }

  it('is logged with its absolute path when its store is new, and only then', () =>
    inTemporaryFolder(async (dataDir) => {
      async function start() {
        const server = await openCoordinator(relative('.', dataDir));
        await server.close();
        return server.log.lines.filter(({ text }) => text === 'Created a new store');
      }
      expect(await start()).to.deep.equal([
        { level: 'info', fields: { dataDir }, text: 'Created a new store' },
      ]);
      expect(await start()).to.deep.equal([]);
    }));

  it('takes no commit once it is deleted, and the log says why', () =>
    inTemporaryFolder(async (root) => {
      const folder = join(root, 'data');
      const { connection, log } = await openCoordinator(folder);
      await createTopics(connection, { in: 1 });
      expect(await commit(connection, 1n)).to.deep.equal(['NONE']);
      rmSync(folder, { recursive: true });
      expect(await commit(connection, 2n)).to.deep.equal(['NOT_COORDINATOR']);
      expect(await commit(connection, 3n)).to.deep.equal(['NOT_COORDINATOR']);
      const lines = log.lines.filter(({ level }) => level === 'warn' || level === 'error');
      expect(inspect(lines, { depth: 4 })).to.include('its files were deleted, moved or replaced');
      await closeCoordinators();
    }));
});
