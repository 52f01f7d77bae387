import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

/** Relays a range of loopback ports, as a container runtime does. Returns a function that stops it. */
export async function mapPorts(from: number, to: number, count: number): Promise<() => void> {
  const sockets: Socket[] = [];
  const servers = Array.from({ length: count }, (_, index) =>
    createServer({ noDelay: true }, (client) => {
      const target = connect({ host: '127.0.0.1', port: to + index, noDelay: true });
      sockets.push(client, target);
      client.on('error', () => target.destroy());
      target.on('error', () => client.destroy());
      client.pipe(target).pipe(client);
    }).listen(from + index, '127.0.0.1'),
  );
  await Promise.all(servers.map((server) => once(server, 'listening')));
  return () => {
    for (const server of servers) server.close();
    for (const socket of sockets) socket.destroy();
  };
}
