import { expect } from 'chai';
import type { ImportedMember } from '../../../machines/migration/commands.ts';
import { ASSIGNOR_ERRORS } from '../../../machines/model/classic-metadata.ts';
import { blockersText } from '../../../src/gateway/migration/blockers.ts';
import type { RunDependencies } from '../../../src/gateway/migration/migration-run.ts';
import { accessBlockers, rehearseTakeover } from '../../../src/gateway/migration/rehearsal.ts';
import { importedMember, joiningMember } from '../../support/machines/classic-requests.ts';
import {
  ClassicMembersFixture,
  GENERATION,
  MEMBER_A,
} from '../../support/server/classic-members-fixture.ts';

describe('rehearseTakeover()', () => {
  async function rehearse(...members: ImportedMember[]): Promise<string> {
    const fixture = await new ClassicMembersFixture().load();
    const deps = {
      coordinator: () => ({ migration: fixture.migration }),
    } as unknown as RunDependencies;
    const inspection = { generationId: GENERATION, members, blockers: [] };
    const blockers = await fixture.harness.settle(rehearseTakeover(deps, 'g', inspection));
    expect([fixture.group, fixture.storedRecords]).to.deep.equal([undefined, []]);
    return blockersText(blockers);
  }
  const withAssignment = (fields: Partial<ImportedMember['assignment']>): ImportedMember => ({
    ...MEMBER_A,
    assignment: { ...MEMBER_A.assignment, ...fields },
  });

  it('passes a healthy group', async () => {
    expect(await rehearse(MEMBER_A, importedMember(joiningMember('B'), []))).to.equal('');
  });

  it('names a member that runs another topology', async () => {
    const other = importedMember(joiningMember('B', { topics: ['in'] }), []);
    expect(await rehearse(MEMBER_A, other)).to.match(/"B" does not subscribe to in2/);
  });

  it('reports a group that its leader has stopped', async () => {
    const errorCode = ASSIGNOR_ERRORS.missingSourceTopics;
    expect(await rehearse(withAssignment({ errorCode }))).to.match(/told to stop.* source topic/);
  });

  it("reports an application that reads one of Kafka's internal topics", async () => {
    const member = withAssignment({
      assignedPartitions: [{ topic: '__consumer_offsets', partitions: [0] }],
      activeTasks: [{ subtopologyId: '0', partition: 0 }],
    });
    expect(await rehearse(member)).to.match(/Kafka internal topics: __consumer_offsets/);
  });
});

describe('accessBlockers()', () => {
  const READ = 1 << 3;
  const DESCRIBE = 1 << 8;
  const UNREPORTED = -(2 ** 31);

  it('reports a gateway that may describe the group but not join it', async () => {
    const texts = [DESCRIBE, DESCRIBE | READ, UNREPORTED].map(async (authorizedOperations) => {
      const upstream = { requestCoordinator: async () => ({ groups: [{ authorizedOperations }] }) };
      return blockersText(await accessBlockers({ upstream } as unknown as RunDependencies, 'g'));
    });
    expect(await Promise.all(texts)).to.deep.equal([
      'The gateway may not join the upstream group. Grant the gateway READ on the group.',
      '',
      '',
    ]);
  });
});
