import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { errorName } from '../../src/wire/errors.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const GROUP = 32;
const SET = 0;
const DELETE = 1;

/** Builds a topology whose only subtopology reads `in` and has a changelog. */
function stateful(replicationFactor = 0) {
  const changelog = { name: 'app-store-changelog', partitions: 0, replicationFactor };
  return {
    epoch: 0,
    subtopologies: [
      { subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics: [changelog] },
    ],
  };
}

async function groupEpoch(connection: ClientConnection, groupId = 'g'): Promise<number> {
  const { groups } = await connection.request('StreamsGroupDescribe', { groupIds: [groupId] });
  return groups[0]?.groupEpoch ?? -1;
}

async function alterGroup(
  connection: ClientConnection,
  name: string,
  value: string | null,
): Promise<string> {
  const { responses } = await connection.request('IncrementalAlterConfigs', {
    resources: [
      {
        resourceType: GROUP,
        resourceName: 'g',
        configs: [{ name, configOperation: value === null ? DELETE : SET, value }],
      },
    ],
  });
  return errorName(responses[0]?.errorCode ?? -1);
}

async function runRounds(members: readonly ScriptedMember[], count = 4): Promise<void> {
  for (let round = 0; round < count; round++) {
    for (const member of members) {
      const { errorCode, errorMessage } = await member.acknowledge();
      expect(errorCode, errorMessage ?? '').to.equal(0);
    }
  }
}

describe('configuration', () => {
  afterEach(closeCoordinators);

  it('S53 bumps the group epoch once, on the next heartbeat, when an assignment config changes', () =>
    inTemporaryFolder(async (folder) => {
      // Scripted members report no offsets, so a warm-up would never finish.
      const noWarmups = { 'group.streams.num.warmup.replicas': '0' };
      const first = await openCoordinator(folder, noWarmups);
      const { connection } = first;
      await createTopics(connection, { in: 2, 'app-store-changelog': 2 });
      const topology = stateful();
      const newMember = (memberConnection: ClientConnection, memberId: string) =>
        new ScriptedMember(memberConnection, {
          groupId: 'g',
          memberId,
          processId: memberId,
          topology,
        });
      const members = ['A', 'B'].map((memberId) => newMember(connection, memberId));
      for (const member of members) await member.join();
      await runRounds(members);
      const stableEpoch = await groupEpoch(connection);
      const standbys = 'streams.num.standby.replicas';

      expect(await alterGroup(connection, standbys, '1')).to.equal('NONE');
      expect(await groupEpoch(connection), 'before any heartbeat').to.equal(stableEpoch);
      await runRounds(members);
      expect(await groupEpoch(connection), 'set').to.equal(stableEpoch + 1);
      expect(members.map(({ owned }) => owned.standbyTasks.length)).to.deep.equal([1, 1]);
      expect(await alterGroup(connection, standbys, '1')).to.equal('NONE');
      await runRounds(members);
      expect(await groupEpoch(connection), 'set to the same value').to.equal(stableEpoch + 1);

      for (const [name, value] of [
        [standbys, '99'],
        [standbys, '-1'],
        [standbys, 'many'],
        ['streams.heartbeat.interval.ms', '60000'],
        ['streams.assignor.name', 'unheard-of'],
      ] as const) {
        expect(await alterGroup(connection, name, value), `${name}=${value}`).to.equal(
          'INVALID_CONFIG',
        );
      }
      await runRounds(members);
      expect(await groupEpoch(connection), 'refused').to.equal(stableEpoch + 1);
      await first.close();

      // Disable the short handover interval, which would hide the configured heartbeat interval.
      const second = await openCoordinator(folder, {
        ...noWarmups,
        'handover.heartbeat.interval.ms': '0',
      });
      // The members resume with their epochs on a new connection.
      for (const { memberId, memberEpoch } of members) {
        const response = await second.connection.request('StreamsGroupHeartbeat', {
          groupId: 'g',
          memberId,
          memberEpoch,
        });
        expect([response.errorCode, response.memberEpoch]).to.deep.equal([0, memberEpoch]);
      }
      expect(await groupEpoch(second.connection), 'restarted').to.equal(stableEpoch + 1);

      expect(await alterGroup(second.connection, standbys, null)).to.equal('NONE');
      expect(await alterGroup(second.connection, 'streams.heartbeat.interval.ms', '6000')).to.equal(
        'NONE',
      );
      const [member] = members;
      const response = await second.connection.request('StreamsGroupHeartbeat', {
        groupId: 'g',
        memberId: member?.memberId ?? '',
        memberEpoch: member?.memberEpoch ?? 0,
      });
      expect(await groupEpoch(second.connection), 'deleted').to.equal(stableEpoch + 2);
      expect(response.errorCode).to.equal(0);
      expect(response.heartbeatIntervalMs).to.equal(6000);
      await second.close();
    }));

  it('S25 reports a failed topic creation, backs off, and clears the status once the topic exists', () =>
    inTemporaryFolder(async (folder) => {
      const coordinator = await openCoordinator(folder);
      const { connection, log } = coordinator;
      await createTopics(connection, { in: 2 });
      const members = ['A', 'B'].map(
        (memberId) =>
          new ScriptedMember(connection, { groupId: 'g', memberId, topology: stateful(5) }),
      );
      const first = await Promise.all(members.map((member) => member.join()));
      expect(first.map(({ errorCode }) => errorCode)).to.deep.equal([0, 0]);
      for (let heartbeats = 0; heartbeats < 20; heartbeats++) {
        for (const member of members) {
          const { status } = await member.heartbeat();
          expect(status?.map(({ statusCode }) => statusCode)).to.deep.equal([3]);
          expect(status?.[0]?.statusDetail).to.contain('app-store-changelog');
          expect(status?.[0]?.statusDetail).to.contain('replication factor 5: expected 1');
        }
      }
      const attempts = log.lines.filter(({ text }) => text === 'Creating internal topics');
      expect(attempts, 'within two heartbeat intervals').to.have.length(1);

      await createTopics(connection, { 'app-store-changelog': 2 });
      await runRounds(members);
      expect((await members[0]?.heartbeat())?.status ?? []).to.deep.equal([]);
      expect(members.map(({ owned }) => owned.activeTasks.length)).to.deep.equal([1, 1]);
      await coordinator.close();
    }));
});
