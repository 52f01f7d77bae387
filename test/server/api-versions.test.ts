import { expect } from 'chai';
import { apiVersionsHandler, type Capabilities } from '../../src/server/api-versions.ts';
import { createDispatch, type ListenerInfo } from '../../src/server/dispatch.ts';
import { errorName } from '../../src/wire/errors.ts';
import { decodeResponseFrame } from '../../src/wire/headers.ts';
import { withDirectTag } from '../support/gateway/direct-frames.ts';
import { type OpenServer, openServer } from '../support/server/open-server.ts';
import { WireClient } from '../support/server/wire-client.ts';

const CAPABILITIES: Capabilities = {
  versions: new Map([
    [88, { min: 0, max: 1 }],
    [18, { min: 0, max: 5 }],
  ]),
  features: [
    { name: 'streams.version', supported: { min: 0, max: 1 }, level: 1 },
    { name: 'group.version', supported: { min: 0, max: 1 }, level: 0 },
    { name: 'metadata.version', supported: { min: 7, max: 25 }, level: 25 },
  ],
  featuresEpoch: 3n,
  clusterId: 'k',
};
const API_KEYS = [
  { apiKey: 18, minVersion: 0, maxVersion: 5 },
  { apiKey: 88, minVersion: 0, maxVersion: 1 },
];
const FINALIZED = [
  { name: 'streams.version', maxVersionLevel: 1, minVersionLevel: 1 },
  { name: 'metadata.version', maxVersionLevel: 25, minVersionLevel: 25 },
];
const SOFTWARE = { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4.4.0' };

describe('apiVersionsHandler()', () => {
  let server: OpenServer;
  let client: WireClient;
  let software: { readonly name: string; readonly version: string } | undefined;

  async function open(nodeId: ListenerInfo['nodeId'], capabilities = CAPABILITIES): Promise<void> {
    const handler = apiVersionsHandler(() => capabilities);
    server = await openServer(
      (log) =>
        createDispatch({
          handlers: new Map([
            [
              18,
              (request) => {
                const response = handler(request);
                software = request.connection.software;
                return response;
              },
            ],
          ]),
          versions: () => capabilities.versions,
          log,
        }),
      {},
      nodeId,
    );
    client = await WireClient.connect(server.port);
  }

  beforeEach(() => open(2));

  afterEach(async () => {
    client.destroy();
    await server.listener.stop(0);
  });

  it('returns API keys without features up to version 2', async () => {
    for (const version of [0, 1, 2]) {
      const response = await client.call('ApiVersions', version, {});
      expect(response).to.deep.include({ errorCode: 0, apiKeys: API_KEYS, supportedFeatures: [] });
    }
  });

  it('tells the Java library that it is Headgate, with the hash code of the cluster id', async () => {
    client.write(withDirectTag(client.request('ApiVersions', 3, SOFTWARE)));
    const [frame = expect.fail('no response')] = await client.take(1);
    expect(decodeResponseFrame('ApiVersions', 3, frame).apiKeys).to.deep.equal(API_KEYS);
    expect(frame.subarray(-8).toString('hex')).to.equal('01904e040000006b');
  });

  it('omits supported features with minimum level 0 in version 3', async () => {
    const response = await client.call('ApiVersions', 3, SOFTWARE);
    expect(response).to.deep.include({
      errorCode: 0,
      supportedFeatures: [{ name: 'metadata.version', minVersion: 7, maxVersion: 25 }],
      finalizedFeaturesEpoch: 3n,
      finalizedFeatures: FINALIZED,
    });
  });

  it('returns all supported features and finalizes the enabled ones from version 4', async () => {
    for (const version of [4, 5]) {
      const response = await client.call('ApiVersions', version, SOFTWARE);
      expect(response).to.deep.include({
        errorCode: 0,
        apiKeys: API_KEYS,
        supportedFeatures: [
          { name: 'streams.version', minVersion: 0, maxVersion: 1 },
          { name: 'group.version', minVersion: 0, maxVersion: 1 },
          { name: 'metadata.version', minVersion: 7, maxVersion: 25 },
        ],
        finalizedFeaturesEpoch: 3n,
        finalizedFeatures: FINALIZED,
      });
    }
  });

  it('S60 negotiates a version with a client that is newer than the server', async () => {
    const request = client.request('ApiVersions', 5, SOFTWARE);
    request.writeInt16BE(99, 6);
    client.write(request);
    const [frame] = await client.take(1);
    // A version 0 response with UNSUPPORTED_VERSION and the ApiVersions range 0 to 5.
    expect(frame?.toString('hex')).to.equal('000000000023000000010012' + '00000005');
    const retried = await client.call('ApiVersions', 5, SOFTWARE);
    expect(retried.errorCode).to.equal(0);
  });

  it('S60 uses response header version 0 even in flexible versions', async () => {
    for (const version of [3, 4, 5]) {
      client.write(client.request('ApiVersions', version, SOFTWARE));
      const [frame] = (await client.take(1)) as [Buffer];
      expect(frame.readInt16BE(4)).to.equal(0);
      expect(decodeResponseFrame('ApiVersions', version, frame).apiKeys).to.deep.equal(API_KEYS);
    }
  });

  it('records the client software and rejects an illegal name with INVALID_REQUEST', async () => {
    await client.call('ApiVersions', 3, SOFTWARE);
    expect(software).to.deep.equal({ name: 'apache-kafka-java', version: '4.4.0' });
    for (const name of ['', '-a', 'a.', 'a b', 'ä']) {
      const invalid = { ...SOFTWARE, clientSoftwareName: name };
      const response = await client.call('ApiVersions', 4, invalid);
      expect(response).to.deep.include({ errorCode: 42, apiKeys: [] });
    }
    const short = { clientSoftwareName: 'x', clientSoftwareVersion: '1' };
    expect((await client.call('ApiVersions', 4, short)).errorCode).to.equal(0);
  });

  const cases = [
    { clusterId: 'k', nodeId: 2, error: 0 },
    { clusterId: null, nodeId: -1, error: 0 },
    { clusterId: 'other', nodeId: 2, error: 129 },
    { clusterId: 'k', nodeId: 1, error: 129 },
    { clusterId: 'k', nodeId: -1, error: 42 },
    { clusterId: null, nodeId: 2, error: 42 },
  ];
  for (const { error, ...target } of cases) {
    it(`returns ${errorName(error)} for cluster ${target.clusterId} and node ${target.nodeId} (KIP-1242)`, async () => {
      const response = await client.call('ApiVersions', 5, { ...SOFTWARE, ...target });
      expect(response.errorCode).to.equal(error);
    });
  }

  it('checks only the cluster id on a bootstrap listener', async () => {
    client.destroy();
    await server.listener.stop(0);
    await open('bootstrap');
    const call = async (clusterId: string) =>
      (await client.call('ApiVersions', 5, { ...SOFTWARE, clusterId, nodeId: 7 })).errorCode;
    expect([await call('k'), await call('other')]).to.deep.equal([0, 129]);
  });
});
