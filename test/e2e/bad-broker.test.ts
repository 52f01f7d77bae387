import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import {
  FakeDeployment,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { freePorts } from '../support/oracle.ts';
import { waitFor } from '../support/wait-for.ts';

const HOST = '127.0.0.1';
const PORTS_PER_INSTANCE = 10;

describe('an instance in front of one bad broker', () => {
  let deployment: FakeDeployment;
  let port: number;
  let squatter: Server | undefined;

  beforeEach(async () => {
    deployment = await FakeDeployment.open({
      'offsets.topic.num.partitions': '2',
      'group.streams.initial.rebalance.delay.ms': '0',
      'ha.heartbeat.interval.ms': '20',
      'upstream.metadata.poll.ms': '50',
      'assignor.threads': '1',
    });
    port = await freePorts(2 * PORTS_PER_INSTANCE);
  });
  afterEach(async () => {
    squatter?.close();
    await deployment.close();
  });

  const start = (settings = {}) => deployment.start({ port: String(port), ...settings });
  const portOf = (nodeId: number) => port + 1 + nodeId;
  const warnings = () => deployment.log.texts('warn').join('\n');

  const addBroker = (nodeId: number) => deployment.cluster.add(systemClock, nodeId);

  async function occupy(taken: number): Promise<void> {
    squatter = createServer().listen(taken, HOST);
    await once(squatter, 'listening');
  }

  async function advertisedPorts({ address }: TestInstance): Promise<Record<number, number>> {
    const client = await deployment.connect(address);
    const { brokers } = await client.request('Metadata', { topics: [] });
    return Object.fromEntries(brokers.map((broker) => [broker.nodeId, broker.port]));
  }

  /** Waits until the metrics name exactly these problems, and checks that the instance is ready. */
  async function expectProblems({ adminUrl }: TestInstance, ...expected: string[]): Promise<void> {
    await waitFor(`the problems [${expected}]`, async () => {
      const text = await (await fetch(`${adminUrl}/metrics`)).text();
      const samples = text.matchAll(/_broker_problem\{node_id="(\d+)",reason="(\w+)"\} 1/g);
      const found = [...samples].map(([, nodeId, reason]) => `${nodeId} ${reason}`);
      return found.join() === expected.join() || undefined;
    });
    expect((await fetch(`${adminUrl}/health/ready`)).status).to.equal(200);
  }

  it('omits new brokers without a usable port, also after a restart', async () => {
    const settings = {
      'admin.port': String(portOf(5)),
      'metrics.port': String(portOf(6)),
      'ha.peer.port': String(portOf(7)),
    };
    const nodeIds = [5, 6, 7, 70_000];
    async function check(instance: TestInstance): Promise<void> {
      await expectProblems(instance, ...nodeIds.map((nodeId) => `${nodeId} no_port`));
      expect(await advertisedPorts(instance)).to.deep.equal({ 1: portOf(1), 2: portOf(2) });
    }
    const first = await start(settings);
    for (const nodeId of nodeIds) await addBroker(nodeId);
    await check(first);
    await first.stop();
    await check(await start(settings));
    expect(warnings())
      .to.include(
        `Cannot open a listener for upstream broker 7: Cannot listen on ${HOST}:${portOf(7)}: ha.peer.port has the same port. Give the broker a free address in gateway.addresses.`,
      )
      .and.match(/broker 70000: .*expected 1 to 65535. Change gateway.first.node.id/);
  });

  it('keeps and lists a streams group whose coordinator is below gateway.first.node.id', async () => {
    const instance = await start({ 'gateway.first.node.id': '2' });
    await expectProblems(instance, '1 no_port');
    expect(warnings()).to.include('Node id 1 is below gateway.first.node.id (2)');
    const client = await deployment.connect({ host: HOST, port: port + 1 });
    await joinMember(client, 'app');
    const find = async (key: string) =>
      (await client.request('FindCoordinator', { coordinatorKeys: [key] })).coordinators[0];
    expect(await find('app')).to.include({
      errorCode: ERROR_CODES.NONE,
      nodeId: 2,
      port: port + 1,
    });
    expect(await find('other')).to.include({ errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE });
    const { groups } = await client.request('ListGroups', { typesFilter: ['streams'] });
    expect(groups.map(({ groupId }) => groupId)).to.deep.equal(['app']);
  });

  it('keeps a configured address that an unlisted broker would get', async () => {
    const instance = await start({ 'gateway.addresses': `2=${HOST}:${portOf(1)}` });
    await expectProblems(instance, '1 no_port');
    expect(await advertisedPorts(instance)).to.deep.equal({ 2: portOf(1) });
  });

  it('names the port, not the cluster, while it waits for the port of the only broker', async () => {
    const { cluster } = deployment;
    const onlyBroker = cluster.nodes().slice(0, 1);
    cluster.nodes = () => onlyBroker;
    await occupy(portOf(1));
    const starting = start({ store: 'memory', 'gateway.first.node.id': '0' });
    await waitFor(
      'the warning',
      async () => warnings().includes('No broker has a gateway port') || undefined,
    );
    squatter?.close();
    await starting;
    expect(warnings()).not.to.include('Upstream cannot be reached');
  });

  it("advertises another instance's port until its own is free", async () => {
    await occupy(portOf(2));
    const instance = await start();
    await expectProblems(instance, '2 no_port');
    const other = await start({ port: String(port + PORTS_PER_INSTANCE) });
    await expectProblems(other);
    await waitFor("the other instance's port", async () => {
      const ports = await advertisedPorts(instance);
      return ports[2] === portOf(2) + PORTS_PER_INSTANCE || undefined;
    });
    squatter?.close();
    await expectProblems(instance);
    await other.stop();
    const client = await deployment.connect({ host: HOST, port: portOf(2) });
    await client.request('Metadata', { topics: [] });
  });

  it('names a broker that is down or hung, until it is replaced or removed', async () => {
    const instance = await start();
    const { brokers } = deployment.cluster;
    const [stopped, hung] = [await addBroker(3), await addBroker(4)];
    await stopped.stop();
    hung.hang();
    await expectProblems(instance, '3 unreachable', '4 unreachable');
    await waitFor('a warning', async () => /broker 3 is slow/.test(warnings()) || undefined);
    await joinMember(await deployment.connect(instance.address), 'app');
    brokers.splice(-2);
    await hung.stop();
    const replacement = await addBroker(3);
    await expectProblems(instance);
    await waitFor('a request to the replacement', async () => replacement.received[0]);
    await (await deployment.connect({ host: HOST, port: portOf(3) })).request(
      'DescribeCluster',
      {},
    );
    expect(replacement.requests('DescribeCluster')).to.have.length(1);
  });
});
