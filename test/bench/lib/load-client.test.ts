import { expect } from 'chai';
import { LoadClient, SOURCE_TOPIC } from '../../../bench/lib/load-client.ts';
import { withServer } from '../../../bench/lib/server-process.ts';

describe('LoadClient', () => {
  it('waits for a delayed assignment before it considers a group stable', () =>
    withServer(['group.streams.initial.rebalance.delay.ms=1000'], async (_server, address) => {
      const client = await LoadClient.connect(address, 1);
      await client.createSourceTopic(2);
      const member = client.createMember(0, { groupId: 'group', topics: [SOURCE_TOPIC] });
      await client.joinAndWaitUntilStable([member]);
      expect(member.owned.activeTasks).to.deep.equal([{ subtopologyId: '0', partitions: [0, 1] }]);
    }));
});
