import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect } from 'chai';
import { VERSION } from '../../src/lib/version.ts';
import { FakeIo } from '../support/fake-io.ts';

describe('headgate serve', () => {
  let io: FakeIo;
  let folder: string;

  beforeEach(() => {
    io = new FakeIo();
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** Starts `serve` and lets it run until it blocks. */
  async function startServe(
    ...args: readonly string[]
  ): Promise<{ readonly code: Promise<number> }> {
    const code = io.run('serve', ...args);
    await new Promise((resolve) => setImmediate(resolve));
    return { code };
  }

  it('prints exactly one ready line and stops on a signal', async () => {
    const { code } = await startServe('--port', '7000', '--admin-port', 'off');
    expect(io.output).to.equal('Headgate ready on 127.0.0.1:7000\n');
    expect(io.errors).to.equal('');
    expect(io.stops).to.equal(0);
    io.requestStop();
    expect(await code).to.equal(0);
    expect([io.stops, io.flushes]).to.deep.equal([1, 1]);
    expect(io.exits).to.deep.equal([]);
  });

  it('suggests next steps on a terminal', async () => {
    io.isTerminal = true;
    io.environment = { npm_package_name: 'headgate', npm_lifecycle_event: 'start' };
    const { code } = await startServe();
    expect(io.output).to.equal('Headgate ready on 127.0.0.1:9092\n');
    expect(io.errors).to.contain('npx headgate groups list --bootstrap 127.0.0.1:9092');
    expect(io.errors).to.contain('npx headgate demo --keep');
    expect(io.errors).to.contain('npm start -- --upstream HOST:PORT --data-dir ./gateway-data');
    expect(io.errors).to.contain('http://127.0.0.1:10093/');
    expect(io.errors).to.contain('http://127.0.0.1:10093/console/');
    io.requestStop();
    await code;
  });

  it('logs the gateway address of each upstream node', async () => {
    io.start = async ({ listen }) => ({
      address: listen,
      adminAddress: undefined,
      nodeAddresses: new Map([[3, { host: '::1', port: 9_093 }]]),
    });
    const { code } = await startServe('--upstream', 'kafka:9092', '--data-dir', 'd');
    io.requestStop();
    await code;
    expect(io.log.lines.find(({ text }) => text === 'Ready')?.fields).to.deep.equal({
      version: VERSION,
      address: '127.0.0.1:9092',
      admin: 'off',
      store: resolve('d'),
      upstream: 'kafka:9092',
      nodes: '3=[::1]:9093',
      profile: 'kip',
    });
  });

  it('exits immediately on a second signal', async () => {
    const { code } = await startServe();
    io.requestStop();
    io.requestStop();
    await code;
    expect(io.exits).to.deep.equal([130]);
  });

  it('exits with code 1 if startup still hangs 5 s after stop.timeout.ms', async () => {
    io.start = () => new Promise(() => {});
    await startServe('--set', 'stop.timeout.ms=1000');
    io.requestStop();
    await io.clock.advance(5_999);
    expect([io.errors, io.exits]).to.deep.equal(['', []]);
    await io.clock.advance(1);
    expect([io.errors, io.exits]).to.deep.equal([
      'Shutdown did not finish within 6000 ms; forcing exit\n',
      [1],
    ]);
  });

  it('cancels the forced exit after a clean shutdown', async () => {
    const { code } = await startServe();
    io.requestStop();
    await code;
    await io.clock.advance(60_000);
    expect(io.exits).to.deep.equal([]);
  });

  it('stops right after startup if the signal arrived earlier', async () => {
    const running = io.run('serve');
    io.requestStop();
    expect(await running).to.equal(0);
    expect(io.stops).to.equal(1);
  });

  it('aborts startup on a signal and exits with code 0', async () => {
    io.start = (_, signal) =>
      new Promise((_resolve, reject) => {
        signal?.addEventListener('abort', () => reject(signal.reason));
      });
    const { code } = await startServe('--upstream', 'nobody:9092');
    io.requestStop();
    expect(await code).to.equal(0);
    expect([io.output, io.errors, io.flushes]).to.deep.equal(['', '', 1]);
  });

  it('stops the coordinator if an error occurs after startup', async () => {
    io.log.info = () => {
      throw new Error('Logger failed');
    };
    expect(await io.run('serve')).to.equal(1);
    expect(io.errors).to.contain('Logger failed');
    expect([io.stops, io.flushes]).to.deep.equal([1, 1]);
  });

  it('gives precedence to flags, then --set, the environment and the file', async () => {
    const file = join(folder, 'a.properties');
    writeFileSync(file, 'port=1\nhost=file\ndata.dir=file\nnode.id=7\nlog.dirs=/tmp\n');
    io.environment = { HEADGATE_PORT: '2', HEADGATE_HOST: 'env', HEADGATE_DATA_DIR: 'env' };
    const args = ['--config', file, '--set', 'port=3', '--set', 'host=set', '--port', '4'];
    const { code } = await startServe(...args, '--upstream', 'a:1,b:2', '--fail-fast');
    io.requestStop();
    await code;
    const [config] = io.started;
    expect(config?.listen).to.deep.equal({ host: 'set', port: 4 });
    expect(config?.store.dataDir).to.equal(resolve('env'));
    expect(config?.identity.nodeId).to.equal(7);
    expect(config?.upstream).to.include({ failFast: true });
    const warnings = io.log.lines.filter(({ level }) => level === 'warn');
    expect(warnings.map(({ text }) => text)).to.deep.equal([
      'Ignoring Kafka settings that do not apply to Headgate: log.dirs (use data.dir)',
      'host is not limited to loopback, and connections are neither authenticated nor encrypted. Restrict network access to it, or set security.protocol=SASL_SSL.',
    ]);
  });

  it('lists every configuration error and exits with code 2 without starting', async () => {
    const code = await io.run(
      ...['serve', '--config', '/none', '--set', 'x', '--set', 'port=a', '--port', '70000'],
    );
    expect(code).to.equal(2);
    expect(io.started).to.deep.equal([]);
    expect(io.output).to.equal('');
    expect(io.errors.split('\n').map((line) => line.trim().split(' ')[0])).to.deep.equal([
      'Invalid',
      'Cannot',
      '--set',
      'port',
      'port',
      '',
    ]);
  });

  it('prints an operational error without a stack trace and exits with code 1', async () => {
    for (const name of ['ListenError', 'StoreError', 'UpstreamError', 'AdminListenError']) {
      io.start = async () => {
        throw Object.assign(new Error(`Startup failed (${name})`), { name });
      };
      expect(await io.run('serve')).to.equal(1);
      expect(io.errors).to.equal(`Startup failed (${name})\n`);
      expect(io.output).to.equal('');
    }
    expect(io.flushes).to.equal(4);
  });

  it('prints the stack trace of an unexpected error', async () => {
    io.start = async () => {
      throw new TypeError('Unexpected failure');
    };
    expect(await io.run('serve')).to.equal(1);
    expect(io.errors).to.match(/^TypeError: Unexpected failure\n\s+at /);
  });
});
