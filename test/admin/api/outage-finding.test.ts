import { expect } from 'chai';
import {
  CONNECTION_FAILURE,
  LOGIN_FAILURE,
  monitorCluster,
} from '../../support/gateway/monitor-cluster.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

describe('the diagnosis during an outage of the brokers', () => {
  async function duringOutage() {
    const observed = await ObservedGroup.start([{}]);
    const outage = { endedMsAgo: 0, isLockedOut: false };
    observed.restart({ outage: () => outage });
    return { observed, outage };
  }

  it('blames a silent member only a session timeout after the outage', async () => {
    const { observed, outage } = await duringOutage();
    observed.group.members.clear();
    await pass(observed, 20);
    expect(observed.findings).to.deep.equal(['warning brokersUnreachable: no broker is reachable']);
    outage.endedMsAgo = 44_000;
    expect(observed.findings).to.deep.equal([
      'warning brokersUnreachable: the brokers were unreachable until 44 s ago, and the group has yet to recover',
    ]);
    outage.endedMsAgo = 45_000;
    expect(observed.findings.join()).to.match(/^warning silentMember/);
  });

  for (const [title, seconds, isLockedOut, kinds] of [
    [
      'keeps a stall that is older than the outage',
      5,
      false,
      ['brokersUnreachable', 'stalledTask'],
    ],
    ['replaces a stall that began with the outage', 80, false, ['brokersUnreachable']],
    [
      "keeps a stall while only Headgate's login fails",
      80,
      true,
      ['brokersUnreachable', 'stalledTask'],
    ],
  ] as const) {
    it(title, async () => {
      const observed = await ObservedGroup.start([{}]);
      const cluster = await monitorCluster(observed.group.harness.clock);
      observed.restart({ outage: () => cluster.monitor.latestOutage });
      await pass(observed, 200, 0);
      cluster.failure = isLockedOut ? LOGIN_FAILURE : CONNECTION_FAILURE;
      await pass(observed, seconds, 0);
      observed.setLag({ 0: ['stalled', 70] });
      expect(observed.findings.map((finding) => finding.split(/[ :]/)[1])).to.deep.equal(kinds);
    });
  }

  it('ends with the outage if the members are back', async () => {
    const { observed, outage } = await duringOutage();
    outage.endedMsAgo = 1;
    expect(observed.findings).to.deep.equal([]);
  });

  it("names Headgate's own login", async () => {
    const { observed, outage } = await duringOutage();
    outage.isLockedOut = true;
    expect(observed.headline).to.equal(
      "[warning] Stable: no broker is reachable, because Headgate's own login fails.",
    );
  });

  it('comes first in an empty group, which keeps the severity of its error', async () => {
    const { observed } = await duringOutage();
    await observed.group.stop(1, { memberEpoch: -1, shutdownApplication: true });
    expect(observed.headline).to.equal('[error] Empty: no broker is reachable.');
  });
});
