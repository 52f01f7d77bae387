import { expect } from 'chai';
import { ClusterMap } from '../../src/upstream/cluster-map.ts';

function node(nodeId: number) {
  return { nodeId, host: `b${nodeId}`, port: 9000 + nodeId, rack: null };
}

function list(...nodes: ReturnType<typeof node>[]) {
  return { nodes, controllerId: 1, clusterId: 'k' };
}

describe('ClusterMap', () => {
  it('remembers the rack of an offline broker (TOP-11)', async () => {
    const map = new ClusterMap();
    await map.update(list({ ...node(1), rack: 'a' } as never, node(2)));
    await map.update(list(node(2)));
    expect(map.rackOf(1)).to.equal('a');
    expect(map.aliveIds).to.deep.equal([2]);
  });

  for (const [witnesses, sources, listed, hasLeft] of [
    ['two brokers', ['b1:9001', 'b2:9002'], [1, 2], true],
    ['the only listed broker', ['b1:9001'], [1], true],
    ['the same broker twice', ['b1:9001', 'b1:9001'], [1, 2], false],
    ['a broker and an alias', ['b1:9001', 'bootstrap:9092'], [1, 2], false],
    ['a broker and itself', ['b1:9001', 'b3:9003'], [1, 2], false],
    ['an unlisted broker that lists one other', ['b2:9002'], [1], false],
  ] as const) {
    it(`${hasLeft ? 'drops' : 'keeps'} a broker that is omitted by ${witnesses}`, async () => {
      const map = new ClusterMap();
      await map.update(list(node(1), node(2), node(3)));
      for (const source of sources) await map.update({ ...list(...listed.map(node)), source });
      expect(map.hasLeft(3)).to.equal(hasLeft);
    });
  }

  it('takes a broker back as soon as any response lists it', async () => {
    const map = new ClusterMap();
    await map.update(list(node(1), node(2), node(3)));
    await map.update({ ...list(node(1)), source: 'b1:9001' });
    await map.update(list(node(1), node(2)));
    expect([map.hasLeft(2), map.hasLeft(3)]).to.deep.equal([false, true]);
  });

  it('ignores an empty broker list', async () => {
    const map = new ClusterMap();
    await map.update(list(node(1)));
    await map.update(list());
    expect(map.aliveIds).to.deep.equal([1]);
  });
});
