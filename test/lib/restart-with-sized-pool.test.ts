import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import {
  type RestartableProcess,
  restartWithSizedPool,
} from '../../src/lib/restart-with-sized-pool.ts';
import { mainFile } from '../support/headgate-process.ts';

const SERVER = {
  argv: ['/bin/node', '/bin/headgate', 'serve', '--config', 'a b.properties'],
  env: { HEADGATE_PORT: '9200' },
  execArgv: [],
  execPath: '/bin/node',
};

/** Returns the arguments of each call of `execve`. */
function restartsOf(changes: Partial<RestartableProcess>): unknown[] {
  const calls: unknown[] = [];
  restartWithSizedPool({ ...SERVER, execve: (...args) => calls.push(args), ...changes });
  return calls;
}

describe('restartWithSizedPool', () => {
  it('restarts the server with the flag, its arguments and its environment', () => {
    const args = ['--v8-pool-size=0', '/bin/headgate', 'serve', '--config', 'a b.properties'];
    expect(restartsOf({})).to.deep.equal([['/bin/node', ['/bin/node', ...args], SERVER.env]]);
  });

  const KEPT: Record<string, Partial<RestartableProcess>> = {
    'a process that has the flag': { execArgv: ['--v8-pool-size=0'] },
    'a process with other flags': { execArgv: ['--inspect'] },
    'a process with a pool size in NODE_OPTIONS': { env: { NODE_OPTIONS: '--v8-pool-size=2' } },
    'another command': { argv: ['/bin/node', '/bin/headgate', 'groups', 'list'] },
    'a child with an IPC channel': { channel: {} },
    'a server whose argument names a descriptor': { argv: [...SERVER.argv, '/proc/self/fd/11'] },
    'a server whose variable names one': { env: { HEADGATE_UPSTREAM_CONFIG: '/dev/fd/3' } },
  };
  for (const [name, changes] of Object.entries(KEPT)) {
    it(`does not restart ${name}`, () => {
      expect(restartsOf(changes)).to.deep.equal([]);
    });
  }

  it('continues if Node.js lacks execve or rejects the call', () => {
    const execve = () => {
      throw new Error('The feature process.execve is unavailable on the current platform');
    };
    expect(() => restartWithSizedPool(SERVER)).not.to.throw();
    expect(() => restartWithSizedPool({ ...SERVER, execve })).not.to.throw();
  });

  it("leaves the command with a shebang that BusyBox's env accepts", () => {
    expect(readFileSync(mainFile, 'utf8').split('\n')[0]).to.equal('#!/usr/bin/env node');
  });
});
