/** The type of an admin API route, and helpers that the handlers share. */

import type { Readable } from 'node:stream';
import type { GroupView } from '../../actors/group-coordinator.ts';
import { selectSubject } from '../lag/inputs.ts';
import type { ClassicSubject } from '../lag/ports.ts';
import type { AdminDependencies } from './dependencies.ts';
import { HttpError } from './http-error.ts';
import { parseQuery, type QueryParameters, type QueryValues } from './parameters.ts';
import type { Scope } from './scope.ts';

export type RouteRequest<Q extends QueryParameters = QueryParameters> = {
  /** The raw path and query. */
  readonly url: string;
  /** The decoded path segments. */
  readonly path: readonly string[];
  readonly query: QueryValues<Q>;
  /** The path segment `:groupId`, or else the parameter `group`. Empty if there is neither. */
  readonly groupId: string;
  /** The JSON body of a POST request. It matches the route's schema. */
  readonly body: unknown;
  /** Aborts when nobody waits for the response. For another instance's request, that is at its timeout. */
  readonly signal: AbortSignal;
};

export type HttpResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string | Buffer | Readable;
  /** Headers that extend or replace the defaults, by lower-case name. */
  readonly headers?: Readonly<Record<string, string>>;
};

export type Route<Q extends QueryParameters = QueryParameters> = {
  /** Path segments. `:name` matches any single segment. Instances name a route by its path. */
  readonly path: readonly string[];
  readonly description: string;
  readonly scope: Scope<QueryValues<Q>>;
  /** If true, the route is served without the admin token. */
  readonly isPublic?: boolean;
  /** If true, the token of the group in `:groupId` is accepted as well as the admin token. */
  readonly acceptsGroupToken?: boolean;
  /**
   * If true, the route is a view: it changes nothing and returns no secret, so the read-only token
   * opens it. Any other route that is not public refuses that token, and its requests are logged.
   */
  readonly acceptsReadToken?: boolean;
  /** If true, equal requests share a response while a console watches the group or the list. */
  readonly isLiveView?: boolean;
  readonly query?: Q;
  /** If present, the route takes POST requests, whose body must match this JSON Schema. */
  readonly body?: { readonly maxBytes: number; readonly schema: object };
  /** Whether a request only polls or is a dry run, and so is not logged. The body can be invalid. */
  readonly isPoll?: (body: unknown) => boolean;
  /** The JSON Schema of a successful response, for `/openapi.json`. */
  readonly response?: object;
  /** The media types of a successful response. The default is JSON. */
  readonly produces?: readonly string[];
  /** The meaning of each error status that is specific to this route. */
  readonly errors?: Readonly<Record<number, string>>;
  /** Responds from the state of the instance on which it runs. */
  readonly handle: (
    request: RouteRequest<Q>,
    dependencies: AdminDependencies,
  ) => HttpResponse | Promise<HttpResponse>;
};

/**
 * Gives the handler and the merge function of a route the types of its query parameters.
 *
 * `query` validates and documents the parameters. `scope` says whether this instance, the group's
 * owner or every instance answers, and how to merge several answers. Relaying, the check that the
 * shard is loaded and `/openapi.json` follow from these.
 *
 * Run work that grows with the data on `requestSlicer`, respond with `jsonInSlices`, and add the
 * route's most expensive request to bench/checkout/admin/requests.ts.
 */
export function defineRoute<Q extends QueryParameters>(route: Route<Q>): Route {
  return route as unknown as Route;
}

/** @throws {HttpError} 400 if a query parameter is invalid. */
export function parseRequest(
  route: Route,
  url: string,
  body: unknown,
  signal = new AbortController().signal,
): RouteRequest {
  const { path, search } = parseTarget(url);
  const query = parseQuery(route.query ?? {}, new URLSearchParams(search));
  const groupId = path[route.path.indexOf(':groupId')] ?? String(query['group'] ?? '');
  return { url, path, query, groupId, body, signal };
}

/** Like the router, this skips the scheme and host of an absolute URL, which a proxy may send. */
export function parseTarget(url: string): { path: readonly string[]; search: string } {
  const { path = '', search = '' } =
    /^(?:https?:\/\/[^/]*)?(?<path>[^?#]*)(?<search>.*)$/i.exec(url)?.groups ?? {};
  // The router has already rejected invalid percent-encoding.
  return { path: path.split('/').filter(Boolean).map(decodeURIComponent), search };
}

/** The `errors` of a route that calls {@link requireGroup}. */
export const GROUP_ERRORS = { 404: 'The group does not exist' };

export function requireGroup(
  groupId: string,
  { coordinator, migrations }: Pick<AdminDependencies, 'coordinator' | 'migrations'>,
): GroupView {
  const view = coordinator.view(groupId);
  if (view !== undefined) return view;
  const classicMessage = migrations?.notFoundMessage(groupId);
  throw classicMessage === undefined
    ? new HttpError(404, `Cannot find streams group "${groupId}"`, { code: 'unknownGroup' })
    : new HttpError(404, classicMessage, { code: 'classicGroup' });
}

/** Returns the streams group or the observed classic group whose lag is sampled under this id. */
export function requireSubject(
  groupId: string,
  dependencies: Pick<AdminDependencies, 'coordinator' | 'classic' | 'migrations'>,
): GroupView | ClassicSubject {
  const { coordinator, classic } = dependencies;
  const subject = selectSubject(coordinator.view(groupId), () => classic?.subject(groupId));
  return subject ?? requireGroup(groupId, dependencies);
}

export function json(value: object): HttpResponse & { readonly body: string } {
  return {
    status: 200,
    contentType: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value)}\n`,
  };
}
