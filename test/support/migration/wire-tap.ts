import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { decodeUpstreamResponse } from '../../../src/upstream/decode-response.ts';
import { apis, decodeRequest } from '../../../src/wire/apis.ts';
import { decodeRequestHeader } from '../../../src/wire/headers.ts';
import { Reader } from '../../../src/wire/reader.ts';
import { FrameSplitter } from '../../../src/wire/socket/frame-splitter.ts';
import { AUDITED_APIS, type GroupAudit } from './group-audit.ts';

const FRAME_BYTES_MAX = 2 ** 30;

/** A TCP proxy in front of a gateway that shows the applications' group requests to an audit. */
export class WireTap {
  /** The audits by group id. */
  readonly audits = new Map<string, GroupAudit>();
  /** The bootstrap port of the gateway that receives new connections. */
  targetPort = 0;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  /** Maps `count` consecutive ports to those that start at {@link targetPort}. */
  async listen(firstPort: number, count: number): Promise<void> {
    for (let offset = 0; offset < count; offset++) {
      const server = createServer({ noDelay: true }, (client) => this.#relay(client, offset));
      this.#servers.push(server);
      await once(server.listen(firstPort + offset, '127.0.0.1'), 'listening');
    }
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(client: Socket, offset: number): void {
    const gateway = connect({ port: this.targetPort + offset, host: '127.0.0.1', noDelay: true });
    const awaited = new Map<number, (response: Buffer) => void>();
    this.#pipe(client, gateway, (frame) => {
      const api = AUDITED_APIS.find((name) => apis[name].key === frame.readInt16BE(0));
      if (api === undefined) return;
      const { apiVersion, correlationId, clientId, bodyOffset } = decodeRequestHeader(frame);
      const request = decodeRequest(api, apiVersion, new Reader(frame, bodyOffset));
      const audit = this.audits.get(request.groupId);
      audit?.request(clientId ?? '', api, request);
      awaited.set(correlationId, (response) => {
        awaited.delete(correlationId);
        audit?.response(clientId ?? '', api, decodeUpstreamResponse(api, apiVersion, response));
      });
    });
    this.#pipe(gateway, client, (frame) => awaited.get(frame.readInt32BE(0))?.(frame));
  }

  #pipe(from: Socket, to: Socket, onFrame: (frame: Buffer) => void): void {
    const splitter = new FrameSplitter(FRAME_BYTES_MAX);
    this.#sockets.add(from);
    from.on('data', (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) onFrame(frame);
    });
    from.on('error', () => to.destroy()).on('close', () => this.#sockets.delete(from));
    from.pipe(to);
  }
}
