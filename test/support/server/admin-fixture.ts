import { request as httpRequest } from 'node:http';
import { expect } from 'chai';
import type { GroupView, ShardStatus } from '../../../actors/group-coordinator.ts';
import type { JournalEntry } from '../../../actors/ports.ts';
import { type GroupProblem, toGroupProblem } from '../../../machines/model/assignment.ts';
import { newGroup, newMember, newTransientState } from '../../../machines/model/empty.ts';
import type { Member } from '../../../machines/model/member.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { UNREFINED } from '../../../machines/model/refinement.ts';
import type { TaskList } from '../../../machines/model/tasks.ts';
import type { AdminDependencies, InspectedShard } from '../../../src/admin/dependencies.ts';
import { type AdminOptions, type AdminServer, openAdminServer } from '../../../src/admin/server.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { assignmentMember, assignmentProblem } from '../assignors/assignment.ts';
import { GROUP_SETTINGS } from '../machines/in-memory-coordinator.ts';
import { topicsOf } from '../machines/topology-samples.ts';

export const SHARDS = 4;

/** Returns the status of a shard that has no groups. */
export function shardStatus(shard: number, state: ShardStatus['state'] = 'active'): ShardStatus {
  const groupsByState = { Empty: 0, NotReady: 0, Assigning: 0, Reconciling: 0, Stable: 0, Dead: 0 };
  const none = { groups: 0, simpleGroups: 0, members: 0, committedOffsets: 0, queued: 0 };
  return { shard, state, ...none, groupsByState };
}

const tasks = (...partitions: number[]): TaskList => [{ subtopologyId: '0', partitions }];
const owned = (...partitions: number[]) => [
  { subtopologyId: '0', partitions, assignmentEpochs: partitions.map(() => 2) },
];

function member(memberId: string, changes: Partial<Member>): Member {
  return { ...newMember(memberId), processId: `process-${memberId}`, ...changes };
}

const toB = (partition: number) => ({
  subtopologyId: '0',
  partition,
  holder: 'A',
  owner: 'B',
});

/**
 * A reconciling group: A is revoking 0_1, B is waiting for it, and 0_2 has no owner. Of the
 * required tags `zone` and `rack`, A has only `zone` and B has neither.
 */
function orders(): GroupView {
  const base = newGroup('orders');
  const a = member('A', {
    memberEpoch: 2,
    previousMemberEpoch: 1,
    state: 'unrevokedTasks',
    clientTags: [{ key: 'zone', value: 'z1' }],
    assigned: { active: owned(0), standby: [], warmup: [] },
    pendingRevocation: { active: owned(1), standby: [], warmup: [] },
  });
  const b = member('B', { memberEpoch: 3, state: 'unreleasedTasks' });
  const transient = newTransientState(1);
  return {
    group: {
      ...base,
      groupEpoch: 3,
      assignmentEpoch: 3,
      metadataHash: -(2n ** 63n),
      lastAssignmentConfigs: [{ key: 'rack.aware.assignment.tags', value: 'zone,rack' }],
      validatedTopologyEpoch: 0,
      state: 'Reconciling',
      topology: {
        epoch: 0,
        subtopologies: [
          {
            subtopologyId: '0',
            sourceTopics: ['in'],
            sourceTopicRegex: [],
            stateChangelogTopics: [
              { name: 'orders-c', partitions: 0, replicationFactor: 0, topicConfigs: [] },
            ],
            repartitionSinkTopics: [],
            repartitionSourceTopics: [],
            copartitionGroups: [],
          },
        ],
      },
      members: base.members.set('B', b).set('A', a),
      targets: base.targets
        .set('A', { active: tasks(0), standby: [], warmup: [] })
        .set('B', { active: tasks(1, 2), standby: [], warmup: [] }),
    },
    transient: {
      ...transient,
      members: transient.members.set('B', {
        taskOffsets: [{ subtopologyId: '0', partition: 1, offset: 2n ** 60n }],
        taskEndOffsets: [],
        reportedAtMs: 1,
        heartbeatVersion: 1,
        hasLaggingTask: false,
        tasksChangedAtMs: undefined,
        acknowledged: true,
        onShortInterval: true,
      }),
      intermediate: {
        firstEpoch: 0,
        frozenAtMs: 0,
        parts: new Map(),
        partCounts: {},
        needsNewTarget: false,
        interruptions: new Map(),
        changelogSizes: undefined,
        assignmentEpoch: 3,
        refinement: {
          ...UNREFINED,
          moves: [
            { ...toB(1), kind: 'staged', runner: 'A', warming: 'warmup', lag: 2n ** 60n },
            { ...toB(2), kind: 'granted', reason: 'onDisk', lag: undefined },
            {
              ...toB(3),
              owner: undefined,
              kind: 'staged',
              runner: 'A',
              warming: 'ownerGone',
              lag: undefined,
            },
          ],
        },
      },
    },
  };
}

/** Builds a journal entry for the group `orders`. */
export function entry(changes: Partial<JournalEntry>): JournalEntry {
  return {
    groupId: 'orders',
    atMs: 1,
    groupEpoch: 3,
    assignmentEpoch: 3,
    state: 'Stable',
    cause: 'heartbeat',
    memberId: 'A',
    because: [],
    ...changes,
  };
}

const unused = () => Promise.reject(new Error('The fixture has no drains'));
const NO_DRAINS = { start: unused, undo: unused, progress: unused };

type RawResponse = { readonly status: number; readonly type: string; readonly body: string };

/** An admin server and an HTTP client. Tests set the fields to control what the server returns. */
export class AdminFixture {
  shards: readonly ShardStatus[] = Array.from({ length: SHARDS }, (_, index) => shardStatus(index));
  upstreamReached = true;
  addresses = [{ host: '127.0.0.1', port: 9_092 }];
  groups: ReadonlyMap<string, GroupView> = new Map([
    ['orders', orders()],
    ['a/b?', { ...orders(), group: newGroup('a/b?') }],
  ]);
  problems: ReadonlyMap<string, GroupProblem> = new Map([['orders', problemOfOrders()]]);
  journal: readonly JournalEntry[] = [];
  /** If set, reading the journal throws this error. */
  failure: Error | undefined;
  /** The messages logged at error level. */
  readonly logged: string[] = [];

  readonly log = {
    debug: () => {},
    info: () => {},
    warn: () => {},
    error: (_: object, text: string) => {
      this.logged.push(text);
    },
  };
  /** Omits the dependencies that only the routes under `/api/` use. */
  readonly #dependencies = {
    coordinator: {
      groupIds: () => [...this.groups.keys()].sort(),
      view: (id) => this.groups.get(id),
      problem: (id) => this.problems.get(id),
      shards: () => this.shards,
    },
    shards: Array.from({ length: SHARDS }, (_, shard) => {
      const state = () => this.shards[shard]?.state ?? 'active';
      return {
        shard,
        get state() {
          return state();
        },
      } as InspectedShard;
    }),
    behaviour: resolveBehaviour('kip'),
    settings: { group: () => GROUP_SETTINGS },
    drains: NO_DRAINS,
    rebalance: unused,
    acceptLoss: unused,
    journal: {
      read: async (groupId, { limit }) => {
        if (this.failure !== undefined) throw this.failure;
        const entries = this.journal.map((item, sequence) => ({ ...item, sequence }));
        return entries.filter((item) => item.groupId === groupId).slice(-limit);
      },
      pruned: async () => undefined,
    },
    topics: { view: () => topicsOf({ in: 3 }), ensureKnown: async () => true },
    metrics: { contentType: 'text/plain', text: async () => 'a 1\n' },
    upstreamReached: () => this.upstreamReached,
    addresses: () => this.addresses,
    clock: systemClock,
    log: this.log,
  } satisfies Partial<AdminDependencies>;
  #server: AdminServer | undefined;

  get server(): AdminServer {
    if (this.#server === undefined) throw new Error('The admin server is not open');
    return this.#server;
  }

  async open(changes: Partial<AdminOptions> = {}): Promise<this> {
    const listen = { host: '127.0.0.1', port: 0 };
    this.#server = await openAdminServer({
      ...this.#dependencies,
      listen,
      ...changes,
    } as AdminOptions);
    return this;
  }

  close(): Promise<void> {
    return this.server.close();
  }

  request(path: string, options: { method?: string; body?: string } = {}): Promise<RawResponse> {
    return new Promise((resolve, reject) => {
      const { body, method = 'GET' } = options;
      const headers = body === undefined ? {} : { 'content-length': String(body.length) };
      const request = httpRequest({ ...this.server.address, path, method, headers, agent: false });
      request.on('error', reject);
      request.on('response', (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => {
          text += chunk;
        });
        response.on('end', () => {
          const type = response.headers['content-type'] ?? '';
          resolve({ status: response.statusCode ?? 0, type, body: text });
        });
      });
      request.end(body);
    });
  }

  async requestJson(path: string): Promise<{ status: number; body: unknown }> {
    const { status, type, body } = await this.request(path);
    expect(type).to.equal('application/json; charset=utf-8');
    return { status, body: JSON.parse(body) };
  }
}

function problemOfOrders(): GroupProblem {
  const request = assignmentProblem({
    groupId: 'orders',
    topologyEpoch: 0,
    subtopologies: [{ subtopologyId: '0', taskCount: 3, stateful: true }],
    members: [
      assignmentMember('A', { topologyEpoch: 0, active: tasks(0) }),
      assignmentMember('B', { topologyEpoch: 0, processId: 'P2' }),
    ],
  });
  const { group } = orders();
  return { ...toGroupProblem(request), targets: group.targets, group };
}
