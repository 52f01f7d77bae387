import { expect } from 'chai';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { hideTopics, lendRights } from '../../../src/server/handlers/hidden-topics.ts';
import { VisiblePatterns } from '../../../src/server/security/visible-patterns.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo } from '../../support/machines/topology-samples.ts';
import { ClassicMembersFixture } from '../../support/server/classic-members-fixture.ts';
import { incoming } from '../../support/server/incoming.ts';

describe('lendRights', () => {
  it('gives a search the rights of a member, or of a client that joins an empty group', async () => {
    const fixture = await new ClassicMembersFixture().load();
    const { router: coordinator, patterns, clock } = fixture.harness;
    const visiblePatterns = new VisiblePatterns(patterns, { allows: () => true }, clock);
    function lends(memberId: string, isJoin: boolean): boolean {
      void visiblePatterns.search(['.*'], 'g');
      lendRights({ coordinator, visiblePatterns }, { groupId: 'g', memberId }, incoming(0), isJoin);
      return !visiblePatterns.isWaiting('g');
    }
    await fixture.streams();
    expect([lends('S', false), lends('X', false), lends('X', true)]).to.deep.equal([
      true,
      false,
      false,
    ]);
    await fixture.streams({ memberEpoch: -1 });
    expect([lends('S', false), lends('X', true)]).to.deep.equal([false, true]);
  });
});

describe('the refusal of a version that replaces a store', () => {
  const SECRET = 'g-secret-changelog';
  const STATIC = { instanceId: 'i' };
  function version(epoch: number, ...changelogs: string[]): Topology {
    const stateChangelogTopics = changelogs.map((name) => topicInfo(name));
    return {
      epoch,
      subtopologies: [subtopology('0', { sourceTopics: ['a'], stateChangelogTopics })],
    };
  }

  /** Each history returns the fields of the join that follows it. */
  const histories: Record<string, (group: GuardedGroup) => Partial<HeartbeatRequest>> = {
    'the running version': (group) => {
      group.run(version(1, SECRET), 'A');
      return {};
    },
    'a canary that has left': (group) => {
      group.run(version(0), 'A');
      group.run(version(1, SECRET), 'C');
      group.leave('C');
      return {};
    },
    'a withdrawn version': (group) => {
      group.run(version(0), 'A');
      group.run(version(1, SECRET), 'C');
      group.leave('C');
      group.settle('A');
      return {};
    },
    'the version to which the group would return without its static canary': (group) => {
      group.run(version(0, SECRET), 'A');
      group.run(version(1), 'B');
      group.start('C', version(2), STATIC);
      group.leave('B');
      group.settle('A', 'C');
      group.leave('C', { ...STATIC, memberEpoch: -2 });
      return { ...STATIC, topology: version(1, 'g-new-changelog') };
    },
  };
  for (const [owner, happen] of Object.entries(histories)) {
    it(`names a changelog of ${owner} only to a client that may describe it`, async () => {
      const group = new GuardedGroup();
      const fields = { topology: version(2, 'g-new-changelog'), ...happen(group) };
      const request = { ...group.member('F').join(), ...fields };
      const response = group.join('F', { with: request }) ?? expect.fail('No response');
      const { entry, behaviour } = group.coordinator;
      const messageWithout = async (denied: string) => {
        const allows = (...[, , , name]: unknown[]) => name !== denied;
        const dependencies = {
          coordinator: { view: () => entry },
          authorizer: { allows },
          behaviour,
        };
        const stubs = dependencies as unknown as Parameters<typeof hideTopics>[3];
        return (await hideTopics(response, request, incoming(0), stubs)).errorMessage;
      };
      expect(await messageWithout('unrelated')).to.include(`it drops the store of ${SECRET}`);
      expect(await messageWithout(SECRET)).to.equal(
        "Cannot join the group. The details require the DESCRIBE permission on all of the group's topics",
      );
    });
  }
});
