import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { REBALANCE_NOW } from '../../../machines/model/classic-metadata.ts';
import { blockersText } from '../../../src/gateway/migration/blockers.ts';
import type { ObservedMember } from '../../../src/gateway/migration/classic-observer.ts';
import { upstreamGroupStatus } from '../../../src/gateway/migration/status-report.ts';
import type {
  UpstreamMember,
  UpstreamMembership,
} from '../../../src/gateway/placeholder/upstream-group.ts';
import { encodeConsumerSubscription } from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { decodeSubscription } from '../../../src/wire/classic-streams/subscription.ts';
import { GROUP_SETTINGS } from '../../support/machines/in-memory-coordinator.ts';
import { encodeSubscription } from '../../support/migration/encode-subscription.ts';
import {
  classicAssignment,
  classicSubscription,
} from '../../support/migration/scripted-members.ts';

type Changes = {
  group?: Partial<UpstreamMembership>;
  member?: Partial<UpstreamMember>;
  observed?: Partial<ObservedMember>;
};

const MEMBER: UpstreamMember = {
  memberId: 'm',
  groupInstanceId: null,
  clientId: 'orders-1',
  clientHost: '/10.0.0.1',
  memberMetadata: classicSubscription([0]),
  memberAssignment: classicAssignment([0, 1]),
};
const OBSERVED: ObservedMember = {
  clientHost: '/10.0.0.7',
  generationId: 3,
  join: undefined,
  hasCommitted: true,
  seenAtMs: 0,
  intervalMs: 0,
  connection: new WeakRef({ isClosed: false }),
};
const REBALANCING = { isStable: false, protocolName: '' };

function statusWith(
  { group, member, observed }: Changes,
  settings = GROUP_SETTINGS,
  allowsTakeovers = true,
) {
  return runToCompletion(
    upstreamGroupStatus(
      {
        exists: true,
        isStable: true,
        protocolType: 'consumer',
        protocolName: 'stream',
        placeholder: undefined,
        members: [{ ...MEMBER, ...member }],
        ...group,
      },
      new Map([['m', { ...OBSERVED, ...observed }]]),
      {
        groupId: 'g',
        policy: 'upgrade',
        settings,
        allowsTakeovers,
        patternConsumers: { has: () => false },
        blockers: [],
      },
    ),
  );
}

function withVersion(version: number): Changes {
  const userData = Buffer.from([0, 0, 0, version]);
  return {
    member: { memberMetadata: encodeConsumerSubscription({ consumerVersion: 0, userData }) },
  };
}

describe('the readiness of a classic group', () => {
  const cases: Record<string, [Changes, RegExp]> = {
    'a rebalance': [{ group: REBALANCING }, /^The group is rebalancing/],
    'plain consumers': [{ group: { protocolName: 'range' } }, /not a Kafka Streams application/],
    'plain consumers that are rebalancing': [
      {
        group: REBALANCING,
        observed: { join: { isStreams: false, sessionTimeoutMs: 1, rebalanceTimeoutMs: 1 } },
      },
      /not a Kafka Streams application/,
    ],
    'a missing SyncGroup': [
      { observed: { generationId: undefined } },
      /orders-1 .* has not received its assignment/,
    ],
    'a revocation': [
      { member: { memberMetadata: classicSubscription([2]) } },
      /^Member orders-1 \(10.0.0.7\) is revoking tasks. Wait/,
    ],
    'a follow-up rebalance': [
      { member: { memberAssignment: classicAssignment([0], { nextRebalanceMs: REBALANCE_NOW }) } },
      /orders-1 .* follow-up/,
    ],
    'an old metadata version': [withVersion(6), /orders-1 .* version 6.* upgrade.from/],
    'a future metadata version': [withVersion(12), /orders-1 .* version 12.* offline/],
    'undecodable bytes': [
      { member: { memberAssignment: MEMBER.memberAssignment.subarray(0, 9) } },
      /orders-1 .* cannot use.* offline/,
    ],
    'many direct members': [
      { group: { members: new Array(50).fill({ ...MEMBER, memberId: 'other' }) } },
      /^(Member orders-1 \(10.0.0.1\) [\w ]+\. ){3}Restart .* lists 47 more.$/,
    ],
  };
  for (const [title, [changes, message]] of Object.entries(cases)) {
    it(`is blocked by ${title}`, () => {
      expect(blockersText(statusWith(changes).blockers)).to.match(message);
    });
  }

  it('is not blocked by a scheduled probing rebalance', () => {
    const memberAssignment = classicAssignment([0], { nextRebalanceMs: 600_000n });
    expect(statusWith({ member: { memberAssignment } })).to.deep.include({
      blockers: [],
      warnings: [],
    });
  });

  it('warns about static members, client tags and inputs of unequal width', () => {
    const warnings = (member: Partial<UpstreamMember>) => statusWith({ member }).warnings.join();
    expect(warnings({ groupInstanceId: 'a' })).to.include('4.2 and 4.3');
    const clientTags = [{ key: 'zone', value: 'a' }];
    const memberMetadata = encodeSubscription({
      ...decodeSubscription(MEMBER.memberMetadata),
      clientTags,
    });
    expect(warnings({ memberMetadata })).to.include('streams.rack.aware.assignment.tags');
    const memberAssignment = classicAssignment([0, 1, 0], {
      assignedPartitions: [
        { topic: 'in', partitions: [0, 1] },
        { topic: 'table', partitions: [0] },
      ],
    });
    expect(warnings({ memberAssignment })).to.include('different partition counts (in=2, table=1)');
    expect(warnings({ memberAssignment })).to.match(/idle.ms=-1.* earliest or latest/);
    expect(warnings({ memberAssignment })).to.match(/before 4\.5 stalls.* restart after/);
    expect(statusWith({ member: { memberAssignment } })).to.deep.include({
      blockers: [],
      hasUnequalInputs: true,
    });
    expect(statusWith({})).not.to.have.property('hasUnequalInputs');
  });

  it('names the command for failures if a short session timeout would be lost', () => {
    const warnings = (sessionTimeoutMs: number, changes = {}) => {
      const join = { isStreams: true, sessionTimeoutMs, rebalanceTimeoutMs: 300_000 };
      return statusWith({ observed: { join } }, { ...GROUP_SETTINGS, ...changes }).warnings;
    };
    expect(warnings(10_000).join()).to.match(
      /timeout of 10 s .* for up to 45 s\. .* headgate groups config g --set streams.takeover.timeout.ms=10000 /,
    );
    expect(warnings(45_000, { sessionTimeoutMs: 60_000 })).to.deep.equal([]);
    expect(warnings(10_000, { takeoverTimeoutMs: 10_000 })).to.deep.equal([]);
    expect(warnings(10_000, { sessionTimeoutMs: 10_000 })).to.deep.equal([]);
  });

  it('names no command for failures if the server allows no takeovers', () => {
    const join = { isStreams: true, sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 300_000 };
    expect(statusWith({ observed: { join } }, GROUP_SETTINGS, false).warnings).to.deep.equal([
      "The members' session timeout of 10 s does not apply after the migration, so a failed host will pause its tasks for up to 45 s.",
    ]);
  });

  it('warns that standbys would be lost', () => {
    const memberAssignment = classicAssignment([0], {
      standbyTasks: [{ subtopologyId: '0', partition: 1, partitions: [] }],
    });
    expect(statusWith({ member: { memberAssignment } }).warnings.join()).to.include(
      'streams.num.standby.replicas',
    );
  });
});
