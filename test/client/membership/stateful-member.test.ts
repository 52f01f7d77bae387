import { expect } from 'chai';
import type {
  GroupMember,
  MemberOptions,
  StateCallbacks,
  Task,
  TaskProgress,
} from '../../../src/client/client-api.js';
import { ClientError } from '../../../src/client/client-error.ts';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { coordinatorLink } from '../../../src/client/membership/coordinator-link.ts';
import { ManagedMember } from '../../../src/client/membership/managed-member.ts';
import type { RequestOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES, type WireErrorName } from '../../../src/wire/errors.ts';
import { fc } from '../../support/fast-check.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';

type Request = RequestOf<'StreamsGroupHeartbeat'>;
type Roles = { active?: number[]; standby?: number[]; warmup?: number[] };

const INTERVAL_MS = 5_000;
const UNKNOWN = 2n ** 63n - 1n;
const STATEFUL = { subtopologyId: '0', sourceTopics: ['in'], changelogTopics: [{ name: 'log' }] };

/** A coordinator behind the real link, whose assignment and responses the test sets. */
class FakeCoordinator {
  readonly requests: Request[] = [];
  roles: Roles = {};
  memberEpoch = 1;
  version = 1;
  errors: WireErrorName[] = [];
  fields: object = {};
  topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }] };
  describes = 0;
  connection = this.connect();

  readonly cluster = {
    atCoordinator: (_: string, verb: string, send: (...args: unknown[]) => unknown) =>
      send(this.connection, verb),
  } as unknown as ClusterClient;

  connect() {
    return {
      version: () => this.version,
      request: async (api: string, body: Request) => this.#respond(api, body),
    };
  }

  #respond(api: string, request: Request): object {
    const ids = (partitions: number[] = []) => [{ subtopologyId: '0', partitions }];
    const { active, standby, warmup } = this.roles;
    const assignment = {
      activeTasks: ids(active),
      standbyTasks: ids(standby),
      warmupTasks: ids(warmup),
    };
    if (api === 'StreamsGroupDescribe') {
      this.describes++;
      return {
        groups: [
          { errorCode: 0, topology: this.topology, members: [{ memberId: 'm', assignment }] },
        ],
      };
    }
    this.requests.push(request);
    // A join cannot be fenced.
    if (request.memberEpoch === 0 && this.errors[0] === 'FENCED_MEMBER_EPOCH') this.errors.shift();
    return {
      errorCode: ERROR_CODES[this.errors.shift() ?? 'NONE'],
      memberEpoch: this.memberEpoch,
      heartbeatIntervalMs: INTERVAL_MS,
      taskOffsetIntervalMs: 20_000,
      acceptableRecoveryLag: 100n,
      status: null,
      ...assignment,
      ...this.fields,
    };
  }
}

describe('ManagedMember with state, an instance id or patterns', () => {
  let clock: ManualClock;
  let coordinator: FakeCoordinator;
  let events: string[];
  let warnings: string[];
  let progress: readonly TaskProgress[];
  let sendDescription: () => Promise<void>;
  /** Runs in each callback, after its event has been recorded. */
  let during: (event: string) => void | Promise<void>;

  function reset(): void {
    clock = new ManualClock();
    coordinator = new FakeCoordinator();
    events = [];
    warnings = [];
    progress = [];
    during = () => {};
  }
  beforeEach(reset);

  const takes = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const at = (partition: number, offset: bigint, endOffset?: bigint) => ({
    subtopologyId: '0',
    partition,
    offset,
    endOffset,
  });
  const record = (name: string) => (tasks: readonly Task[]) => {
    events.push(`${name} ${tasks.map(({ partition }) => partition)}`);
    return during(name);
  };

  function startJoin(
    options: Partial<MemberOptions> = {},
    offsets: StateCallbacks['offsets'] = () => progress,
  ): Promise<GroupMember> {
    const { instanceId } = options;
    return ManagedMember.join(
      {
        groupId: 'g',
        subtopologies: [STATEFUL],
        sessionTimeoutMs: 45_000,
        onAssigned: record('assigned'),
        onRevoked: record('revoked'),
        onLost: record('lost'),
        onWarning: (message) => warnings.push(message),
        state: {
          onReplicaAssigned: (tasks) => record(`${tasks[0]?.role}`)(tasks),
          onReplicaRevoked: record('stopped'),
          onReleased: record('released'),
          offsets,
        },
        ...options,
      },
      {
        memberId: 'm',
        clock,
        link: coordinatorLink(coordinator.cluster, { groupId: 'g', memberId: 'm', instanceId }),
        admin: { committedOffsets: async () => [], commitOffsets: async () => {} },
        sendDescription: () => sendDescription(),
        disconnect() {},
      },
    );
  }

  /** Joins and discards the events of the first assignment. */
  async function join(roles: Roles, ...args: Parameters<typeof startJoin>): Promise<GroupMember> {
    coordinator.roles = roles;
    const member = await startJoin(...args);
    await clock.settle();
    events = [];
    return member;
  }

  async function assign(roles: Roles): Promise<string[]> {
    coordinator.roles = roles;
    await clock.advance(INTERVAL_MS);
    return events.splice(0);
  }

  /** Returns the reports since the last call, as `offsets / end offsets`. A dash is an omitted list. */
  function reports(): string[] {
    const format = (list: Request['taskOffsets']) =>
      list
        ?.map(({ partition, offset }) => `${partition}=${offset === UNKNOWN ? '?' : offset}`)
        .join() ?? '-';
    return coordinator.requests
      .splice(0)
      .map(
        ({ taskOffsets, taskEndOffsets }) => `${format(taskOffsets)} / ${format(taskEndOffsets)}`,
      )
      .filter((report) => report !== '- / -');
  }

  const lastClaims = () => {
    const { activeTasks, standbyTasks, warmupTasks } = coordinator.requests.at(-1) ?? expect.fail();
    return [activeTasks, standbyTasks, warmupTasks].map((ids) => ids?.[0]?.partitions ?? []);
  };

  describe('callbacks', () => {
    it('release the state only when a task has no next role', async () => {
      await join({ warmup: [0] });
      expect(await assign({ active: [0] })).to.deep.equal(['stopped 0', 'assigned 0']);
      expect(await assign({ standby: [0] })).to.deep.equal(['revoked 0', 'standby 0']);
      expect(await assign({ warmup: [0] })).to.deep.equal(['stopped 0', 'warmup 0']);
      expect(await assign({ active: [1] })).to.deep.equal([
        'stopped 0',
        'released 0',
        'assigned 1',
      ]);
      expect(await assign({})).to.deep.equal(['revoked 1', 'released 1']);
    });

    it('delay the acknowledgement until the state is closed', async () => {
      await join({ active: [0], standby: [1] });
      during = (event) => (event === 'released' ? takes(7_000) : undefined);
      await assign({});
      await clock.advance(6_999);
      expect(lastClaims()).to.deep.equal([[0], [1], []]);
      await clock.advance(1);
      expect(lastClaims()).to.deep.equal([[], [], []]);
    });

    it('have all finished before the member leaves', async () => {
      const member = await join({ active: [0], standby: [1] });
      expect(member.replicas).to.deep.equal([
        { id: '0_1', subtopologyId: '0', partition: 1, role: 'standby', topics: ['in'] },
      ]);
      during = () => takes(30_000);
      const closed = member.close();
      await clock.advance(89_999);
      expect(coordinator.requests.at(-1)?.memberEpoch).to.equal(1);
      await Promise.all([closed, clock.advance(1)]);
      expect(events).to.deep.equal(['revoked 0', 'stopped 1', 'released 0,1']);
      expect(coordinator.requests.at(-1)?.memberEpoch).to.equal(-1);
    });

    it('stop active tasks first after a loss, and release all state before the rejoin', async () => {
      await join({ active: [0], standby: [1] });
      coordinator.errors = ['FENCED_MEMBER_EPOCH'];
      expect(await assign({ active: [1] })).to.deep.equal([
        'lost 0',
        'stopped 1',
        'released 0,1',
        'assigned 1',
      ]);
    });

    for (const name of ['standby', 'stopped', 'released']) {
      it(`stop the member and release each task once if the one for "${name}" throws`, async () => {
        const failure = rejectionOf((await join({ active: [0], warmup: [1] })).closed);
        const error = new Error('disk full');
        during = (event) => (event === name ? Promise.reject(error) : undefined);
        const seen = await assign({ active: [0], standby: [2] });
        expect(await failure).to.equal(error);
        const released = seen.flatMap(
          (event) => /^released (.*)/.exec(event)?.[1]?.split(',') ?? [],
        );
        expect(released).to.have.members(name === 'standby' ? ['0', '1', '2'] : ['0', '1']);
        expect(seen).to.include('lost 0');
      });
    }

    it('give each task one role at a time under any assignments, delays and losses', async () => {
      const step = fc.record({
        roles: fc.array(fc.constantFrom('active', 'standby', 'warmup', 'none'), {
          minLength: 2,
          maxLength: 2,
        }),
        delayMs: fc.constantFrom(0, 3_000, 8_000),
        isFenced: fc.constantFrom(false, false, false, true),
      });
      await fc.assert(
        fc.property(fc.array(step, { maxLength: 5 }), async (steps) => {
          reset();
          const member = await join({});
          for (const { roles, delayMs, isFenced } of steps) {
            const inRole = (role: string) =>
              [0, 1].filter((partition) => roles[partition] === role);
            coordinator.roles = {
              active: inRole('active'),
              standby: inRole('standby'),
              warmup: inRole('warmup'),
            };
            if (isFenced) coordinator.errors = ['FENCED_MEMBER_EPOCH'];
            during = () => (delayMs === 0 ? undefined : takes(delayMs));
            await clock.advance(INTERVAL_MS);
            expect(new Set(lastClaims().flat()).size).to.equal(lastClaims().flat().length);
          }
          during = () => {};
          await Promise.all([member.close(), clock.advance(10_000)]);
          for (const partition of ['0', '1']) {
            const history = events
              .filter((event) => event.includes(partition))
              .map((event) => `${event.split(' ')[0]} `);
            expect(history.join('')).to.match(
              /^((assigned (revoked |lost |revoked lost )|(standby|warmup) stopped )+released )*$/,
            );
          }
        }),
        { numRuns: 25 },
      );
    });
  });

  describe('offset reports', () => {
    it('list state on disk, replicas and restorations, but no running task', async () => {
      progress = [at(0, 9n, 9n), at(1, 2n, 900n), at(2, 3n), at(4, 5n, 8n)];
      await join({ active: [0, 1], standby: [2, 3] });
      const sent = reports();
      expect(sent[0]).to.equal('0=9,1=2,2=3,4=5 / ');
      expect(sent.at(-1)).to.equal('1=2,2=3,3=?,4=5 / 1=900,2=?,3=?');
    });

    it('carry the changed lists once per interval, and at once for a warm task', async () => {
      progress = [at(0, 0n, 900n)];
      await join({ warmup: [0] });
      reports();
      progress = [at(0, 799n, 900n)];
      await clock.advance(19_999);
      expect(reports()).to.deep.equal([]);
      await clock.advance(1);
      expect(reports()).to.deep.equal(['0=799 / -']);
      progress = [at(0, 801n, 901n)];
      await clock.advance(2 * INTERVAL_MS);
      expect(reports()).to.deep.equal(['0=801 / 0=901']);
    });

    it('are repeated after an error, on a new connection and once a minute', async () => {
      progress = [at(0, 1n, 2n)];
      await join({ standby: [0] });
      reports();
      await clock.advance(60_000);
      expect(reports()).to.deep.equal(['0=1 / 0=2']);
      coordinator.connection = coordinator.connect();
      await clock.advance(2 * INTERVAL_MS);
      expect(reports()).to.deep.equal(['0=1 / 0=2']);
      coordinator.errors = ['COORDINATOR_LOAD_IN_PROGRESS'];
      await clock.advance(2 * INTERVAL_MS);
      expect(reports()).to.deep.equal(['0=1 / 0=2']);
    });

    it('are withheld from a coordinator with only version 0, until it is upgraded', async () => {
      coordinator.version = 0;
      coordinator.fields = { taskOffsetIntervalMs: 0, acceptableRecoveryLag: -1n };
      progress = [at(0, 1n, 2n), at(1, 1n, 2n)];
      await join({ standby: [0, 1] });
      expect(await assign({ active: [1], standby: [0] })).to.deep.equal([
        'stopped 1',
        'assigned 1',
      ]);
      expect(reports()).to.deep.equal([]);
      coordinator.version = 1;
      coordinator.connection = coordinator.connect();
      await clock.advance(INTERVAL_MS);
      expect(reports()).to.deep.equal(['0=1,1=1 / 0=2,1=2']);
    });

    const invalid: readonly [() => unknown, string][] = [
      [() => [at(0, -1n, 5n)], 'Invalid offset of task 0_0 -1n'],
      [() => [at(0, 2n ** 64n)], 'expected a bigint from 0'],
      [() => [at(0, 10n ** 12n, 900n)], 'expected at most its endOffset'],
      [() => [{ ...at(0, 1n), endOffset: 5 }], 'Invalid endOffset of task 0_0 5'],
      [() => [{ ...at(0, 1n), end: 5n }], "'entry.end'"],
      [() => [at(0, 1n), at(0, 1n), at(0, 1n)], 'listed twice'],
      [() => [at(0.5, 1n)], 'Invalid partition'],
      [() => [{ ...at(0, 1n), subtopologyId: 'x' }], 'Invalid subtopologyId'],
      [() => [null], 'expected an object'],
      [() => Promise.reject(new Error('late')), 'expected an array'],
      [() => expect.fail('disk full'), 'disk full'],
    ];
    for (const [offsets, message] of invalid) {
      it(`become unknown, with one warning: ${message}`, async () => {
        let read: () => unknown = () => [at(0, 1n, 900n)];
        await join({ warmup: [0] }, {}, () => read() as TaskProgress[]);
        reports();
        read = offsets;
        await clock.advance(30_000);
        expect(reports()).to.deep.equal(['0=? / 0=?']);
        expect(warnings).to.have.length(1);
        expect(warnings[0]).to.contain(message);
        expect(events).to.deep.equal([]);
      });
    }

    it('reject the join if the first call does not return a list', async () => {
      const failure = await rejectionOf(startJoin({}, (async () => []) as never));
      expect(failure).to.be.instanceOf(TypeError);
      expect(String(failure)).to.contain('state.offsets()');
    });
  });

  describe('a static member', () => {
    const epochs = () => coordinator.requests.splice(0).map(({ memberEpoch }) => memberEpoch);

    for (const [method, epoch] of [
      ['close', -2],
      ['leave', -1],
    ] as const) {
      it(`sends epoch ${epoch} on ${method}()`, async () => {
        await (await join({}, { instanceId: 'i' }))[method]();
        expect(coordinator.requests.at(-1)).to.include({ memberEpoch: epoch, instanceId: 'i' });
      });
    }

    it('waits for the session of a crashed predecessor to expire', async () => {
      coordinator.errors = Array(48).fill('UNRELEASED_INSTANCE_ID');
      await Promise.all([startJoin({ instanceId: 'i' }), clock.advance(50_000)]);
      expect(epochs().filter((epoch) => epoch < 0)).to.deep.equal([-2]);
      expect(warnings).to.have.length(1);
    });

    it('stops if its instance id stays in use after a loss', async () => {
      const failure = rejectionOf((await join({}, { instanceId: 'i' })).closed);
      coordinator.errors = ['UNKNOWN_MEMBER_ID', ...Array(100).fill('UNRELEASED_INSTANCE_ID')];
      await clock.advance(65_000);
      expect(await failure).to.include({ error: 'UNRELEASED_INSTANCE_ID' });
    });

    it("waits again if the coordinator restarts, which renews the holder's session", async () => {
      const member = await join({ active: [0] }, { instanceId: 'i' });
      const inUse = Array(45).fill('UNRELEASED_INSTANCE_ID');
      coordinator.errors = [
        'UNKNOWN_MEMBER_ID',
        ...inUse,
        'COORDINATOR_LOAD_IN_PROGRESS',
        ...inUse,
      ];
      await clock.advance(100_000);
      expect(member.tasks).to.have.length(1);
    });

    it('leaves for good during a rejoin, because it may still hold its instance id', async () => {
      const member = await join({ active: [0] }, { instanceId: 'i' });
      coordinator.errors = Array(100).fill('COORDINATOR_NOT_AVAILABLE');
      await clock.advance(40_000);
      expect(epochs().at(-1)).to.equal(0);
      coordinator.errors = [];
      await Promise.all([member.leave(), clock.settle()]);
      expect(epochs()).to.deep.equal([-1]);
    });
  });

  it('fails if an asynchronous onWarning rejects', async () => {
    const error = new Error('the log is full');
    const member = await join({ active: [0] }, { onWarning: () => Promise.reject(error) });
    const failure = rejectionOf(member.closed);
    coordinator.errors = ['COORDINATOR_NOT_AVAILABLE'];
    await clock.advance(INTERVAL_MS);
    expect(events).to.include('lost 0');
    expect(await failure).to.equal(error);
  });

  describe('source patterns', () => {
    const options = { subtopologies: [{ ...STATEFUL, sourcePatterns: ['a.*'] }] };
    const match = (epoch: number, ...topics: string[]) => {
      coordinator.memberEpoch++;
      coordinator.topology = {
        epoch,
        subtopologies: [{ subtopologyId: '0', sourceTopics: [...topics, 'in'] }],
      };
    };

    it('restart a task, with its state, only when the matches change', async () => {
      match(0, 'a1');
      const member = await join({ active: [0] }, options);
      match(0, 'a1');
      await clock.advance(3 * INTERVAL_MS);
      expect({ events, describes: coordinator.describes }).to.deep.equal({
        events: [],
        describes: 2,
      });
      match(0, 'a2');
      expect(await assign({ active: [0] })).to.deep.equal(['revoked 0', 'assigned 0']);
      expect(member.tasks[0]?.topics).to.deep.equal(['a2', 'in']);
      expect(
        coordinator.requests.slice(1).every(({ activeTasks }) => activeTasks?.length === 1),
      ).to.equal(true);
    });

    it('start a task only when its matches are known, and ignore those of a newer topology', async () => {
      const member = await join({ active: [0] }, options);
      expect(member.tasks).to.deep.equal([]);
      match(0, 'a1');
      expect(await assign({ active: [0] })).to.deep.equal(['assigned 0']);
      match(1, 'b1');
      expect(await assign({ active: [0] })).to.deep.equal([]);
      expect(member.tasks[0]?.topics).to.deep.equal(['a1', 'in']);
    });
  });

  it('sends one description at a time, and only warns if that fails', async () => {
    let calls = 0;
    sendDescription = async () => {
      calls++;
      await takes(12_000);
      throw new ClientError('rejected', 'The store is full');
    };
    coordinator.fields = { topologyDescriptionRequired: true };
    await join({ active: [0] });
    await clock.advance(12_000);
    expect({ calls, warnings, events }).to.deep.equal({
      calls: 1,
      warnings: ['The store is full'],
      events: [],
    });
  });
});
