import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { openProxy } from '../../../bench/availability/random/overlapping/links.ts';
import type { TrafficMeter } from '../../support/gateway/traffic-meter.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';

/** A close crosses a proxy on loopback in far less time. */
const PASSAGE_MS = 50;

describe('the proxy of an overlapping fault', () => {
  let server: Server;
  let meter: TrafficMeter;
  let client: WireClient;
  let peer: Socket;

  beforeEach(async () => {
    server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const proxy = await openProxy([(server.address() as AddressInfo).port]);
    meter = proxy.meter;
    const accepted = once(server, 'connection');
    client = await WireClient.connect(Number(proxy.addresses[0]?.split(':')[1]));
    [peer] = await accepted;
  });

  afterEach(() => {
    client.destroy();
    meter.close();
    server.close();
  });

  for (const how of ['end', 'resetAndDestroy'] as const) {
    it(`passes a close (${how}) only at the end of a partition`, async () => {
      meter.partition();
      peer[how]();
      await sleep(PASSAGE_MS);
      expect(client.socket.readyState).to.equal('open');
      meter.restore();
      await waitFor('the close', () => client.socket.destroyed);
    });

    it(`never passes a close (${how}) that it has dropped`, async () => {
      meter.dropsCloses = true;
      peer[how]();
      await sleep(PASSAGE_MS);
      meter.dropsCloses = false;
      meter.partition();
      meter.restore();
      await sleep(PASSAGE_MS);
      expect(client.socket.readyState).to.equal('open');
    });
  }
});
