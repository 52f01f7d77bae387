import { expect } from 'chai';
import type { Handler, IncomingRequest, VersionTable } from '../../src/server/dispatch.ts';
import { createDispatch } from '../../src/server/dispatch.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../src/server/request-limits.ts';
import { encodeRequestFrame } from '../../src/wire/headers.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { FakeConnection } from '../support/server/incoming.ts';

const HEARTBEAT = 12;
const METADATA = 3;
const DONE = Buffer.from('done');

function frame(version = 4, clientId: string | null = 'c'): Buffer {
  const header = { correlationId: 7, clientId };
  const body = { groupId: 'g', generationId: 1, memberId: 'm' };
  return encodeRequestFrame('Heartbeat', version, header, body).subarray(4);
}

function dispatchOf(handler: Handler, change: { readonly versions?: VersionTable } = {}) {
  const log = new RecordingLogger();
  const versions: VersionTable = change.versions ?? new Map([[HEARTBEAT, { min: 1, max: 4 }]]);
  const dispatch = createDispatch({
    handlers: new Map([[HEARTBEAT, handler]]),
    versions: () => versions,
    log,
  });
  return { handle: (bytes: Buffer) => dispatch.handle(bytes, new FakeConnection()), log };
}

describe('createDispatch()', () => {
  it('passes the decoded header and the undecoded body to the handler', () => {
    const seen: IncomingRequest[] = [];
    const { handle } = dispatchOf((request) => {
      seen.push(request);
      return DONE;
    });
    const bytes = frame();
    expect(handle(bytes)).to.equal(DONE);
    const { connection, errorCounter: _, ...rest } = seen[0] as IncomingRequest;
    expect(rest).to.deep.equal({
      apiKey: HEARTBEAT,
      apiVersion: 4,
      correlationId: 7,
      clientId: 'c',
      frame: bytes,
      bodyOffset: 12,
      limits: DEFAULT_REQUEST_LIMITS,
    });
    expect(rest.frame).to.equal(bytes);
    expect(connection.clientHost).to.equal('/127.0.0.1');
  });

  it('converts a null client id to the empty string', () => {
    const seen: string[] = [];
    const { handle } = dispatchOf(({ clientId }) => {
      seen.push(clientId);
      return DONE;
    });
    handle(frame(4, null));
    expect(seen).to.deep.equal(['']);
  });

  it('checks the API key and version before reading the rest of the header', () => {
    const { handle, log } = dispatchOf(() => DONE);
    // Each frame ends after its key and version. Only the last has a supported combination.
    expect(handle(Buffer.from('270f0000', 'hex'))).to.equal('close');
    expect(handle(Buffer.from('000c0005', 'hex'))).to.equal('close');
    expect(handle(Buffer.from('000c0000', 'hex'))).to.equal('close');
    expect(handle(Buffer.from('000c0004', 'hex'))).to.equal('close');
    expect(
      log.nonDebugLines.map(({ fields }) => (fields as { reason: string }).reason),
    ).to.deep.equal([
      'API key 9999 is not supported',
      'API key 12: version 5 is not supported, expected 1 to 4',
      'API key 12: version 0 is not supported, expected 1 to 4',
      'Invalid request header: WireError: Expected 4 bytes, found 0 (byte 4)',
    ]);
  });

  it('closes the connection for an advertised API without a handler', () => {
    const versions: VersionTable = new Map([
      [HEARTBEAT, { min: 0, max: 4 }],
      [METADATA, { min: 0, max: 13 }],
    ]);
    const header = { correlationId: 1, clientId: 'c' };
    const metadata = encodeRequestFrame('Metadata', 13, header, {}).subarray(4);
    expect(dispatchOf(() => DONE, { versions }).handle(metadata)).to.equal('close');
  });

  it('logs one error and closes the connection when a handler throws or rejects', async () => {
    const failing: readonly Handler[] = [
      () => {
        throw new Error('broken');
      },
      () => Promise.reject(new Error('broken')),
    ];
    for (const handler of failing) {
      const { handle, log } = dispatchOf(handler);
      expect(await handle(frame())).to.equal('close');
      expect(log.nonDebugLines.map(({ level, text }) => [level, text])).to.deep.equal([
        ['error', 'Request failed'],
      ]);
    }
  });
});
