import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { apis, type ResponseInput } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeBroker, versionsWithoutStreams } from '../support/fake-kafka/fake-broker.ts';

const NO_TASKS = { activeTasks: [], standbyTasks: [], warmupTasks: [] };

describe('ScriptedMember', () => {
  let broker: FakeBroker;
  let member: ScriptedMember;
  let responses: ResponseInput<'StreamsGroupHeartbeat'>[];

  beforeEach(async () => {
    const versions = versionsWithoutStreams().set(apis.StreamsGroupHeartbeat.key, {
      min: 0,
      max: 1,
    });
    broker = await FakeBroker.open({ nodeId: 1, clusterId: 'c', clock: systemClock, versions });
    responses = [];
    broker.on(
      'StreamsGroupHeartbeat',
      () => responses.shift() ?? { errorCode: ERROR_CODES.UNKNOWN_MEMBER_ID },
    );
    member = await ScriptedMember.connect({
      host: '127.0.0.1',
      port: broker.port,
      groupId: 'g',
      memberId: 'A',
      processId: 'p',
      topics: ['in'],
    });
  });

  afterEach(async () => {
    member.close();
    await broker.stop();
  });

  /** Returns the epoch and active tasks of each heartbeat sent. */
  const sentHeartbeats = () =>
    broker.requests('StreamsGroupHeartbeat').map(({ memberEpoch, activeTasks }) => ({
      memberEpoch,
      activeTasks,
    }));

  it('joins with its topology, process and no tasks', async () => {
    responses.push({ memberEpoch: 2 });
    await member.join();
    expect(member.memberEpoch).to.equal(2);
    const [join] = broker.requests('StreamsGroupHeartbeat');
    expect(join).to.include({ groupId: 'g', memberId: 'A', memberEpoch: 0, processId: 'p' });
    expect(join?.topology?.subtopologies.map(({ sourceTopics }) => sourceTopics)).to.deep.equal([
      ['in'],
    ]);
    expect(join).to.deep.include({ ...NO_TASKS, clientTags: [] });
  });

  it('reports owned tasks only when they have changed', async () => {
    const tasks = [{ subtopologyId: '0', partitions: [0, 1] }];
    responses.push({ memberEpoch: 2, ...NO_TASKS, activeTasks: tasks });
    responses.push({ memberEpoch: 2 }, { memberEpoch: 2 }, { memberEpoch: 2 });
    await member.join();
    expect(member.assigned.activeTasks).to.deep.equal(tasks);
    expect(member.owned).to.deep.equal(NO_TASKS);
    await member.heartbeat();
    await member.acknowledge();
    await member.heartbeat();
    expect(member.owned.activeTasks).to.deep.equal(tasks);
    expect(sentHeartbeats()).to.deep.equal([
      { memberEpoch: 0, activeTasks: [] },
      { memberEpoch: 2, activeTasks: null },
      { memberEpoch: 2, activeTasks: tasks },
      { memberEpoch: 2, activeTasks: null },
    ]);
  });

  it('reports unchanged tasks once after an error', async () => {
    responses.push({ memberEpoch: 2 }, { errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS });
    responses.push({ memberEpoch: 2 }, { memberEpoch: 2 });
    await member.join();
    for (let count = 0; count < 3; count++) await member.heartbeat();
    expect(sentHeartbeats().map((sent) => sent.activeTasks)).to.deep.equal([[], null, [], null]);
  });

  it('keeps its epoch and resends its owned tasks after an error', async () => {
    responses.push(
      { memberEpoch: 2, ...NO_TASKS },
      { errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS },
      { memberEpoch: 3 },
    );
    await member.join();
    expect(await member.acknowledge()).to.include({
      errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    });
    expect(member.memberEpoch).to.equal(2);
    await member.heartbeat();
    expect(member.memberEpoch).to.equal(3);
    expect(sentHeartbeats().map(({ activeTasks }) => activeTasks)).to.deep.equal([[], [], []]);
  });

  it('leaves with epoch -1 and drops its tasks', async () => {
    const activeTasks = [{ subtopologyId: '0', partitions: [0] }];
    responses.push({ memberEpoch: 2, ...NO_TASKS, activeTasks }, { memberEpoch: 2 });
    responses.push({ memberEpoch: -1 });
    await member.join();
    await member.acknowledge();
    await member.leave();
    expect(member.owned).to.deep.equal(NO_TASKS);
    expect(sentHeartbeats().at(-1)).to.deep.equal({ memberEpoch: -1, activeTasks: null });
  });
});
