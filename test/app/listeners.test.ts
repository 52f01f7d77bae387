import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { withGatewayApp } from '../support/gateway/gateway-app.ts';
import { freePorts } from '../support/oracle.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { WireClient } from '../support/server/wire-client.ts';

describe("A gateway's listeners", () => {
  let cluster: FakeCluster;
  let port: number;

  beforeEach(async () => {
    cluster = await FakeCluster.open(systemClock, 2);
    port = await freePorts(6);
  });

  afterEach(() => cluster.stop());

  /** Checks that brokers 1 and 2 are served on `boundPorts`, and returns what Metadata lists. */
  function advertisedBrokers(settings: Record<string, string>, boundPorts: readonly number[]) {
    return withGatewayApp(cluster, { port: String(port), ...settings }, async (bootstrap) => {
      for (const [index, boundPort] of boundPorts.entries()) {
        const client = await WireClient.connect(boundPort);
        const { errorCode } = await client.call('ApiVersions', 5, {
          clientSoftwareName: 'c',
          clientSoftwareVersion: '1',
          clusterId: cluster.clusterId,
          nodeId: index + 1,
        });
        client.destroy();
        expect(errorCode).to.equal(ERROR_CODES.NONE);
      }
      const { brokers } = await bootstrap.call('Metadata', 12, { topics: [] });
      return brokers.map(formatHostPort);
    });
  }

  it('shifts the broker ports together with advertised.port', async () => {
    const settings = { 'advertised.host': 'edge', 'advertised.port': '7000' };
    expect(await advertisedBrokers(settings, [port + 1, port + 2])).to.deep.equal([
      'edge:7001',
      'edge:7002',
    ]);
  });

  it('does not shift a port from gateway.addresses', async () => {
    const settings = { 'advertised.port': '7000', 'gateway.addresses': `1=127.0.0.1:${port + 5}` };
    expect(await advertisedBrokers(settings, [port + 5, port + 1])).to.deep.equal([
      `127.0.0.1:${port + 5}`,
      '127.0.0.1:7001',
    ]);
  });

  it('prefers gateway.advertised.addresses to the other settings', async () => {
    const settings = { 'advertised.host': 'edge', 'gateway.advertised.addresses': '2=b2:443' };
    expect(await advertisedBrokers(settings, [port + 1, port + 2])).to.deep.equal([
      `edge:${port + 1}`,
      'b2:443',
    ]);
  });

  it('derives ports from node ids with gateway.port.base', async () => {
    const settings = { 'advertised.port': '7000', 'gateway.port.base': String(port + 3) };
    expect(await advertisedBrokers(settings, [port + 4, port + 5])).to.deep.equal([
      '127.0.0.1:7004',
      '127.0.0.1:7005',
    ]);
  });

  for (const [setting, value, message] of [
    ['advertised.port', '65535', 'Cannot advertise port 65536'],
    ['gateway.port.base', '65535', 'Cannot listen on port 65536'],
    ['gateway.advertised.addresses', '1=b1:0', 'ports from 1 to 65535'],
  ] as const) {
    it(`rejects ${setting}=${value}, which gives an invalid port`, async () => {
      const error = await rejectionOf(advertisedBrokers({ [setting]: value }, []));
      expect(String(error)).to.include(message).and.include(setting);
    });
  }
});
