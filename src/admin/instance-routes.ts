/** The routes that describe the instances and not a group. */

import { hostname } from 'node:os';
import { formatHostPort } from '../lib/host-port.ts';
import { VERSION } from '../lib/version.ts';
import type { InstanceRow, InstancesResponse, ShardRow } from './api/types.ts';
import { openBackupStream } from './backup-stream.ts';
import type { AdminDependencies } from './dependencies.ts';
import { text } from './parameters.ts';
import { defineRoute, type HttpResponse, json, type Route, type RouteRequest } from './route.ts';
import { type Survey, THIS_INSTANCE } from './scope.ts';
import { readyView, type StatusResponse } from './views.ts';

/** The limit of a DNS name. */
const HOST_NAME_LENGTH_MAX = 255;

/** The routes that reveal no group data. */
export const monitoringRoutes: readonly Route[] = [
  {
    path: ['metrics'],
    description: 'Prometheus metrics',
    acceptsReadToken: true,
    scope: THIS_INSTANCE,
    produces: ['text/plain'],
    handle: handleMetrics,
  },
  {
    path: ['health', 'live'],
    description: 'liveness check',
    scope: THIS_INSTANCE,
    isPublic: true,
    handle: () => json({ live: true }),
  },
  {
    path: ['health', 'ready'],
    description: 'readiness check',
    scope: THIS_INSTANCE,
    isPublic: true,
    errors: { 503: 'Not ready; the body has the same fields as when ready' },
    handle: handleReady,
  },
];

export const instanceRoutes: readonly Route[] = [
  {
    path: ['status'],
    description: 'version and advertised addresses',
    acceptsReadToken: true,
    scope: { kind: 'allInstances', merge: combineAddresses },
    handle: handleStatus,
  },
  ...[['instances'], ['api', 'instances']].map(
    (path): Route => ({
      path,
      description: 'instances and the owners of the shards',
      acceptsReadToken: true,
      scope: { kind: 'allInstances', merge: combineInstances },
      handle: (_, dependencies) => json(describeInstance(dependencies)),
    }),
  ),
  defineRoute({
    path: ['store', 'backup'],
    description: 'consistent backup of the store',
    query: {
      errors: text('With "inline", a failing backup ends with its reason instead of being cut off'),
    },
    scope: THIS_INSTANCE,
    produces: ['application/octet-stream'],
    errors: { 409: 'The store is in memory', 429: 'Another backup is running' },
    handle: async ({ query }, { backup }) => ({
      status: 200,
      contentType: 'application/octet-stream',
      body: await openBackupStream(backup, query.errors === 'inline'),
    }),
  }),
];

async function handleMetrics(
  _: RouteRequest,
  { metrics }: AdminDependencies,
): Promise<HttpResponse> {
  return { status: 200, contentType: metrics.contentType, body: await metrics.text() };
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

/** Lists the addresses of all instances, because this one may advertise any of them. */
function combineAddresses({ reports }: Survey<StatusResponse>): StatusResponse {
  const addresses = [...reports.values()].flatMap(({ response }) => response?.addresses ?? []);
  return { version: VERSION, addresses: [...new Set(addresses)] };
}

function describeInstance({ coordinator, addresses }: AdminDependencies): InstancesResponse {
  const id = 'local';
  const [address = ''] = addresses().map(formatHostPort);
  const shards = coordinator.shards();
  const sum = (field: 'groups' | 'members') =>
    shards.reduce((total, shard) => total + shard[field], 0);
  return {
    selfId: id,
    instances: [
      {
        id,
        hostName: toHostName(hostname()),
        address,
        peerAddress: null,
        version: VERSION,
        shards: shards.map(({ shard }) => shard),
        groups: sum('groups'),
        members: sum('members'),
        error: null,
      },
    ],
    shards: shards.map(({ shard, state, groups, members }) => ({
      shard,
      owner: id,
      state,
      groups,
      members,
    })),
  };
}

/** Bounds the host name in a peer's report, which is not validated elsewhere. */
function toHostName(reported: unknown): string | null {
  return typeof reported === 'string' ? reported.slice(0, HOST_NAME_LENGTH_MAX) : null;
}

/** Combines the shard assignment with what each instance reports about itself. */
function combineInstances({
  reports,
  directory,
  allShards,
}: Survey<InstancesResponse>): InstancesResponse {
  const shards = allShards.map((shard): ShardRow => {
    const owner = directory.ownerOf(shard)?.id;
    const unknown = { shard, groups: null, members: null };
    if (owner === undefined) return { ...unknown, owner: null, state: 'unassigned' };
    return {
      ...unknown,
      state: 'unreachable',
      ...reports.get(owner)?.response?.shards[shard],
      owner,
    };
  });
  const instances = directory.instances().map(({ id, advertised, peer }): InstanceRow => {
    const { response, error = 'The instance is not connected' } = reports.get(id) ?? {};
    const { version = null, groups = null, members = null } = response?.instances[0] ?? {};
    return {
      id,
      hostName: toHostName(response?.instances[0]?.hostName),
      address: formatHostPort(advertised),
      peerAddress: formatHostPort(peer),
      version,
      shards: shards.filter(({ owner }) => owner === id).map(({ shard }) => shard),
      groups,
      members,
      error: response === undefined ? error : null,
    };
  });
  return { selfId: directory.selfId, instances, shards };
}
