import { expect } from 'chai';
import { type RewrittenApi, rewriteResponse } from '../../../src/gateway/proxy/rewrite.ts';
import { decodeUpstreamResponse } from '../../../src/upstream/decode-response.ts';
import { apis, type ResponseInput, type ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { encodeResponseFrame } from '../../../src/wire/headers.ts';
import { knownBrokers } from '../../support/gateway/known-brokers.ts';

describe('rewriteResponse', () => {
  it('keeps the known racks and controller after Metadata version 0, which has neither', async () => {
    const brokers = knownBrokers();
    const body = { brokers: [{ nodeId: 1, host: 'b1', port: 9092, rack: 'a' }], controllerId: 1 };
    for (const version of [1, 0]) {
      const response = encodeResponseFrame('Metadata', version, 0, body).subarray(4);
      await rewriteResponse('Metadata', version, response, brokers);
    }
    expect([brokers.clusterMap.rackOf(1), brokers.clusterMap.controllerId]).to.deep.equal(['a', 1]);
  });
});

describe('rewriteResponse, if broker 1 has no port', () => {
  const nodes = [1, 2].map((nodeId) => ({ nodeId, host: 'real-host', port: 9092 }));
  const advertised = { nodeId: 2, host: 'gateway', port: 9094 };

  /** Returns the rewritten body in each version, after checking it for real addresses. */
  async function rewriteAll<N extends RewrittenApi>(
    name: N,
    body: ResponseInput<N>,
    [first, last]: readonly [number, number] = [apis[name].minVersion, apis[name].maxVersion],
  ) {
    const brokers = knownBrokers({
      openListener: async ({ nodeId, port }) => {
        if (nodeId === 1) throw new Error('The port is in use');
        return { host: 'gateway', port };
      },
    });
    const known = nodes.map((node) => ({ ...node, rack: null }));
    await brokers.clusterMap.update({ nodes: known, controllerId: 1, clusterId: null });
    const bodies: ResponseOf<N>[] = [];
    for (let version = first; version <= last; version++) {
      const response = encodeResponseFrame(name, version, 0, body).subarray(4);
      const frame = (await rewriteResponse(name, version, response, brokers)) ?? expect.fail();
      expect(frame.includes('real-host')).to.equal(false);
      bodies.push(decodeUpstreamResponse(name, version, frame.subarray(4)));
    }
    expect(bodies).not.to.have.length(0);
    return bodies;
  }

  it('presents it as offline in Metadata, and names another controller', async () => {
    const partitions = [1, 2].map((leaderId) => ({ leaderId, replicaNodes: [1, 2] }));
    const body = { brokers: nodes, controllerId: 1, topics: [{ name: 't', partitions }] };
    const responses = await rewriteAll('Metadata', body);
    for (const [version, { brokers, controllerId, topics }] of responses.entries()) {
      expect(brokers).to.deep.equal([{ ...advertised, rack: null }]);
      expect(controllerId).to.equal(version === 0 ? -1 : 2);
      const offline = version < 5 ? [] : [1];
      expect(
        topics[0]?.partitions.map((row) => [row.errorCode, row.leaderId, row.offlineReplicas]),
      ).to.deep.equal([
        [ERROR_CODES.LEADER_NOT_AVAILABLE, -1, offline],
        [ERROR_CODES.NONE, 2, offline],
      ]);
    }
  });

  it('omits it from DescribeCluster', async () => {
    const brokers = nodes.map((node) => ({ ...node, brokerId: node.nodeId }));
    for (const response of await rewriteAll('DescribeCluster', { brokers, controllerId: 1 })) {
      const ids = response.brokers.map(({ brokerId }) => brokerId);
      expect([ids, response.controllerId]).to.deep.equal([[2], 2]);
    }
  });

  it('returns a retriable error for only the keys that it coordinates', async () => {
    const error = { errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE, nodeId: -1, host: '' };
    for (const response of await rewriteAll('FindCoordinator', { ...nodes[0] }, [0, 3])) {
      expect(response).to.include(error);
    }
    const body = { coordinators: nodes.map((node) => ({ ...node, key: `g${node.nodeId}` })) };
    for (const { coordinators } of await rewriteAll('FindCoordinator', body, [4, 6])) {
      expect(coordinators[0]).to.include({ key: 'g1', ...error });
      expect(coordinators[1]).to.include({ key: 'g2', errorCode: ERROR_CODES.NONE, ...advertised });
    }
  });

  for (const name of ['Produce', 'ShareFetch', 'ShareAcknowledge'] as const) {
    it(`omits it from the leader hints of ${name}`, async () => {
      const { minVersion, maxVersion } = apis[name];
      const versions = [name === 'Produce' ? 10 : minVersion, maxVersion] as const;
      for (const { nodeEndpoints } of await rewriteAll(name, { nodeEndpoints: nodes }, versions)) {
        expect(nodeEndpoints).to.deep.equal([{ ...advertised, rack: null }]);
      }
    });
  }
});
