import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import type { MigrationStatus } from '../../../src/gateway/migration/status.ts';
import { FakeIo } from '../../support/fake-io.ts';

const READY: MigrationStatus = {
  groupId: 'g',
  phase: 'Upstream',
  sinceMs: null,
  policy: 'upgrade',
  members: [],
  blockers: [],
  warnings: ['A warning.'],
  nextStep: 'Restart.',
};
const UNEQUAL: MigrationStatus = { ...READY, hasUnequalInputs: true };

async function exitCode(status: MigrationStatus, ...flags: readonly string[]): Promise<number> {
  await using server = createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' });
    response.end(JSON.stringify(status));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const admin = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return await new FakeIo().run('groups', 'migration', 'g', '--admin', admin, ...flags);
}

describe('groups migration', () => {
  it('fails the check for unequal inputs, but not for other warnings', async () => {
    expect(await exitCode(UNEQUAL, '--check')).to.equal(1);
    expect(await exitCode(UNEQUAL)).to.equal(0);
    expect(await exitCode(READY, '--check')).to.equal(0);
  });

  it('passes unequal inputs with --allow-unequal-inputs, but no blocker', async () => {
    const flags = ['--check', '--allow-unequal-inputs'];
    expect(await exitCode(UNEQUAL, ...flags)).to.equal(0);
    const blockers = [{ kind: 'policy', memberId: null, text: 'No.', remedy: null }] as const;
    expect(await exitCode({ ...UNEQUAL, blockers }, ...flags)).to.equal(1);
  });
});
