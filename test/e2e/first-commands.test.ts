import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { GATEWAY_FLAGS } from '../../src/lib/gateway-flags.ts';
import { createClone, spawnInClone } from '../support/clone.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { waitFor } from '../support/wait-for.ts';

describe('the first commands in a clone', function () {
  this.timeout(60_000);
  let folder: string;
  let cluster: FakeCluster;

  beforeEach(async () => {
    folder = await createClone();
    cluster = await FakeCluster.open(systemClock, 1);
  });

  afterEach(async () => {
    await cluster.stop();
    await rm(folder, { recursive: true, force: true });
  });

  const gatewayFlags = () =>
    GATEWAY_FLAGS.replace('HOST:PORT', `127.0.0.1:${cluster.broker(1).port}`);

  async function npmStart(flags: string) {
    const child = spawnInClone(folder, `npm start -- ${flags} --port 0 --admin-port 0`);
    const closed = once(child, 'close');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
      });
    }
    const see = (pattern: RegExp) =>
      waitFor(String(pattern), async () => pattern.exec(output) ?? undefined, {
        timeoutMs: 20_000,
        details: () => output,
      });
    const [, port] = await see(/ready on \S+:(\d+)\n/);
    const pressCtrlC = () =>
      process.kill(-(child.pid ?? expect.fail('npm did not start')), 'SIGINT');
    return { port: Number(port), see, pressCtrlC, closed };
  }

  it('stops gracefully on one Ctrl-C, and then starts as the gateway that the hints suggest', async () => {
    for (const flags of ['', gatewayFlags()]) {
      const server = await npmStart(flags);
      server.pressCtrlC();
      expect(await server.closed).to.deep.equal([0, null]);
      await server.see(/"Stopped"/);
    }
  });

  it('waits for a request after one Ctrl-C, and exits immediately on a second', async () => {
    const server = await npmStart(gatewayFlags());
    const broker = cluster.broker(1);
    broker.on('ListOffsets', () => new Promise(() => {}));
    const connection = await ClientConnection.open(
      { host: '127.0.0.1', port: server.port },
      { clientId: 'test' },
    );
    connection.request('ListOffsets', {}).catch(() => connection.close());
    await waitFor('the request', () => broker.requests('ListOffsets').length > 0);
    server.pressCtrlC();
    await server.see(/Shutting down/);
    expect(await Promise.race([server.closed, sleep(1_000, 'waiting')])).to.equal('waiting');
    server.pressCtrlC();
    expect(await server.closed).to.deep.equal([130, null]);
  });

  for (const program of ['npx headgate', 'headgate']) {
    it(`ends "${program} demo" with the command for the sandbox`, async () => {
      const output = await text(spawnInClone(folder, `${program} demo`).stdout);
      expect(output.split('\n').at(-2)).to.equal(`  ${program} demo --keep`);
    });
  }
});
