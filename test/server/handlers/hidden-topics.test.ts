import { expect } from 'chai';
import { lendRights } from '../../../src/server/handlers/hidden-topics.ts';
import { VisiblePatterns } from '../../../src/server/security/visible-patterns.ts';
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
