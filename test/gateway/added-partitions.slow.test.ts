import { expect } from 'chai';
import { decodeUpstreamResponse } from '../../src/upstream/decode-response.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { takeAddedPartitions, withDirectTag } from '../support/gateway/direct-frames.ts';
import { INPUT, QUICK, runs, StatefulGroup } from '../support/gateway/stateful-group.ts';
import { PARTITIONS } from '../support/migration/scripted-members.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const COPY = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [INPUT] }] };
const FIRST_ADDED = PARTITIONS.length;
/** An old partition and an added one without a commit, and an added one with a commit. */
const TOPICS = [{ name: INPUT, partitionIndexes: [FIRST_ADDED - 1, FIRST_ADDED, FIRST_ADDED + 1] }];

describe('the added partitions of an input, behind a gateway', () => {
  let group: StatefulGroup;
  let client: WireClient;

  beforeEach(async () => {
    group = await StatefulGroup.open(QUICK, { hasStandby: true });
    client = await WireClient.connect(group.instance.address.port);
  });

  afterEach(async () => {
    client.destroy();
    await group.close();
  });

  it('start at 0 for a member with any version of OffsetFetch, but not for a tool', async () => {
    const { groupId, cluster } = group;
    const member = await group.start(COPY);
    cluster.setTopic(INPUT, FIRST_ADDED + 2);
    await waitFor('the added tasks', async () => {
      await runs(member);
      return member.owned.activeTasks[0]?.partitions.length === FIRST_ADDED + 2;
    });
    cluster.group(groupId).offsets.set(offsetKey(INPUT, FIRST_ADDED + 1), 5n);
    const fetch = (version: number, requireStable: boolean, fields: object = {}) =>
      waitFor('the offsets', async () => {
        const wanted = { groupId, topics: TOPICS, ...fields };
        const body = version < 8 ? wanted : { groups: [wanted] };
        const response = await client.call('OffsetFetch', version, { ...body, requireStable });
        const [topic] = (response.groups[0] ?? response).topics;
        return topic?.partitions.map(({ committedOffset }) => Number(committedOffset));
      });
    const [memberId] = group.stored?.members.keys() ?? [];
    expect({
      member: await fetch(9, true, { memberId, memberEpoch: member.memberEpoch }),
      olderMembers: [await fetch(7, true), await fetch(8, true)],
      tools: [await fetch(7, false), await fetch(8, false), await fetch(9, true)],
    }).to.deep.equal({
      member: [-1, 0, 5],
      olderMembers: Array(2).fill([-1, 0, 5]),
      tools: Array(3).fill([-1, -1, 5]),
    });
    expect([...cluster.group(groupId).offsets.values()]).to.deep.equal([5n]);
  });

  for (const hasLibrary of [true, false]) {
    it(`are ${hasLibrary ? 'named only with the tasks of a member with' : 'never named to a member without'} the library`, async () => {
      const heartbeat = (fields: object) =>
        waitFor('an accepted heartbeat', async () => {
          const body = { groupId: group.groupId, memberId: 'm', ...fields };
          const frame = client.request('StreamsGroupHeartbeat', 1, body);
          client.write(hasLibrary ? withDirectTag(frame) : frame);
          const [bytes = expect.fail()] = await client.take(1);
          const response = decodeUpstreamResponse('StreamsGroupHeartbeat', 1, bytes);
          return response.errorCode === 0 && { ...response, text: takeAddedPartitions(bytes).text };
        });
      const none = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
      const join = { processId: 'p', rebalanceTimeoutMs: 60_000, topology: COPY, ...none };
      let last = await heartbeat({ memberEpoch: 0, ...join });
      await waitFor('the tasks', async () => {
        if (last.activeTasks?.length) return true;
        expect(last.text).to.equal(undefined);
        last = await heartbeat({ memberEpoch: last.memberEpoch, ...none });
        return false;
      });
      const { memberEpoch, activeTasks } = last;
      await heartbeat({ memberEpoch, ...none, activeTasks });
      expect([last.text, (await heartbeat({ memberEpoch })).text]).to.deep.equal([
        hasLibrary ? `${INPUT}=${FIRST_ADDED}` : undefined,
        undefined,
      ]);
    });
  }
});
