import { expect } from 'chai';
import type { ClassicGroupResponse, GroupRow } from '../../../src/admin/api/types.ts';
import { runCommand } from '../../../src/cli/run-command.ts';
import type { ListedGroup } from '../../../src/client/admin.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { FakeIo } from '../../support/fake-io.ts';
import {
  FakeDeployment,
  groupOn,
  type TestInstance,
} from '../../support/gateway/fake-deployment.ts';
import { ScriptedGroup } from '../../support/migration/scripted-group.ts';
import { PARTITIONS, TOPIC } from '../../support/migration/scripted-members.ts';
import { WireClient } from '../../support/server/wire-client.ts';

describe('headgate groups with classic applications, on two instances', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let viewed: TestInstance;
  let running: ScriptedGroup;
  let stopped: ScriptedGroup;
  let outside: ScriptedGroup;
  let io: FakeIo;

  before(async () => {
    deployment = await FakeDeployment.open({
      'lag.sample.interval.ms': '200',
      'offsets.topic.num.partitions': '2',
      'ha.heartbeat.interval.ms': '20',
    });
    deployment.cluster.setTopic(TOPIC, PARTITIONS.length);
    viewed = await deployment.start();
    const owner = await deployment.start();
    await deployment.balanced();
    const ports = { port: viewed.address.port, adminPort: Number(viewed.adminAddress?.port) };
    const open = (prefix: string) => new ScriptedGroup(ports, groupOn(owner, prefix), 50);
    [running, stopped, outside] = [open('running'), open('stopped'), open('outside')];
    const connect = () => WireClient.connect(deployment.cluster.broker(1).port);
    const leaver = stopped.classic('a');
    await Promise.all([
      running.sharing(running.classic('a', { instanceId: 'pod\n0' })),
      stopped.sharing(leaver),
      outside.sharing(outside.classic('a', { connect })),
    ]);
    await leaver.pause();
    const connection = await deployment.connect(viewed.address);
    const members = [{ memberId: leaver.memberId }];
    await connection.request('LeaveGroup', { groupId: stopped.groupId, members });
    for (const [group, verdict] of [
      [running, 'Healthy'],
      [stopped, 'Stopped'],
    ] as const) {
      await group.until(verdict, async () => {
        const view = await viewed.get<ClassicGroupResponse>(
          `/api/classic-group?group=${group.groupId}`,
        );
        return view.verdict === verdict && view.lag;
      });
    }
  });
  after(() => {
    for (const group of [running, stopped, outside]) group?.kill();
    return deployment?.close();
  });

  /** `guessed` finds the admin port by itself, and `none` cannot reach it. */
  function run(command: string, admin: 'given' | 'guessed' | 'none'): Promise<number> {
    io = new FakeIo();
    const address =
      admin === 'given'
        ? `--admin=${viewed.adminUrl}`
        : `--bootstrap=${formatHostPort(viewed.address)}`;
    // The Kafka port stands in for an admin port that does not respond to HTTP.
    const defaultAdminPort = Number(
      (admin === 'none' ? viewed.address : viewed.adminAddress)?.port,
    );
    return runCommand(['groups', ...command.split(' '), address], { ...io, defaultAdminPort });
  }
  const table = () =>
    io.output
      .trimEnd()
      .split('\n')
      .map((line) => line.split(/ {2,}/));
  const verdicts = () =>
    table()
      .slice(1)
      .map(([id, type, , , , , verdict]) => `${id} ${type} ${verdict}`);
  async function listJson(flags: string, admin: 'given' | 'guessed'): Promise<string[]> {
    expect([await run(`list --json${flags}`, admin), io.errors]).to.deep.equal([0, '']);
    return (JSON.parse(io.output) as (ListedGroup & { overview?: GroupRow })[]).map(
      ({ groupId, groupType, groupState, overview }) =>
        `${groupId} ${groupType} ${groupState} ${overview?.verdict ?? '-'}`,
    );
  }
  const classicJson = () => [
    `${running.groupId} classic Stable Healthy`,
    `${stopped.groupId} classic Empty Stopped`,
  ];

  it('list shows them in one order with the streams groups, except without the admin port', async () => {
    const classic = [`${stopped.groupId} classic Stopped`, `${running.groupId} classic Healthy`];
    await run('list', 'guessed');
    expect(verdicts()).to.deep.equal(classic);
    expect(await listJson('', 'given')).to.deep.equal(classicJson());
    await run('list', 'none');
    expect([io.output, io.errors]).to.deep.equal(['', 'No streams groups\n']);

    const connection = await deployment.connect(viewed.address);
    await new ScriptedMember(connection, { groupId: 'stuck', topics: ['missing'] }).join();
    await running.until('the missing topic', async () => {
      await run('list', 'given');
      return io.output.includes('Failing');
    });
    expect(verdicts()).to.deep.equal(['stuck streams Failing', ...classic]);
    await run('list --all', 'given');
    expect(verdicts()).to.deep.equal([
      'stuck streams Failing',
      ...classic,
      'headgate-instances classic -',
      `${outside.groupId} classic -`,
    ]);
    await run('list --state Empty', 'given');
    expect(verdicts()).to.deep.equal([classic[0]]);
    const streams = 'stuck streams NotReady Failing';
    expect(await listJson('', 'given')).to.deep.equal([...classicJson(), streams]);
    expect(await listJson(' --state Empty', 'given')).to.deep.equal([classicJson()[1]]);
    expect(await listJson(' --all', 'given')).to.deep.equal([
      'headgate-instances classic Stable -',
      `${outside.groupId} classic Stable -`,
      ...classicJson(),
      streams,
    ]);
    expect(await listJson('', 'guessed')).to.deep.equal(['stuck streams NotReady -']);
    await run('list', 'none');
    expect(io.output).to.equal('GROUP  TYPE     STATE\nstuck  streams  NotReady\n');
  });

  for (const admin of ['given', 'guessed'] as const) {
    it(`describe and members show the members and tasks, with a ${admin} admin address`, async () => {
      const { groupId } = running;
      expect([await run(`members ${groupId}`, admin), io.errors]).to.deep.equal([0, '']);
      const [, member = []] = table();
      expect([member[1], ...member.slice(-2)]).to.deep.equal([
        'pod\\u000a0',
        '0_0 0_1 0_2 0_3',
        '-',
      ]);
      expect([await run(`describe ${groupId}`, admin), io.errors]).to.deep.equal([0, '']);
      expect(table()[1]).to.deep.equal([groupId, 'classic', 'Stable', '1', '1', '1', '4']);
      expect(io.output).to.match(
        /\n\nHealthy: 1 member runs 4 tasks\.\n\nLag: 0 records.*\n\nMEMBER .*\n.*0_3 +-\n$/,
      );
    });
  }

  it('describe counts the tasks of a stopped group', async () => {
    await run(`describe ${stopped.groupId}`, 'given');
    expect(table()[1]).to.deep.equal([stopped.groupId, 'classic', 'Empty', '1', '0', '0', '4']);
    expect([await run(`members ${stopped.groupId}`, 'given'), io.errors]).to.deep.equal([
      0,
      `Group "${stopped.groupId}" has no members (state: Empty)\n`,
    ]);
  });

  it('describe and members print JSON only with --admin, and otherwise ask for it', async () => {
    const { groupId } = running;
    await run(`describe ${groupId} --json`, 'given');
    const { verdict, classic, lag } = JSON.parse(io.output);
    expect([verdict, classic.totalTasks, lag.records]).to.deep.equal(['Healthy', 4, 0]);
    await run(`members ${groupId} --json`, 'given');
    expect(JSON.parse(io.output)[0]).to.include({ name: 'pod\n0', protocol: 'classic' });
    for (const [command, admin] of [
      [`members ${groupId} --json`, 'guessed'],
      [`describe ${groupId}`, 'none'],
    ] as const) {
      expect(await run(command, admin)).to.equal(1);
      expect(io.errors).to.match(
        /^[^\n]*a classic group uses this id[^\n]* --admin HOST:PORT[^\n]*\n$/,
      );
    }
  });

  it('members prints the same keys for every source, with null for what it could not learn', async () => {
    const connection = await deployment.connect(viewed.address);
    const member = new ScriptedMember(connection, { groupId: 'shape', topics: [TOPIC] });
    await member.join();
    const read = async (groupId: string, admin: 'given' | 'none') => {
      expect([await run(`members ${groupId} --json`, admin), io.errors]).to.deep.equal([0, '']);
      return (JSON.parse(io.output) as Record<string, unknown>[])[0] ?? {};
    };
    const live = await read('shape', 'given');
    const described = await read('shape', 'none');
    const classic = await read(running.groupId, 'given');

    expect(live).to.include({ memberId: member.memberId, protocol: 'streams', draining: false });
    expect(described).to.deep.equal({
      ...live,
      isDirect: null,
      state: null,
      draining: null,
      hurried: null,
      previousMemberEpoch: null,
      rebalanceTimeoutMs: null,
      pendingRevocation: null,
      waitingFor: null,
    });
    const { memberId, processId, clientId, clientHost, seenAtMs } = classic;
    for (const text of [memberId, processId, clientId, clientHost]) expect(text).to.be.a('string');
    expect(seenAtMs).to.be.a('number');
    const active = ['0_0', '0_1', '0_2', '0_3'];
    expect(classic).to.deep.equal({
      ...Object.fromEntries(Object.keys(live).map((key) => [key, null])),
      ...{ memberId, processId, clientId, clientHost, seenAtMs },
      name: 'pod\n0',
      instanceId: 'pod\n0',
      protocol: 'classic',
      isClassic: true,
      active,
      standby: [],
      assigned: { active, standby: [], warmup: [] },
      assignment: {
        activeTasks: [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }],
        standbyTasks: [],
        warmupTasks: [],
      },
    });
  });

  it('suggests the id of a classic application after a misspelling', async () => {
    expect(await run(`describe ${running.groupId}x`, 'given')).to.equal(1);
    expect(io.errors).to.contain(`Did you mean "${running.groupId}"?`);
  });

  it('says that a group does not use the gateway, and names the command that works', async () => {
    for (const [command, admin] of [
      ['lag', 'given'],
      ['why', 'given'],
      ['rebalance', 'given'],
      ['members', 'given'],
      ['describe', 'guessed'],
      ['describe', 'none'],
    ] as const) {
      expect(await run(`${command} ${outside.groupId}`, admin)).to.equal(1);
      expect(io.errors, command).to.match(/does not use the gateway.* "headgate groups offsets"/);
      expect(io.errors, command).to.contain('If the application uses the classic protocol, run it');
      expect(await run(`${command} absent`, admin)).to.equal(1);
      expect(io.errors, command).to.match(/^Cannot [^\n]*\n$/);
    }
    expect(await run(`offsets ${outside.groupId}`, 'given'), io.errors).to.equal(0);
  });
});
