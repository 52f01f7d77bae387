/** The route table of the admin API. */

import { acceptLossRoute } from './accept-loss-route.ts';
import { chartRoutes } from './chart-routes.ts';
import { consoleAssetRoutes } from './console-assets.ts';
import { drainRoutes } from './drain-routes.ts';
import { groupRoutes } from './group-routes.ts';
import { instanceRoutes, monitoringRoutes } from './instance-routes.ts';
import { joinedRoute } from './joined-route.ts';
import { migrationRoutes } from './migration-routes.ts';
import { describeApi } from './openapi.ts';
import { required, text } from './parameters.ts';
import { rebalanceRoute } from './rebalance-route.ts';
import { json, type Route } from './route.ts';
import { scalingRoutes } from './scaling-routes.ts';
import { THIS_INSTANCE } from './scope.ts';
import { topologyRoutes } from './topology-routes.ts';

/** The console needs this form: a browser resolves `.` and `..` in a path, even if percent-encoded. */
function withGroupInQuery(route: Route): Route {
  return {
    ...route,
    path: route.path.filter((segment) => segment !== ':groupId'),
    description: `${route.description}; for a group id that cannot be a path segment`,
    query: { group: required(text('The group id, such as . or ..')), ...route.query },
    acceptsGroupToken: false,
  };
}

const routes: readonly Route[] = [
  ...monitoringRoutes,
  ...instanceRoutes,
  ...groupRoutes,
  ...topologyRoutes,
  ...migrationRoutes,
  ...drainRoutes,
  ...[...drainRoutes, ...topologyRoutes].map(withGroupInQuery),
  joinedRoute,
  rebalanceRoute,
  acceptLossRoute,
  ...scalingRoutes,
  ...chartRoutes,
  ...consoleAssetRoutes,
];

/** The admin port serves every route, and the metrics port only metrics and health checks. */
export type PortKind = 'admin' | 'metrics';

/** Returns the routes that a port serves, plus the index at `/` and `/openapi.json`. */
export function routesFor(
  portKind: PortKind,
  apiRoutes: readonly Route[] = [],
  hasToken = false,
): readonly Route[] {
  const served: readonly Route[] = [
    ...(portKind === 'admin' ? [...routes, ...apiRoutes] : monitoringRoutes),
    {
      path: ['openapi.json'],
      description: 'OpenAPI description',
      scope: THIS_INSTANCE,
      isPublic: true,
      handle: () => json(describeApi(served, hasToken)),
    },
    {
      path: [],
      description: 'this list',
      acceptsReadToken: true,
      scope: THIS_INSTANCE,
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
