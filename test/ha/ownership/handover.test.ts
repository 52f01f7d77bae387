import { expect } from 'chai';
import { READ_AHEAD_TIMEOUT_MS } from '../../../src/ha/ownership/read-ahead.ts';
import {
  HEARTBEAT_MS,
  OwnershipRig,
  type RigInstance,
  SESSION_MS,
  SETTLE_MS,
} from './ownership-rig.ts';

const READ_MS = 2 * SETTLE_MS;
const WAIT_MS = 2 * READ_MS;
const never = () => new Promise<void>(() => {});

describe('a handover', () => {
  let rig: OwnershipRig;
  let first: RigInstance;
  let second: RigInstance;
  const coldLoads = () => rig.instances.flatMap((instance) => instance.coldLoads);

  beforeEach(async () => {
    rig = new OwnershipRig();
    first = await rig.start('a');
    second = await rig.start('b');
    first.coldLoads.length = 0;
    rig.read = (_, process) => process.sleep(READ_MS);
  });

  afterEach(() => {
    expect(rig.overlaps).to.deep.equal([]);
    expect(Math.max(...rig.pausesMs)).to.be.below(HEARTBEAT_MS + 50);
  });

  it('moves shards to a new instance only after it has read them', async () => {
    await rig.start('c');
    expect(rig.shares).to.deep.equal({ a: 3, b: 3, c: 0 });
    await rig.advance(WAIT_MS);
    expect([rig.shares, coldLoads()]).to.deep.equal([{ a: 2, b: 2, c: 2 }, []]);
  });

  it('keeps a stopping instance serving, unready, until the others have read its shards', async () => {
    await rig.start('c');
    await rig.advance(WAIT_MS);
    void first.stop(WAIT_MS);
    await rig.advance(READ_MS);
    expect([first.ownership.isRunning, first.shards.length]).to.deep.equal([false, 2]);
    await rig.advance(SETTLE_MS);
    expect([rig.shares, coldLoads()]).to.deep.equal([{ b: 3, c: 3 }, []]);
  });

  it('stops at the deadline, after which a slow read continues and delays only its shard', async () => {
    const [slow] = second.shards;
    rig.read = (shard, process) => process.sleep(shard === slow ? WAIT_MS + SETTLE_MS : 0);
    void second.stop(WAIT_MS);
    await rig.advance(WAIT_MS + 2 * HEARTBEAT_MS);
    expect(rig.shares).to.deep.equal({ a: 5 });
    await rig.advance(2 * SETTLE_MS);
    expect([rig.shares, coldLoads()]).to.deep.equal([{ a: 6 }, []]);
    expect(rig.pausesMs.pop()).to.be.above(SETTLE_MS);
  });

  it('gives a new instance its shards although one read fails and one never ends', async () => {
    let reads = 0;
    rig.read = () => (++reads === 1 ? Promise.reject(new Error('damaged')) : never());
    await rig.start('c');
    await rig.advance(READ_AHEAD_TIMEOUT_MS);
    expect(rig.shares).to.deep.equal({ a: 2, b: 2, c: 2 });
  });

  it('reads one shard at a time', async () => {
    const counts: number[] = [];
    let running = 0;
    rig.read = async (_, process) => {
      counts.push(++running);
      await process.sleep(HEARTBEAT_MS);
      running -= 1;
    };
    void second.stop(WAIT_MS);
    await rig.advance(SETTLE_MS);
    expect([rig.shares, counts]).to.deep.equal([{ a: 6 }, [1, 1, 1]]);
  });

  it('does not wait if all instances stop', async () => {
    for (const instance of rig.instances) void instance.stop(WAIT_MS);
    await rig.advance(3 * HEARTBEAT_MS);
    expect(rig.shares).to.deep.equal({});
  });

  it('moves nothing if the new instance crashes while it reads', async () => {
    rig.pausesMs.length = 0;
    (await rig.start('c')).process.isAlive = false;
    await rig.advance(READ_MS);
    expect([rig.shares, rig.pausesMs]).to.deep.equal([{ a: 3, b: 3 }, []]);
  });

  it('reads the shards of a crashed instance while its session runs out', async () => {
    rig.read = (_, process) => process.sleep(HEARTBEAT_MS);
    const third = await rig.start('c');
    third.process.isAlive = false;
    await rig.advance(SESSION_MS + 2 * HEARTBEAT_MS);
    expect([rig.shares, coldLoads()]).to.deep.equal([{ a: 3, b: 3 }, []]);
  });
});
