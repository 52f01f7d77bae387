import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect } from 'chai';
import { askAdmin } from '../../src/cli/admin-http.ts';
import { rejectionOf } from '../support/rejection-of.ts';

/** Ports that browsers and `fetch` block. */
const SHUNNED = [10_080, 6_000, 6_566, 6_665, 6_666, 6_667, 6_668, 6_669, 6_697];

/** Resolves with whether the server could bind the port. */
const listens = (server: Server, port: number) =>
  new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => resolve(true));
  });

describe('fetchAdmin()', () => {
  const servers: Server[] = [];

  /** Listens on the first free port in `ports` and returns the address. */
  async function placeOf(server: Server, ports: readonly number[] = [0]) {
    for (const wanted of ports) {
      if (!(await listens(server, wanted))) continue;
      servers.push(server);
      return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    }
    throw new Error(`None of the ports ${ports.join()} is free`);
  }

  const refusal = (port: number, reason: string) => ({
    name: 'CommandError',
    message: `Cannot reach the admin server at 127.0.0.1:${port}: ${reason} (--admin)`,
  });

  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });

  it('connects to a port that browsers block', async () => {
    const server = createHttpServer(({ url }, response) => response.end(JSON.stringify({ url })));
    const place = await placeOf(server, SHUNNED);
    expect(await askAdmin(place, '/groups/a%20b/journal?limit=1')).to.deep.equal({
      url: '/groups/a%20b/journal?limit=1',
    });
  });

  it('reports a refused connection', async () => {
    const server = createServer();
    const place = await placeOf(server, SHUNNED);
    await new Promise((resolve) => server.close(resolve));
    expect(await rejectionOf(askAdmin(place, '/'))).to.include(
      refusal(place.port, 'connection refused'),
    );
  });

  it('reports a server that disconnects or uses another protocol', async () => {
    const ends = createServer((socket) => socket.once('data', () => socket.end()));
    const talks = createServer((socket) => socket.resume().end('220 ready\r\n'));
    for (const server of [ends, talks]) {
      const place = await placeOf(server);
      expect(await rejectionOf(askAdmin(place, '/'))).to.include(
        refusal(place.port, 'the server did not send an HTTP response'),
      );
    }
  });

  it('reports a truncated response', async () => {
    const server = createHttpServer((_, response) => {
      response.writeHead(200, { 'Content-Length': 9 });
      response.write('{"a"', () => response.destroy());
    });
    const place = await placeOf(server);
    expect(await rejectionOf(askAdmin(place, '/'))).to.include(
      refusal(place.port, 'the connection closed before the response was complete'),
    );
  });

  it("reports the server's address with its error message or HTTP status", async () => {
    const answers = ['{"error":"Cannot find group \\"g\\""}', 'Not here'];
    const server = createHttpServer((_, response) => response.writeHead(404).end(answers.shift()));
    const place = await placeOf(server);
    for (const reason of ['Cannot find group "g"', 'status 404 and no reason']) {
      const message = `${reason} (--admin ${place.host}:${place.port})`;
      expect(await rejectionOf(askAdmin(place, '/'))).to.include({ message });
    }
  });
});
