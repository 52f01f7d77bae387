import { expect } from 'chai';
import { apis, isFlexibleApi } from '../../src/wire/apis.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { fc } from '../support/fast-check.ts';
import { openGateway, type RunningGateway } from '../support/gateway/open-gateway.ts';
import { ManualClock } from '../support/manual-clock.ts';

const CLIENT_SOFTWARE = { clientSoftwareName: 'c', clientSoftwareVersion: '1' };

/** Builds a length-prefixed frame with a valid header and an arbitrary body. */
function request(apiKey: number, version: number, body: Uint8Array): Buffer {
  const header = Buffer.alloc(isFlexibleApi(apiKey, version) ? 12 : 11);
  header.writeInt16BE(apiKey, 0);
  header.writeInt16BE(version, 2);
  header.writeInt16BE(1, 8);
  header.write('c', 10);
  const length = Buffer.alloc(4);
  length.writeInt32BE(header.length + body.length);
  return Buffer.concat([length, header, body]);
}

describe('Gateway, bad input', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  const unhandledRejections: unknown[] = [];
  const recordRejection = (error: unknown): void => {
    unhandledRejections.push(error);
  };

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock);
    running = await openGateway(cluster, clock);
    unhandledRejections.length = 0;
    process.on('unhandledRejection', recordRejection);
  });

  afterEach(async () => {
    process.off('unhandledRejection', recordRejection);
    await running.stop();
    await cluster.stop();
  });

  it('closes only the connection that sent a malformed body (S58)', async () => {
    const first = await running.client(1);
    const { apiKeys } = await first.call('ApiVersions', 4, CLIENT_SOFTWARE);
    const bodies = fc.uint8Array({ maxLength: 40 });
    await fc.assert(
      fc.property(fc.constantFrom(...apiKeys), bodies, async (api, body) => {
        const client = await running.client(1);
        client.write(request(api.apiKey, api.maxVersion, body));
        client.socket.end();
        await client.closed;
        client.destroy();
      }),
      { numRuns: 300 },
    );
    expect((await first.call('Metadata', 12, { topics: [] })).brokers).to.have.length(1);
    expect(unhandledRejections).to.deep.equal([]);
  });

  it('does not log a malformed join as an internal error', async () => {
    const client = await running.client(1);
    // The body is truncated after group "g", member "m" and epoch 0.
    client.write(
      request(apis.StreamsGroupHeartbeat.key, 1, Buffer.from('0267026d00000000', 'hex')),
    );
    await client.closed;
    await clock.settle();
    expect(unhandledRejections).to.deep.equal([]);
    expect(running.log.nonDebugLines.filter(({ level }) => level === 'error')).to.deep.equal([]);
  });

  it('survives malformed upstream responses without an unhandled rejection', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), async (body) => {
        cluster.broker(1).onFrame(apis.FindCoordinator.key, ({ correlationId }) => {
          const frame = Buffer.alloc(9 + body.length);
          frame.writeInt32BE(5 + body.length, 0);
          frame.writeInt32BE(correlationId, 4);
          frame.set(body, 9);
          return frame;
        });
        const client = await running.client(1);
        client.write(client.request('FindCoordinator', 6, { coordinatorKeys: ['g'] }));
        client.socket.end();
        await client.closed;
        client.destroy();
      }),
      { numRuns: 100 },
    );
    expect(unhandledRejections).to.deep.equal([]);
  });
});
