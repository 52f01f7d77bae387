import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { formatHostPort } from '../../lib/host-port.ts';
import { TimeSlicer } from '../../lib/time-slicer.ts';
import { type AdminDependencies, shardFor } from '../dependencies.ts';
import { HttpError } from '../http-error.ts';
import type { HttpResponse } from '../route.ts';
import { GROUP_ERRORS, json, parseLimit, type Route, requireGroup } from '../route.ts';
import { GROUPS_LIMIT } from '../routes.ts';
import { type Fingerprint, LiveUpdates, type Subject } from './live-updates.ts';
import { serialize } from './serialize.ts';
import type { GroupListResponse, WhatIfRequest } from './types.ts';
import { classicGroupList, classicGroupView, classicRevision } from './views/classic-groups.ts';
import { GroupViews } from './views/groups.ts';
import { HistoryViews } from './views/history.ts';
import { machinesView } from './views/machines.ts';
import { membersView } from './views/members.ts';
import { tasksView } from './views/tasks.ts';
import { topologyView } from './views/topology.ts';
import { Simulator, WHAT_IF_BODY } from './what-if/simulator.ts';

const BUILDS_MAX = 32;
const CHUNK_BYTES = 64 * 1_024;
const LIST_QUERY = {
  search: 'Text that group ids must contain, ignoring case',
  limit: `From 1 to ${GROUPS_LIMIT.max}; ${GROUPS_LIMIT.defaultLimit} by default`,
};
const GROUP_QUERY = { group: 'The group id (required)' };

type GroupRoute = Pick<Route, 'description' | 'query' | 'errors'> & {
  readonly name: string;
  readonly build: (groupId: string, query: URLSearchParams) => Promise<object>;
};

/** Serves the web console's routes under `/api/`. No route modifies a group. */
export class ConsoleApi {
  readonly #dependencies: AdminDependencies;
  readonly #slicer: TimeSlicer;
  readonly #groups: GroupViews;
  readonly #history: HistoryViews;
  readonly #simulator: Simulator;
  readonly #live: LiveUpdates;
  #builds = 0;
  #isClosed = false;

  constructor(dependencies: AdminDependencies) {
    const { clock, log } = dependencies;
    this.#dependencies = dependencies;
    this.#slicer = new TimeSlicer(clock);
    this.#groups = new GroupViews(dependencies);
    this.#history = new HistoryViews(dependencies, this.#slicer);
    this.#simulator = new Simulator(dependencies, this.#slicer);
    this.#live = new LiveUpdates({
      fingerprint: (subject) => this.fingerprint(subject),
      clock,
      log,
    });
  }

  async fingerprint(subject: Subject): Promise<Fingerprint> {
    const streams = await this.#slicer.run(
      subject === null ? this.#groups.listFingerprint() : this.#groups.groupFingerprint(subject),
    );
    return [...streams, await this.#slicer.run(classicRevision(this.#dependencies, subject))];
  }

  routes(): readonly Route[] {
    return [
      {
        path: ['api', 'groups'],
        description: 'groups with their diagnoses, those in trouble first',
        query: LIST_QUERY,
        handle: ({ url, query }) => this.#respond(null, url, () => this.#list(query)),
      },
      {
        path: ['api', 'classic-groups'],
        description: 'classic Streams groups that connect through the gateway',
        query: LIST_QUERY,
        handle: ({ url, query }) =>
          this.#respond(null, url, () =>
            this.#slicer.run(
              classicGroupList(
                this.#dependencies,
                query.get('search') ?? '',
                parseLimit(query, GROUPS_LIMIT),
              ),
            ),
          ),
      },
      ...this.#groupRoutes().map((route) => this.#toRoute(route)),
      {
        path: ['api', 'what-if'],
        description: 'task moves after a hypothetical change to a group',
        query: GROUP_QUERY,
        body: WHAT_IF_BODY,
        errors: {
          ...GROUP_ERRORS,
          409: 'The topology is not ready',
          422: 'The change is impossible or too large',
          429: 'Other what-if requests are running',
        },
        handle: async ({ query, body }) =>
          toResponse(
            await this.#build(() =>
              this.#simulator.run(this.#groupId(query), body as WhatIfRequest),
            ),
          ),
      },
      {
        path: ['api', 'events'],
        description: 'server-sent events that announce changes',
        query: { group: 'The group to follow; the group list by default' },
        produces: ['text/event-stream'],
        errors: { 429: 'Too many streams are open' },
        handle: ({ query }) => eventStream(this.#live.subscribe(query.get('group'))),
      },
    ];
  }

  /** Drops what is known about the groups, because they can now change on another instance. */
  shardUnloaded(_: number, groupIds: readonly string[]): void {
    this.#groups.forget(groupIds);
  }

  /** Ends the event streams, which would otherwise hold up the server's shutdown. */
  close(): void {
    this.#isClosed = true;
    this.#live.close();
    this.#groups.close();
    this.#history.close();
  }

  #groupRoutes(): readonly GroupRoute[] {
    const { settings, shards } = this.#dependencies;
    const slicer = this.#slicer;
    const view = (groupId: string) => requireGroup(groupId, this.#dependencies);
    return [
      {
        name: 'group',
        description: 'overview and diagnosis of a group',
        build: (id) => slicer.run(this.#groups.overview(view(id))),
      },
      {
        name: 'members',
        description: 'members and processes of a group',
        build: (id) => slicer.run(membersView(view(id).group)),
      },
      {
        name: 'tasks',
        description: 'current and target owners of each task, with warm-up progress',
        build: (id) => slicer.run(tasksView(view(id), settings.group(id))),
      },
      {
        name: 'task-history',
        description: 'moves of a task and their reasons',
        query: { task: 'A task id, such as 0_3 (required)' },
        build: (id, query) => this.#history.task(id, required(query, 'task')),
      },
      {
        name: 'rebalances',
        description: 'rebalance timeline and retained epochs of a group',
        build: (id) => this.#history.rebalances(id),
      },
      {
        name: 'assignment',
        description: 'assignment at a retained epoch',
        query: { epoch: 'An assignment epoch (required)' },
        errors: { 404: 'The group does not exist or the epoch is not retained' },
        build: (id, query) => this.#history.assignment(id, parseEpoch(query)),
      },
      {
        name: 'machines',
        description: 'current states and recent transitions of the state machines',
        build: async (id) =>
          machinesView(view(id).group, shardFor(id, shards), await this.#history.entries(id)),
      },
      {
        name: 'topology',
        description: 'topology graph with task owners and missing topics',
        build: (id) => topologyView(view(id), this.#dependencies, slicer),
      },
      {
        name: 'classic-group',
        description: 'observed members and tasks of a classic Streams group',
        build: (id) => slicer.run(classicGroupView(this.#dependencies, id)),
      },
      {
        name: 'classic-rebalances',
        description: 'rebalances of a group under the classic protocol',
        build: (id) => this.#history.classicRebalances(id),
      },
    ];
  }

  #toRoute({ name, build, ...route }: GroupRoute): Route {
    return {
      path: ['api', name],
      description: route.description,
      query: { ...GROUP_QUERY, ...route.query },
      errors: { ...GROUP_ERRORS, ...route.errors },
      handle: ({ url, query }) => {
        const groupId = this.#groupId(query);
        return this.#respond(groupId, url, () => build(groupId, query));
      },
    };
  }

  async #list(query: URLSearchParams): Promise<GroupListResponse> {
    const list = this.#groups.list(query.get('search') ?? '', parseLimit(query, GROUPS_LIMIT));
    const [bootstrapAddress = ''] = this.#dependencies.addresses().map(formatHostPort);
    return { bootstrapAddress, ...(await this.#slicer.run(list)) };
  }

  /**
   * Returns the `group` query parameter. Fails with status 503 if the group's shard is not loaded,
   * because the group would otherwise be reported as missing.
   */
  #groupId(query: URLSearchParams): string {
    const groupId = required(query, 'group');
    const { shard, state } = shardFor(groupId, this.#dependencies.shards);
    if (state === 'active') return groupId;
    throw new HttpError(
      503,
      `Cannot read group "${groupId}": shard ${shard} is not loaded (${state})`,
    );
  }

  async #respond(
    subject: Subject,
    url: string,
    view: () => Promise<object>,
  ): Promise<HttpResponse> {
    return toResponse(await this.#live.share(subject, url, () => this.#build(view)));
  }

  async #build(view: () => Promise<object>): Promise<Buffer> {
    if (this.#isClosed) throw new HttpError(503, 'The coordinator is stopping');
    if (this.#builds >= BUILDS_MAX)
      throw new HttpError(503, `${BUILDS_MAX} other views are being built. Try again shortly.`);
    this.#builds++;
    try {
      return await this.#slicer.run(serialize(await view()));
    } finally {
      this.#builds--;
    }
  }
}

export function eventStream(body: Readable): HttpResponse {
  // Without this header, nginx holds events back in its buffer.
  const headers = { 'x-accel-buffering': 'no' };
  return { status: 200, contentType: 'text/event-stream', headers, body };
}

function toResponse(body: Buffer): HttpResponse {
  return streamIfLarge({ ...json({}), body });
}

/** Streams a large body, so that the server disconnects a client that stops reading it. */
export function streamIfLarge(response: HttpResponse & { readonly body: Buffer }): HttpResponse {
  const { body } = response;
  return body.length <= CHUNK_BYTES
    ? response
    : { ...response, body: Readable.from(chunksOf(body)) };
}

async function* chunksOf(body: Buffer): AsyncGenerator<Buffer> {
  for (let start = 0; start < body.length; start += CHUNK_BYTES) {
    yield body.subarray(start, start + CHUNK_BYTES);
    await setImmediate();
  }
}

function required(query: URLSearchParams, name: string): string {
  const value = query.get(name);
  if (value === null || value === '') throw new HttpError(400, `Missing query parameter "${name}"`);
  return value;
}

function parseEpoch(query: URLSearchParams): number {
  const text = required(query, 'epoch');
  if (/^\d{1,10}$/.test(text)) return Number(text);
  throw new HttpError(400, `Invalid epoch "${text}": expected a non-negative integer`);
}
