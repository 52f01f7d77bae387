import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DrainResponse } from '../../src/admin/api/types.ts';
import { FakeIo } from '../support/fake-io.ts';
import { DrainApplication } from '../support/server/drain-application.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

/** Deals the tasks out to all members, and records the processes that it was given. */
const ROUND_ROBIN = `
import { writeFileSync } from 'node:fs';
export default ({ tasks, members }) => {
  const processIds = members.map(({ processId }) => processId).sort();
  writeFileSync(new URL('processes', import.meta.url), processIds.join());
  const shareOf = (index) => tasks.filter((_, at) => at % members.length === index);
  return new Map(
    members.map(({ memberId }, index) => [memberId, { active: shareOf(index).map((t) => t.taskId) }]),
  );
};
`;

describe('headgate groups drain', () => {
  let folder: string;
  let application: DrainApplication;
  let admin: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-drain-'));
  });
  afterEach(async () => {
    await application.stop();
    await closeCoordinators();
    rmSync(folder, { recursive: true });
  });

  async function start(
    settings: Record<string, string>,
    { isStatic = false, taskCount = 6 } = {},
  ): Promise<void> {
    const { running, connection } = await openCoordinator(join(folder, 'data'), settings);
    admin = `127.0.0.1:${running.adminAddress?.port}`;
    await createTopics(connection, { in: taskCount });
    application = new DrainApplication(running.address, { isStatic, taskCount });
    await application.start('orders-1', 'orders-2');
    await application.start('orders-3');
  }

  async function drain(flags: string): Promise<{ code: number; out: string }> {
    const io = new FakeIo();
    let code: number | undefined;
    void io.run('groups', 'drain', 'orders', '--admin', admin, ...flags.split(' ')).then((exit) => {
      code = exit;
    });
    // The command's clock waits for its first response, which --timeout would otherwise race.
    const pause = () => sleep(20).then(() => io.clock.advance(io.errors === '' ? 0 : 500));
    const exited = await waitFor(flags, () => code, { pause });
    return { code: exited, out: io.output };
  }

  it('selects processes by --instance-id and --host', async () => {
    await start({}, { isStatic: true });
    expect(await drain('--instance-id i-orders-2 --host orders-3.test')).to.deep.equal({
      code: 0,
      out: 'i-orders-2 is safe to stop.\ni-orders-3 is safe to stop.\n',
    });
    await waitFor('all tasks', async () => application.activeCount('orders-1') === 6 || undefined);
    expect(await drain('--host orders-2.test:8080 --undo')).to.deep.equal({
      code: 0,
      out: 'i-orders-2 is no longer draining, and can get tasks again.\n',
    });
  });

  it('does not wait for the replacements of standbys with --active-only', async () => {
    // With two tasks, the last process to join has only standbys.
    await start({ 'group.streams.num.standby.replicas': '1' }, { taskCount: 2 });
    await waitFor('the standbys to move to orders-3', async () => {
      const [first = 0, second = 0, third = 0] = [1, 2, 3].map((n) =>
        application.standbyCount(`orders-${n}`),
      );
      return (third > 0 && first + second + third === 2) || undefined;
    });
    for (const name of ['orders-1', 'orders-2']) application.lags.set(name, 500_000n);
    expect(await drain('--client-id orders-3 --active-only')).to.deep.equal({
      code: 0,
      out: 'orders-3 is safe to stop.\n',
    });
    const { code, out } = await drain('--client-id orders-3 --timeout 2 --json');
    const [process] = (JSON.parse(out) as DrainResponse).processes;
    expect([code, process?.state, process?.remaining.active]).to.deep.equal([1, 'draining', 0]);
    expect(process?.waitingFor[0]?.reason).to.match(/^kept until its replacement on orders-[12]/);
    application.lags.clear();
    expect(await drain('--client-id orders-3')).to.include({ code: 0 });
  });

  it('hides the process from a custom assignor', async () => {
    writeFileSync(join(folder, 'dealer.mjs'), ROUND_ROBIN);
    await start({
      'assignors.modules': `dealer=${join(folder, 'dealer.mjs')}`,
      'group.streams.assignors': 'dealer,sticky',
    });
    expect(await drain('--client-id orders-2')).to.include({ code: 0 });
    expect(readFileSync(join(folder, 'processes'), 'utf8')).to.equal('p-orders-1,p-orders-3');
    expect(application.activeCount('orders-2')).to.equal(0);
    const state = await (await fetch(`http://${admin}/groups/orders/state`)).json();
    expect(state).to.deep.include({ standIn: null });
  });
});
