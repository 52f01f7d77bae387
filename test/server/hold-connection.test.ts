import { expect } from 'chai';
import { holdConnection } from '../../src/server/hold-connection.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { FakeConnection } from '../support/server/incoming.ts';

const isHeld = ({ holds }: FakeConnection): Promise<boolean> =>
  Promise.race([
    Promise.all(holds).then(() => false),
    new Promise<boolean>((resolve) => setImmediate(resolve, true)),
  ]);

describe('holdConnection()', () => {
  it('holds later requests until the release, and not until the response', async () => {
    const connection = new FakeConnection();
    let release = () => {};
    void holdConnection(connection, (releaseNext) => {
      release = releaseNext;
      return new Promise(() => {});
    });
    expect(await isHeld(connection)).to.equal(true);
    release();
    expect(await isHeld(connection)).to.equal(false);
  });

  it('releases the connection when the work returns or throws', async () => {
    const connection = new FakeConnection();
    expect(await holdConnection(connection, async () => 'done')).to.equal('done');
    const error = new Error('broken');
    const failing = holdConnection(connection, () => {
      throw error;
    });
    expect(await rejectionOf(failing)).to.equal(error);
    expect(await isHeld(connection)).to.equal(false);
  });
});
