import type * as Api from '../../admin/api/types.ts';
import type { TopologyVersionsResponse } from '../../admin/topology-routes.ts';
import type { SandboxResponse } from '../../cli/demo/sandbox-api.ts';
import type { Timeline } from '../../history/timeline/types.ts';
import type { LagResponse } from '../../lag/types.ts';
import type { TopologyDiff } from '../../topology-view/diff.ts';
import { formatUrl, type UrlParameters } from '../lib/route.ts';
import { fetchWithToken } from './token.ts';

/** The response of each route under `/api/`, or under `/groups/{id}/` if its name has a slash. */
export type Responses = {
  groups: Api.GroupListResponse;
  instances: Api.InstancesResponse;
  group: Api.OverviewResponse;
  members: Api.MembersResponse;
  tasks: Api.TasksResponse;
  lag: LagResponse;
  config: Api.ConfigResponse;
  'task-history': Api.TaskHistoryResponse;
  rebalances: Api.RebalancesResponse;
  timeline: Timeline;
  assignment: Api.AssignmentResponse;
  machines: Api.MachinesResponse;
  'machine-events': Api.MachineEventsResponse;
  topology: Api.TopologyResponse;
  'topology/versions': TopologyVersionsResponse;
  'topology/diff': TopologyDiff;
  'classic-groups': Api.ClassicGroupListResponse;
  'classic-group': Api.ClassicGroupResponse;
  'classic-rebalances': Api.ClassicRebalancesResponse;
  'what-if': Api.WhatIfResponse;
  sandbox: SandboxResponse;
};

/** The outcome of a request. `status` is the HTTP status, or undefined if no response arrived. */
export type Result<Data> = {
  readonly data?: Data;
  readonly error?: string;
  readonly status?: number;
};

const TIMEOUT_MS = 15_000;

export function apiUrl(route: keyof Responses | 'events', parameters: UrlParameters): string {
  if (!route.includes('/')) return `..${formatUrl(['api', route], parameters)}`;
  const { group, ...query } = parameters;
  return groupUrl(String(group), route, query);
}

/**
 * Returns the URL of a route under `/groups/{id}/`. A browser resolves `.` and `..` in a path, so
 * these ids go in the query.
 */
export function groupUrl(group: string, route: string, query: UrlParameters = {}): string {
  return group === '.' || group === '..'
    ? `..${formatUrl(['groups', ...route.split('/')], { group, ...query })}`
    : `..${formatUrl(['groups', group, ...route.split('/')], query)}`;
}

/** Sends a GET request, or a POST request if there is a JSON body. Never rejects. */
export async function request<Data>(
  url: string,
  signal: AbortSignal,
  body?: string,
): Promise<Result<Data>> {
  try {
    const response = await fetchWithToken(url, {
      signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
      ...(body !== undefined && {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body,
      }),
    });
    const { ok, status } = response;
    if (ok) return { data: await response.json(), status };
    // An error page from a proxy is not JSON.
    const failure = await response.json().catch(() => undefined);
    // A drain reports its progress with status 503.
    if (status === 503 && failure?.safe === false) return { data: failure, status };
    return { error: String(failure?.error ?? `The request failed with status ${status}.`), status };
  } catch {
    return { error: 'Cannot load this data: the coordinator did not respond.' };
  }
}
