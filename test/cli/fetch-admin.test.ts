import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect } from 'chai';
import { fetchAdmin } from '../../src/cli/fetch-admin.ts';
import { rejectionOf } from '../support/rejection-of.ts';

/** Ports that browsers and `fetch` block. */
const BLOCKED_PORTS = [10_080, 6_000, 6_566, 6_665, 6_666, 6_667, 6_668, 6_669, 6_697];

/** Resolves with whether the server could bind the port. */
const tryListen = (server: Server, port: number) =>
  new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => resolve(true));
  });

describe('fetchAdmin()', () => {
  const servers: Server[] = [];

  /** Listens on the first free port in `ports` and returns the address. */
  async function listen(server: Server, ports: readonly number[] = [0]) {
    for (const port of ports) {
      if (!(await tryListen(server, port))) continue;
      servers.push(server);
      return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    }
    throw new Error(`None of the ports ${ports.join()} is free`);
  }

  const connectionError = (port: number, reason: string) => ({
    name: 'CommandError',
    message: `Cannot reach the admin server at 127.0.0.1:${port}: ${reason} (--admin)`,
  });

  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });

  it('names the limit if an id is too long', async () => {
    const admin = await listen(createHttpServer({ maxHeaderSize: 8_192 }));
    expect(await rejectionOf(fetchAdmin(admin, `/${'g'.repeat(9_000)}`))).to.include({
      message:
        'The id is too long for the admin API: the URL and headers are limited to 8192 bytes',
    });
  });

  it('connects to a port that browsers block', async () => {
    const server = createHttpServer(({ url }, response) => response.end(JSON.stringify({ url })));
    const address = await listen(server, BLOCKED_PORTS);
    expect(await fetchAdmin(address, '/groups/a%20b/journal?limit=1')).to.deep.equal({
      url: '/groups/a%20b/journal?limit=1',
    });
  });

  it('reports a refused connection', async () => {
    const server = createServer();
    const address = await listen(server, BLOCKED_PORTS);
    await new Promise((resolve) => server.close(resolve));
    expect(await rejectionOf(fetchAdmin(address, '/'))).to.include(
      connectionError(address.port, 'connection refused'),
    );
  });

  it('reports a server that disconnects or uses another protocol', async () => {
    const disconnecting = createServer((socket) => socket.once('data', () => socket.end()));
    const smtp = createServer((socket) => socket.resume().end('220 ready\r\n'));
    for (const server of [disconnecting, smtp]) {
      const address = await listen(server);
      expect(await rejectionOf(fetchAdmin(address, '/'))).to.include(
        connectionError(
          address.port,
          'the server did not send an HTTP response. Give the admin port, not the Kafka port, and an https:// address if it uses TLS',
        ),
      );
    }
  });

  it('reports a truncated response', async () => {
    const server = createHttpServer((_, response) => {
      response.writeHead(200, { 'Content-Length': 9 });
      response.write('{"a"', () => response.destroy());
    });
    const address = await listen(server);
    expect(await rejectionOf(fetchAdmin(address, '/'))).to.include(
      connectionError(address.port, 'the connection closed before the response was complete'),
    );
  });

  it("reports the server's address with its error message or HTTP status", async () => {
    const bodies = ['{"error":"Cannot find group \\"g\\""}', 'Not here'];
    const server = createHttpServer((_, response) => response.writeHead(404).end(bodies.shift()));
    const address = await listen(server);
    for (const reason of ['Cannot find group "g"', 'Unexpected response with HTTP status 404']) {
      const message = `${reason} (--admin ${address.host}:${address.port})`;
      expect(await rejectionOf(fetchAdmin(address, '/'))).to.include({ message });
    }
  });
});
