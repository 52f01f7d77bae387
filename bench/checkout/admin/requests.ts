/** The most expensive requests that each route of the admin API accepts. */

import { charts } from '../../../machines/charts/index.ts';
import { TOPOLOGY_FORMATS } from '../../../src/topology-view/render/render-topology.ts';
import { CLASSIC } from './classic-group.ts';
import { LARGE, type Population, SMALL, WIDE } from './population.ts';

export type AdminRequest = {
  readonly url: string;
  /** The body of a POST request. */
  readonly body?: object;
  /** Whether the request runs until the search time limit. Such requests are sent together. */
  readonly isSlow?: boolean;
};

const SLOW_PATTERNS = ['e.{0,200}timeout', '([a-e0].{0,30}){30}!'];
/** Large character classes and repetitions take long to compile. */
const LARGE_PATTERN = `(?i)${String.raw`[\pL\pN\pP]{99}`.repeat(16)}`;

/**
 * Returns the requests by route, as `/openapi.json` names it. Routes run in this order, so the
 * views show a group in which 100 processes are draining.
 */
export function requestsByRoute({
  processIds,
  memberId,
  oldest,
}: Population): Readonly<Record<string, readonly AdminRequest[]>> {
  const get = (...urls: string[]) => urls.map((url) => ({ url }));
  const large = `/groups/${LARGE}`;
  const search = (prefix: string) => [
    ...get(`${prefix}&match=.`, `${prefix}&match=nothing-like-this`),
    ...[LARGE_PATTERN, ...SLOW_PATTERNS].map((pattern) => ({
      url: `${prefix}&match=${encodeURIComponent(pattern)}`,
      isSlow: true,
    })),
  ];
  const views = (names: readonly string[]) =>
    names.map((name) => [
      `/api/${name}`,
      get(...[LARGE, WIDE].map((id) => `/api/${name}?group=${id}`)),
    ]);
  const view = (name: string, ...queries: string[]) =>
    get(...queries.map((query) => `/api/${name}?group=${LARGE}&${query}`));
  const drained = processIds.slice(0, 100);
  const clientIds = drained.map((_, index) => `app-${index}`);
  const plain = ['/', '/openapi.json', '/metrics', '/health/live', '/health/ready', '/status'];
  const drain = { processIds: drained, clientIds };
  return {
    '/groups/{groupId}/drain': [
      { url: `${large}/drain`, body: drain },
      { url: `${large}/drain`, body: { processIds: drained, checkOnly: true } },
    ],
    '/groups/drain': [{ url: `/groups/drain?group=${LARGE}`, body: drain }],
    ...Object.fromEntries(
      [...plain, '/instances', '/api/instances', '/store/backup'].map((url) => [url, get(url)]),
    ),
    '/console': get('/console/'),
    '/console/{file}': get('/console/main.js'),
    '/charts/{file}': get(
      ...charts.flatMap(({ name }) =>
        ['svg', 'json'].map((type) => `/charts/${name}.${type}?group=${LARGE}`),
      ),
    ),
    '/groups': [...get('/groups?limit=10000'), ...search('/groups?limit=10000')],
    '/groups/{groupId}/state': get(`${large}/state`, `/groups/${WIDE}/state`),
    '/groups/{groupId}/problem': get(`${large}/problem`),
    '/groups/{groupId}/scaling': get(`${large}/scaling`),
    '/groups/{groupId}/joined': get(`${large}/joined?clientId=app-200`),
    '/groups/{groupId}/migration': get(`${large}/migration`, `/groups/${CLASSIC}/migration`),
    '/groups/{groupId}/journal': [
      ...get(
        ...[
          '',
          'task=0_1',
          'member=app-1',
          'word=e',
          'after=1-1',
          `after=1-${oldest.atMs}&member=app-1`,
        ].map((query) => `${large}/journal?limit=1000&${query}`),
      ),
      ...search(`${large}/journal?limit=1000`),
    ],
    '/groups/{groupId}/topology': get(
      `${large}/topology?format=svg`,
      `/groups/${WIDE}/topology?version=1`,
      ...TOPOLOGY_FORMATS.map((format) => `/groups/${WIDE}/topology?format=${format}`),
    ),
    '/groups/{groupId}/topology/versions': get(`/groups/${WIDE}/topology/versions`),
    '/groups/{groupId}/topology/diff': get(
      ...['json', 'text'].map((format) => `/groups/${WIDE}/topology/diff?format=${format}`),
    ),
    '/groups/topology': get(`/groups/topology?group=${WIDE}&version=1`),
    '/groups/topology/versions': get(`/groups/topology/versions?group=${WIDE}`),
    '/groups/topology/diff': get(`/groups/topology/diff?group=${WIDE}`),
    '/api/groups': get('/api/groups?limit=10000'),
    '/api/classic-groups': get('/api/classic-groups?limit=10000'),
    '/api/events': get('/api/events', `/api/events?group=${LARGE}`),
    ...Object.fromEntries(
      views(['group', 'members', 'tasks', 'config', 'rebalances', 'machines', 'topology']),
    ),
    '/api/classic-group': get(`/api/classic-group?group=${CLASSIC}`),
    '/api/classic-rebalances': get(
      ...[CLASSIC, LARGE].map((id) => `/api/classic-rebalances?group=${id}`),
    ),
    '/api/lag': view('lag', 'limit=100000'),
    '/api/task-history': view('task-history', 'task=0_1'),
    '/api/timeline': view('timeline', 'from=0'),
    '/api/assignment': view('assignment', `epoch=${oldest.assignmentEpoch}`),
    '/api/machine-events': view(
      'machine-events',
      `event=${oldest.sequence}`,
      `member=${memberId}&rebalance=${oldest.atMs}&machine=member`,
    ),
    '/api/what-if': [
      { addInstances: 100, threads: 40, standbys: 9 },
      { removeProcesses: processIds.slice(-100), assignor: 'balanced' },
    ].map((body) => ({ url: `/api/what-if?group=${LARGE}`, body })),
    '/groups/{groupId}/undrain': [{ url: `${large}/undrain`, body: drain }],
    '/groups/undrain': [{ url: `/groups/undrain?group=${LARGE}`, body: drain }],
    '/groups/{groupId}/rebalance': [{ url: `${large}/rebalance`, body: {} }],
    '/groups/{groupId}/accept-loss': [
      { url: `${large}/accept-loss`, body: { topics: Array(200).fill('unused') } },
    ],
    '/groups/{groupId}/migration/hand-back': [LARGE, SMALL].map((id) => ({
      url: `/groups/${id}/migration/hand-back`,
      body: {},
    })),
  };
}
