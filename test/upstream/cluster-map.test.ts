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

  it('ignores an empty broker list', async () => {
    const map = new ClusterMap();
    await map.update(list(node(1)));
    await map.update(list());
    expect(map.aliveIds).to.deep.equal([1]);
  });
});
