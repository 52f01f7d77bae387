import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { expect } from 'chai';
import { runCommand } from '../../../src/cli/run-command.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { freePorts } from '../../support/oracle.ts';
import { type InProcessServer, startInProcess } from '../../support/server/in-process-server.ts';
import { createTopics } from '../../support/server/open-coordinator.ts';
import { waitFor } from '../../support/wait-for.ts';

describe('groups commands whose Kafka port fails', () => {
  let server: InProcessServer;
  let other: InProcessServer;
  /** Stands at the server's advertised address. */
  let proxy: Server;
  let port: 'works' | 'closes' | 'hangs' | 'slow';
  let io: FakeIo;
  const hanging = new Set<Socket>();
  const proxyPort = () => (proxy.address() as AddressInfo).port;
  const admin = () => `--admin=${server.adminUrl}`;
  const bootstrap = () => `--bootstrap=localhost:${proxyPort()}`;

  before(async () => {
    port = 'works';
    const listeningPort = await freePorts(1);
    proxy = createServer((client) => {
      client.on('error', () => {}).on('close', () => hanging.delete(client));
      if (port === 'closes') client.destroy();
      else if (port === 'hangs') hanging.add(client.resume());
      else {
        const forward = () =>
          client.pipe(connect(listeningPort, '127.0.0.1').on('error', () => {})).pipe(client);
        if (port === 'works') forward();
        // The real delay lets the command consult the admin API before Kafka responds.
        else void io.clock.advance(5_000).then(() => setTimeout(forward, 300));
      }
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    server = await startInProcess({
      store: 'memory',
      port: String(listeningPort),
      'advertised.port': String(proxyPort()),
      'group.streams.initial.rebalance.delay.ms': '0',
    });
    other = await startInProcess({ store: 'memory' });
    const connection = await server.connect('app');
    await createTopics(connection, { in: 12 });
    const member = new ScriptedMember(connection, { groupId: 'orders', topics: ['in'] });
    await member.join();
    await waitFor('the tasks', async () => {
      await member.acknowledge();
      return member.owned.activeTasks.length > 0;
    });
    const taskOffsets = [{ subtopologyId: '0', partition: 10, offset: 2n ** 60n }];
    await member.heartbeat({ taskOffsets, taskEndOffsets: taskOffsets });
  });
  beforeEach(() => {
    port = 'closes';
  });
  after(async () => {
    proxy.close();
    await Promise.all([server.stop(), other.stop()]);
  });

  function run(command: string, atDefaultPort = server): Promise<number> {
    io = new FakeIo();
    const defaultAdminPort = atDefaultPort.adminAddress?.port ?? 0;
    return runCommand(['groups', ...command.split(' ')], { ...io, defaultAdminPort });
  }

  it('print what the admin API has, and say so once', async () => {
    for (const flags of [admin(), bootstrap(), `${admin()} ${bootstrap()}`]) {
      for (const command of ['list', 'describe orders', 'describe --all-groups']) {
        expect(await run(`${command} ${flags}`), io.errors).to.equal(0);
        expect(io.output).to.contain('1 member runs 12 tasks');
        expect(io.errors).to.match(/^The Kafka port failed\. .* the admin API at \S+ has\.\n$/);
      }
      expect(io.output).to.match(/CHANGELOGS\n0 +in +- +-\n/);
      expect(await run(`members orders ${flags}`)).to.equal(0);
      expect(io.output).to.contain('0_11');
    }
    expect(await run(`why orders ${admin()} ${bootstrap()}`)).to.equal(0);
  });

  it('give up on a port that hangs after 5 s, and close its connection', async () => {
    port = 'hangs';
    const exit = run(`list ${admin()}`);
    await waitFor('the connection', () => hanging.size === 1);
    await io.clock.advance(5_000);
    expect(await exit).to.equal(0);
    expect(io.errors).to.contain('No response within 5000 ms');
    await waitFor('its close', () => hanging.size === 0);
  });

  it('wait for a port that is only slow if the output would otherwise be incomplete', async () => {
    port = 'slow';
    for (const command of ['list --all', 'describe orders --json'])
      expect([await run(`${command} ${admin()}`), io.errors]).to.deep.equal([0, '']);
    expect(JSON.parse(io.output)).to.include.keys('topology', 'coordinator');
  });

  it('keep the keys and values of the JSON', async () => {
    const read = async (command: string) => {
      expect(await run(`${command} --json ${admin()}`), io.errors).to.equal(0);
      return JSON.parse(io.output);
    };
    const list = await read('list');
    const { internalTopics, ...group } = await read('describe orders');
    port = 'works';
    expect(await read('list')).to.deep.equal(list);
    const whole = await read('describe orders');
    expect(whole).to.deep.include(group);
    expect(internalTopics).to.deep.equal({ mismatches: [], error: 'the Kafka port failed' });
    expect(Object.keys(whole).filter((key) => !(key in group))).to.have.members([
      ...['topology', 'topologyDescription', 'topologyDescriptionStatus'],
      ...['authorizedOperations', 'coordinator', 'internalTopics'],
    ]);
  });

  it('print no JSON from a guessed address', async () => {
    expect([await run(`list --json ${bootstrap()}`), io.output]).to.deep.equal([1, '']);
  });

  it("do not show another server's groups", async () => {
    for (const command of ['list', `list --admin=${other.adminUrl}`, 'describe orders']) {
      expect([await run(`${command} ${bootstrap()}`, other), io.output]).to.deep.equal([1, '']);
      expect(io.errors).to.contain('may belong to another server');
    }
  });

  it('fail after a list that may be incomplete, and for an unknown group', async () => {
    expect(await run(`list --all ${admin()}`)).to.equal(1);
    expect(io.output).to.contain('orders');
    expect(io.errors).to.contain('The list omits any group that is not');
    expect(await run(`describe order ${admin()}`)).to.equal(1);
    expect(io.errors).to.contain('Did you mean "orders"?');
  });
});
