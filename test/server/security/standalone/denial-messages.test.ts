import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { RunningCoordinator } from '../../../../src/app/coordinator.ts';
import { throwIfError } from '../../../../src/client/client-error.ts';
import { joinGroup } from '../../../../src/library/client.ts';
import { ERROR_CODES } from '../../../../src/wire/errors.ts';
import { FakeIo } from '../../../support/fake-io.ts';
import { rejectionOf } from '../../../support/rejection-of.ts';
import { startInProcess } from '../../../support/server/in-process-server.ts';

const ACLS = `
allow User:* Read group literal read-only
allow User:* Read,DescribeConfigs group literal workers
`;

describe('the messages for a missing ACL', () => {
  let folder: string;
  let server: RunningCoordinator;
  let bootstrap: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-denials-'));
    const file = join(folder, 'acls.txt');
    writeFileSync(file, ACLS);
    server = await startInProcess(
      {
        'admin.port': 'off',
        store: 'memory',
        'assignor.threads': '1',
        'acl.file': file,
      },
      { processMetrics: false },
    );
    bootstrap = `127.0.0.1:${server.address.port}`;
  });
  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  for (const [groupId, remedy] of [
    ['read-only', 'Grant the user DESCRIBE_CONFIGS on the group'],
    ['workers', "Check the user's ACLs on the topics"],
  ] as const) {
    it(`joinGroup says "${remedy}"`, async () => {
      const joining = joinGroup({
        bootstrap,
        groupId,
        subtopologies: [{ subtopologyId: '0', sourceTopics: ['jobs'] }],
        onAssigned() {},
        onRevoked() {},
        onLost() {},
      });
      expect(String(await rejectionOf(joining))).to.include(remedy);
    });
  }

  it("replaces the empty message of a broker's FindCoordinator response", () => {
    const entry = { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED, errorMessage: '' };
    expect(() => throwIfError(entry, 'describe')).to.throw("Check the user's ACLs on the group");
  });

  it('groups delete names the right', async () => {
    const io = new FakeIo();
    await io.run('groups', 'delete', 'workers', '--bootstrap', bootstrap);
    expect(io.output).to.include('the user needs DELETE on the group');
  });
});
