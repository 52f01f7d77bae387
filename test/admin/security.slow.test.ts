import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Validator } from '@seriousme/openapi-schema-validator';
import { expect } from 'chai';
import { ScriptedGroup } from '../browser/scripted-group.ts';
import { FakeIo } from '../support/fake-io.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import {
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';

const TOKEN = 'admin-secret-0123456789';

describe('admin port with TLS and a token', () => {
  const authority = createAuthority();
  let folder: string;
  let coordinator: OpenCoordinator;
  let url: string;
  let caFile: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-admin-'));
    const { cert, key } = writeIdentity(
      folder,
      'admin',
      authority.issue('admin', { hosts: ['127.0.0.1'] }),
    );
    caFile = writeIdentity(folder, 'ca', authority).cert;
    writeFileSync(join(folder, 'token'), `${TOKEN}\n`);
    coordinator = await openCoordinator(join(folder, 'data'), {
      'admin.token': TOKEN,
      'admin.ssl.certificate.location': cert,
      'admin.ssl.key.location': key,
    });
    url = `https://127.0.0.1:${coordinator.running.adminAddress?.port}`;
  });
  after(async () => {
    await coordinator.close();
    rmSync(folder, { recursive: true });
  });

  async function sendWithoutToken(path: string, method = 'GET') {
    const [response] = (await once(
      request(url + path, { method, ca: authority.cert }).end(),
      'response',
    )) as [IncomingMessage];
    return { status: response.statusCode, body: await text(response) };
  }

  it('requires the token for all but the public routes, as the OpenAPI description says', async () => {
    const description = JSON.parse((await sendWithoutToken('/openapi.json')).body);
    expect(await new Validator().validate(description)).to.deep.equal({ valid: true });
    const open: string[] = [];
    for (const [path, operations] of Object.entries<object>(description.paths)) {
      for (const [method, { security }] of Object.entries(operations)) {
        const { status } = await sendWithoutToken(path.replaceAll(/[{}]/g, ''), method);
        expect(status === 401, path).to.equal(security !== undefined);
        if (status !== 401) open.push(path);
      }
    }
    expect(open).to.have.members([
      '/health/live',
      '/health/ready',
      '/console',
      '/console/{file}',
      '/openapi.json',
    ]);
    expect((await sendWithoutToken('/health/ready')).status).to.equal(200);
  });

  it('serves the commands that use it, with flags or environment variables', async () => {
    await createTopics(coordinator.connection, { events: 2 });
    await new ScriptedGroup(coordinator.connection, { groupId: 'g', topics: ['events'] }).grow('m');
    const io = new FakeIo();
    const flags = [
      '--admin',
      url,
      '--admin-ca',
      caFile,
      '--admin-token-file',
      join(folder, 'token'),
    ];
    expect(await io.run('store', 'backup', join(folder, 'backup'), ...flags), io.errors).to.equal(
      0,
    );
    io.environment = {
      HEADGATE_ADMIN: url,
      HEADGATE_ADMIN_CA: caFile,
      HEADGATE_ADMIN_TOKEN: TOKEN,
    };
    for (const command of [
      'groups describe g',
      'groups members g',
      'groups why g',
      'groups topology g',
      'topics list',
      'visualize --group g --format dot',
      'assign --group g',
      'config',
    ]) {
      expect(await io.run(...command.split(' ')), `${command}: ${io.errors}`).to.equal(0);
      expect(io.output).not.to.contain(TOKEN);
    }
  });

  it('gives the cause and the remedy of a failure in one line, without the token', async () => {
    const io = new FakeIo();
    for (const [address, ca, token, message] of [
      [url, caFile, '', /requires a token.*--admin-token-file/],
      [url, caFile, `${TOKEN}x`, /rejected the token/],
      [url, caFile, `${TOKEN}\nx`, /Invalid admin token/],
      [url, '', TOKEN, /not trusted.*--admin-ca/],
      [url.replace('https', 'http'), '', TOKEN, /an https:\/\/ address if it uses TLS/],
      [url.replace('127.0.0.1', 'localhost'), caFile, TOKEN, /for another host/],
    ] as const) {
      io.environment = { HEADGATE_ADMIN_CA: ca, HEADGATE_ADMIN_TOKEN: token };
      expect(await io.run('groups', 'list', '--admin', address)).not.to.equal(0);
      expect(io.errors.trim())
        .to.match(message)
        .and.not.match(/\n|secret/);
    }
    expect(JSON.stringify(coordinator.log.lines))
      .to.contain('The token is incorrect')
      .and.contain('plain HTTP')
      .and.not.contain(TOKEN);
  });
});
