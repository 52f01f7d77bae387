import { expect } from 'chai';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import type { Group } from '../../machines/model/group.ts';
import { membersView } from '../../src/admin/api/views/members.ts';
import type { CommandIo } from '../../src/cli/command-io.ts';
import type { GroupSource } from '../../src/cli/groups/group-source.ts';
import { showMembers } from '../../src/cli/groups/groups.ts';
import { ClassicMembersFixture, MEMBER_A } from '../support/server/classic-members-fixture.ts';

describe('member protocols of a mixed group', () => {
  let fixture: ClassicMembersFixture;

  before(async () => {
    fixture = await new ClassicMembersFixture().load();
    await fixture.host(MEMBER_A);
    await fixture.streams();
  });

  it('appear in the console API', () => {
    const { members } = runToCompletion(membersView(fixture.group as Group));
    expect(members.map(({ name, protocol }) => `${name} ${protocol}`)).to.deep.equal([
      'A classic',
      'S streams',
    ]);
  });

  it('appear as the last column of groups members', async () => {
    const [group] = await fixture.harness.settle(fixture.harness.router.describe(['g']));
    const source = { read: async () => group } as unknown as GroupSource;
    const output: string[] = [];
    const io = { out: (text: string) => void output.push(text) } as unknown as CommandIo;
    await showMembers(source, 'g', { json: false, io });
    expect(output.join('').match(/\w+$/gm)).to.deep.equal(['PROTOCOL', 'classic', 'streams']);
  });
});
