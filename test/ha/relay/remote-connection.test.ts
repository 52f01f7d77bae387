import { expect } from 'chai';
import {
  describeClient,
  RemoteConnection,
  type UpstreamIdentity,
} from '../../../src/ha/relay/remote-connection.ts';
import { FakeConnection } from '../../support/server/incoming.ts';

const IDENTITIES: readonly UpstreamIdentity[] = ['sasl', 'client-key', 'certificate', 'anonymous'];

/** Returns the identities of the owners that treat a client of this receiver as different. */
function differingOwners(receiver: UpstreamIdentity, isEarlierRelease = false) {
  const connection = new FakeConnection();
  connection.session = { principal: 'User:alice', generation: receiver === 'sasl' ? 1 : 0 };
  const client = describeClient(connection, receiver);
  const sent = isEarlierRelease ? { ...client, upstreamIdentity: '' } : client;
  return IDENTITIES.filter((owner) => new RemoteConnection(sent, owner, () => {}).hasOtherIdentity);
}

describe('RemoteConnection', () => {
  it('has another identity unless both instances identify clients in the same way', () => {
    for (const receiver of IDENTITIES)
      expect(differingOwners(receiver)).to.deep.equal(IDENTITIES.filter((id) => id !== receiver));
  });

  it('tells only by the session whether an earlier release uses SASL', () => {
    expect(IDENTITIES.map((receiver) => differingOwners(receiver, true))).to.deep.equal([
      ['client-key', 'certificate', 'anonymous'],
      ['sasl', 'client-key'],
      ['sasl', 'client-key'],
      ['sasl', 'client-key'],
    ]);
  });
});
