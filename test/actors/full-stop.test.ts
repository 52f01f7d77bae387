import { expect } from 'chai';
import { type Options, SETTINGS, startGroup, TASKS } from '../support/actors/threaded-group.ts';
import {
  STATEFUL,
  STATELESS,
  subtopology,
  topology,
} from '../support/machines/topology-samples.ts';

const RETRY = 'COORDINATOR_LOAD_IN_PROGRESS';
const REFUSAL = 'STREAMS_INVALID_TOPOLOGY_EPOCH';

/** Starts the old version. Members that are added later have one more store. */
async function startOldVersion(options: Options = {}) {
  const group = await startGroup(['a1', 'b1'], { topology: STATELESS, ...options });
  for (const { name } of STATEFUL.subtopologies[0]?.stateChangelogTopics ?? [])
    group.harness.topics.set(name, TASKS);
  group.topology = STATEFUL;
  return group;
}

describe('a changed topology after a full stop without a leave', () => {
  for (const [title, isStatic, hasLeft, memberId, epoch] of [
    ['on the same disk', false, false, 'a2', 0],
    ['on a new disk', false, false, 'c1', 0],
    ['with an epoch that is no update', false, false, 'a2', 5],
    ['after a crash of static members', true, false, 'a2', 0],
    ['after a temporary leave', true, true, 'a2', 0],
  ] as const) {
    it(`waits for the old sessions, and then runs, ${title}`, async () => {
      const group = await startOldVersion({ isStatic });
      for (const oldId of ['a1', 'b1']) {
        await group.heartbeat(oldId);
        if (hasLeft) Object.assign(group.threadOf(oldId).fields, { memberEpoch: -2 });
        await group.heartbeat(oldId);
        await group.close(oldId);
        await group.run(1_000);
      }
      group.topology = { ...STATEFUL, epoch };
      group.add(memberId, 'a1', isStatic ? { instanceId: 'a1' } : {});
      const errors = new Set<string>();
      for (let ms = 0; ms < SETTINGS.sessionTimeoutMs + 10_000; ms += 500) {
        errors.add(await group.heartbeat(memberId));
        await group.clock.advance(500);
      }
      expect([...errors]).to.deep.equal([RETRY, 'NONE']);
      expect(group.activeTasks(memberId)).to.have.length(TASKS);
    });
  }

  type Group = Awaited<ReturnType<typeof startGroup>>;
  const refusals: Record<string, (group: Group) => unknown> = {
    'an old member has reconnected': (group) => group.reconnect('b1'),
    'Headgate has closed the connection of an old member': async (group) => {
      await group.reconnect('b1');
      await group.close('b1', false);
    },
    'the old members have not been heard since a load': async ({ harness }) => {
      for (const shard of harness.shards.all) shard.unload();
      await harness.settle(harness.shards.load());
    },
    'it moves an input to another subtopology': (group) => {
      group.topology = topology(subtopology('1', { sourceTopics: ['in'] }));
    },
  };
  for (const [title, change] of Object.entries(refusals)) {
    it(`is refused if ${title}`, async () => {
      const group = await startOldVersion();
      for (const oldId of ['a1', 'b1']) await group.close(oldId);
      group.add('c1');
      expect(await group.heartbeat('c1')).to.equal(RETRY);
      await change(group);
      group.add('d1');
      expect(await group.heartbeat('d1')).to.equal(REFUSAL);
    });
  }

  for (const [title, next] of [
    ['the old topology', STATELESS],
    ['a topology update', { ...STATEFUL, epoch: 1 }],
  ] as const) {
    it(`does not delay ${title}`, async () => {
      const group = await startOldVersion();
      for (const oldId of ['a1', 'b1']) await group.close(oldId);
      group.topology = next;
      group.add('c1');
      expect(await group.heartbeat('c1')).to.equal('NONE');
    });
  }
});
