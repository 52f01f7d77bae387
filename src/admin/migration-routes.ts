/** The routes that show and control an online migration. See docs/migration.md. */

import { blockersText } from '../gateway/migration/blockers.ts';
import type { MigrationAdmin, MigrationStatus } from '../gateway/migration/status.ts';
import { UpstreamError } from '../upstream/upstream-error.ts';
import { STRING_BYTES_MAX } from '../wire/reader.ts';
import type { AdminDependencies } from './dependencies.ts';
import { HttpError } from './http-error.ts';
import type { HttpResponse } from './route.ts';
import { GROUP_ERRORS, json, type Route, type RouteRequest } from './route.ts';
import { GROUP_OWNER } from './scope.ts';

export const migrationRoutes: readonly Route[] = [
  {
    path: ['groups', ':groupId', 'migration'],
    description: 'phase, members and blockers of a migration, also before it starts',
    acceptsReadToken: true,
    scope: GROUP_OWNER,
    errors: { ...GROUP_ERRORS, 409: 'Headgate is not a gateway' },
    handle: async (request, dependencies) => json(await requireStatus(request, dependencies)),
  },
  {
    path: ['groups', ':groupId', 'migration', 'hand-back'],
    description: 'start of the hand-back of a group that has only classic members',
    scope: GROUP_OWNER,
    // A JSON body is required because a page from another origin cannot send one.
    body: { maxBytes: 1024, schema: { type: 'object', additionalProperties: false } },
    errors: { ...GROUP_ERRORS, 409: 'Headgate is not a gateway, or the hand-back is blocked' },
    handle: handleHandBack,
  },
];

async function requireStatus(
  { groupId }: RouteRequest,
  dependencies: AdminDependencies,
): Promise<MigrationStatus> {
  try {
    const status = await requireMigrations(groupId, dependencies).status(groupId);
    if (status !== undefined) return status;
  } catch (cause) {
    if (!(cause instanceof UpstreamError)) throw cause;
    throw new HttpError(
      503,
      `Cannot describe group "${groupId}" in the cluster: ${cause.message}`,
      { cause, code: 'unavailable' },
    );
  }
  throw new HttpError(404, `Cannot find a streams group or a classic group "${groupId}"`, {
    code: 'unknownGroup',
  });
}

async function handleHandBack(
  request: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { groupId } = request;
  const blockers = await requireMigrations(groupId, dependencies).handBack(groupId);
  if (blockers.length > 0)
    throw new HttpError(409, `Cannot hand back group "${groupId}". ${blockersText(blockers)}`, {
      code: 'handBackBlocked',
    });
  const status = await requireStatus(request, dependencies);
  if (status.phase !== 'Upstream') return json(status);
  // In this phase, the blockers and warnings concern a takeover.
  const nextStep = 'There is nothing to hand back: this gateway does not coordinate the group.';
  return json({ ...status, blockers: [], warnings: [], hasUnequalInputs: undefined, nextStep });
}

function requireMigrations(groupId: string, { migrations }: AdminDependencies): MigrationAdmin {
  if (migrations === undefined)
    throw new HttpError(
      409,
      'Only a gateway migrates groups. Start Headgate with --upstream and a new --data-dir.',
      {
        code: 'notGateway',
      },
    );
  if (Buffer.byteLength(groupId) > STRING_BYTES_MAX)
    throw new HttpError(400, `A group id has at most ${STRING_BYTES_MAX} bytes`);
  return migrations;
}
