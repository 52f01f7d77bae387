import { expect } from 'chai';
import type { RunningCoordinator } from '../../../src/app/coordinator.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { storeReport } from '../../support/machines/store-reports.ts';
import { startInProcess } from '../../support/server/in-process-server.ts';
import { waitFor } from '../../support/wait-for.ts';

describe('headgate groups against a coordinator', () => {
  let running: RunningCoordinator | undefined;
  let connection: ClientConnection | undefined;
  let io: FakeIo;

  before(async () => {
    running = await startInProcess({
      store: 'memory',
      'assignor.threads': '1',
      'assignor.answer.wait.ms': '10000',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
    });
    const opened = await ClientConnection.open(running.address, { clientId: 'app' });
    connection = opened;
    await opened.request('CreateTopics', {
      topics: [{ name: 'in', numPartitions: 2, replicationFactor: 1 }],
      timeoutMs: 5_000,
    });
    const member = (memberId: string, topics: readonly string[], groupId: string) =>
      new ScriptedMember(opened, { groupId, memberId, processId: `p${memberId}`, topics });
    const a = member('A', ['in'], 'orders');
    await a.join();
    await a.acknowledge();
    // A never confirms the revocation of its task, so B keeps waiting.
    await member('B', ['in'], 'orders').join();
    await a.heartbeat();
    await member('C', ['missing'], 'stuck').join();
    await opened.request('CreateTopics', {
      topics: [{ name: 'warming-changelog', numPartitions: 2, replicationFactor: 1 }],
      timeoutMs: 5_000,
    });
    const statefulMember = (memberId: string) =>
      new ScriptedMember(opened, {
        groupId: 'warming',
        memberId,
        processId: `p${memberId}`,
        topology: {
          epoch: 0,
          subtopologies: [
            {
              subtopologyId: '0',
              sourceTopics: ['in'],
              stateChangelogTopics: [{ name: 'warming-changelog' }],
            },
          ],
        },
      });
    for (const stateful of [statefulMember('D'), statefulMember('E')]) {
      await stateful.join();
      await stateful.acknowledge();
    }
    await waitForQualityMetrics('orders');
  });

  /** Quality metrics become available shortly after the target assignment is installed. */
  async function waitForQualityMetrics(groupId: string): Promise<void> {
    const path = `http://${formatHostPort(running?.adminAddress ?? noAddress)}/groups/${groupId}/state`;
    await waitFor('the quality metrics', async () => {
      const state = (await (await fetch(path)).json()) as { readonly targetFigures: object | null };
      return state.targetFigures !== null;
    });
  }

  after(async () => {
    connection?.close();
    await running?.stop();
  });

  beforeEach(() => {
    io = new FakeIo();
  });

  const noAddress = { host: '', port: 0 };
  const bootstrap = () => ['--bootstrap', formatHostPort(running?.address ?? noAddress)];
  const admin = () => ['--admin', formatHostPort(running?.adminAddress ?? noAddress)];
  const rows = () => io.output.split('\n').map((line) => line.split(/ {2,}/));

  it('members --admin shows pending revocations and blocked tasks', async () => {
    expect(await io.run('groups', 'members', 'orders', ...bootstrap(), ...admin())).to.equal(0);
    expect(rows()).to.deep.equal([
      [
        'MEMBER',
        'NAME',
        'HOST',
        'CLIENT',
        'PROCESS',
        'STATE',
        'EPOCH',
        'TASKS',
        'REVOKING',
        'WAITING-FOR',
      ],
      ['A', 'A', '127.0.0.1', 'app', 'pA', 'unrevokedTasks', '2', '0_0', '0_1', '-'],
      [
        'B',
        'B',
        '127.0.0.1',
        'app',
        'pB',
        'unreleasedTasks',
        '3',
        '-',
        '-',
        '0_1 (until revoked by A)',
      ],
      [''],
    ]);
  });

  it('members shows a task on the member that is revoking it, but not in its target', async () => {
    expect(await io.run('groups', 'members', 'orders', ...bootstrap())).to.equal(0);
    expect(rows().map((row) => row.slice(-2))).to.deep.equal([
      ['TASKS', 'TARGET'],
      ['0_0 0_1', '0_0'],
      ['-', '0_1'],
      [''],
    ]);
  });

  it('describe and members include live state in --json only with --admin', async () => {
    const runJson = async (...args: readonly string[]) => {
      io.output = '';
      expect(await io.run('groups', ...args, '--json', ...bootstrap())).to.equal(0);
      return JSON.parse(io.output);
    };
    const plain = await runJson('describe', 'orders');
    expect(plain).to.include({ groupId: 'orders', groupState: 'Reconciling' });
    expect(plain).not.to.have.property('live');
    const { live, diagnosis, lag, verdict, ...same } = await runJson(
      'describe',
      'orders',
      ...admin(),
    );
    expect(diagnosis.headline).to.contain('waiting for A to revoke 1 task');
    expect(lag).to.include({ records: null });
    expect(verdict).to.equal('Rebalancing');
    expect(same).to.deep.equal(plain);
    expect(diagnosis.headline).to.match(
      /^Reconciling: waiting for A to revoke 1 task; it is fenced in /,
    );
    expect(live).to.include({ groupId: 'orders', state: 'Reconciling' });
    // Both sources give the same values, and the members have the keys of both descriptions.
    const described = await runJson('members', 'orders');
    const detailed = await runJson('members', 'orders', ...admin());
    expect([described.length, detailed.length]).to.deep.equal([2, 2]);
    for (const [index, member] of detailed.entries()) {
      const { clientTags, taskOffsets, taskEndOffsets } = live.members[index];
      const shared = { ...plain.members[index], clientTags, taskOffsets, taskEndOffsets };
      expect(described[index]).to.deep.include({ ...shared, state: null });
      expect(member).to.deep.include({ ...shared, ...live.members[index] });
    }
  });

  it('config shows the default assignor for the topology', async () => {
    const assignorRow = async (groupId: string) => {
      io.output = '';
      await io.run('groups', 'config', groupId, ...bootstrap());
      return rows().find(([name]) => name === 'streams.assignor.name');
    };
    expect([
      await assignorRow('warming'),
      await assignorRow('orders'),
      await assignorRow('nobody'),
    ]).to.deep.equal([
      ['streams.assignor.name', 'highly_available', 'default for this topology'],
      ['streams.assignor.name', 'sticky', 'default'],
      ['streams.assignor.name', 'sticky', 'default (highly_available for a stateful topology)'],
    ]);
  });

  it('describe --admin shows what a group is waiting for', async () => {
    await io.run('groups', 'describe', 'orders', ...bootstrap(), ...admin());
    expect(io.output).not.to.contain('Quality');
    expect(io.output)
      .to.match(/\nRebalancing: waiting for A to revoke/)
      .and.not.contain('until revoked by');
    await io.run('groups', 'describe', 'warming', ...bootstrap(), ...admin());
    expect(io.output).to.contain(
      '\n0_1 is still running on D: the warm-up task on E has not reported its lag yet\n',
    );
    await io.run('groups', 'describe', 'stuck', ...bootstrap(), ...admin());
    expect(io.output).to.match(/\nFailing: .*missing/);
  });

  it('describe --admin and why report a rack-aware tag that no member has', async () => {
    const opened = connection;
    if (opened === undefined) throw new Error('The connection is not open');
    const member = new ScriptedMember(opened, { groupId: 'tagged', memberId: 'T', topics: ['in'] });
    await member.join();
    const setting = ['--set', 'streams.rack.aware.assignment.tags=zoen'];
    expect(await io.run('groups', 'config', 'tagged', ...setting, ...bootstrap())).to.equal(0);
    await member.heartbeat();
    const line =
      'No member has the client tag zoen, which is listed in rack.aware.assignment.tags\n';
    await io.run('groups', 'describe', 'tagged', ...bootstrap(), ...admin());
    expect(io.output).to.contain('the client tag zoen is missing from T');
    await io.run('groups', 'why', 'tagged', '--steps', ...admin());
    expect(io.output).to.contain(
      `    rack.aware.assignment.tags changed; group epoch 2 -> 3\n    ${line}`,
    );
    await member.leave();
  });

  it('describe says how to find out why a group is NotReady', async () => {
    await io.run('groups', 'describe', 'stuck', ...bootstrap());
    expect(io.output).to.contain('Add --admin HOST:PORT to see the reason');
  });

  it('config shows which settings an unmovable store overrides', async () => {
    const opened = connection ?? expect.fail('The connection is not open');
    const clientTags = storeReport({ counts: 'unlogged', shared: 'custom' });
    const link = {
      request: (api, fields) => opened.request(api, { ...fields, clientTags }),
    } as ClientConnection;
    const member = new ScriptedMember(link, { groupId: 'unmovable', topics: ['in'] });
    await member.join();
    const set = (setting: string) =>
      io.run('groups', 'config', 'unmovable', `--set=streams.${setting}`, ...bootstrap());
    await set('takeover.timeout.ms=4000');
    expect(io.output)
      .to.match(/streams.num.warmup.replicas +0 +default for a custom store\n/)
      .and.match(
        /streams.disconnect.timeout.ms +10000 +default \(not used; a store has no changelog\)\n/,
      )
      .and.match(
        /streams.takeover.timeout.ms +4000 +group \(not used; a store has no changelog\)\n/,
      );
    await set('movable.stores=counts,shared');
    expect(io.output)
      .to.match(/streams.num.warmup.replicas +2 +default\n/)
      .and.not.contain('not used');
    await member.leave();
  });

  it('config shows when the default takeover timeout applies', async () => {
    const opened = connection ?? expect.fail('The connection is not open');
    const clientTags = storeReport({}, 'exactly_once_v2');
    const link = {
      request: (api, fields) => opened.request(api, { ...fields, clientTags }),
    } as ClientConnection;
    const member = new ScriptedMember(link, { groupId: 'with-default', topics: ['in'] });
    await member.join();
    const sourceWith = async (setting: string) => {
      await io.run('groups', 'config', 'with-default', `--set=streams.${setting}`, ...bootstrap());
      return /streams.takeover.timeout.ms +0 +(.*)/.exec(io.output)?.[1];
    };
    expect(await sourceWith('num.standby.replicas=0')).to.equal('default');
    expect(await sourceWith('num.standby.replicas=1')).to.equal(
      'default (20000 applies, because all members use exactly-once)',
    );
    expect(await sourceWith('session.timeout.ms=45000')).to.equal('default');
    await member.leave();
  });

  it('config notes that a group does not exist', async () => {
    await io.run('groups', 'config', 'orders', ...bootstrap());
    expect(io.errors).to.equal('');
    const setting = ['--set', 'streams.num.standby.replicas=1'];
    expect(await io.run('groups', 'config', 'ordrs', ...setting, ...bootstrap())).to.equal(0);
    expect(io.errors).to.contain('"ordrs" does not exist yet');
  });

  it('config says that a takeover timeout needs standbys, and then shows the effective values', async () => {
    const set = (setting: string) =>
      io.run('groups', 'config', 'takeovers', '--set', setting, ...bootstrap());
    expect(await set('streams.takeover.timeout.ms=3000')).to.equal(1);
    expect(io.errors).to.contain('expected 0 (off) or a whole number from 4000 to 2147483647');
    await set('streams.takeover.timeout.ms=4000');
    expect(io.errors).to.contain('has no effect yet, because the group has no standbys');
    expect(io.output).to.match(/streams.heartbeat.interval.ms +5000 /);
    await set('streams.num.standby.replicas=1');
    expect(io.output).to.match(/streams.heartbeat.interval.ms +1000 /);
    await set('streams.heartbeat.interval.ms=2000');
    expect(io.output).to.match(/streams.takeover.timeout.ms +8000 /);
  });

  it('config offers takeovers without standbys, and says what they risk and need', async () => {
    const config = (...flags: string[]) =>
      io.run('groups', 'config', 'small', ...flags, ...bootstrap());
    await config('--set=streams.takeover.timeout.ms=4000');
    expect(io.errors).to.contain('set streams.takeover.standby.required=false instead');
    await config('--set=streams.takeover.standby.required=FALSE');
    expect(io.errors)
      .to.contain('the false removal of a live instance costs that restoration')
      .and.contain('can then overwrite newer output')
      .and.contain('A store without a changelog is lost whenever its task moves');
    expect(io.errors).to.not.contain('no takeover timeout is set');
    expect(io.output).to.match(/streams.heartbeat.interval.ms +1000 /);
    await config('--unset=streams.takeover.timeout.ms');
    expect(io.errors).to.contain('has no effect yet, because no takeover timeout is set');
  });

  it('config gives only the two general warnings for the recommended takeover configs', async () => {
    const configs = [
      'num.standby.replicas=1',
      'takeover.timeout.ms=4000',
      'takeover.standby.required=false',
    ];
    await io.run(
      'groups',
      'config',
      'recommended',
      ...configs.map((config) => `--set=streams.${config}`),
      ...bootstrap(),
    );
    expect(io.errors)
      .to.contain('can then overwrite newer output')
      .and.not.match(/no standbys|no effect/);
  });

  it('config accepts a heartbeat interval of 1 s, and refuses a shorter one with the allowed range', async () => {
    const set = (ms: number) =>
      io.run(
        'groups',
        'config',
        'fast',
        `--set=streams.heartbeat.interval.ms=${ms}`,
        ...bootstrap(),
      );
    expect(await set(1_000)).to.equal(0);
    expect(io.output).to.match(/^streams\.heartbeat\.interval\.ms +1000 +group$/m);
    expect(await set(999)).to.equal(1);
    expect(io.errors).to.contain('a whole number from 1000 to 15000');
  });

  it('accepts --bootstrap-server and an admin URL', async () => {
    const flags = [`--bootstrap-server=${bootstrap()[1]}`, `--admin=http://${admin()[1]}/`];
    expect(await io.run('groups', 'list', ...flags)).to.equal(0);
    expect(await io.run('groups', 'why', 'orders', ...flags)).to.equal(0);
  });

  it('reads addresses from the environment unless a flag gives one', async () => {
    io.environment = { HEADGATE_ADMIN: admin()[1], HEADGATE_BOOTSTRAP: bootstrap()[1] };
    expect(await io.run('groups', 'why', 'orders')).to.equal(0);
    expect(await io.run('config')).to.equal(0);
    io.environment = { HEADGATE_ADMIN: 'no port', HEADGATE_BOOTSTRAP: bootstrap()[1] };
    expect(await io.run('groups', 'list', ...bootstrap())).to.equal(0);
    expect(await io.run('groups', 'list')).to.equal(2);
    expect(io.errors).to.contain('HEADGATE_ADMIN is invalid. Expected host:port.');
  });

  it('list shows the groups with their states', async () => {
    await io.run('groups', 'list', ...bootstrap());
    expect(rows().slice(1, 3)).to.deep.equal([
      ['orders', 'streams', 'Reconciling'],
      ['stuck', 'streams', 'NotReady'],
    ]);
  });

  it('why lists the rebalances, and says what the open one waits for', async () => {
    await io.run('groups', 'why', 'orders', ...admin());
    expect(io.output).to.match(
      /^STARTED .* so far .* B joined the group\n\nRebalancing: waiting for A to revoke 1 task/s,
    );
  });

  it('why shows the latest entries and the verdict of a group that has not rebalanced', async () => {
    await io.run('groups', 'why', 'stuck', ...admin());
    expect(io.output).to.match(
      /^The journal of group "stuck" has no rebalance\. It ends with:\n.*NotReady.*\n\nFailing: source topics are missing/s,
    );
  });

  it('why explains a blocked member and a task move', async () => {
    await io.run('groups', 'why', 'orders', '--member', 'B', ...admin());
    expect(io.output).to.contain('    B joined; group epoch 2 -> 3\n');
    expect(io.output).to.contain('    Member B is waiting for process pA to release 0_1\n');
    await io.run('groups', 'why', 'orders', '--task', '0_1', ...admin());
    expect(io.output).to.contain(
      '    Target of epoch 3: 0_1 is planned to move from A to B: the previous owner exceeded its quota of active tasks (1); B was below its quota\n',
    );
  });

  it('assign --group shows the moves without changing the group', async () => {
    expect(await io.run('assign', '--group', 'orders', ...admin())).to.equal(0);
    // A is revoking 0_1, so the assignor sees no owner.
    expect(rows().slice(0, 4)).to.deep.equal([
      ['Group orders at epoch 3: 2 tasks, 0 standby replicas, 2 members in 2 processes'],
      [''],
      ['TASK', 'ROLE', 'FROM', 'TO', 'REASON'],
      [
        '0_1',
        'active',
        '-',
        'B',
        'already in progress: it was still on its way to B; B was below its quota',
      ],
    ]);
    const warming = ['assign', '--group', 'warming', ...admin(), '--json'];
    await io.run(...warming, '--remove-process', 'pD', '--compare');
    const { problem, answers } = JSON.parse(io.output);
    expect(problem.group).to.deep.equal({
      id: 'warming',
      epoch: 3,
      assignmentEpoch: 3,
      topologyEpoch: 0,
    });
    for (const { moves } of answers) {
      expect(
        moves.map(({ task, from, to }: Record<string, unknown>) => [task, from, to]),
      ).to.deep.equal([
        ['0_0', 'D', 'E'],
        ['0_1', 'D', 'E'],
      ]);
    }
    await io.run('groups', 'list', ...bootstrap());
    expect(rows()[1]).to.deep.equal(['orders', 'streams', 'Reconciling']);
  });

  it('assign --group fails for a group that is not ready or does not exist', async () => {
    expect(await io.run('assign', '--group', 'stuck', ...admin())).to.equal(1);
    expect(io.errors).to.equal(
      `Cannot export the problem of group "stuck": its topology is not ready (${admin().join(' ')})\n`,
    );
    expect(await io.run('assign', '--group', 'nobody', ...admin())).to.equal(1);
    expect(io.errors).to.equal(`Cannot find streams group "nobody" (${admin().join(' ')})\n`);
  });

  it('suggests the nearest id after a misspelled group', async () => {
    for (const [line, address] of [
      ['groups describe ordres', bootstrap()],
      ['groups members Orders', admin()],
      ['groups delete-offsets order --all-topics', bootstrap()],
      ['groups why ordres', admin()],
      ['groups lag ordres', admin()],
      ['groups drain ordres --host h', admin()],
      ['assign --group ordres', admin()],
    ] as const) {
      expect(await io.run(...line.split(' '), ...address), line).to.equal(1);
      expect(io.errors, line).to.match(/^[^\n]+\nDid you mean "orders"\?\n$/);
    }
  });

  it('why says that a task does not exist, unless the tasks are not known', async () => {
    const warning = 'Group "orders" has no task 0_2. Its tasks are 0_0 to 0_1.\n';
    const why = (line: string) => io.run('groups', 'why', ...line.split(' '), ...admin());
    expect(await why('orders --task 0_2')).to.equal(0);
    expect(io.errors).to.contain(warning);
    expect(await why('orders --task 0_2 --json')).to.equal(0);
    expect([JSON.parse(io.output).entries, io.errors]).to.deep.equal([[], warning]);
    for (const line of ['orders --task 0_1 --member nobody', 'stuck --task 9_9']) {
      expect(await why(line)).to.equal(0);
      expect(io.errors).to.contain('has no entries').and.not.contain('has no task');
    }
  });

  it('prints an error in one line, whatever name it quotes', async () => {
    for (const args of [
      ['drain', 'orders', '--client-id', 'a\nb', ...admin()],
      ['describe', 'a\nb', ...bootstrap()],
    ]) {
      expect(await io.run('groups', ...args)).to.equal(1);
      expect(io.errors).to.match(/^[^\n]*"a\\u000ab"[^\n]*\n$/);
    }
  });

  it('delete rejects a group with members', async () => {
    expect(await io.run('groups', 'delete', 'orders', ...bootstrap())).to.equal(1);
    expect(io.output).to.contain('NON_EMPTY_GROUP');
  });
});
