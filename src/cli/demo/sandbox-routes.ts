/** The admin routes that only `headgate demo --keep` adds. */

import { type Chart, charts } from '../../../machines/charts/index.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { disconnectTimeoutOf } from '../../../machines/model/timing.ts';
import type { AdminDependencies } from '../../admin/dependencies.ts';
import { HttpError } from '../../admin/http-error.ts';
import { STRING } from '../../admin/json-schema.ts';
import { json, type Route } from '../../admin/route.ts';
import { THIS_INSTANCE } from '../../admin/scope.ts';
import { readChartModel } from '../../charts/chart-model.ts';
import { memberStateLabel } from '../../lib/member-state-labels.ts';
import { HandoverTrails } from './handover-trails.ts';
import type { Sandbox } from './sandbox.ts';
import {
  type ActionResponse,
  PROCESS_ACTIONS,
  type ProcessAction,
  SANDBOX_GROUP,
  type SandboxChart,
  type SandboxResponse,
} from './sandbox-api.ts';
import { sandboxMember } from './sandbox-member.ts';

type Action = ProcessAction | 'start';

/** No action leads to these states. */
const OMITTED_STATES: ReadonlySet<string> = new Set(['NotReady', 'Dead', 'unknown']);

export function sandboxRoutes(sandbox: Sandbox): readonly Route[] {
  const outlines = {
    handover: outline('handover'),
    group: outline('group'),
    member: outline('member'),
  };
  const trails = new HandoverTrails(outlines.handover);
  let lastAction: ActionResponse | null = null;

  /** Only a request tells the sandbox where the coordinator is. */
  function observe(dependencies: AdminDependencies): void {
    const tasks = sandbox.tasks.map(({ task }) => task);
    const update = () => trails.observe(tasks, dependencies);
    update();
    if (sandbox.onHeartbeat !== undefined) return;
    sandbox.onHeartbeat = update;
    dependencies.history.subscribe((_, { groupId }) => groupId === SANDBOX_GROUP && update());
  }

  const actionRoute = (action: Action): Route => ({
    path: ['api', 'sandbox', action],
    description: `${action} a simulated process`,
    scope: THIS_INSTANCE,
    body: {
      maxBytes: 1_024,
      schema: {
        type: 'object',
        ...(action !== 'start' && { properties: { process: STRING }, required: ['process'] }),
        additionalProperties: false,
      },
    },
    errors:
      action === 'start'
        ? { 409: 'The sandbox has too many processes' }
        : { 404: 'The process does not exist', 409: 'The action is not possible now' },
    async handle({ body }, dependencies) {
      const { clock, drains, settings } = dependencies;
      observe(dependencies);
      const atMs = clock.nowMs();
      let { process } = body as { process: string };
      const before = sandbox.processes.find(({ name }) => name === process);
      const held = (before && sandboxMember(before, dependencies))?.tasks ?? [];
      const hasActiveTasks = held.some(({ role }) => role === 'active');
      if (action === 'start') process = await sandbox.start();
      else {
        const processId = await sandbox.act(action, process);
        if (action === 'drain') await startDrain(processId, drains);
      }
      const [verb, explanation] = explanations(settings.group(SANDBOX_GROUP), hasActiveTasks)[
        action
      ];
      lastAction = { atMs, process, title: `You ${verb} ${process}`, explanation };
      return json(lastAction);
    },
  });

  return [
    {
      path: ['api', 'sandbox'],
      description: 'simulated processes of the demo',
      acceptsReadToken: true,
      scope: THIS_INSTANCE,
      handle(_, dependencies) {
        observe(dependencies);
        const tasks = sandbox.tasks.map((task) => ({
          ...task,
          ...trails.of(task.task, lastAction?.atMs ?? 0),
        }));
        const processes = sandbox.processes.map((process) => ({
          ...process,
          member: sandboxMember(process, dependencies),
        }));
        return json({
          processes,
          tasks,
          lastAction,
          charts: outlines,
        } satisfies SandboxResponse);
      },
    },
    ...(['start', ...Object.keys(PROCESS_ACTIONS)] as Action[]).map(actionRoute),
  ];
}

/** @throws {HttpError} 409 if the coordinator refuses the drain. */
async function startDrain(processId: string, drains: AdminDependencies['drains']): Promise<void> {
  const selectors = [{ kind: 'processId', value: processId }] as const;
  const outcome = await drains.start({ groupId: SANDBOX_GROUP, selectors });
  if (outcome.kind === 'refused') throw new HttpError(409, outcome.message);
}

function outline(name: Chart['name']): SandboxChart {
  const model = readChartModel(charts.find((chart) => chart.name === name) as Chart);
  const states = model.states
    .filter((state) => !OMITTED_STATES.has(state.name))
    .map((state) => ({
      name: state.name,
      label: name === 'member' ? memberStateLabel(state.name) : state.name,
    }));
  const arrows = states.flatMap(({ name: from }) =>
    states.flatMap(({ name: to }) => {
      const causes = model.transitions.flatMap((transition) =>
        transition.from === from && transition.to === to ? (transition.cause ?? []) : [],
      );
      return from === to || causes.length === 0 ? [] : { from, to, cause: causes.join(', or ') };
    }),
  );
  return { title: model.title, states, arrows };
}

/**
 * The timeouts come from the group's settings, which the user can change.
 *
 * @param hasActiveTasks Whether the process had an active task before the action.
 */
function explanations(
  settings: GroupSettings,
  hasActiveTasks: boolean,
): Readonly<Record<Action, readonly [verb: string, explanation: string]>> {
  const session = `${settings.sessionTimeoutMs / 1_000} s`;
  const hasStandbys = settings.numStandbyReplicas > 0;
  // The simulated processes do not use exactly-once.
  const keepsSession = hasActiveTasks && !settings.isDisconnectTimeoutSet;
  const removal =
    settings.disconnectTimeoutMs < 0 || !hasStandbys || keepsSession
      ? `The coordinator removes it when its session expires after ${session}.`
      : `The coordinator gives it ${disconnectTimeoutOf(settings) / 1_000} s to reconnect and then removes it. If it was frozen, or no standby can take over its tasks, the coordinator waits for the session timeout of ${session} instead.`;
  const takeover =
    settings.takeoverTimeoutMs > 0
      ? ` If other processes can take over, a silence of ${settings.takeoverTimeoutMs / 1_000} s is enough.`
      : '';
  const rebalance = `The remaining members then take over its tasks. ${
    hasStandbys
      ? 'A task with a caught-up standby runs at once.'
      : 'The group has no standbys, so each task pauses until its state has been restored.'
  }`;
  return {
    start: [
      'started',
      'Its member joins the group, which starts a rebalance. It first restores a copy of the state of its new tasks (a warm-up). Only then do their owners revoke them, so the group can reconcile several times.',
    ],
    stop: [
      'stopped',
      hasActiveTasks
        ? `It tells the coordinator that it leaves, so its member is removed at once. ${rebalance} To compare, drain a process before you stop it.`
        : 'It tells the coordinator that it leaves, so its member is removed at once. It had no active task, so its stop pauses nothing. The timeline shows what each stop cost.',
    ],
    kill: [
      'killed',
      `Its connection closes, but its member has not left the group, as after a crash. ${removal}${takeover} ${rebalance}`,
    ],
    freeze: [
      'froze',
      `It stays connected but sends no heartbeats, as in a long garbage collection. Unless you resume it, the coordinator removes it when its session expires after ${session}.${takeover} ${rebalance}`,
    ],
    resume: [
      'resumed',
      'It sends heartbeats again. If it is still in the group, it keeps its tasks and no state changes. Otherwise it learns that it was removed, drops its tasks and joins again, which starts a rebalance.',
    ],
    drain: [
      'drained',
      'It keeps running while the coordinator moves its tasks to other members, each as soon as a copy of its state has caught up. When it holds no task, it is safe to stop.',
    ],
  };
}
