import { MemberNames } from '../../history/member-names.ts';
import { selectSubject } from '../../lag/inputs.ts';
import { formatHostPort } from '../../lib/host-port.ts';
import { type RequestSlicer, requestSlicer, type Work } from '../../lib/time-slicer.ts';
import type { GroupHealth } from '../../observe/per-group-metrics.ts';
import {
  type AdminDependencies,
  handoverView,
  settingsInEffect,
  shardFor,
} from '../dependencies.ts';
import { holdViews } from '../holds.ts';
import { HttpError } from '../http-error.ts';
import {
  GROUPS_LIMIT,
  integer,
  type QueryParameters,
  type QueryValues,
  required,
  text,
} from '../parameters.ts';
import {
  defineRoute,
  GROUP_ERRORS,
  type HttpResponse,
  type Route,
  requireGroup,
} from '../route.ts';
import { GROUP_OWNER, THIS_INSTANCE } from '../scope.ts';
import { chartMarks } from '../views.ts';
import { diagnose } from './diagnosis/diagnose.ts';
import { bySeverity } from './diagnosis/finding.ts';
import { groupHealth } from './diagnosis/group-health.ts';
import type { Fingerprint, Subject } from './live-updates.ts';
import { jsonInSlices } from './serialize.ts';
import type { ClassicGroupListResponse, GroupListResponse, WhatIfRequest } from './types.ts';
import { membersWithAbsence, silenceTimers } from './views/absence.ts';
import {
  classicGroupList,
  classicGroupView,
  classicHealth,
  classicRevision,
} from './views/classic-groups.ts';
import { configView } from './views/config.ts';
import { GroupViews } from './views/groups.ts';
import { HistoryViews } from './views/history.ts';
import { countDelayedByRestoration, LAG_QUERY, lagView, troubledTasks } from './views/lag.ts';
import { MACHINE_EVENTS_QUERY } from './views/machine-events.ts';
import { machinesView } from './views/machines.ts';
import { tasksView } from './views/tasks.ts';
import { TIMELINE_QUERY } from './views/timeline.ts';
import { topologyView } from './views/topology.ts';
import { Simulator, WHAT_IF_BODY } from './what-if/simulator.ts';

const BUILDS_MAX = 32;
/** The metrics show no text, so they save the time and memory of naming the members. */
const NO_NAMES = new MemberNames();
const LIST_QUERY = {
  search: text('Text that group ids must contain, ignoring case'),
  limit: GROUPS_LIMIT,
};
const GROUP_QUERY = { group: required(text('The group id')) };

type GroupViewRoute<Q extends QueryParameters> = Pick<
  Route<Q>,
  'description' | 'query' | 'errors'
> & {
  readonly name: string;
  readonly build: (
    groupId: string,
    query: QueryValues<Q>,
    slicer: RequestSlicer,
  ) => Promise<object>;
};

/** Serves the web console's routes under `/api/`. No route modifies a group. */
export class ConsoleApi {
  readonly #dependencies: AdminDependencies;
  readonly #slicer = requestSlicer;
  readonly #groups: GroupViews;
  readonly #history: HistoryViews;
  readonly #simulator: Simulator;
  #builds = 0;
  #isClosed = false;

  constructor(dependencies: AdminDependencies) {
    this.#dependencies = dependencies;
    this.#groups = new GroupViews(dependencies);
    this.#history = new HistoryViews(dependencies, this.#slicer);
    this.#simulator = new Simulator(dependencies, this.#slicer);
  }

  async fingerprint(subject: Subject): Promise<Fingerprint> {
    const streams = await this.#slicer.run(
      subject === null ? this.#groups.listFingerprint() : this.#groups.groupFingerprint(subject),
    );
    return [...streams, await this.#slicer.run(classicRevision(this.#dependencies, subject))];
  }

  *health(groupId: string): Work<GroupHealth | undefined> {
    const { coordinator, classic } = this.#dependencies;
    const subject = selectSubject(coordinator.view(groupId), () => classic?.subject(groupId));
    if (subject === undefined) return undefined;
    if ('inputs' in subject) return yield* classicHealth(groupId, this.#dependencies);
    const input = yield* this.#groups.diagnosisInput(subject);
    const diagnosis = yield* diagnose(input, NO_NAMES);
    const isRestoring = diagnosis.findings.some(({ kind }) => kind === 'restoringTask');
    return {
      ...groupHealth(groupId, diagnosis, subject.group.members.size, input.observed?.lag),
      restoringTasks: isRestoring
        ? yield* countDelayedByRestoration(groupId, this.#dependencies)
        : 0,
    };
  }

  routes(): readonly Route[] {
    return [
      defineRoute({
        path: ['api', 'groups'],
        description: 'groups with their diagnoses, those in trouble first',
        acceptsReadToken: true,
        query: LIST_QUERY,
        // The console stays usable during a failure, and says how many shards its list omits.
        scope: {
          kind: 'allShards',
          allowsPartial: true,
          merge: (list: GroupListResponse, { limit }, unavailableShards): GroupListResponse => ({
            ...list,
            groups: list.groups.toSorted(bySeverity).slice(0, limit),
            unavailableShards,
          }),
        },
        isLiveView: true,
        handle: ({ query: { search = '', limit }, signal }) =>
          this.#respond(signal, (slicer) => this.#list(search, limit, slicer)),
      }),
      defineRoute({
        path: ['api', 'classic-groups'],
        description: 'classic Streams groups that connect through the gateway',
        acceptsReadToken: true,
        query: LIST_QUERY,
        scope: {
          kind: 'allShards',
          allowsPartial: true,
          merge: (list: ClassicGroupListResponse, { limit }): ClassicGroupListResponse => ({
            ...list,
            groups: list.groups.toSorted(bySeverity).slice(0, limit),
          }),
        },
        isLiveView: true,
        handle: ({ query: { search = '', limit }, signal }, dependencies) =>
          this.#respond(signal, (slicer) =>
            slicer.run(classicGroupList(dependencies, search, limit)),
          ),
      }),
      ...this.#groupRoutes(),
      {
        path: ['api', 'what-if'],
        description: 'task moves after a hypothetical change to a group',
        acceptsReadToken: true,
        query: GROUP_QUERY,
        scope: GROUP_OWNER,
        body: WHAT_IF_BODY,
        errors: {
          ...GROUP_ERRORS,
          409: 'The topology is not ready',
          422: 'The change is impossible or too large',
          429: 'Other what-if requests are running',
        },
        handle: ({ groupId, body, signal }) =>
          this.#respond(signal, (slicer) =>
            this.#simulator.run(groupId, body as WhatIfRequest, slicer),
          ),
      },
      defineRoute({
        path: ['api', 'events'],
        description: 'server-sent events that announce changes',
        acceptsReadToken: true,
        query: { group: text('The group to follow; the group list by default') },
        // The stream is served here, and `live` polls the other instances for it.
        scope: THIS_INSTANCE,
        produces: ['text/event-stream'],
        errors: { 429: 'Too many streams are open' },
        handle: ({ query: { group = null } }, { live }) => ({
          status: 200,
          contentType: 'text/event-stream',
          // Without this header, nginx holds events back in its buffer.
          headers: { 'x-accel-buffering': 'no' },
          body: live.subscribe(group),
        }),
      }),
    ];
  }

  /** Drops what is known about the groups, because they can now change on another instance. */
  shardUnloaded(_: number, groupIds: readonly string[]): void {
    this.#groups.forget(groupIds);
  }

  close(): void {
    this.#isClosed = true;
    this.#history.close();
  }

  #groupRoutes(): readonly Route[] {
    const { settings, shards } = this.#dependencies;
    const view = (groupId: string) => requireGroup(groupId, this.#dependencies);
    return [
      this.#groupRoute({
        name: 'group',
        description: 'overview and diagnosis of a group',
        build: (id, _, slicer) => slicer.run(this.#groups.overview(view(id))),
      }),
      this.#groupRoute({
        name: 'members',
        description: 'members and processes of a group',
        build: (id, _, slicer) => slicer.run(membersWithAbsence(view(id), this.#dependencies)),
      }),
      this.#groupRoute({
        name: 'tasks',
        description: 'current and target owners of each task, with warm-up progress',
        build: async (id, _, slicer) => {
          const group = handoverView(view(id), this.#dependencies);
          const { byTask } = await slicer.run(holdViews(group));
          const timers = silenceTimers(id, this.#dependencies);
          return {
            ...(await slicer.run(
              tasksView(group, settingsInEffect(group.group, { settings }), timers, byTask),
            )),
            ...(await slicer.run(troubledTasks(id, this.#dependencies))),
          };
        },
      }),
      this.#groupRoute({
        name: 'config',
        description: 'effective settings of a group, with their sources',
        build: async (id) => configView(view(id).group.groupId, this.#dependencies.groupConfigs),
      }),
      this.#groupRoute({
        name: 'lag',
        description: 'lag by task, member and subtopology, and its last hour',
        query: LAG_QUERY,
        build: (id, query, slicer) => slicer.run(lagView(id, query, this.#dependencies)),
      }),
      this.#groupRoute({
        name: 'task-history',
        description: 'moves of a task and their reasons',
        query: { task: required(text('A task id, such as 0_3')) },
        build: (id, query, slicer) => this.#history.task(id, query.task, slicer),
      }),
      this.#groupRoute({
        name: 'rebalances',
        description: 'rebalance timeline and retained epochs of a group',
        build: (id, _, slicer) => this.#history.rebalances(id, slicer),
      }),
      this.#groupRoute({
        name: 'timeline',
        description: 'owners, warm-ups and pauses of each task during a period',
        query: TIMELINE_QUERY,
        build: (id, query, slicer) => this.#history.timeline(id, query, slicer),
      }),
      this.#groupRoute({
        name: 'assignment',
        description: 'assignment at a retained epoch',
        query: { epoch: required(integer('An assignment epoch')) },
        errors: { 404: 'The group does not exist or the epoch is not retained' },
        build: (id, query, slicer) => this.#history.assignment(id, query.epoch, slicer),
      }),
      this.#groupRoute({
        name: 'machines',
        description: 'current states and recent transitions of the state machines',
        build: async (id, _, slicer) => {
          const live = handoverView(view(id), this.#dependencies);
          const shard = shardFor(id, shards);
          const marks = await slicer.run(chartMarks('handover', live, shard));
          return machinesView(live.group, shard, await this.#history.entries(id), marks);
        },
      }),
      this.#groupRoute({
        name: 'machine-events',
        description: 'events of the state machines, and the group after one of them',
        query: MACHINE_EVENTS_QUERY,
        build: (id, query, slicer) => this.#history.machineEvents(id, query, slicer),
      }),
      this.#groupRoute({
        name: 'topology',
        description: 'topology graph with task owners and missing topics',
        build: (id, _, slicer) => topologyView(view(id), this.#dependencies, slicer),
      }),
      this.#groupRoute({
        name: 'classic-group',
        description: 'observed members and tasks of a classic Streams group',
        build: (id, _, slicer) => slicer.run(classicGroupView(this.#dependencies, id)),
      }),
      this.#groupRoute({
        name: 'classic-rebalances',
        description: 'rebalances of a group under the classic protocol',
        build: (id, _, slicer) => this.#history.classicRebalances(id, slicer),
      }),
    ];
  }

  #groupRoute<Q extends QueryParameters>({ name, build, ...route }: GroupViewRoute<Q>): Route {
    return {
      path: ['api', name],
      description: route.description,
      acceptsReadToken: true,
      query: { ...GROUP_QUERY, ...route.query },
      scope: GROUP_OWNER,
      isLiveView: true,
      errors: { ...GROUP_ERRORS, ...route.errors },
      handle: ({ groupId, query, signal }) =>
        this.#respond(signal, (slicer) => build(groupId, query as QueryValues<Q>, slicer)),
    };
  }

  async #list(search: string, limit: number, slicer: RequestSlicer): Promise<GroupListResponse> {
    const [bootstrapAddress = ''] = this.#dependencies.addresses().map(formatHostPort);
    return { bootstrapAddress, ...(await slicer.run(this.#groups.list(search, limit))) };
  }

  /**
   * Builds a view, which stops as soon as its client has gone. If another instance has relayed the
   * request, the view stops after 10 s at the latest.
   */
  async #respond(
    signal: AbortSignal,
    view: (slicer: RequestSlicer) => Promise<object>,
  ): Promise<HttpResponse> {
    if (this.#isClosed) throw new HttpError(503, 'The coordinator is stopping');
    if (this.#builds >= BUILDS_MAX)
      throw new HttpError(503, `${BUILDS_MAX} other views are being built. Try again shortly.`);
    this.#builds++;
    try {
      return await jsonInSlices(await view(this.#slicer.until(signal)), signal);
    } finally {
      this.#builds--;
    }
  }
}
