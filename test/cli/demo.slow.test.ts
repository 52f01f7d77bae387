import { expect } from 'chai';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { runCommand } from '../../src/cli/run-command.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import { FakeIo } from '../support/fake-io.ts';
import { waitFor } from '../support/wait-for.ts';

describe('headgate demo', () => {
  it('lets three members join and one leave, then lists the rebalances', async () => {
    const io = new FakeIo();
    const code = await runCommand(['demo'], { ...io, out: io.out, err: io.err, startCoordinator });
    expect([code, io.errors]).to.deep.equal([0, '']);
    const sections = io.output.split(
      /\n(?=alpha joined|beta joined|gamma joined|alpha left|Rebalances|To watch)/,
    );
    const tasksOf = (index: number) => (sections[index]?.match(/\b0_\d\b/g) ?? []).sort();
    const allTasks = ['0_0', '0_1', '0_2', '0_3', '0_4', '0_5'];
    for (const index of [1, 2, 3, 4])
      expect(tasksOf(index), `part ${index}`).to.deep.equal(allTasks);
    expect(sections[4]).not.to.match(/^ {2}alpha/m);
    const rows = sections[5]?.trimEnd().split('\n').slice(3) ?? [];
    const cells = rows.map((row) => row.split(/ {2,}/));
    expect(cells.map(([, , moved, , trigger]) => [moved, trigger])).to.deep.equal([
      ['0', 'alpha joined the group'],
      ['3', 'beta joined the group'],
      ['2', 'gamma joined the group'],
      ['2', 'alpha left the group'],
    ]);
  });

  describe('--keep', () => {
    let io: FakeIo;
    let running: Promise<number>;
    beforeEach(() => {
      io = new FakeIo();
      io.environment = { npm_package_name: 'headgate' };
      running = runCommand(['demo', '--keep'], {
        ...io,
        out: io.out,
        err: io.err,
        startCoordinator,
      });
    });
    afterEach(async () => {
      io.requestStop();
      await running;
    });

    /** Waits for the suggested commands and returns their arguments. */
    async function commands(): Promise<readonly (readonly string[])[]> {
      await waitFor('the suggested commands', async () =>
        io.output.includes('Ctrl-C') ? true : undefined,
      );
      const lines = io.output.split('\n').filter((line) => line.startsWith('  npx headgate '));
      return lines.map((line) => line.trim().split(' ').slice(2));
    }

    it('suggests commands that work until the demo is stopped', async () => {
      const suggested = await commands();
      const outputs: string[] = [];
      for (const command of suggested) {
        const shell = new FakeIo();
        expect([await shell.run(...command), shell.errors], command.join(' ')).to.deep.equal([
          0,
          '',
        ]);
        outputs.push(shell.output);
      }
      const [members, why, assign] = outputs;
      expect(outputs.length).to.equal(5);
      expect(members).to.match(/^beta .*\n(.*\n)*gamma /m);
      expect(why).to.match(/Task 0_\d moved from (alpha|beta) to gamma because gamma joined/);
      expect(assign).to.match(/0_\d +active +(beta|gamma) +member-new /);
      io.requestStop();
      expect(await running).to.equal(0);
      const shell = new FakeIo();
      expect(await shell.run(...(suggested[1] ?? []))).to.equal(1);
    });

    it('does not describe the finished moves of a stable group as pending', async () => {
      const [first = []] = await commands();
      const shell = new FakeIo();
      await waitFor('the quality metrics', async () => {
        await shell.run('groups', 'why', '--steps', ...first.slice(2));
        return shell.output.includes('of the other 4') ? true : undefined;
      });
      expect(shell.output).to.match(/Quality: .*0 of the other 4 planned/);
    });

    it('gives each process the client id that the console shows as its name', async () => {
      const [first = []] = await commands();
      for (const [group, name] of [
        ['payments', 'payments-1'],
        ['orders', 'beta'],
      ]) {
        const response = await fetch(`http://${first.at(-1)}/groups/${group}/drain`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ clientIds: [name] }),
        });
        expect(await response.json()).to.have.nested.property('processes[0].name', name);
      }
    });

    /** Creates a member of the demo group on a separate connection. */
    async function connectMember(memberId: string): Promise<ScriptedMember> {
      const [first = []] = await commands();
      const [host = '', port] = (first[first.indexOf('--bootstrap') + 1] ?? '').split(':');
      const address = { host, port: Number(port) };
      return ScriptedMember.connect({
        ...address,
        groupId: 'orders',
        topics: ['clicks'],
        memberId,
      });
    }

    it('rejoins a member that was removed', async () => {
      const impostor = await connectMember('beta');
      try {
        expectAccepted(await impostor.leave(), 'leave');
      } finally {
        impostor.close();
      }
      const [command = []] = await commands();
      const shell = new FakeIo();
      const isBack = await waitFor('beta in the group', async () => {
        await io.clock.advance(60_000);
        await shell.run(...command);
        return /^beta .* stable .* 0_\d 0_\d 0_\d /m.test(shell.output) ? true : undefined;
      });
      expect(isBack).to.equal(true);
    });

    it('hands over tasks to a new member', async () => {
      const guest = await connectMember('guest');
      try {
        expectAccepted(await guest.join(), 'join');
        const tasks = await waitFor('tasks for the guest', async () => {
          await io.clock.advance(60_000);
          await guest.acknowledge();
          return guest.owned.activeTasks[0]?.partitions;
        });
        expect(tasks).to.have.length(2);
      } finally {
        guest.close();
      }
    });
  });
});
