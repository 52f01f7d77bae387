/** Runs haproxy.cfg under a master process, as Debian's systemd unit does, in front of servers that echo. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { HAPROXY_ENVIRONMENT, haproxySkipReason } from '../../support/ha/haproxy.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { freePorts, projectRoot } from '../../support/oracle.ts';
import { skipOrFail } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';

/** Distances from the bootstrap port. */
const OFFSETS = { bootstrap: 0, newBroker: 1, metrics: 2 };

const read = (path: string) => readFileSync(join(projectRoot, 'docs', path), 'utf8');

function isBefore31(): boolean {
  const { stdout } = spawnSync('haproxy', ['-v'], { env: HAPROXY_ENVIRONMENT, encoding: 'utf8' });
  const [, major, minor] = /version (\d+)\.(\d+)/.exec(stdout) ?? expect.fail(stdout);
  return Number(major) * 100 + Number(minor) < 301;
}

describe('haproxy.cfg in master mode', function () {
  this.timeout(60_000);
  const servers: Server[] = [];
  const sockets: Socket[] = [];
  let folder: string;
  let port: number;
  let master: ChildProcess | undefined;
  let log: string;
  let isFrozen: boolean;

  /** Edits the values at the top of the file, because the environment would hide what a reload does with them. */
  function configure(lastPort: number): void {
    const values: Record<string, unknown> = {
      LISTEN_HOST: '127.0.0.1',
      KAFKA_PORTS: `${port}-${lastPort}`,
      METRICS_PORT: port + OFFSETS.metrics,
      ...Object.fromEntries(INSTANCE_HOSTS.map((host, index) => [`INSTANCE_${index + 1}`, host])),
    };
    const text = read('examples/deployment/haproxy.cfg').replaceAll(
      /presetenv (\w+) .*/g,
      (_, name) => `presetenv ${name} ${values[name] ?? expect.fail(`No value for ${name}`)}`,
    );
    writeFileSync(join(folder, 'haproxy.cfg'), text);
  }

  async function loads(trigger: () => void): Promise<void> {
    log = '';
    trigger();
    await waitFor('HAProxy to load', () => log.includes('Loading success'), { details: () => log });
    // The master ignores a reload until it has entered its event loop.
    await waitFor('the master to handle SIGUSR2', () => {
      const status = readFileSync(`/proc/${master?.pid}/status`, 'utf8');
      const caught = BigInt(`0x${/^SigCgt:\s+(\w+)/m.exec(status)?.[1]}`);
      return (caught >> BigInt(constants.signals.SIGUSR2 - 1)) % 2n === 1n;
    });
  }

  const systemctl = {
    start: () =>
      loads(() => {
        const args = ['-Ws', '-f', join(folder, 'haproxy.cfg')];
        master = spawn('haproxy', args, { env: HAPROXY_ENVIRONMENT });
        master.stderr?.on('data', (chunk) => {
          log += chunk;
        });
      }),
    async stop() {
      if (master?.kill('SIGTERM')) await once(master, 'close');
    },
    async restart() {
      await systemctl.stop();
      await systemctl.start();
    },
    reload: () => loads(() => master?.kill('SIGUSR2')),
  };

  /** Resolves when an instance has answered through HAProxy. */
  async function open(offset: number): Promise<Socket> {
    const socket = connect(port + offset, '127.0.0.1').on('error', () => {});
    sockets.push(socket);
    socket.write('ping');
    await once(socket, 'data');
    return socket;
  }

  const reach = (offset: number) =>
    open(offset).then(
      () => 'answered',
      (error) => error.code,
    );

  before(async function () {
    skipOrFail(this, haproxySkipReason());
    folder = mkdtempSync(join(tmpdir(), 'headgate-haproxy-'));
    port = await freePorts(OFFSETS.metrics + 1);
    for (const host of INSTANCE_HOSTS) {
      for (const offset of Object.values(OFFSETS)) {
        const server = createServer((socket) => {
          socket.on('error', () => {});
          socket.on('data', (chunk) => {
            if (isFrozen) return;
            if (offset === OFFSETS.metrics) socket.end('HTTP/1.0 200 OK\r\n\r\n');
            else socket.write(chunk);
          });
        });
        servers.push(server);
        await once(server.listen(port + offset, host), 'listening');
      }
    }
  });

  beforeEach(() => {
    isFrozen = false;
    configure(port);
    return systemctl.start();
  });

  afterEach(() => {
    for (const socket of sockets.splice(0)) socket.destroy();
    return systemctl.stop();
  });

  after(() => {
    for (const server of servers) server.close();
    if (folder !== undefined) rmSync(folder, { recursive: true });
  });

  it("opens a new broker's port with the manual's step", async () => {
    const [, action] =
      /widen `KAFKA_PORTS`, and run `sudo systemctl (\w+) haproxy`/.exec(read('operations.md')) ??
      expect.fail('The manual has no such step');
    expect(await reach(OFFSETS.newBroker)).to.equal('ECONNREFUSED');
    configure(port + OFFSETS.newBroker);
    await systemctl[action as keyof typeof systemctl]();
    expect(await reach(OFFSETS.newBroker)).to.equal('answered');
  });

  it('leaves that port closed after a reload, before HAProxy 3.1', async () => {
    configure(port + OFFSETS.newBroker);
    await systemctl.reload();
    expect([await reach(OFFSETS.bootstrap), await reach(OFFSETS.newBroker)]).to.deep.equal([
      'answered',
      isBefore31() ? 'ECONNREFUSED' : 'answered',
    ]);
  });

  it("closes only those of a frozen instance's connections that were opened after a reload", async () => {
    const older = await open(OFFSETS.bootstrap);
    await systemctl.reload();
    await waitFor('the old process to stop listening', () => /Proxy headgate stopped/.test(log), {
      details: () => log,
    });
    const newer = await open(OFFSETS.bootstrap);
    isFrozen = true;
    await waitFor('the close', () => newer.closed, { timeoutMs: 30_000 });
    // The checks of all three instances fail within one more interval and timeout.
    await sleep(4_000);
    expect(older.closed).to.equal(false);
  });
});
