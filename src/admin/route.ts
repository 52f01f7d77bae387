/** The type of an admin API route, and helpers that the handlers share. */

import type { GroupView } from '../../actors/group-coordinator.ts';
import { HttpError } from './http-error.ts';
import type { AdminSources, HttpResponse } from './routes.ts';

export type RouteRequest = { readonly path: readonly string[]; readonly query: URLSearchParams };

export type Route = {
  /** Path segments. `*` matches any single segment. */
  readonly path: readonly string[];
  readonly description: string;
  readonly handle: (
    request: RouteRequest,
    sources: AdminSources,
  ) => HttpResponse | Promise<HttpResponse>;
};

export function requireGroup(
  groupId: string,
  { coordinator }: Pick<AdminSources, 'coordinator'>,
): GroupView {
  const view = coordinator.view(groupId);
  if (view === undefined) throw new HttpError(404, `Cannot find streams group "${groupId}"`);
  return view;
}

export function json(value: object): HttpResponse {
  return {
    status: 200,
    contentType: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value)}\n`,
  };
}
