import { expect } from 'chai';
import { benchHeartbeats } from '../../bench/heartbeats.ts';

describe('benchHeartbeats()', () => {
  it('receives an idle response to every heartbeat', async () => {
    const result = await benchHeartbeats({ members: 30, groupSize: 10, beats: 300 });
    expect(result.check).to.equal(300);
    expect(result.beatsPerSecond).to.be.above(0);
  });
});
