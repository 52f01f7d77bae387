import { expect } from 'chai';
import type { Committer } from '../../../src/client/admin.ts';
import type {
  GroupMember,
  MemberOptions,
  MemberTask,
  TaskCallback,
} from '../../../src/client/client-api.js';
import { ClientError } from '../../../src/client/client-error.ts';
import type { CoordinatorLink } from '../../../src/client/membership/coordinator-link.ts';
import { ManagedMember } from '../../../src/client/membership/managed-member.ts';
import type { ResponseOf } from '../../../src/wire/apis.ts';
import type { WireErrorName } from '../../../src/wire/errors.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';

type Response = ResponseOf<'StreamsGroupHeartbeat'>;

const INTERVAL_MS = 5_000;
const rejected = (error: WireErrorName) => new ClientError('rejected', error, { error });
const activeOnly = (partitions: readonly number[]) => ({
  activeTasks: [{ subtopologyId: '0', partitions }],
  standbyTasks: [],
  warmupTasks: [],
});

/** Like Kafka 4.4.0, sends an assignment only on a join or a change, even if that response is lost. */
class FakeLink implements CoordinatorLink {
  /** Each heartbeat as `epoch:[partitions]`. */
  readonly heartbeats: string[] = [];
  readonly timeoutsMs: number[] = [];
  partitions = [0, 1];
  /** The description includes these partitions until a heartbeat reports none of them. */
  revoking: readonly number[] = [];
  /** A target that the member has not reached. */
  target: readonly number[] | undefined;
  status: Response['status'] = [];
  /** Delays or fails the response after the heartbeat has been processed. */
  deliver = async () => {};
  #lastSent: readonly number[] = [];

  heartbeat: CoordinatorLink['heartbeat'] = async ({ memberEpoch, activeTasks }, timeoutMs) => {
    this.timeoutsMs.push(timeoutMs);
    this.heartbeats.push(`${memberEpoch}:[${activeTasks?.[0]?.partitions ?? ''}]`);
    if (!activeTasks?.[0]?.partitions?.some((each) => this.revoking.includes(each)))
      this.revoking = [];
    const isNew = memberEpoch === 0 || this.partitions !== this.#lastSent;
    this.#lastSent = this.partitions;
    const response: Partial<Response> = {
      memberEpoch: 1,
      heartbeatIntervalMs: INTERVAL_MS,
      status: this.status,
      activeTasks: null,
      ...(isNew && activeOnly(this.partitions)),
    };
    await this.deliver();
    return response as Response;
  };
  describe = async () => ({
    assignment: activeOnly([...this.partitions, ...this.revoking]),
    targetAssignment: activeOnly(this.target ?? this.partitions),
    isBehind: this.revoking.length > 0 || this.target !== undefined,
    topology: null,
  });
  sessionTimeoutMs = async () => 45_000;

  failNext(error: Error, count = 1): void {
    let remaining = count;
    this.deliver = async () => {
      if (remaining-- > 0) throw error;
    };
  }
}

describe('ManagedMember', () => {
  let clock: ManualClock;
  let link: FakeLink;
  let events: string[];
  let warnings: string[];
  /** Prepares another attempt of each commit. */
  let committers: ((() => Committer) | undefined)[];

  beforeEach(() => {
    clock = new ManualClock();
    link = new FakeLink();
    events = [];
    warnings = [];
    committers = [];
  });

  const takes = (ms: number) => () => new Promise<void>((resolve) => clock.after(ms, resolve));
  const offsetOf = (partition: number) => [{ topic: 'in', partition, offset: 1n }];

  function startJoin(options: Partial<MemberOptions> = {}): Promise<GroupMember> {
    const record =
      (name: string, callback?: TaskCallback<MemberTask>): TaskCallback<MemberTask> =>
      (tasks, member) => {
        events.push(`${name} ${tasks.map(({ partition }) => partition)}`);
        return callback?.(tasks, member);
      };
    return ManagedMember.join(
      {
        groupId: 'g',
        subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }],
        ...options,
        onAssigned: record('assigned', options.onAssigned),
        onRevoked: record('revoked', options.onRevoked),
        onLost: record('lost', options.onLost),
        onWarning: (message) => warnings.push(message),
      },
      {
        memberId: 'm',
        clock,
        link,
        admin: {
          committedOffsets: async () => [],
          async commitOffsets(_groupId, _offsets, committer) {
            committers.push(committer);
            events.push(`commit at epoch ${committer?.().memberEpoch}`);
          },
        },
        disconnect: () => events.push('disconnected'),
      },
    );
  }

  /** Joins and discards the events of the first assignment. */
  async function join(options?: Partial<MemberOptions>): Promise<GroupMember> {
    const member = await startJoin(options);
    await clock.settle();
    expect(events.splice(0)).to.deep.equal(['assigned 0,1']);
    expect(link.heartbeats.splice(0)).to.deep.equal(['0:[]']);
    return member;
  }

  async function expectEventAfter(ms: number, event: string): Promise<void> {
    await clock.advance(ms - 1);
    expect(events).to.not.include(event);
    await clock.advance(1);
    expect(events).to.include(event);
  }

  it('keeps heartbeating during a slow revocation and acknowledges it when it finishes', async () => {
    await join({ onRevoked: takes(61_000) });
    link.partitions = [0];
    await clock.advance(65_999);
    expect(link.heartbeats.splice(0)).to.deep.equal(Array(13).fill('1:[0,1]'));
    await clock.advance(1);
    expect(link.heartbeats).to.deep.equal(['1:[0]']);
    await clock.advance(400_000);
    expect(events).to.deep.equal(['revoked 1']);
  });

  it('runs one callback at a time and reports tasks that are waiting to start', async () => {
    await join({ onAssigned: takes(12_000) });
    link.partitions = [0, 2];
    await expectEventAfter(12_000, 'revoked 1');
    expect(link.heartbeats).to.deep.equal(['1:[0,1]', '1:[0,1,2]', '1:[0,2]']);
    expect(events).to.deep.equal(['revoked 1', 'assigned 2']);
  });

  it('keeps its tasks through a short outage and warns once', async () => {
    await join();
    link.failNext(rejected('NOT_COORDINATOR'), 25);
    await clock.advance(100_000);
    expect({ events, warnings }).to.deep.equal({
      events: [],
      warnings: ['NOT_COORDINATOR; retrying'],
    });
  });

  for (const [options, lostMs] of [
    [{}, 36_000],
    [{ sessionTimeoutMs: 10_000 }, 8_000],
    [{ rebalanceTimeoutMs: 20_000 }, 16_000],
  ] as const) {
    it(`loses its tasks ${lostMs} ms into an outage with ${JSON.stringify(options)}, then rejoins`, async () => {
      await join(options);
      link.failNext(new ClientError('unreachable', 'refused'), 120);
      await expectEventAfter(lostMs, 'lost 0,1');
      await clock.advance(120_000);
      expect(events).to.deep.equal(['lost 0,1', 'assigned 0,1']);
    });
  }

  it('counts from when a heartbeat was sent, even while a request and a callback hang', async () => {
    await join({ onAssigned: takes(100_000) });
    link.deliver = takes(9_000);
    await clock.advance(INTERVAL_MS);
    link.deliver = takes(100_000);
    await expectEventAfter(36_000, 'lost 0,1');
  });

  it('starts no tasks from a response that is older than the session', async () => {
    link.deliver = takes(50_000);
    await Promise.all([startJoin(), clock.advance(60_000)]);
    expect(events).to.deep.equal([]);
  });

  it('loses its tasks before the rebalance timeout and rejoins only after onRevoked', async () => {
    await join({
      async onRevoked(_, member) {
        await takes(280_000)();
        await member.commit(offsetOf(1));
      },
    });
    link.partitions = [0];
    await expectEventAfter(INTERVAL_MS + 240_000, 'lost 0,1');
    link.heartbeats.length = 0;
    await expectEventAfter(40_000, 'assigned 0');
    expect(link.heartbeats).to.deep.equal(['0:[]']);
    expect(events).to.deep.equal(['revoked 1', 'lost 0,1', 'assigned 0']);
  });

  it('recovers a revocation from a lost response and times it from that heartbeat', async () => {
    await join({ onRevoked: takes(280_000) });
    link.partitions = [0];
    link.failNext(new ClientError('lost', 'closed'), 20);
    await expectEventAfter(INTERVAL_MS + 240_000, 'lost 0,1');
    expect(events).to.deep.equal(['revoked 1', 'lost 0,1']);
  });

  it('recovers a lost revocation from a description that includes the revoked task', async () => {
    await join();
    Object.assign(link, { partitions: [0], revoking: [1] });
    link.failNext(new ClientError('lost', 'closed'));
    await clock.advance(3 * INTERVAL_MS);
    expect([events, link.heartbeats.at(-1)]).to.deep.equal([['revoked 1'], '1:[0]']);
    await clock.advance(600_000);
    expect(events).to.deep.equal(['revoked 1']);
  });

  it('gives up its tasks in time if the target hides a lost revocation', async () => {
    await join();
    Object.assign(link, { partitions: [0], revoking: [1], target: [0, 1] });
    link.failNext(new ClientError('lost', 'closed'));
    await expectEventAfter(INTERVAL_MS + 240_000, 'lost 0,1');
  });

  it('keeps its tasks if the target changes between a retry and the description', async () => {
    await join();
    link.target = [0];
    link.failNext(new ClientError('lost', 'closed'));
    await clock.advance(INTERVAL_MS + 1_000);
    link.target = undefined;
    await clock.advance(600_000);
    expect(events).to.deep.equal([]);
  });

  for (const error of ['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID', 'GROUP_ID_NOT_FOUND'] as const) {
    it(`rejoins after ${error} when onLost has finished`, async () => {
      await join({ onLost: takes(1_000) });
      link.failNext(rejected(error));
      await expectEventAfter(INTERVAL_MS, 'lost 0,1');
      await expectEventAfter(1_000, 'assigned 0,1');
    });
  }

  it('stops after a permanent error', async () => {
    const failure = rejectionOf((await join()).closed);
    link.failNext(rejected('GROUP_AUTHORIZATION_FAILED'));
    await clock.advance(INTERVAL_MS);
    expect(await failure).to.include({ error: 'GROUP_AUTHORIZATION_FAILED' });
    expect(events).to.deep.equal(['lost 0,1', 'disconnected']);
  });

  it('reports its tasks lost and leaves when a callback throws', async () => {
    const error = new Error('disk full');
    const failure = rejectionOf((await join({ onRevoked: () => Promise.reject(error) })).closed);
    link.partitions = [0];
    await clock.advance(INTERVAL_MS);
    expect(await failure).to.equal(error);
    expect(events).to.deep.equal(['revoked 1', 'lost 0,1', 'disconnected']);
    expect(link.heartbeats).to.deep.equal(['1:[0,1]', '-1:[]']);
  });

  it('gives up the first join after a minute', async () => {
    link.failNext(rejected('COORDINATOR_NOT_AVAILABLE'), 1_000);
    const [failure] = await Promise.all([rejectionOf(startJoin()), clock.advance(61_000)]);
    expect(failure).to.include({ error: 'COORDINATOR_NOT_AVAILABLE' });
    expect(events).to.deep.equal(['disconnected']);
  });

  it('leaves only after onRevoked has finished when it is closed', async () => {
    const member = await join({ onRevoked: takes(7_000) });
    await Promise.all([member.close(), member.close(), expectEventAfter(7_000, 'disconnected')]);
    expect(link.heartbeats).to.deep.equal(['1:[0,1]', '-1:[]']);
  });

  it('fails to close, without leaving, if a callback never finishes', async () => {
    const member = await join({ onRevoked: () => new Promise(() => {}) });
    const [failure] = await Promise.all([rejectionOf(member.close()), clock.advance(540_000)]);
    expect(String(failure)).to.contain('A task callback was still running');
    expect(link.heartbeats).to.not.include('-1:[]');
  });

  it('commits for a task until its revocation has finished', async () => {
    const member = await join({ onRevoked: (_, self) => self.commit(offsetOf(1)) });
    link.partitions = [0];
    await clock.advance(INTERVAL_MS);
    expect(await rejectionOf(member.commit(offsetOf(1)))).to.include({
      message: 'Cannot commit in:1: the member does not own its task',
    });
    expect(events).to.deep.equal(['revoked 1', 'commit at epoch 1']);
  });

  it('does not undo a later commit when it retries an earlier one', async () => {
    const member = await join();
    const later = { topic: 'in', partition: 1, offset: 9n };
    await member.commit([...offsetOf(0), ...offsetOf(1)]);
    await member.commit([later]);
    expect(committers[0]?.().offsets).to.deep.equal([...offsetOf(0), later]);
  });

  it('does not retry a commit for a task that was revoked and has returned', async () => {
    const member = await join();
    await member.commit(offsetOf(0));
    await member.commit(offsetOf(1));
    for (const partitions of [[0], [0, 1]]) {
      link.partitions = partitions;
      await clock.advance(INTERVAL_MS);
    }
    expect(events.slice(2)).to.deep.equal(['revoked 1', 'assigned 1']);
    expect(committers[0]?.().offsets).to.deep.equal(offsetOf(0));
    expect(committers[1]).to.throw('Cannot commit in:1: the member does not own its task');
  });

  it('repeats an unanswered heartbeat before a short session ends', async () => {
    await join({ sessionTimeoutMs: 12_000 });
    link.deliver = async () => {
      link.deliver = async () => {};
      await takes(link.timeoutsMs.at(-1) ?? 0)();
      throw new ClientError('timeout', 'timed out');
    };
    await clock.advance(30_000);
    expect(events).to.deep.equal([]);
    expect(link.timeoutsMs.slice(0, 4)).to.deep.equal([10_000, 3_000, 10_000, 3_000]);
  });

  it('passes tasks that keep their topics in a copy and in JSON', async () => {
    const [task = expect.fail()] = (await join()).tasks;
    const expected = { id: '0_0', subtopologyId: '0', partition: 0, topics: ['in'] };
    expect({ ...task }).to.deep.equal(expected);
    expect(JSON.parse(JSON.stringify(task))).to.deep.equal(expected);
  });

  it('reports each status once and closes on an application shutdown', async () => {
    const member = await join();
    link.status = [{ statusCode: 1, statusDetail: 'Missing topic' }];
    await clock.advance(3 * INTERVAL_MS);
    link.status = [{ statusCode: 4, statusDetail: 'Shutdown' }];
    await Promise.all([member.closed, clock.advance(INTERVAL_MS)]);
    expect(warnings).to.deep.equal(['Missing topic', 'Shutdown']);
    expect(events).to.deep.equal(['revoked 0,1', 'disconnected']);
  });
});
