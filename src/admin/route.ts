/** The type of an admin API route, and helpers that the handlers share. */

import type { IncomingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import type { GroupView } from '../../actors/group-coordinator.ts';
import type { AdminDependencies } from './dependencies.ts';
import { HttpError } from './http-error.ts';

export type RouteRequest = {
  /** The decoded path segments. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
  /** The raw path and query. */
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** The JSON body of a POST request. It matches the route's schema. */
  readonly body: unknown;
  /** Aborts when the response ends or the client disconnects. */
  readonly signal: AbortSignal;
};

export type HttpResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string | Buffer | Readable;
  /** Headers that extend or replace the defaults, by lower-case name. */
  readonly headers?: Readonly<Record<string, string>>;
};

export type Route = {
  /** Path segments. `:name` matches any single segment, and a final `**` matches the rest. */
  readonly path: readonly string[];
  readonly description: string;
  /** If true, the route is served without the admin token. */
  readonly isPublic?: boolean;
  /** If true, the token of the group in `:groupId` is accepted as well as the admin token. */
  readonly acceptsGroupToken?: boolean;
  /** The meaning of each query parameter. */
  readonly query?: Readonly<Record<string, string>>;
  /** The meaning of each error status that is specific to this route. */
  readonly errors?: Readonly<Record<number, string>>;
  /** The media types of a successful response. The default is JSON. */
  readonly produces?: readonly string[];
  /** If present, the route takes POST requests, whose body must match this JSON Schema. */
  readonly body?: { readonly maxBytes: number; readonly schema: object };
  readonly handle: (
    request: RouteRequest,
    dependencies: AdminDependencies,
  ) => HttpResponse | Promise<HttpResponse>;
};

/** The `errors` of a route that calls {@link requireGroup}. */
export const GROUP_ERRORS = { 404: 'The group does not exist' };

export function requireGroup(
  groupId: string,
  { coordinator, migrations }: Pick<AdminDependencies, 'coordinator' | 'migrations'>,
): GroupView {
  const view = coordinator.view(groupId);
  if (view !== undefined) return view;
  throw new HttpError(
    404,
    migrations?.notFoundMessage(groupId) ?? `Cannot find streams group "${groupId}"`,
  );
}

export function json(value: object): HttpResponse {
  return {
    status: 200,
    contentType: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value)}\n`,
  };
}

export function parseLimit(
  query: URLSearchParams,
  { defaultLimit, max }: { readonly defaultLimit: number; readonly max: number },
): number {
  const text = query.get('limit');
  if (text === null) return defaultLimit;
  const limit = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (limit < 1 || limit > max) {
    throw new HttpError(400, `Invalid limit "${text}": expected an integer from 1 to ${max}`);
  }
  return limit;
}
