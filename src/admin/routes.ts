/** The route table of the admin API and most of its handlers. */

import type { JournalEntry } from '../../actors/ports.ts';
import { type Chart, charts } from '../../machines/charts/index.ts';
import { shardOf } from '../../machines/model/ids.ts';
import { readChartModel } from '../charts/chart-model.ts';
import { renderChart } from '../charts/render-chart.ts';
import { containsWord } from '../history/contains-word.ts';
import { searchJournal } from '../history/search.ts';
import { formatHostPort } from '../lib/host-port.ts';
import { VERSION } from '../lib/version.ts';
import { joinChunks, serializeGroupProblem } from '../problem/write-problem-file.ts';
import { openBackupStream } from './backup-stream.ts';
import { consoleAssetRoutes } from './console-assets.ts';
import type { AdminDependencies } from './dependencies.ts';
import { drainRoutes } from './drain-routes.ts';
import { HttpError } from './http-error.ts';
import { instanceRoutes } from './instance-routes.ts';
import { migrationRoutes } from './migration-routes.ts';
import { describeApi } from './openapi.ts';
import { compilePattern } from './pattern.ts';
import {
  GROUP_ERRORS,
  type HttpResponse,
  json,
  parseLimit,
  type Route,
  type RouteRequest,
  requireGroup,
} from './route.ts';
import { topologyRoutes } from './topology-routes.ts';
import {
  chartMarks,
  type GroupsResponse,
  type JournalResponse,
  readyView,
  type StatusResponse,
  stateView,
  summaryView,
} from './views.ts';

export const GROUPS_LIMIT = { defaultLimit: 1_000, max: 10_000 };
const JOURNAL_LIMIT = 100;
const JOURNAL_LIMIT_MAX = 1_000;
/** The number of recent entries that a journal search examines. */
const JOURNAL_SEARCHED_MAX = 10_000;

/** The routes that reveal no group data. */
export const monitoringRoutes: readonly Route[] = [
  {
    path: ['metrics'],
    description: 'Prometheus metrics',
    produces: ['text/plain'],
    handle: handleMetrics,
  },
  {
    path: ['health', 'live'],
    description: 'liveness check',
    isPublic: true,
    handle: () => json({ live: true }),
  },
  {
    path: ['health', 'ready'],
    description: 'readiness check',
    isPublic: true,
    errors: { 503: 'Not ready; the body has the same fields as when ready' },
    handle: handleReady,
  },
];

const routes: readonly Route[] = [
  ...monitoringRoutes,
  { path: ['status'], description: 'version and advertised addresses', handle: handleStatus },
  {
    path: ['groups'],
    description: 'list of streams groups',
    query: {
      match: 'An RE2 pattern that group ids must match',
      after: 'The last group id of the previous page',
      limit: `From 1 to ${GROUPS_LIMIT.max}; ${GROUPS_LIMIT.defaultLimit} by default`,
    },
    errors: { 503: 'Some shards are not available yet' },
    handle: handleGroups,
  },
  {
    path: ['groups', ':groupId', 'state'],
    description: 'current state of a group',
    errors: GROUP_ERRORS,
    handle: handleState,
  },
  {
    path: ['groups', ':groupId', 'problem'],
    description: 'current assignor input of a group, as a problem file',
    errors: { ...GROUP_ERRORS, 409: 'The topology is not ready' },
    handle: handleProblem,
  },
  {
    path: ['groups', ':groupId', 'journal'],
    description: 'decisions about a group and their reasons',
    query: {
      task: 'A task id; entries are reduced to what they say about it',
      member: 'A member name, member id, instance id, client id, process id or host',
      word: 'A whole word that entries must contain, such as a task id',
      match: 'An RE2 pattern that entries must match',
      limit: `From 1 to ${JOURNAL_LIMIT_MAX}; ${JOURNAL_LIMIT} by default`,
    },
    errors: { 404: 'The group does not exist and has no journal entries' },
    handle: handleJournal,
  },
  ...instanceRoutes,
  ...topologyRoutes,
  ...migrationRoutes,
  ...drainRoutes,
  ...consoleAssetRoutes,
  {
    path: ['charts', ':file'],
    description: `state machine diagram: {${charts.map(({ name }) => name).join(',')}}.{svg,json}`,
    query: { group: 'The group whose current states are highlighted' },
    produces: ['image/svg+xml', 'application/json'],
    errors: { 404: 'The chart or group does not exist' },
    handle: handleChart,
  },
  {
    path: ['store', 'backup'],
    description: 'consistent backup of the store',
    query: {
      errors: 'With "inline", a failing backup ends with its reason instead of being cut off',
    },
    produces: ['application/octet-stream'],
    errors: { 409: 'The store is in memory', 429: 'Another backup is running' },
    handle: handleBackup,
  },
];

/** The admin port serves every route, and the metrics port only metrics and health checks. */
export type RouteScope = 'admin' | 'metrics';

/** Returns the routes that a port serves, plus the index at `/` and `/openapi.json`. */
export function routesFor(
  scope: RouteScope,
  apiRoutes: readonly Route[] = [],
  hasToken = false,
): readonly Route[] {
  const served: readonly Route[] = [
    ...(scope === 'admin' ? [...routes, ...apiRoutes] : monitoringRoutes),
    {
      path: ['openapi.json'],
      description: 'OpenAPI description',
      isPublic: true,
      handle: () => json(describeApi(served, hasToken)),
    },
    {
      path: [],
      description: 'this list',
      handle: () => json({ paths: Object.fromEntries(served.map(indexEntry)) }),
    },
  ];
  return served;
}

function indexEntry({ path, description, query = {} }: Route): [string, string] {
  const pattern = path.map((segment) => (segment.startsWith(':') ? '*' : segment)).join('/');
  const names = Object.keys(query);
  const label = names.length === 1 ? 'parameter' : 'parameters';
  return [
    `/${pattern}`,
    names.length === 0 ? description : `${description} (${label}: ${names.join(', ')})`,
  ];
}

async function handleMetrics(
  _: RouteRequest,
  { metrics }: AdminDependencies,
): Promise<HttpResponse> {
  return { status: 200, contentType: metrics.contentType, body: await metrics.text() };
}

async function handleBackup(
  { query }: RouteRequest,
  { backup }: AdminDependencies,
): Promise<HttpResponse> {
  return {
    status: 200,
    contentType: 'application/octet-stream',
    body: await openBackupStream(backup, query.get('errors') === 'inline'),
  };
}

function handleReady(
  _: RouteRequest,
  { coordinator, upstreamReached, hasJoined }: AdminDependencies,
): HttpResponse {
  const view = readyView(coordinator.shards(), {
    upstreamReached: upstreamReached(),
    hasJoined: hasJoined?.(),
  });
  return { ...json(view), status: view.ready ? 200 : 503 };
}

function handleStatus(_: RouteRequest, { addresses }: AdminDependencies): HttpResponse {
  const response: StatusResponse = { version: VERSION, addresses: addresses().map(formatHostPort) };
  return json(response);
}

async function handleGroups(
  { query }: RouteRequest,
  { coordinator, hasJoined }: AdminDependencies,
): Promise<HttpResponse> {
  // With several instances, the relay checks that every shard is included.
  const hasLocalStore = hasJoined?.() === undefined;
  if (
    hasLocalStore &&
    coordinator.shards().some(({ state }) => state === 'initial' || state === 'loading')
  ) {
    throw new HttpError(
      503,
      'Cannot list all groups: the store has not been loaded yet. Try again.',
    );
  }
  const limit = parseLimit(query, GROUPS_LIMIT);
  const matches = await compilePattern(query.get('match'));
  const after = query.get('after');
  const ids = coordinator.groupIds().filter((id) => matches(id));
  const groups = ids
    .filter((id) => after === null || id > after)
    .slice(0, limit)
    .map((id) => coordinator.view(id))
    .filter((view) => view !== undefined);
  const response: GroupsResponse = { total: ids.length, groups: groups.map(summaryView) };
  return json(response);
}

function handleState({ path }: RouteRequest, dependencies: AdminDependencies): HttpResponse {
  return json(stateView(requireGroup(path[1] ?? '', dependencies)));
}

/** Serializes the problem in chunks, so that a large group does not block the event loop. */
async function handleProblem(
  { path }: RouteRequest,
  { coordinator }: AdminDependencies,
): Promise<HttpResponse> {
  const groupId = path[1] ?? '';
  requireGroup(groupId, { coordinator });
  const problem = coordinator.problem(groupId);
  if (problem === undefined) {
    const text = `Cannot export the problem of group "${groupId}": its topology is not ready`;
    throw new HttpError(409, text);
  }
  const dump = { at: new Date().toISOString(), why: 'asked', by: `headgate ${VERSION}` };
  const body = await joinChunks(serializeGroupProblem(problem, { dump }));
  return { status: 200, contentType: 'application/json; charset=utf-8', body };
}

/** Also serves deleted groups, because journal entries outlive their group. */
async function handleJournal(
  { path, query }: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const groupId = path[1] ?? '';
  const limit = parseLimit(query, { defaultLimit: JOURNAL_LIMIT, max: JOURNAL_LIMIT_MAX });
  const pattern = query.get('match');
  const word = query.get('word') ?? '';
  const matches = await compilePattern(pattern);
  const filter = { task: query.get('task') ?? undefined, member: query.get('member') ?? undefined };
  const hasFilter = filter.task !== undefined || filter.member !== undefined;
  const readLimit = pattern === null && word === '' && !hasFilter ? limit : JOURNAL_SEARCHED_MAX;
  const entries = await dependencies.journal.read(groupId, { limit: readLimit });
  const group = dependencies.coordinator.view(groupId)?.group;
  const matching = searchJournal(entries, filter, group).filter((entry) =>
    searchableTexts(entry).some((text) => containsWord(text, word) && matches(text)),
  );
  const pruned = await dependencies.journal.pruned(groupId);
  if (entries.length === 0 && pruned === undefined && group === undefined) {
    throw new HttpError(404, `Cannot find group "${groupId}" or any journal entries for it`);
  }
  const response: JournalResponse = {
    groupId,
    entries: matching.slice(-limit),
    ...(hasFilter && { filter }),
    ...(pruned && { pruned }),
  };
  return json(response);
}

/**
 * Returns the texts of an entry that a search examines. They include the task moves in its report,
 * because the explanation may mention only some of the tasks.
 */
function searchableTexts({ cause, memberId, because, report }: JournalEntry): readonly string[] {
  const moves = report?.moves.flatMap(({ said, tasks }) => [said, ...tasks]) ?? [];
  return [cause, memberId ?? '', ...because, ...moves];
}

async function handleChart(
  { path, query }: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const [, name, format] = /^(\w+)\.(svg|json)$/.exec(path[1] ?? '') ?? [];
  const chart = charts.find((candidate) => candidate.name === name);
  if (chart === undefined) {
    const names = charts.map((candidate) => candidate.name).join(', ');
    throw new HttpError(
      404,
      `Unknown chart "${path[1]}": expected one of ${names}, followed by .svg or .json`,
    );
  }
  const groupId = query.get('group');
  const model = readChartModel(
    chart,
    groupId === null ? {} : liveMarks(chart, groupId, dependencies),
  );
  return format === 'json'
    ? json(model)
    : { status: 200, contentType: 'image/svg+xml', body: await renderChart(model, 'svg') };
}

function liveMarks(chart: Chart, groupId: string, dependencies: AdminDependencies) {
  const shards = dependencies.coordinator.shards();
  const shardId = shardOf(groupId, Math.max(1, shards.length));
  const shard = shards.find((status) => status.shard === shardId);
  return chartMarks(chart.name, requireGroup(groupId, dependencies), shard);
}
