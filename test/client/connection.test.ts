import type { AddressInfo } from 'node:net';
import { createServer, type Server, type Socket } from 'node:net';
import { expect } from 'chai';
import { ClientError } from '../../src/client/client-error.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { decodeRequestHeader, encodeResponseFrame } from '../../src/wire/headers.ts';
import { FrameSplitter } from '../../src/wire/socket/frame-splitter.ts';
import { rejectionOf } from '../support/rejection-of.ts';

type ReceivedRequest = {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly socket: Socket;
};

const host = '127.0.0.1';
const OPTIONS = { clientId: 'c', connectTimeoutMs: 2_000, requestTimeoutMs: 2_000 };

describe('ClientConnection', () => {
  let server: Server;
  let port: number;
  let sockets: Socket[];
  let connection: ClientConnection | undefined;
  /** Handles every request except ApiVersions. */
  let respond: (received: ReceivedRequest) => void;
  let handshake: (received: ReceivedRequest) => void;

  beforeEach(async () => {
    sockets = [];
    respond = () => undefined;
    handshake = ({ socket, correlationId, apiVersion }) =>
      socket.write(encodeResponseFrame('ApiVersions', apiVersion, correlationId, versions()));
    server = createServer((socket) => {
      sockets.push(socket);
      const splitter = new FrameSplitter();
      socket.on('error', () => undefined);
      socket.on('data', (chunk: Buffer) => {
        for (const frame of splitter.push(chunk)) {
          const received = { ...decodeRequestHeader(frame), socket };
          (received.apiKey === apis.ApiVersions.key ? handshake : respond)(received);
        }
      });
    });
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    port = (server.address() as AddressInfo).port;
  });

  afterEach(async () => {
    connection?.close();
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  });

  function versions() {
    return {
      apiKeys: [
        { apiKey: apis.ListGroups.key, minVersion: 0, maxVersion: 4 },
        { apiKey: apis.DeleteGroups.key, minVersion: 9, maxVersion: 9 },
      ],
    };
  }

  async function open(): Promise<ClientConnection> {
    connection = await ClientConnection.open({ host, port }, OPTIONS);
    return connection;
  }

  function sendGroupList(
    { socket, correlationId, apiVersion }: ReceivedRequest,
    groupId: string,
  ): void {
    const groups = [{ groupId, protocolType: 'streams' }];
    socket.write(encodeResponseFrame('ListGroups', apiVersion, correlationId, { groups }));
  }

  it('selects the highest common version', async () => {
    const opened = await open();
    expect(opened.version('ListGroups')).to.equal(4);
    expect(opened.version('ListGroups', 2)).to.equal(2);
    for (const name of ['DeleteGroups', 'Metadata'] as const) {
      expect(() => opened.version(name)).to.throw(ClientError, `Cannot send ${name}`);
    }
  });

  it('falls back to ApiVersions version 0 after UNSUPPORTED_VERSION', async () => {
    const received: number[] = [];
    handshake = ({ socket, correlationId, apiVersion }) => {
      received.push(apiVersion);
      const body =
        apiVersion === 0
          ? versions()
          : { ...versions(), errorCode: ERROR_CODES.UNSUPPORTED_VERSION };
      // An UNSUPPORTED_VERSION response always uses version 0.
      socket.write(encodeResponseFrame('ApiVersions', 0, correlationId, body));
    };
    expect((await open()).version('ListGroups')).to.equal(4);
    expect(received).to.deep.equal([4, 0]);
  });

  it('pipelines requests and matches their responses', async () => {
    const received: ReceivedRequest[] = [];
    respond = (request) => {
      received.push(request);
      if (received.length < 3) return;
      for (const [index, pending] of received.entries()) sendGroupList(pending, `g${index}`);
    };
    const opened = await open();
    const responses = await Promise.all([1, 2, 3].map(() => opened.request('ListGroups', {})));
    expect(responses.map(({ groups }) => groups[0]?.groupId)).to.deep.equal(['g0', 'g1', 'g2']);
  });

  it('reads a response that arrives byte by byte', async () => {
    respond = ({ socket, correlationId, apiVersion }) => {
      const frame = encodeResponseFrame('ListGroups', apiVersion, correlationId, {
        errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
      });
      for (const byte of frame) socket.write(Buffer.from([byte]));
    };
    expect(await (await open()).request('ListGroups', {})).to.include({
      errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    });
  });

  it('rejects in-flight and later requests when the peer disconnects', async () => {
    respond = ({ socket }) => socket.destroy();
    const opened = await open();
    const both = [opened.request('ListGroups', {}), opened.request('ListGroups', {})];
    for (const request of both) {
      expect(await rejectionOf(request)).to.include({ name: 'ClientError', failure: 'lost' });
    }
    expect(await rejectionOf(opened.request('ListGroups', {}))).to.include({ failure: 'lost' });
  });

  it('rejects a request that times out', async () => {
    const opened = await open();
    const late = await rejectionOf(opened.request('ListGroups', {}, { timeoutMs: 1 }));
    expect(late).to.include({ failure: 'timeout' });
    expect(late)
      .to.have.property('message')
      .that.equals(
        `The connection to ${host}:${port} timed out after 1 ms waiting for the ListGroups response`,
      );
  });

  it('rejects a response with the wrong correlation id', async () => {
    respond = (request) =>
      sendGroupList({ ...request, correlationId: request.correlationId + 1 }, 'g');
    const failure = await rejectionOf((await open()).request('ListGroups', {}));
    expect(failure).to.include({ failure: 'protocol' });
  });

  it('rejects a malformed response', async () => {
    respond = ({ socket, correlationId }) => {
      const frame = Buffer.alloc(8);
      frame.writeInt32BE(4, 0);
      frame.writeInt32BE(correlationId, 4);
      socket.write(frame);
    };
    const failure = await rejectionOf((await open()).request('ListGroups', {}));
    expect(failure).to.include({ failure: 'protocol' });
  });

  it('reports a refused connection in one line', async () => {
    const closedAddress = { host, port };
    await new Promise((resolve) => server.close(resolve));
    const failure = await rejectionOf(ClientConnection.open(closedAddress, OPTIONS));
    expect(failure).to.include({
      failure: 'unreachable',
      message: `Cannot connect to ${host}:${port}: connection refused`,
    });
    server.listen(port, host);
  });

  it('reports that the peer is an HTTP server', async () => {
    handshake = ({ socket }) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n');
    const failure = await rejectionOf(ClientConnection.open({ host, port }, OPTIONS));
    expect(failure).to.include({ failure: 'protocol' });
    expect(failure)
      .to.have.property('message')
      .that.matches(/^Kafka handshake with .* failed.*: this is HTTP, perhaps the admin port/);
  });
});
