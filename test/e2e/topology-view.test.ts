import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { toWire } from '../../src/description/wire-format.ts';
import { FakeIo } from '../support/fake-io.ts';
import { enableCompaction, withDefaultCoordinator } from '../support/server/default-coordinator.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';
import { counting } from '../topology-view/samples.ts';

function topologyWith(store: string) {
  const changelog = {
    name: `app-${store}-changelog`,
    topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
  };
  return {
    epoch: 0,
    subtopologies: [
      { subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics: [changelog] },
    ],
  };
}

describe('topologies of a standalone coordinator with default settings', function () {
  this.timeout(60_000);

  it('shows the heartbeat until a description is pushed, then draws and compares versions', () =>
    withDefaultCoordinator({}, async ({ connection, groups, admin }) => {
      await createTopics(connection, { in: 1 });
      for (const store of ['old', 'new']) {
        const member = new ScriptedMember(connection, {
          groupId: 'app',
          topology: topologyWith(store),
        });
        await member.join();
        expect(await groups('topology', 'app')).to.contain(`Changelog: app-${store}-changelog`);
        await connection.request('StreamsGroupTopologyDescriptionUpdate', {
          groupId: 'app',
          memberId: member.memberId,
          topologyEpoch: 0,
          topologyDescription: toWire(counting(store)),
        });
        expect(await groups('topology', 'app')).to.contain(`Processor: count (stores: [${store}])`);
        await member.leave();
      }
      expect(await groups('topology', 'app', '--diff')).to.contain('stores: [old] -> [new]');
      const response = await fetch(`http://${admin}/groups/app/topology?format=svg`);
      expect(response.headers.get('content-type')).to.equal('image/svg+xml');
      expect(await response.text()).to.match(/>out<\/text>\n.*>\(missing\)</);
    }));

  it('warns about an uncompacted changelog until it is repaired', () =>
    withDefaultCoordinator({}, async ({ connection, groups, log, bootstrap }) => {
      await createTopics(connection, { in: 1, 'app-s-changelog': 1 });
      await new ScriptedMember(connection, { groupId: 'app', topology: topologyWith('s') }).join();
      const warning = await waitFor('the warning', async () =>
        log
          .texts('warn')
          .find((text) => text.includes('app-s-changelog has cleanup.policy=delete')),
      );
      const io = new FakeIo();
      await io.run('groups', 'describe', 'app', '--bootstrap', bootstrap);
      expect(io.output).to.contain(`\nWarning: ${warning}\n`);
      await enableCompaction(connection, 'app-s-changelog');
      expect(await groups('describe', 'app')).not.to.contain('Warning');
    }));
});
