import type { GroupCoordinator, GroupView } from '../../actors/group-coordinator.ts';
import type { JournalEntry } from '../../actors/ports.ts';
import { type Chart, charts } from '../../machines/charts/index.ts';
import { shardOf } from '../../machines/model/ids.ts';
import { readChartModel } from '../charts/chart-model.ts';
import { renderChart } from '../charts/render-chart.ts';
import { formatHostPort, type HostPort } from '../config/host-port.ts';
import { VERSION } from '../lib/version.ts';
import { joinChunks, serializeGroupProblem } from '../problem/write-problem-file.ts';
import { HttpError } from './http-error.ts';
import { namesWord } from './names-word.ts';
import { compilePattern } from './pattern.ts';
import {
  chartMarks,
  type GroupsResponse,
  type JournalResponse,
  readyView,
  type StatusResponse,
  stateView,
  summaryView,
} from './views.ts';

/** Reads a group's most recent `limit` journal entries, oldest first. */
export interface JournalReader {
  read(groupId: string, options: { readonly limit: number }): Promise<readonly JournalEntry[]>;
}

/** The components from which the admin API reads its data. */
export type AdminSources = {
  readonly coordinator: Pick<GroupCoordinator, 'groupIds' | 'view' | 'problem' | 'shards'>;
  readonly journal: JournalReader;
  readonly metrics: { readonly contentType: string; text(): Promise<string> };
  /** Whether the gateway has ever reached its cluster. Always true in standalone mode. */
  readonly upstreamReached: () => boolean;
  /** The advertised addresses, starting with the bootstrap address. */
  readonly addresses: () => readonly HostPort[];
};

export type HttpResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
};

type Asked = { readonly path: readonly string[]; readonly query: URLSearchParams };
type Route = {
  /** Path segments. `*` matches any single segment. */
  readonly path: readonly string[];
  readonly about: string;
  readonly answer: (asked: Asked, sources: AdminSources) => HttpResponse | Promise<HttpResponse>;
};

const GROUPS_LIMIT = 1_000;
const GROUPS_LIMIT_MAX = 10_000;
const JOURNAL_LIMIT = 100;
const JOURNAL_LIMIT_MAX = 1_000;
/** The number of recent entries that a journal search examines. */
const JOURNAL_SEARCHED_MAX = 10_000;

const routes: readonly Route[] = [
  { path: ['metrics'], about: 'Prometheus metrics', answer: answerMetrics },
  { path: ['health', 'live'], about: 'liveness check', answer: () => json({ live: true }) },
  { path: ['health', 'ready'], about: 'readiness check', answer: answerReady },
  { path: ['status'], about: 'version and advertised addresses', answer: answerStatus },
  {
    path: ['groups'],
    about: 'list of streams groups (parameters: match, after, limit)',
    answer: answerGroups,
  },
  { path: ['groups', '*', 'state'], about: 'current state of a group', answer: answerState },
  {
    path: ['groups', '*', 'problem'],
    about: 'current assignor input of a group, as a problem file',
    answer: answerProblem,
  },
  {
    path: ['groups', '*', 'journal'],
    about: 'decisions about a group and their reasons (parameters: word, match, limit)',
    answer: answerJournal,
  },
  {
    path: ['charts', '*'],
    about: `state machine diagram: {${charts.map(({ name }) => name).join(',')}}.{svg,json} (parameter: group)`,
    answer: answerChart,
  },
  { path: [], about: 'this list', answer: () => json({ paths: index() }) },
];

function index(): Readonly<Record<string, string>> {
  return Object.fromEntries(routes.map(({ path, about }) => [`/${path.join('/')}`, about]));
}

/**
 * Routes an admin API request to its handler.
 *
 * @param url The raw path and query.
 * @throws {HttpError} If the request is invalid or the resource is unavailable.
 */
export async function answerAdmin(url: string, sources: AdminSources): Promise<HttpResponse> {
  const { path, query } = parseUrl(url);
  const route = routes.find(
    (candidate) =>
      candidate.path.length === path.length &&
      candidate.path.every((segment, at) => segment === '*' || segment === path[at]),
  );
  if (route === undefined)
    throw new HttpError(404, `Unknown path ${url}. GET / lists the available paths.`);
  return route.answer({ path, query }, sources);
}

function parseUrl(url: string): Asked {
  const [path = '', ...query] = url.split('?');
  try {
    return {
      path: path.split('/').filter(Boolean).map(decodeURIComponent),
      query: new URLSearchParams(query.join('?')),
    };
  } catch (cause) {
    throw new HttpError(400, `Invalid path ${path}: expected percent-encoded UTF-8`, {
      cause,
    });
  }
}

async function answerMetrics(_: Asked, { metrics }: AdminSources): Promise<HttpResponse> {
  return { status: 200, contentType: metrics.contentType, body: await metrics.text() };
}

function answerReady(_: Asked, { coordinator, upstreamReached }: AdminSources): HttpResponse {
  const view = readyView(coordinator.shards(), { upstreamReached: upstreamReached() });
  return { ...json(view), status: view.ready ? 200 : 503 };
}

function answerStatus(_: Asked, { addresses }: AdminSources): HttpResponse {
  const answer: StatusResponse = { version: VERSION, addresses: addresses().map(formatHostPort) };
  return json(answer);
}

async function answerGroups(
  { query }: Asked,
  { coordinator }: AdminSources,
): Promise<HttpResponse> {
  const limit = limitOf(query, { usual: GROUPS_LIMIT, max: GROUPS_LIMIT_MAX });
  const matches = await compilePattern(query.get('match'));
  const after = query.get('after');
  const ids = coordinator.groupIds().filter((id) => matches(id));
  const groups = ids
    .filter((id) => after === null || id > after)
    .slice(0, limit)
    .map((id) => coordinator.view(id))
    .filter((view) => view !== undefined);
  const answer: GroupsResponse = { total: ids.length, groups: groups.map(summaryView) };
  return json(answer);
}

function answerState({ path }: Asked, sources: AdminSources): HttpResponse {
  return json(stateView(viewOf(path[1] ?? '', sources)));
}

/** Serializes the problem in chunks, so that a large group does not block the event loop. */
async function answerProblem(
  { path }: Asked,
  { coordinator }: AdminSources,
): Promise<HttpResponse> {
  const groupId = path[1] ?? '';
  viewOf(groupId, { coordinator });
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
async function answerJournal({ path, query }: Asked, sources: AdminSources): Promise<HttpResponse> {
  const groupId = path[1] ?? '';
  const limit = limitOf(query, { usual: JOURNAL_LIMIT, max: JOURNAL_LIMIT_MAX });
  const pattern = query.get('match');
  const word = query.get('word') ?? '';
  const matches = await compilePattern(pattern);
  const read = pattern === null && word === '' ? limit : JOURNAL_SEARCHED_MAX;
  const entries = await sources.journal.read(groupId, { limit: read });
  const found = entries.filter((entry) =>
    textsOf(entry).some((text) => namesWord(text, word) && matches(text)),
  );
  if (entries.length === 0 && sources.coordinator.view(groupId) === undefined) {
    throw new HttpError(404, `Cannot find group "${groupId}" or any journal entries for it`);
  }
  const answer: JournalResponse = { groupId, entries: found.slice(-limit) };
  return json(answer);
}

/** Includes the report's moves, because the explanation may mention only some of the tasks. */
function textsOf({ cause, memberId, because, report }: JournalEntry): readonly string[] {
  const moves = report?.moves.flatMap(({ said, tasks }) => [said, ...tasks]) ?? [];
  return [cause, memberId ?? '', ...because, ...moves];
}

async function answerChart({ path, query }: Asked, sources: AdminSources): Promise<HttpResponse> {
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
  const model = readChartModel(chart, groupId === null ? {} : marksOf(chart, groupId, sources));
  return format === 'json'
    ? json(model)
    : { status: 200, contentType: 'image/svg+xml', body: await renderChart(model, 'svg') };
}

function marksOf(chart: Chart, groupId: string, sources: AdminSources) {
  const shards = sources.coordinator.shards();
  const number = shardOf(groupId, Math.max(1, shards.length));
  const shard = shards.find((status) => status.shard === number);
  return chartMarks(chart.name, viewOf(groupId, sources), shard);
}

function viewOf(groupId: string, { coordinator }: Pick<AdminSources, 'coordinator'>): GroupView {
  const view = coordinator.view(groupId);
  if (view === undefined) throw new HttpError(404, `Cannot find streams group "${groupId}"`);
  return view;
}

function limitOf(
  query: URLSearchParams,
  { usual, max }: { readonly usual: number; readonly max: number },
): number {
  const text = query.get('limit');
  if (text === null) return usual;
  const limit = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (limit < 1 || limit > max) {
    throw new HttpError(400, `Invalid limit "${text}": expected an integer from 1 to ${max}`);
  }
  return limit;
}

function json(value: object): HttpResponse {
  return {
    status: 200,
    contentType: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value)}\n`,
  };
}
