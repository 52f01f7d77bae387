import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { expect } from 'chai';
import { readInPlace } from '../../../src/wire/socket/read-in-place.ts';
import { createAuthority } from '../../support/security/certificates.ts';
import { waitFor } from '../../support/wait-for.ts';

for (const usesTls of [false, true]) {
  describe(`readInPlace on an accepted ${usesTls ? 'TLS' : 'TCP'} socket`, () => {
    const sent = randomBytes(300_000);
    let client: Socket;
    let accepted: Socket;

    beforeEach(async () => {
      const authority = createAuthority();
      const server = usesTls ? createTlsServer(authority.issue('server')) : createServer();
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
      client = usesTls ? connectTls({ ...address, ca: authority.cert }) : connect(address);
      [accepted] = await once(server, usesTls ? 'secureConnection' : 'connection');
      server.close();
      client.end(sent);
    });

    afterEach(() => {
      client.destroy();
      accepted.destroy();
    });

    /** Reads to the end, with a pause after every read. */
    async function readAll() {
      const received: Buffer[] = [];
      const isInPlace = readInPlace(
        accepted,
        () => Buffer.alloc(7_001),
        (buffer, byteCount) => {
          received.push(buffer.subarray(0, byteCount));
          accepted.pause();
          setImmediate(() => accepted.resume());
        },
      );
      await once(accepted, 'end');
      return { isInPlace, isIntact: Buffer.concat(received).equals(sent) };
    }

    it("reads into the caller's buffers on this version of Node.js", async () => {
      expect(await readAll()).to.deep.equal({ isInPlace: true, isIntact: true });
    });

    it('falls back if the runtime lacks the feature', async () => {
      Object.defineProperty(Reflect.get(accepted, '_handle'), 'useUserBuffer', {
        value: undefined,
      });
      expect(await readAll()).to.deep.equal({ isInPlace: false, isIntact: true });
    });

    it('falls back if the stream has already buffered data', async () => {
      await waitFor('buffered bytes', () => accepted.readableLength > 0);
      expect(await readAll()).to.deep.equal({ isInPlace: false, isIntact: true });
    });
  });
}
