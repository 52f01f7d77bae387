import { expect } from 'chai';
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
