import { expect } from 'chai';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

describe('An existing placeholder', () => {
  let fixture: GatewayFixture;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
  });

  afterEach(() => fixture.stop());

  function addPlaceholder(storeId: string): void {
    fixture.cluster.group('g').setMember({
      memberId: 'existing',
      groupInstanceId: fixture.instanceId,
      protocolType: 'streams-gateway',
      protocols: [{ name: 'placeholder', metadata: Buffer.from(storeId) }],
    });
  }

  const memberIds = () => fixture.cluster.group('g').members.map(({ memberId }) => memberId);
  const statuses = () => [...fixture.running.gateway.placeholders().keys()];

  async function deleteEmptyGroup() {
    fixture.setGroupState('Empty');
    const client = await fixture.running.client();
    return (await client.call('DeleteGroups', 2, { groupsNames: ['g'] })).results[0]?.errorCode;
  }

  describe('of another gateway', () => {
    it('fences a gateway that starts with stored members', async () => {
      addPlaceholder('other');
      fixture.setGroupState('Stable');
      await waitFor('a placeholder status', () => statuses().length > 0);
      expect(memberIds()).to.deep.equal(['existing']);
      expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NOT_COORDINATOR);
    });

    it('is not removed by a gateway that starts with an empty group', async () => {
      addPlaceholder('other');
      expect(await deleteEmptyGroup()).to.equal(ERROR_CODES.NON_EMPTY_GROUP);
      expect(memberIds()).to.deep.equal(['existing']);
    });

    it('fences a gateway that has lost its membership', async () => {
      await fixture.heartbeat();
      fixture.setGroupState('Stable');
      fixture.cluster
        .broker(1)
        .on('Heartbeat', () => ({ errorCode: ERROR_CODES.UNKNOWN_MEMBER_ID }));
      addPlaceholder('other');
      const isDecided = () => statuses().includes('fenced') || memberIds()[0] !== 'existing';
      await waitFor('the fence or the takeover', isDecided, advancing(fixture.clock, 500));
      expect(memberIds()).to.deep.equal(['existing']);
    });
  });

  describe('of a version without store ids', () => {
    beforeEach(() => addPlaceholder(''));

    it('is replaced for stored members', async () => {
      fixture.setGroupState('Stable');
      await waitFor('a placeholder status', () => statuses().length > 0);
      expect(memberIds()).to.deep.equal(['member-1']);
    });

    it('is removed by its member id, which cannot match a successor', async () => {
      expect(await deleteEmptyGroup()).to.equal(ERROR_CODES.NONE);
      const [leave] = fixture.cluster.broker(1).requests('LeaveGroup');
      expect(leave?.members[0]?.memberId).to.equal('existing');
    });
  });
});
