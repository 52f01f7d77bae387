import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { inspect } from 'node:util';
import { expect } from 'chai';
import { certificateNames } from '../../../src/security/certificate-names.ts';
import { clientKeyFiles } from '../../../src/security/client-keys/client-keys.ts';
import { parseKeyFile } from '../../../src/security/client-keys/key-file.ts';
import type { KeyTable } from '../../../src/security/client-keys/key-table.ts';
import { ReloadingFiles } from '../../../src/security/reloading-files.ts';
import { fc } from '../../support/fast-check.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { createAuthority, type TestIdentity } from '../../support/security/certificates.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const DAY_MS = 86_400_000;

describe('the directory of client keys', () => {
  const authority = createAuthority();
  const [orders, payments] = [authority.issue('orders'), authority.issue('payments')];
  let folder: string;
  let clock: ManualClock;
  let log: RecordingLogger;
  let keys: ReloadingFiles<KeyTable>;

  const namesOf = ({ cert }: TestIdentity) => certificateNames(new X509Certificate(cert));
  const expiryOf = ({ cert }: TestIdentity) => Date.parse(new X509Certificate(cert).validTo);
  const pem = ({ key, cert }: TestIdentity) => key + cert;
  const keyOf = (client: TestIdentity, atMs = clock.nowMs()) =>
    keys.current.find(namesOf(client), atMs);
  const fileOf = (client: TestIdentity, atMs?: number) => {
    const key = keyOf(client, atMs);
    return key && relative(folder, key.file);
  };
  const problems = () =>
    log.lines.flatMap(({ level, fields }) => {
      const { file, reason } = fields as { file: string; reason: string };
      return level === 'warn' ? `${relative(folder, file)}: ${reason.split('.')[0]}` : [];
    });
  const until = (description: string, poll: () => unknown) =>
    waitFor(description, poll, advancing(clock, 200));

  function write(files: Record<string, string | Buffer>, base = folder): void {
    for (const [name, contents] of Object.entries(files)) {
      mkdirSync(dirname(join(base, name)), { recursive: true });
      writeFileSync(join(base, name), contents);
    }
  }

  /** Writes a Secret as the kubelet does, which swaps one link to update all of its files. */
  function mount(name: string, files: Record<string, string | Buffer>, version = '..first'): void {
    const volume = join(folder, name);
    write(files, join(volume, version));
    symlinkSync(version, join(volume, '..data_tmp'));
    renameSync(join(volume, '..data_tmp'), join(volume, '..data'));
    if (version !== '..first') return;
    for (const file of Object.keys(files)) symlinkSync(`..data/${file}`, join(volume, file));
  }

  async function open(directory = folder): Promise<void> {
    keys = await ReloadingFiles.open(clientKeyFiles(directory, { clock, log }), { clock, log });
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    [clock, log] = [new ManualClock(Date.now()), new RecordingLogger()];
  });
  afterEach(() => {
    keys?.close();
    rmSync(folder, { recursive: true, force: true });
    expect(inspect(log.lines, { depth: null })).not.to.match(/-----|[\w+/]{64}/);
  });

  it("loads the Secrets of a Strimzi user and of cert-manager, with the issuers' chain", async () => {
    const issuer = authority.intermediate('Issuer');
    const billing = issuer.issue('billing', { keyType: 'rsa' });
    const pkcs1 = createPrivateKey(billing.key).export({ type: 'pkcs1', format: 'pem' });
    mount('strimzi', {
      'ca.crt': authority.cert,
      'user.crt': orders.cert,
      'user.key': orders.key,
      'user.p12': Buffer.concat([Buffer.from('30820a00', 'hex'), randomBytes(2_560)]),
      'user.password': 'Zx1kq0',
    });
    mount('manager', {
      'ca.crt': authority.cert,
      'tls.crt': billing.cert + issuer.cert,
      'tls.key': pkcs1,
    });
    await open();
    expect([orders, billing].map((client) => fileOf(client))).to.deep.equal([
      'strimzi/user.crt',
      'manager/tls.crt',
    ]);
    expect(keyOf(billing)?.chain.map(String)).to.deep.equal([billing.cert, issuer.cert]);
    expect(problems()).to.deep.equal([]);
  });

  it('pairs files of any name and text encoding, but skips hidden and deeper ones', async () => {
    write({
      'a/certificate': Buffer.from(`\uFEFF${orders.cert}`, 'utf16le'),
      key: `\uFEFF${orders.key.replaceAll('\n', '\r\n')}`,
      '.old': pem(payments),
      'a/b/deep.pem': pem(payments),
    });
    await open();
    expect([fileOf(orders), fileOf(payments)]).to.deep.equal(['a/certificate', undefined]);
  });

  it('matches the subject and all alternative names, in any order', async () => {
    const issue = (name: string, ...hosts: string[]) => authority.issue(name, { hosts });
    write({ key: pem(issue('app', 'spiffe://acme/orders', 'app.acme')) });
    await open();
    const clients = [
      issue('app', 'app.acme', 'spiffe://acme/orders'),
      issue('app', 'app.acme', 'spiffe://acme/payments'),
      issue('app', 'app.acme'),
      issue('app', 'app.acme, URI:spiffe://acme/orders'),
      issue('App', 'app.acme', 'spiffe://acme/orders'),
    ];
    expect(clients.map((client) => keyOf(client) !== undefined)).to.deep.equal([
      true,
      ...[false, false, false, false],
    ]);
  });

  it('matches only the certificate itself if Node.js cannot print one of its names', () => {
    const names = ['AA', 'BB'].map((fingerprint256) =>
      certificateNames({
        subject: 'CN=app',
        subjectAltName: 'othername:<unsupported>',
        fingerprint256,
      } as X509Certificate),
    );
    expect(names[0]).not.to.equal(names[1]);
  });

  it('uses the valid key that expires last, and reports the first gap of any subject', async () => {
    const valid = (from: number, to: number) =>
      authority.issue('orders', { validDays: [from, to] });
    const [soon, later, next, afterGap] = [valid(-1, 2), valid(-1, 5), valid(4, 9), valid(12, 40)];
    write({ a: pem(soon), b: pem(later), c: pem(next), d: pem(afterGap), e: pem(payments) });
    await open();
    const files = [0, 4.5, 10, 13].map((days) => fileOf(orders, clock.nowMs() + days * DAY_MS));
    expect(files).to.deep.equal(['b', 'c', undefined, 'd']);
    expect(keys.current.firstExpiry(clock.nowMs())).to.deep.equal({
      names: namesOf(orders),
      atMs: expiryOf(next),
    });
    expect(inspect(log.lines.at(-1), { depth: null })).to.include('CN=orders');
  });

  it('warns once of each unusable file, and loads the other keys', async () => {
    const expired = authority.issue('expired', { validDays: [-2, -1] });
    const [locked, cut] = [authority.issue('locked'), authority.issue('cut')];
    const options = { type: 'pkcs8', format: 'pem', cipher: 'aes128', passphrase: 'x' } as const;
    write({
      'authority.pem': pem(authority),
      'cut.crt': cut.cert.slice(0, 200),
      'expired.pem': pem(expired),
      'locked.crt': locked.cert,
      'locked.key': createPrivateKey(locked.key).export(options),
      'orders.pem': pem(orders),
    });
    symlinkSync('loop', join(folder, 'loop'));
    await open();
    write({ 'payments.pem': pem(payments) });
    await until('the new key', () => keyOf(payments));
    expect(problems().map((text) => text.replace(/ on \d.*/, ''))).to.have.members([
      "authority.pem: No file begins with a client's certificate for its private key",
      'cut.crt: It is damaged or incomplete',
      'loop: It cannot be read: too many symbolic links encountered',
      'expired.pem: It expired',
      'locked.crt: No file has the private key of its certificate',
      'locked.key: Its private key is encrypted',
    ]);
    expect([orders, expired, locked, authority].map((client) => fileOf(client))).to.deep.equal([
      'orders.pem',
      ...[undefined, undefined, undefined],
    ]);
    expect(keys.isStale).to.equal(false);
    expect(keys.current.firstExpiry(clock.nowMs())?.atMs).to.equal(expiryOf(expired));
  });

  it('follows a Secret that is added to an empty directory, renewed and removed', async () => {
    await open();
    mount('orders', { 'tls.crt': orders.cert, 'tls.key': orders.key });
    await until('the key', () => keyOf(orders));
    const renewed = authority.issue('orders', { validDays: [-1, 60] });
    mount('orders', { 'tls.crt': renewed.cert, 'tls.key': renewed.key }, '..second');
    await until('the renewal', () => keyOf(orders)?.validToMs === expiryOf(renewed));
    rmSync(join(folder, 'orders'), { recursive: true });
    await until('the removal', () => keyOf(orders) === undefined);
  });

  it('keeps a key through a renewal of one file at a time, and reuses the others', async () => {
    write({ 'orders.crt': orders.cert, 'orders.key': orders.key, 'payments.pem': pem(payments) });
    await open();
    const [former, other] = [keyOf(orders), keyOf(payments)];
    const renewed = authority.issue('orders', { validDays: [-1, 60] });
    write({ 'orders.key': renewed.key });
    await until('the mismatch', () => keys.current.isStale(clock.nowMs()));
    expect(keyOf(orders)).to.equal(former);
    write({ 'orders.crt': renewed.cert });
    await until('the renewal', () => keyOf(orders)?.validToMs === expiryOf(renewed));
    expect(keys.current.isStale(clock.nowMs())).to.equal(false);
    expect(keyOf(payments)).to.equal(other);
    rmSync(join(folder, 'orders.key'));
    await until('the removal of the private key', () => keyOf(orders) === undefined);
  });

  it('keeps a key while its file is empty or not yet valid, but prefers a valid replacement', async () => {
    write({ 'orders.pem': pem(orders) });
    await open();
    write({ 'orders.pem': '' });
    await until('the empty file', () => keys.current.isStale(clock.nowMs()));
    const shorter = authority.issue('orders', { validDays: [1, 5] });
    write({ 'orders.pem': pem(shorter) });
    await until('the replacement', () => problems().length === 2);
    const expiries = [0, 2].map((days) => keyOf(orders, clock.nowMs() + days * DAY_MS)?.validToMs);
    expect(expiries).to.deep.equal([orders, shorter].map(expiryOf));
  });

  it("keeps a key's chain if an invalid byte hides the issuer's certificate", async () => {
    const issuer = authority.intermediate('Issuer');
    const billing = issuer.issue('billing');
    write({ 'tls.crt': billing.cert + issuer.cert, 'tls.key': billing.key });
    await open();
    write({ 'tls.crt': Buffer.from(billing.cert + issuer.cert.replace(' ', '\xa0'), 'latin1') });
    await until('the damage', () => keys.current.isStale(clock.nowMs()));
    expect(problems()).to.include('tls.crt: It is damaged or incomplete');
    expect(keyOf(billing)?.chain).to.have.length(2);
  });

  it('removes a key although another file keeps changing', async () => {
    write({ 'orders.pem': pem(orders), log: '' });
    await open();
    rmSync(join(folder, 'orders.pem'));
    let text = '';
    await until('the removal', () => {
      text += 'x';
      write({ log: text });
      return keyOf(orders) === undefined;
    });
  });

  it('keeps a key while its subdirectory is unreadable, but not once that is gone', async () => {
    write({ 'orders/key.pem': pem(orders) });
    await open();
    rmSync(join(folder, 'orders'), { recursive: true });
    symlinkSync('orders', join(folder, 'orders'));
    await until('the failure', () => keys.current.isStale(clock.nowMs()));
    expect(fileOf(orders)).to.equal('orders/key.pem');
    rmSync(join(folder, 'orders'));
    await until('the removal', () => keyOf(orders) === undefined);
  });

  it('prefers the file with the chain, and a key that OpenSSL accepts', async () => {
    const issuer = authority.intermediate('Issuer');
    const billing = issuer.issue('billing');
    const weak = issuer.issue('billing', { keyType: 'weak', validDays: [-1, 60] });
    write({
      'cert.pem': pem(billing),
      'fullchain.pem': billing.cert + issuer.cert,
      weak: pem(weak),
    });
    await open();
    expect(fileOf(billing)).to.equal('fullchain.pem');
    expect(problems()).to.deep.equal(['weak: OpenSSL rejects it (ERR_SSL_EE_KEY_TOO_SMALL)']);
  });

  it('keeps its keys while the directory is unreadable', async () => {
    write({ 'keys/orders.pem': pem(orders) });
    await open(join(folder, 'keys'));
    rmSync(join(folder, 'keys'), { recursive: true });
    await until('the failure', () => keys.isStale);
    expect(fileOf(orders)).to.equal('keys/orders.pem');
    write({ 'keys/payments.pem': pem(payments) });
    await until('the recovery', () => !keys.isStale);
    expect([fileOf(orders), fileOf(payments)]).to.deep.equal([undefined, 'keys/payments.pem']);
  });

  it('names the setting if the directory is missing or is a file', async () => {
    write({ file: pem(orders) });
    for (const [path, reason] of [
      [join(folder, 'missing'), 'no such file or directory'],
      [join(folder, 'file'), 'not a directory'],
    ] as const) {
      expect(await rejectionOf(open(path))).to.have.property(
        'message',
        `Cannot load the client keys ${path}: ${reason}. Set gateway.client.keys.dir to a directory that Headgate can read.`,
      );
    }
  });

  it('reports any damage to a file with a fixed text', async () => {
    const original = Buffer.from(pem(orders));
    const position = fc.nat(original.length - 1);
    await fc.assert(
      fc.property(position, fc.nat(255), position, (index, byte, length) => {
        const bytes = Buffer.from(original).fill(byte, index, index + 1);
        for (const { problem = 'It is' } of [bytes, bytes.subarray(0, length)].map(parseKeyFile))
          expect(problem).to.match(/^(It is|Its private key is encrypted)[\w ."-]*$/);
      }),
    );
  });
});
