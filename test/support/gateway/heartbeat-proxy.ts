import { connect, createServer, type Server } from 'node:net';
import { apis } from '../../../src/wire/apis.ts';

/** Forwards connections to a port on loopback, and rewrites the heartbeats that pass through. */
export function heartbeatProxy(port: number, rewrite: (frame: Buffer) => Buffer): Server {
  return createServer((client) => {
    const server = connect(port, '127.0.0.1');
    let pending = Buffer.alloc(0);
    client.on('data', (chunk: Buffer) => {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length >= 4 && pending.length >= 4 + pending.readInt32BE()) {
        const frame = pending.subarray(0, 4 + pending.readInt32BE());
        pending = pending.subarray(frame.length);
        const isHeartbeat = frame.readInt16BE(4) === apis.StreamsGroupHeartbeat.key;
        server.write(isHeartbeat ? rewrite(frame) : frame);
      }
    });
    server.pipe(client);
    client.on('error', () => {}).on('close', () => server.destroy());
    server.on('error', () => {}).on('close', () => client.destroy());
  }).listen(0, '127.0.0.1');
}
