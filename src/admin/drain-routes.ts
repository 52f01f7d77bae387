/** The routes that start, follow and undo a drain. See docs/zero-downtime.md. */

import type {
  DrainOutcome,
  DrainRefusal,
  DrainState,
  ProcessSelector,
} from '../../machines/model/drain.ts';
import { ROLES } from '../../machines/model/tasks.ts';
import { markedProcesses } from '../../machines/state/draining.ts';
import { mapInSteps, requestSlicer } from '../lib/time-slicer.ts';
import { withFailingReceivers } from './api/diagnosis/failing-instance.ts';
import type { DrainBody, DrainResponse, DrainWait, ProcessDrain } from './api/types.ts';
import { drainView } from './api/views/drains.ts';
import { namesOf } from './api/views/members.ts';
import type { AdminDependencies } from './dependencies.ts';
import type { HoldView } from './holds.ts';
import { type ErrorResponse, HttpError } from './http-error.ts';
import { arrayOf, BOOLEAN, INTEGER, objectOf, orNull, STRING } from './json-schema.ts';
import type { HttpResponse } from './route.ts';
import { json, type Route, type RouteRequest, requireGroup } from './route.ts';
import { GROUP_OWNER } from './scope.ts';

const BODY_BYTES_MAX = 64 * 1_024;
const SELECTOR_KINDS = ['clientId', 'instanceId', 'host', 'processId'] as const;
const SELECTOR_LIST = { type: 'array', maxItems: 100, items: { type: 'string', minLength: 1 } };
const SELECTORS = Object.fromEntries(SELECTOR_KINDS.map((kind) => [`${kind}s`, SELECTOR_LIST]));

const HOLD = objectOf<HoldView>({
  reason: STRING,
  memberId: orNull(STRING),
  untilMs: orNull(INTEGER),
  text: STRING,
});

const PROCESS_DRAIN = objectOf<ProcessDrain>({
  processId: STRING,
  name: STRING,
  state: { enum: ['draining', 'safe', 'left', 'suspended', 'notDraining'] satisfies DrainState[] },
  summary: STRING,
  remaining: objectOf<ProcessDrain['remaining']>({
    active: INTEGER,
    standby: INTEGER,
    warmup: INTEGER,
  }),
  waitingFor: arrayOf(
    objectOf<DrainWait>(
      {
        task: STRING,
        role: { enum: ROLES },
        reason: STRING,
        lag: orNull(INTEGER),
      },
      { hold: HOLD },
    ),
  ),
  expiresAtMs: orNull(INTEGER),
});

const DRAIN_RESPONSE = objectOf<DrainResponse>(
  { safe: BOOLEAN, groupId: STRING, processes: arrayOf(PROCESS_DRAIN), warnings: arrayOf(STRING) },
  { error: STRING },
);

/** A stop hook repeats its request only after 503, so a refusal does not hold up a shutdown. */
const STATUSES: Readonly<Record<DrainRefusal['reason'], number>> = {
  unavailable: 503,
  unknownGroup: 404,
  unknownProcess: 404,
  ambiguousProcess: 400,
  disabled: 409,
  lastProcess: 409,
  sharedProcessId: 409,
  migration: 409,
  lostTopic: 409,
  unmovableStore: 409,
  noWarmups: 409,
  noOffsets: 409,
};

const SELECTOR_ERRORS = {
  400: 'The body is invalid, or a selector matches several processes and not just one is connected',
  404: 'The group does not exist, or a selector matches no process',
};

export const drainRoutes: readonly Route[] = [
  {
    path: ['groups', ':groupId', 'drain'],
    description: 'drain of processes; succeeds when they are safe to stop',
    scope: GROUP_OWNER,
    acceptsGroupToken: true,
    body: bodyWith({ ...SELECTORS, activeOnly: BOOLEAN, checkOnly: BOOLEAN }),
    isPoll: (body) => (body as DrainBody | null | undefined)?.checkOnly === true,
    response: DRAIN_RESPONSE,
    errors: {
      ...SELECTOR_ERRORS,
      409: 'The drain is refused, suspended or undone',
      503: 'The group is unavailable, or the drain is in progress and the body is as for status 200',
    },
    handle: handleDrain,
  },
  {
    path: ['groups', ':groupId', 'undrain'],
    description: 'end of a drain, so that the processes get tasks again',
    scope: GROUP_OWNER,
    acceptsGroupToken: true,
    body: bodyWith(SELECTORS),
    response: DRAIN_RESPONSE,
    errors: { ...SELECTOR_ERRORS, 409: 'The group is being migrated' },
    handle: handleUndrain,
  },
];

function bodyWith(properties: object): NonNullable<Route['body']> {
  const schema = { type: 'object', properties, additionalProperties: false };
  return { maxBytes: BODY_BYTES_MAX, schema };
}

async function handleDrain(
  request: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { groupId } = request;
  const { drains } = dependencies;
  const { activeOnly, checkOnly, processIds = [] } = request.body as DrainBody;
  const selectors = selectorsOf(request);
  if (checkOnly && processIds.length < selectors.length)
    throw new HttpError(400, 'With checkOnly, select the processes by "processIds" alone');
  const outcome = await (checkOnly
    ? drains.progress(groupId, { processIds: [...new Set(processIds)], activeOnly })
    : drains.start({ groupId, selectors, activeOnly }));
  const response = await toResponse(groupId, outcome, dependencies);
  if (response.safe) return json(response);
  const failure = response.processes.map(failureOf).find((each) => each !== undefined);
  if (failure !== undefined) return { ...json({ ...response, ...failure }), status: 409 };
  // Without this header, curl doubles its delay after each attempt.
  return { ...json(response), status: 503, headers: { 'retry-after': '1' } };
}

async function handleUndrain(
  request: RouteRequest,
  dependencies: AdminDependencies,
): Promise<HttpResponse> {
  const { groupId } = request;
  const selectors = selectorsOf(request);
  const before = dependencies.coordinator.view(groupId)?.group;
  const outcome = await dependencies.drains.undo({ groupId, selectors });
  const response = await toResponse(groupId, outcome, dependencies);
  const marked = before && markedProcesses(before);
  const processes = response.processes.map((process) => {
    if (process.state !== 'notDraining') return process;
    const summary = marked?.has(process.processId)
      ? 'is no longer draining, and can get tasks again'
      : 'was not draining, so nothing has changed';
    return { ...process, summary };
  });
  return json({ ...response, processes });
}

function selectorsOf({ body }: RouteRequest): readonly ProcessSelector[] {
  const selectors = SELECTOR_KINDS.flatMap(
    (kind) => (body as DrainBody)[`${kind}s`]?.map((value) => ({ kind, value })) ?? [],
  );
  if (selectors.length > 0) return selectors;
  throw new HttpError(
    400,
    'The request selects no process. Give "clientIds", "instanceIds", "hosts" or "processIds", as in {"clientIds":["orders-1"]}.',
  );
}

async function toResponse(
  groupId: string,
  outcome: DrainOutcome,
  dependencies: AdminDependencies,
): Promise<DrainResponse> {
  if (outcome.kind === 'refused') {
    // For a classic group, this gives a more helpful message.
    if (outcome.reason === 'unknownGroup') requireGroup(groupId, dependencies);
    throw new HttpError(STATUSES[outcome.reason], outcome.message, { code: outcome.reason });
  }
  const view = dependencies.coordinator.view(groupId);
  if (view === undefined)
    throw new HttpError(503, `Group "${groupId}" is unavailable. Try again.`, {
      code: 'unavailable',
    });
  const names = await requestSlicer.run(namesOf(view.group));
  const failing = dependencies.observer?.of(view).failing;
  const processes = await requestSlicer.run(
    mapInSteps(outcome.processes, (progress) =>
      withFailingReceivers(drainView(progress, names), progress, view.group, failing),
    ),
  );
  // `safe` comes first, so that a shell script can match the start of the body.
  return { safe: outcome.isSafe, groupId, processes, warnings: outcome.warnings };
}

/** Returns why waiting for a process is pointless, if it is. */
function failureOf({ name, state, summary }: ProcessDrain): ErrorResponse | undefined {
  if (state === 'suspended')
    return { error: `${name} ${summary}. Start another, or stop without a drain.`, code: state };
  if (state !== 'notDraining') return undefined;
  const error = `${name} is not draining: the drain was undone or has expired, or the process has restarted.`;
  return { error, code: state };
}
