/** The admin routes that only `headgate demo --keep` adds. */

import { type Chart, charts } from '../../../machines/charts/index.ts';
import type { AdminDependencies } from '../../admin/dependencies.ts';
import { HttpError } from '../../admin/http-error.ts';
import { STRING } from '../../admin/json-schema.ts';
import { json, type Route } from '../../admin/route.ts';
import { THIS_INSTANCE } from '../../admin/scope.ts';
import { readChartModel } from '../../charts/chart-model.ts';
import { memberStateLabel } from '../../lib/member-state-labels.ts';
import { type Action, explainAction } from './explain-action.ts';
import { HandoverTrails } from './handover-trails.ts';
import type { Sandbox } from './sandbox.ts';
import {
  type ActionResponse,
  PROCESS_ACTIONS,
  SANDBOX_GROUP,
  type SandboxChart,
  type SandboxResponse,
} from './sandbox-api.ts';
import { sandboxMember } from './sandbox-member.ts';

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
    if (sandbox.onPoll !== undefined) return;
    sandbox.onPoll = update;
    dependencies.history.subscribe((_, { groupId }) => groupId === SANDBOX_GROUP && update());
  }

  const listProcesses = (dependencies: AdminDependencies) =>
    sandbox.processes.map((process) => ({
      ...process,
      member: sandboxMember(process, dependencies),
    }));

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
      const before = { processes: listProcesses(dependencies), tasks: sandbox.tasks };
      if (action === 'start') {
        process = await sandbox.start();
        for (const { name, member } of listProcesses(dependencies))
          if (member === null) sandbox.forget(name);
      } else {
        const processId = await sandbox.act(action, process);
        if (action === 'drain') await startDrain(processId, drains);
      }
      const texts = explainAction(action, process, before, settings.group(SANDBOX_GROUP));
      lastAction = { atMs, process, ...texts };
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
        return json({
          processes: listProcesses(dependencies),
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
