import { expect } from 'chai';
import { resolveConfig } from '../../../src/config/resolve.ts';
import { DRAIN_MS } from '../../../src/ha/peer/peers.ts';
import { AdvertisedBrokers } from '../../../src/ha/relay/advertised-brokers.ts';
import { spreadBrokers } from '../../../src/ha/relay/spread-brokers.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { channelPair } from '../channel-pair.ts';

const range = (length: number) => Array.from({ length }, (_, index) => index);
const instance = (host: string, nodeIds: number[]) =>
  new Map(nodeIds.map((nodeId) => [nodeId, { host, port: 9093 + nodeId }]));

describe('spreadBrokers', () => {
  it('never puts several brokers on one instance alone, and ignores the order of instances', () => {
    for (const seed of range(60)) {
      const nodeIds = range(2 + (seed % 4));
      const instances = range(2 + (seed % 3)).map((index) =>
        instance(`host-${seed}-${index}`, nodeIds),
      );
      const chosen = spreadBrokers(nodeIds, instances);
      expect(new Set([...chosen.values()].map(({ host }) => host)).size).to.be.above(1);
      expect(spreadBrokers(nodeIds, instances.toReversed())).to.deep.equal(chosen);
    }
  });

  it("keeps a load balancer's addresses, even if an instance lacks a listener", () => {
    const balancer = instance('balancer', [1, 2, 3]);
    expect(spreadBrokers([1, 2, 3], [balancer, new Map(), balancer])).to.deep.equal(balancer);
  });
});

describe('AdvertisedBrokers', () => {
  for (const event of ['has left the group', 'has disconnected']) {
    it(`stops advertising a frozen instance as soon as it ${event}`, async () => {
      const clock = new ManualClock();
      const nodeIds = [1, 2];
      const brokersOn = (host: string) =>
        new AdvertisedBrokers(() => instance(host, nodeIds), clock);
      const brokers = brokersOn('own');
      const hosts = () => nodeIds.map((nodeId) => brokers.choose(nodeId, nodeIds)?.host).sort();
      const { near, far } = channelPair(clock, {}, brokersOn('peer').handlers());
      void brokers.follow(near.channel);
      await clock.advance(100);
      far.socket.cork();
      await clock.advance(2_000);
      expect(hosts()).to.deep.equal(['own', 'peer']);
      if (event === 'has left the group') void near.channel.drain(DRAIN_MS);
      else near.channel.close('The connection was reset');
      await clock.advance(1);
      expect(hosts()).to.deep.equal(['own', 'own']);
    });
  }
});

describe('settings of instances', () => {
  const resolve = (flags: Record<string, string>) =>
    resolveConfig({
      flags: { store: 'kafka', 'upstream.bootstrap.servers': 'broker:9092', ...flags },
    }).config;

  it('derives broker ports from node ids', () => {
    const cases = [
      {},
      { 'gateway.first.node.id': '1001' },
      { 'gateway.port.base': '7000' },
      { port: '0' },
      { store: 'level' },
    ];
    expect(cases.map((flags) => resolve(flags).upstream?.portBase)).to.deep.equal([
      9093,
      9093 - 1001,
      7000,
      undefined,
      undefined,
    ]);
  });

  it('requires a peer secret beyond loopback and beside a secured port', () => {
    for (const flags of [
      { host: '192.0.2.1' },
      { 'ha.peer.host': '0.0.0.0' },
      { 'admin.token': 'x'.repeat(32) },
    ]) {
      expect(() => resolve(flags)).to.throw('ha.peer.secret is required');
      expect(() => resolve({ ...flags, 'ha.peer.secret': 'y'.repeat(32) })).not.to.throw();
    }
  });
});
