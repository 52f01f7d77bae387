import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ReloadingFiles } from '../../../../src/security/reloading-files.ts';
import { disconnectRemovedUsers } from '../../../../src/server/security/standalone/disconnect-removed-users.ts';
import { UsersBackend } from '../../../../src/server/security/standalone/users-backend.ts';
import {
  createUserLine,
  parseUsers,
} from '../../../../src/server/security/standalone/users-file.ts';
import { openSecureListener } from '../../../support/security/secure-listener.ts';
import { WireClient } from '../../../support/server/wire-client.ts';
import { inTemporaryFolder } from '../../../support/temporary-folder.ts';

/**
 * The users file's new text, or null to delete it, and how long it stays so. A text is not loaded
 * if it does not settle, because the file changes again between two polls.
 */
type Step = readonly [text: string | null, lastsMs: number, settles?: boolean];

describe('disconnectRemovedUsers()', () => {
  let alice: string;
  let bob: string;
  before(async () => {
    alice = `${await createUserLine('alice', 'right')}\n`;
    bob = `${await createUserLine('bob', 'right')}\n`;
  });

  /** Connects alice twice and bob once. Returns who is still served after the steps, and the log. */
  function play(...steps: readonly Step[]) {
    return inTemporaryFolder(async (folder) => {
      const file = join(folder, 'users');
      writeFileSync(file, alice + bob);
      const users = new ReloadingFiles({
        subject: 'the users file',
        paths: [file],
        parse: ([text = '']) => parseUsers(text),
      });
      const server = await openSecureListener({
        backend: new UsersBackend(() => users.current, 0),
      });
      disconnectRemovedUsers(users, server.gate, server.clock);
      try {
        const clients = [];
        for (const name of ['alice', 'alice', 'bob']) {
          const client = await WireClient.connect(server.port);
          client.write(client.request('SaslHandshake', 1, { mechanism: 'PLAIN' }));
          const authBytes = Buffer.from(`\0${name}\0right`);
          client.write(client.request('SaslAuthenticate', 1, { authBytes }));
          await client.take(2);
          clients.push(client);
        }
        for (const [text, lastsMs, settles = true] of steps) {
          if (text === null) rmSync(file);
          else writeFileSync(file, text);
          if (settles) users.refresh();
          await server.clock.advance(lastsMs);
        }
        for (const client of clients) {
          client.write(client.request('ListGroups', 0, {}));
          await client.take(1);
        }
        return {
          served: server.served.map(({ principal }) => principal.replace('User:', '')),
          logged: server.failures.map(({ principal, reason }) => `${principal} ${reason}`),
        };
      } finally {
        await server.stop();
      }
    });
  }
  const EVERYBODY = { served: ['alice', 'alice', 'bob'], logged: [] };
  const ONLY_BOB = { served: ['bob'], logged: Array(2).fill('User:alice expired') };

  it('closes every connection of a removed user after 5 s, and no other', async () => {
    expect(await play([bob, 4_999])).to.deep.equal(EVERYBODY);
    expect(await play([bob, 5_000])).to.deep.equal(ONLY_BOB);
  });

  it('closes the connections of the last user too', async () => {
    expect((await play(['', 5_000])).served).to.deep.equal([]);
  });

  it('disconnects nobody while the file is written line by line', async () => {
    const steps: Step[] = [
      ['', 4_000],
      [alice, 4_000],
      [alice + bob, 60_000],
    ];
    expect(await play(...steps)).to.deep.equal(EVERYBODY);
  });

  it('disconnects nobody while the file changes too fast to be loaded', async () => {
    const steps: Step[] = [
      ['', 2_000],
      [alice, 20_000, false],
      [alice + bob, 60_000],
    ];
    expect(await play(...steps)).to.deep.equal(EVERYBODY);
  });

  it('completes a removal after a change that was undone before it was loaded', async () => {
    expect(await play([bob, 4_000], ['', 2_000, false], [bob, 5_000])).to.deep.equal(ONLY_BOB);
  });

  it('disconnects nobody while the file is missing', async () => {
    expect(await play([null, 60_000])).to.deep.equal(EVERYBODY);
  });

  it('disconnects nobody if the writing stops within a line', async () => {
    expect(await play(['', 2_000], [alice.slice(0, 40), 60_000])).to.deep.equal(EVERYBODY);
  });

  it('completes a removal once the file is back', async () => {
    expect(await play([bob, 1_000], [null, 60_000], [bob, 5_000])).to.deep.equal(ONLY_BOB);
  });

  it('keeps the connections of a user whose password has changed', async () => {
    const changed = `${await createUserLine('alice', 'other')}\n`;
    expect(await play([changed + bob, 60_000])).to.deep.equal(EVERYBODY);
  });
});
