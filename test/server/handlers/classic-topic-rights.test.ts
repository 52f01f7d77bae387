import { expect } from 'chai';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { VisiblePatterns } from '../../../src/server/security/visible-patterns.ts';
import { errorName } from '../../../src/wire/errors.ts';
import { joinHeartbeat } from '../../support/actors/harness.ts';
import { subtopology, topology } from '../../support/machines/topology-samples.ts';
import {
  ALL_TASKS,
  ClassicMembersFixture,
  MEMBER_A,
  takeoverOf,
} from '../../support/server/classic-members-fixture.ts';

const REJOIN = 'REBALANCE_IN_PROGRESS';
const hiding = (topic: string): Authorizer => ({ allows: (...args) => !args.includes(topic) });

describe("a classic member's topic rights", () => {
  let fixture: ClassicMembersFixture;

  beforeEach(async () => {
    fixture = await new ClassicMembersFixture().load();
  });

  /** Hosts member A in a group whose first subtopology reads `in` through a pattern. */
  async function hostWithPattern(): Promise<void> {
    const { harness, migration } = fixture;
    const subtopologies = [
      subtopology('0', { sourceTopicRegex: ['i.'] }),
      subtopology('1', { sourceTopics: ['in2'] }),
    ];
    const join = joinHeartbeat('g', 'S', topology(...subtopologies));
    await harness.settle(migration.beginTakeover({ ...takeoverOf(MEMBER_A), join }));
    await harness.settle(migration.completeTakeover('g'));
  }

  it('stop a running member when they are revoked, and let its session expire', async () => {
    await fixture.host(MEMBER_A);
    await fixture.rejoin(ALL_TASKS);
    expect(await fixture.heartbeat()).to.equal('NONE');
    fixture.authorizer = hiding('log');
    await fixture.harness.clock.advance(MEMBER_A.sessionTimeoutMs - 5_000);
    const { errorCode, assignment } = await fixture.sync();
    expect([errorName(errorCode), assignment.length]).to.deep.equal([REJOIN, 0]);
    expect(await fixture.heartbeat()).to.equal(REJOIN);
    expect((await fixture.join(ALL_TASKS)).error).to.equal('TOPIC_AUTHORIZATION_FAILED');
    await fixture.harness.clock.advance(6_000);
    expect(fixture.group?.members.has('A')).to.equal(false);
  });

  it('do not change the answer to a stranger', async () => {
    await fixture.host(MEMBER_A);
    fixture.authorizer = hiding('log');
    expect(await fixture.heartbeat({ memberId: 'stranger' })).to.equal('UNKNOWN_MEMBER_ID');
  });

  it('make the client retry while a verdict is unavailable', async () => {
    await fixture.host(MEMBER_A);
    fixture.authorizer = { allows: () => true, prepare: async () => false };
    expect([
      (await fixture.join(ALL_TASKS)).error,
      errorName((await fixture.sync()).errorCode),
      await fixture.heartbeat(),
    ]).to.deep.equal([
      'COORDINATOR_LOAD_IN_PROGRESS',
      'COORDINATOR_NOT_AVAILABLE',
      'COORDINATOR_NOT_AVAILABLE',
    ]);
  });

  it("keep a pattern's hidden match out of the assignment", async () => {
    await hostWithPattern();
    const subscription = { userEndpoint: { host: 'a', port: 1 } };
    expect(JSON.stringify((await fixture.rejoin(ALL_TASKS, subscription)).activeByHost)).to.include(
      '"in"',
    );
    fixture.authorizer = hiding('in');
    const { assignedPartitions, activeTasks, activeByHost } = await fixture.rejoin(
      ALL_TASKS,
      subscription,
    );
    expect([assignedPartitions, activeTasks, activeByHost[0]?.partitions]).to.deep.equal([
      [{ topic: 'in2', partitions: [0, 1] }],
      [0, 1].map((partition) => ({ subtopologyId: '1', partition })),
      [0, 1].map((partition) => ({ topic: 'in2', partition })),
    ]);
  });

  it('are used for a pattern search, unlike those of a stranger', async () => {
    await hostWithPattern();
    const { patterns, clock } = fixture.harness;
    const visiblePatterns = new VisiblePatterns(patterns, hiding('none'), clock);
    fixture.visiblePatterns = visiblePatterns;
    await fixture.load({ patterns: visiblePatterns });
    await fixture.heartbeat();
    await fixture.heartbeat({ memberId: 'stranger' });
    await fixture.join('', {}, { memberId: 'stranger' });
    await fixture.send('LeaveGroup', { groupId: 'g', members: [{ memberId: 'stranger' }] });
    expect(visiblePatterns.isWaiting('g')).to.equal(true);
    await fixture.heartbeat();
    expect(visiblePatterns.isWaiting('g')).to.equal(false);
  });
});
