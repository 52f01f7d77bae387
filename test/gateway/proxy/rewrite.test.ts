import { expect } from 'chai';
import { rewriteResponse } from '../../../src/gateway/proxy/rewrite.ts';
import { ClusterMap } from '../../../src/upstream/cluster-map.ts';
import { encodeResponseFrame } from '../../../src/wire/headers.ts';
import { StoredAddresses } from '../../support/gateway/open-gateway.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

describe('rewriteResponse', () => {
  it('keeps the known racks and controller after Metadata version 0, which has neither', async () => {
    const clusterMap = new ClusterMap({
      addresses: new Map(),
      bootstrapPort: 9092,
      addressBook: new StoredAddresses(),
      openListener: async ({ port }) => ({ host: 'gateway', port }),
      log: new RecordingLogger(),
    });
    const body = { brokers: [{ nodeId: 1, host: 'b1', port: 9092, rack: 'a' }], controllerId: 1 };
    for (const version of [1, 0]) {
      const response = encodeResponseFrame('Metadata', version, 0, body).subarray(4);
      await rewriteResponse('Metadata', version, response, clusterMap);
    }
    expect([clusterMap.rackOf(1), clusterMap.controllerId]).to.deep.equal(['a', 1]);
  });
});
