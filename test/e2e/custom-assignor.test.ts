import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor, waitForExit } from '../support/wait-for.ts';

/** An assignor that starts a child process, writes both process ids to a file, and hangs. */
const HANGS = `
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
export default ({ groupId }) => {
  const { pid } = spawn('sleep', ['600'], { stdio: 'inherit' });
  writeFileSync(new URL(groupId, import.meta.url), process.pid + ' ' + pid);
  for (;;);
};
`;
const HANGS_ON_LOAD = `
import { writeFileSync } from 'node:fs';
writeFileSync(new URL('loading', import.meta.url), process.pid + ' ' + process.pid);
for (;;);
`;
const ALL = [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }];

/** Waits for the ids of the module's process and its child, which it writes for each group. */
function moduleProcesses(folder: string, groupId: string): Promise<readonly [number, number]> {
  return waitFor('the module to be called', async () => {
    const text = await readFile(join(folder, groupId), 'utf8').catch(() => '');
    const [modulePid, childPid] = text.split(' ');
    return childPid === undefined ? undefined : ([Number(modulePid), Number(childPid)] as const);
  });
}

/** Starts a coordinator whose default assignor hangs until `timeoutMs` expires. */
async function serve(folder: string, timeoutMs: number) {
  await writeFile(join(folder, 'hangs.mjs'), HANGS);
  const headgate = HeadgateProcess.serve(
    join(folder, 'data'),
    ...['--set', `assignors.modules=hangs=${join(folder, 'hangs.mjs')}`],
    ...['--set', 'group.streams.assignors=hangs,sticky'],
    ...['--set', `assignor.module.timeout.ms=${timeoutMs}`],
  );
  const address = await headgate.ready();
  const connection = await ClientConnection.open(address, { clientId: 'test' });
  await createTopics(connection, { in: 4 });
  return { headgate, connection, memberOf: (groupId: string) => joinGroup(address, groupId) };
}

async function joinGroup(address: HostPort, groupId: string): Promise<ScriptedMember> {
  const member = await ScriptedMember.connect({ ...address, groupId, topics: ['in'] });
  await member.join();
  return member;
}

describe('headgate serve with a faulty custom assignor', () => {
  afterEach(() => HeadgateProcess.killAll());

  it('falls back after the timeout and does not delay groups that use another assignor', () =>
    inTemporaryFolder(async (folder) => {
      const { headgate, connection, memberOf } = await serve(folder, 2_000);
      await connection.request('IncrementalAlterConfigs', {
        resources: [
          {
            resourceType: 32,
            resourceName: 'quick',
            configs: [{ name: 'streams.assignor.name', configOperation: 0, value: 'sticky' }],
          },
        ],
        validateOnly: false,
      });
      const slow = await memberOf('slow');
      const [pid, childPid] = await moduleProcesses(folder, 'slow');
      const quick = await memberOf('quick');
      const quickTasks = await waitFor('tasks of the quick group', async () => {
        if (quick.assigned.activeTasks.length === 0) await quick.heartbeat();
        return quick.assigned.activeTasks[0];
      });
      // The module is still running, so the other group did not wait for it.
      expect([slow.assigned.activeTasks, quickTasks, process.kill(pid, 0)]).to.deep.equal([
        [],
        ALL[0],
        true,
      ]);
      await waitFor('tasks of the slow group', async () => {
        await slow.heartbeat();
        return slow.assigned.activeTasks[0];
      });
      expect(slow.assigned.activeTasks).to.deep.equal(ALL);
      const line = await headgate.waitForLine(
        headgate.err,
        /Assignor module failed to provide an assignment/,
      );
      expect(JSON.parse(line)).to.include({
        assignor: 'hangs',
        fault: 'timeout',
        reason: 'The module did not respond within 2000 ms',
      });
      await Promise.all([waitForExit(pid), waitForExit(childPid)]);
      for (const client of [slow, quick, connection]) client.close();
      expect(await headgate.kill('SIGTERM')).to.equal(0);
    }));

  for (const [signal, exitStatus] of [
    ['SIGTERM', 0],
    ['SIGKILL', 'SIGKILL'],
  ] as const) {
    it(`leaves no process behind after ${signal}`, () =>
      inTemporaryFolder(async (folder) => {
        const { headgate, connection, memberOf } = await serve(folder, 60_000);
        const member = await memberOf('g');
        const pids = await moduleProcesses(folder, 'g');
        expect(await headgate.kill(signal)).to.equal(exitStatus);
        await Promise.all(pids.map(waitForExit));
        for (const client of [member, connection]) client.close();
      }));
  }

  it('aborts startup on SIGTERM while a module hangs during loading', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'loads.mjs');
      await writeFile(file, HANGS_ON_LOAD);
      const headgate = HeadgateProcess.serve(folder, '--set', `assignors.modules=loads=${file}`);
      const [pid] = await moduleProcesses(folder, 'loading');
      const signalledMs = performance.now();
      expect(await headgate.kill('SIGTERM')).to.equal(0);
      // Well below the 20 s that a module may take to load.
      expect(performance.now() - signalledMs).to.be.below(8_000);
      await headgate.waitForLine(headgate.err, /Stopped before clients could be served/);
      await waitForExit(pid);
    }));

  it('exits with a one-line error if the module has no default export', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'none.mjs');
      await writeFile(file, 'export const answer = 42;');
      const headgate = HeadgateProcess.serve(folder, '--set', `assignors.modules=none=${file}`);
      expect([await headgate.exited, headgate.out, headgate.err]).to.deep.equal([
        1,
        [],
        [
          `Cannot use assignor module "none" (${file}): The default export has type undefined, expected a function`,
        ],
      ]);
    }));
});
