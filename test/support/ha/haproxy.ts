import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { projectRoot } from '../oracle.ts';

export const HAPROXY_ENVIRONMENT = { PATH: [process.env['PATH'], '/usr/sbin'].join(delimiter) };

export type Haproxy = {
  readonly log: readonly string[];
  /** Closes the listeners, and keeps serving the open connections. */
  stopListening(): void;
  stop(): Promise<void>;
};

/** Returns why HAProxy cannot run on this machine, or undefined if it can. */
export function haproxySkipReason(): string | undefined {
  return spawnSync('haproxy', ['-v'], { env: HAPROXY_ENVIRONMENT }).status === 0
    ? undefined
    : 'haproxy was not found';
}

/** Runs HAProxy, by default with the manual's configuration file, and overrides only its addresses. */
export function startHaproxy(
  addresses: {
    readonly host: string;
    readonly ports: readonly [first: number, last: number];
    readonly metricsPort: number;
    readonly instanceHosts: readonly [string, string, string];
  },
  file = 'haproxy.cfg',
): Haproxy {
  return runHaproxy(file, {
    LISTEN_HOST: addresses.host,
    KAFKA_PORTS: addresses.ports.join('-'),
    METRICS_PORT: String(addresses.metricsPort),
    ...Object.fromEntries(
      addresses.instanceHosts.map((host, index) => [`INSTANCE_${index + 1}`, host]),
    ),
  });
}

/** Runs HAProxy with an example file or an absolute path. `variables` override its `presetenv` lines. */
export function runHaproxy(example: string, variables: Readonly<Record<string, string>>): Haproxy {
  const file = resolve(projectRoot, 'docs/examples/deployment', example);
  const child = spawn('haproxy', ['-db', '-f', file], {
    env: { ...HAPROXY_ENVIRONMENT, ...variables },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const log: string[] = [];
  createInterface({ input: child.stderr }).on('line', (line) => log.push(line));
  const closed = once(child, 'close');
  return {
    log,
    stopListening: () => void child.kill('SIGUSR1'),
    async stop() {
      child.kill('SIGKILL');
      await closed;
    },
  };
}
