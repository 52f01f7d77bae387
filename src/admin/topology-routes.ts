import { errorMessage } from '../../machines/lib/error-message.ts';
import type { DescriptionHistory, EncodedVersion } from '../description/history.ts';
import { svgRenderer, TOPOLOGY_FORMATS } from '../topology-view/render/render-topology.ts';
import { LayoutError } from '../topology-view/render/svg.ts';
import { pastSource } from '../topology-view/view.ts';
import type { AdminDependencies } from './dependencies.ts';
import { HttpError } from './http-error.ts';
import { choice, integer, withDefault } from './parameters.ts';
import { currentTopology, renderThread } from './render-thread.ts';
import type { HttpResponse } from './route.ts';
import {
  defineRoute,
  GROUP_ERRORS,
  json,
  type Route,
  type RouteRequest,
  requireGroup,
} from './route.ts';
import { GROUP_OWNER } from './scope.ts';

/** The response of `/groups/{id}/topology/versions`, oldest version first. */
export type TopologyVersionsResponse = {
  readonly groupId: string;
  readonly current: number | null;
  readonly versions: readonly {
    readonly version: number;
    readonly topologyEpoch: number;
    readonly storedAtMs: number | null;
    /** The counts of subtopologies and nodes exclude global stores. */
    readonly subtopologies: number;
    readonly nodes: number;
  }[];
};

const PLAIN_TEXT = 'text/plain; charset=utf-8';

const TOPOLOGY_QUERY = {
  format: withDefault(choice('The format of the response', TOPOLOGY_FORMATS), 'json'),
  version: integer('A stored version; the current one by default', 'a version number'),
};

const DIFF_QUERY = {
  from: integer('The older version; by default the one before `to`', 'a version number'),
  to: integer('The newer version; the latest by default', 'a version number'),
  format: withDefault(choice('The format of the response', ['text', 'json']), 'json'),
};

/** The admin routes that show a group's topology, list its stored versions and compare them. */
export const topologyRoutes: readonly Route[] = [
  defineRoute({
    path: ['groups', ':groupId', 'topology'],
    description: 'topology of a group',
    acceptsReadToken: true,
    query: TOPOLOGY_QUERY,
    scope: GROUP_OWNER,
    produces: ['application/json', 'image/svg+xml', 'text/plain'],
    errors: { 404: 'The group or version does not exist', 422: 'The topology cannot be drawn' },
    handle: handleTopology,
  }),
  {
    path: ['groups', ':groupId', 'topology', 'versions'],
    description: 'stored topology descriptions of a group',
    acceptsReadToken: true,
    scope: GROUP_OWNER,
    errors: GROUP_ERRORS,
    handle: handleVersions,
  },
  defineRoute({
    path: ['groups', ':groupId', 'topology', 'diff'],
    description: 'difference between two topology descriptions',
    acceptsReadToken: true,
    query: DIFF_QUERY,
    scope: GROUP_OWNER,
    produces: ['application/json', 'text/plain'],
    errors: { 404: 'The group or version does not exist' },
    handle: handleDiff,
  }),
];

async function handleTopology(
  { groupId, query, signal }: RouteRequest<typeof TOPOLOGY_QUERY>,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { format } = query;
  const { versions, current } = await readHistory(groupId, dependencies);
  const stored =
    selectVersion(query.version, versions) ?? versions.find(({ version }) => version === current);
  const source =
    stored === undefined || stored.version === current
      ? await currentTopology(
          requireGroup(groupId, dependencies),
          stored,
          dependencies.topics,
          signal,
        )
      : pastSource(groupId, stored);
  if (format !== 'svg')
    return formatted(format, await renderThread.run('formatTopology', { source, format }, signal));
  const { layout } = await renderThread.run('outlineTopology', source, signal);
  try {
    return { status: 200, contentType: 'image/svg+xml', body: await svgRenderer.render(layout) };
  } catch (cause) {
    if (!(cause instanceof LayoutError)) throw cause;
    throw new HttpError(cause.isRetriable ? 503 : 422, cause.message, { cause });
  }
}

async function handleVersions(
  { groupId, signal }: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { versions, current } = await readHistory(groupId, dependencies);
  const response: TopologyVersionsResponse = {
    groupId,
    current,
    versions: await renderThread.run('summarizeVersions', versions, signal),
  };
  return json(response);
}

async function handleDiff(
  { groupId, query, signal }: RouteRequest<typeof DIFF_QUERY>,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { versions } = await readHistory(groupId, dependencies);
  const to = selectVersion(query.to, versions) ?? versions.at(-1);
  const from = selectVersion(query.from, versions) ?? (to && versions[versions.indexOf(to) - 1]);
  if (from === undefined || to === undefined) {
    throw new HttpError(
      404,
      `Cannot find an earlier topology version to compare with: ${storedText(versions)}`,
    );
  }
  const { format } = query;
  return formatted(format, await renderThread.run('formatDiff', { from, to, format }, signal));
}

function formatted(format: string, body: string): HttpResponse {
  return format === 'json' ? { ...json({}), body } : { status: 200, contentType: PLAIN_TEXT, body };
}

async function readHistory(
  groupId: string,
  dependencies: AdminDependencies,
): Promise<DescriptionHistory> {
  requireGroup(groupId, dependencies);
  try {
    return (await dependencies.descriptions?.history(groupId)) ?? { versions: [], current: null };
  } catch (cause) {
    throw new HttpError(
      503,
      `Cannot read the topology descriptions of group "${groupId}": ${errorMessage(cause)}`,
      { cause },
    );
  }
}

/** Returns the version that a parameter names, or undefined if the parameter is absent. */
function selectVersion(
  number: number | undefined,
  versions: readonly EncodedVersion[],
): EncodedVersion | undefined {
  if (number === undefined) return undefined;
  const selected = versions.find(({ version }) => version === number);
  if (selected !== undefined) return selected;
  throw new HttpError(404, `Cannot find topology version ${number}: ${storedText(versions)}`);
}

function storedText(versions: readonly EncodedVersion[]): string {
  const numbers = versions.map(({ version }) => version).join(', ');
  if (versions.length === 0) return 'the group has no stored description';
  return versions.length === 1
    ? `only version ${numbers} is stored`
    : `the stored versions are ${numbers}`;
}
