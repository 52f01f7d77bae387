import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect } from 'chai';
import type { JournalResponse } from '../../src/admin/views.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment, groupOn, joinMember } from '../support/gateway/fake-deployment.ts';
import { ambientEnvironment, HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

describe('groups why --follow with default settings', function () {
  // The first test starts four processes, mostly one after another.
  this.timeout(90_000);
  afterEach(() => HeadgateProcess.killAll());

  it('prints the whole journal across a restart and a deletion, and exits cleanly', () =>
    inTemporaryFolder(async (folder) => {
      const serve = async (adminPort: string) => {
        const server = HeadgateProcess.serveWithDefaults(folder, '--admin-port', adminPort);
        const { admin } = JSON.parse(await server.waitForLine(server.err, /"msg":"Ready"/));
        return { server, admin: String(admin) };
      };
      const visit = async (server: HeadgateProcess, memberId: string) => {
        const options = { groupId: 'orders', topics: ['in'], memberId };
        const member = await ScriptedMember.connect({ ...(await server.ready()), ...options });
        expectAccepted(await member.join(), 'join');
        expectAccepted(await member.leave(), 'leave');
        member.close();
      };
      const { server, admin } = await serve('0');
      await visit(server, 'before');
      const why = ['groups', 'why', 'orders', `--admin=${admin}`, '--json'];
      const follower = new HeadgateProcess([...why, '--follow']);
      const piped = spawn(process.execPath, [mainFile, ...why, '--follow'], {
        env: ambientEnvironment,
      });
      try {
        const pipedExit = once(piped, 'exit');
        await once(piped.stdout, 'data');
        piped.stdout.destroy();
        await follower.waitForLine(follower.out, /"cause":"leave"/);
        await visit(server, 'meanwhile');
        await server.kill('SIGTERM');
        const restarted = await serve(/\d+(?=\/?$)/.exec(admin)?.[0] ?? '');
        const io = new FakeIo();
        expect(await io.run('groups', 'delete', 'orders', `--admin=${admin}`)).to.equal(0);
        await visit(restarted.server, 'after');
        await io.run(...why);
        const { entries }: JournalResponse = JSON.parse(io.output);
        await waitFor('all entries', async () => follower.out.length >= entries.length);
        expect(await follower.kill('SIGINT')).to.equal(0);
        expect(follower.out.map((line) => JSON.parse(line))).to.deep.equal(entries);
        expect(entries.map(({ state }) => state)).to.include('Dead');
        expect(await pipedExit).to.deep.equal([0, null]);
      } finally {
        piped.kill();
      }
    }));

  it('continues when the group fails over to another instance', async () => {
    const deployment = await FakeDeployment.open();
    const follower = new FakeIo();
    try {
      const [viewed, owner] = await Promise.all([deployment.start(), deployment.start()]);
      await deployment.balanced();
      const groupId = groupOn(owner, 'a');
      const member = await joinMember(await deployment.connect(viewed.address), groupId);
      const why = ['groups', 'why', groupId, `--admin=${viewed.adminUrl}`, '--json'];
      void follower.run(...why, '--follow');
      const printed = (text: string) =>
        waitFor(text, () => follower.output.includes(text), advancing(follower.clock, 1_000));
      await printed('"cause":"join"');
      await owner.stop();
      await waitFor('the leave', async () => (await member.leave()).errorCode === 0);
      await printed('"cause":"leave"');
      await printed('"cause":"members heard"');
      const io = new FakeIo();
      await io.run(...why);
      const lines = follower.output.trimEnd().split('\n');
      expect(lines.map((line) => JSON.parse(line))).to.deep.equal(JSON.parse(io.output).entries);
    } finally {
      follower.requestStop();
      await deployment.close();
    }
  });
});
