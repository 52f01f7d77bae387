import { expect } from 'chai';
import { findFileFaults } from '../../src/app/startup-files.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import { type Settings, startInProcess, testConfig } from '../support/server/in-process-server.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const GATEWAY = { 'upstream.bootstrap.servers': '127.0.0.1:1' };

describe('a certificate and the advertised hosts', () => {
  const authority = createAuthority();

  function issue(folder: string, hosts: readonly string[]): Settings {
    const { cert, key } = writeIdentity(folder, 'server', authority.issue('server', { hosts }));
    return {
      store: 'memory',
      'security.protocol': 'SSL',
      'ssl.certificate.location': cert,
      'ssl.key.location': key,
    };
  }

  const unlisted = ({ lines }: RecordingLogger) =>
    lines
      .filter(({ level, text }) => level === 'warn' && text.includes('does not list'))
      .map(({ fields }) => ('host' in fields ? fields.host : undefined));

  for (const [settings, expected] of [
    [{}, []],
    [{ 'advertised.host': 'A.example.com' }, []],
    [{ 'advertised.host': 'a.example.com.' }, []],
    [{ 'advertised.host': 'a.b.example.com' }, ['a.b.example.com']],
    [{ 'advertised.host': '10.0.0.1' }, ['10.0.0.1']],
    [{ 'advertised.host': 'fe80::1%eth0' }, ['fe80::1%eth0']],
    [{ host: '127.0.0.2' }, ['127.0.0.2']],
    [{ ...GATEWAY, 'gateway.advertised.addresses': '1=b:1,2=b:2,3=c.example.com:1' }, ['b']],
    [{ ...GATEWAY, 'gateway.addresses': '1=127.0.0.3:9000' }, ['127.0.0.3']],
  ] as const) {
    it(`warns of [${expected}] with ${JSON.stringify(settings)}, and finds no fault`, () =>
      inTemporaryFolder(async (folder) => {
        const log = new RecordingLogger();
        const config = testConfig({
          ...issue(folder, ['*.example.com', '127.0.0.1']),
          ...settings,
        });
        expect(await findFileFaults(config, log)).to.deep.equal([]);
        expect(unlisted(log)).to.deep.equal(expected);
      }));
  }

  it('warns at the start and after a reload, and serves the certificate', () =>
    inTemporaryFolder(async (folder) => {
      const server = await startInProcess(issue(folder, ['first']), { processMetrics: false });
      try {
        expect(unlisted(server.log)).to.deep.equal(['127.0.0.1']);
        issue(folder, ['second']);
        await waitFor('the reload', () =>
          server.log.texts('info').includes('Reloaded the TLS certificate'),
        );
        expect(unlisted(server.log)).to.deep.equal(['127.0.0.1', '127.0.0.1']);
      } finally {
        await server.stop();
      }
    }));
});
