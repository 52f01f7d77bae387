import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { createUserLine } from '../../src/server/security/standalone/users-file.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

describe('a user that is removed from the users file of a running server', () => {
  async function logIn(port: number, name: string): Promise<WireClient> {
    const client = await WireClient.connect(port);
    const authBytes = Buffer.from(`\0${name}\0password`);
    client.write(client.request('SaslHandshake', 1, { mechanism: 'PLAIN' }));
    client.write(client.request('SaslAuthenticate', 1, { authBytes }));
    await client.take(2);
    return client;
  }

  async function isServed(client: WireClient): Promise<boolean> {
    client.write(client.request('ListGroups', 0, {}));
    return (await client.take(1)).length === 1;
  }

  it('loses its idle connection, while another user keeps working', function () {
    this.timeout(30_000);
    return inTemporaryFolder(async (folder) => {
      const file = join(folder, 'users');
      const bobLine = await createUserLine('bob', 'password');
      writeFileSync(file, `${await createUserLine('alice', 'password')}\n${bobLine}\n`);
      const server = await startInProcess({
        'data.dir': join(folder, 'data'),
        'admin.port': 'off',
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'sasl.users.file': file,
      });
      try {
        const alice = await logIn(server.address.port, 'alice');
        const bob = await logIn(server.address.port, 'bob');
        expect(await isServed(alice)).to.equal(true);
        writeFileSync(file, `${bobLine}\n`);
        await alice.closed;
        expect(await isServed(bob)).to.equal(true);
        const logged = server.log.lines.find(({ text }) => text === 'Authentication failed');
        expect(logged?.fields).to.include({
          principal: 'User:alice',
          detail: 'The user was removed from the users file, so its connection is closed.',
        });
      } finally {
        await server.stop();
      }
    });
  });
});
