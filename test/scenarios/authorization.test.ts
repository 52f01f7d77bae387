import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import type { Operation, ResourceType } from '../../src/security/authorize.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const topology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['in'],
      stateChangelogTopics: ['app-a-changelog', 'app-b-changelog'].map((name) => ({
        name,
        partitions: 0,
        replicationFactor: 0,
      })),
    },
  ],
};

describe('authorization', () => {
  afterEach(closeCoordinators);

  for (const grant of ['CREATE CLUSTER kafka-cluster', 'CREATE TOPIC app-b-changelog']) {
    it(`S67 reports a missing CREATE permission as a status, not an error (C-3, ${grant})`, () =>
      inTemporaryFolder(async (folder) => {
        const withheld = new Set(['CREATE CLUSTER kafka-cluster', 'CREATE TOPIC app-b-changelog']);
        const allows = (_: unknown, operation: Operation, type: ResourceType, name: string) =>
          !withheld.has(`${operation} ${type} ${name}`);
        const coordinator = await openCoordinator(folder, {}, { authorizer: { allows } });
        const { connection, log } = coordinator;
        // Grant the permission briefly to create the source topic.
        withheld.delete('CREATE CLUSTER kafka-cluster');
        await createTopics(connection, { in: 2 });
        withheld.add('CREATE CLUSTER kafka-cluster');

        const member = new ScriptedMember(connection, { groupId: 'g', memberId: 'A', topology });
        const responses = [await member.join(), await member.heartbeat(), await member.heartbeat()];
        for (const { errorCode, status } of responses) {
          expect(errorCode).to.equal(0);
          expect(status).to.deep.equal([
            {
              statusCode: 3,
              statusDetail:
                'Internal topics are missing: app-a-changelog, app-b-changelog; ' +
                'CREATE is not authorized on app-b-changelog',
            },
          ]);
        }
        const attempts = () => log.lines.filter(({ text }) => text === 'Creating internal topics');
        expect(attempts()).to.deep.equal([]);

        withheld.delete(grant);
        let statuses = (await member.acknowledge()).status;
        for (let heartbeats = 0; statuses?.length !== 0 && heartbeats < 1_000; heartbeats++) {
          statuses = (await member.acknowledge()).status;
        }
        expect(statuses).to.deep.equal([]);
        await member.acknowledge();
        expect(member.owned.activeTasks).to.deep.equal([
          { subtopologyId: '0', partitions: [0, 1] },
        ]);
        expect(attempts()).to.have.length(1);
        await coordinator.close();
      }));
  }
});
