import type { HostPort } from '../../lib/host-port.ts';
import type { Sandbox } from './sandbox.ts';
import type { SandboxProcess } from './sandbox-api.ts';
import { requestDrain } from './stateful-group.ts';

export const COMPARISON_GROUP = 'inventory';
/** A period that covers both stops, which take about 25 s on an idle machine. */
export const COMPARISON_MS = 45_000;
/** How long all tasks run before each stop, which separates the stops on the timeline. */
const REST_TICKS = 6;

type Process = Omit<SandboxProcess, 'member'>;

/**
 * Does what a user would do in the sandbox to compare two stops: stops one process, and then drains
 * and stops another. Each call of `next` is one tick, and returns a description of its step, if any.
 */
export async function* compareStops(
  group: Sandbox,
  adminAddress: HostPort,
): AsyncGenerator<string | undefined, undefined> {
  const [, drained, stopped] = group.processes as [Process, Process, Process];
  yield* rest(group);
  await group.act('stop', stopped.name);
  yield `${stopped.name} stops without a drain: its tasks pause until their state has been restored.`;
  yield* rest(group);
  yield `${drained.name} is drained first: its tasks keep running until their state has been restored.`;
  while (!(await requestDrain(adminAddress, group.groupId, drained.processId))) yield undefined;
  await group.act('stop', drained.name);
  yield `${drained.name} was safe to stop, and has stopped. The timeline of "${group.groupId}" shows both stops.`;
}

/** Waits until all tasks have run for {@link REST_TICKS}. */
function* rest(group: Sandbox): Generator<undefined> {
  for (let ticks = 0; ticks < REST_TICKS; ticks++) {
    yield undefined;
    if (group.tasks.some(({ isPaused }) => isPaused)) ticks = 0;
  }
}
