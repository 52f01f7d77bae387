import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GroupStateResponse } from '../../../src/admin/views.ts';
import { INSTANCE_HOSTS } from '../../../test/support/ha/instance-set.ts';
import { readJournal } from '../../../test/support/kafka/lag-api.ts';
import { type Arm, GROUP_CONFIG, propertiesOf } from './arm.ts';
import { type Deployment, LOST_HOST } from './deployment.ts';
import {
  INSTANCES,
  isBalanced,
  isFlowing,
  LOST_INSTANCE,
  measure,
  TASKS,
  type TaskResult,
} from './measure.ts';
import type { GroupResult } from './report.ts';

/**
 * Headgate runs for this long before the loss, because during its first session timeout it removes
 * no process early after a disturbance.
 */
const SESSION_TIMEOUT_MS = 45_000;
const SETTLE_TIMEOUT_MS = 90_000;
/** The groups count as settled or resumed once they have been so for this long. */
const STEADY_MS = 5_000;
/** How long the Headgate instance stays frozen if a live process is pinned to it. */
const PINNED_MS = 35_000;
const POLL_MS = 500;

type Group = { readonly id: string; readonly arm: Arm; readonly output: string };
export type Observation = {
  readonly lostAtMs: number;
  readonly endMs: number;
  /** Why the figures do not describe the intended experiment. */
  readonly flaws: readonly string[];
  readonly floor: readonly TaskResult[];
  readonly results: readonly (GroupResult & { readonly journal: unknown })[];
};

/**
 * Runs one group for each element of `arms` on the started brokers, and exposes all groups to the
 * same loss of a zone or node.
 */
export async function observeLoss(
  deployment: Deployment,
  arms: readonly Arm[],
  capMs: number,
  signal: AbortSignal,
): Promise<Observation> {
  const { probe, victims, survivors } = deployment;
  await probe.call('probe', { names: [...new Set(arms.map(outputTopicOf))], partitions: TASKS });
  logProgress('Starting Headgate');
  await deployment.startHeadgate(arms.some(({ flags }) => flags.includes('pinned')));
  const earliestLossMs = Date.now() + SESSION_TIMEOUT_MS;
  signal.throwIfAborted();

  logProgress(`Starting ${arms.length} applications`);
  const groups = arms.map((arm, index) => ({
    id: deployment.groupIdOf(arm, index),
    arm,
    output: outputTopicOf(arm, index),
  }));
  await startGroups(deployment, groups);
  const holdsForAll = (holds: (tasks: readonly TaskResult[]) => boolean): boolean =>
    groups.every(({ id }) => holds(measure(probe.outputsOf(id), Date.now(), Date.now())));
  const isSettled = async (): Promise<boolean> =>
    holdsForAll((tasks) => isFlowing(tasks) && isBalanced(tasks)) &&
    (await victims.call<number>('standbys')) + (await survivors.call<number>('standbys')) ===
      TASKS * groups.length;
  await sleepUntil(earliestLossMs - STEADY_MS, signal);
  const busyShare = watchCpu();
  const flaws: string[] = [];
  if (!(await becomesSteady(isSettled, Date.now() + SETTLE_TIMEOUT_MS, signal)))
    flaws.push('The groups had not settled before the loss. Run fewer groups at once.');
  logProgress(`Freezing. The machine was ${Math.round(100 * busyShare())}% busy.`);
  if (!(await deployment.hasKeptLayout()))
    flaws.push('The controller, a coordinator or a shard moved before the loss. Repeat the run.');
  const frozenMemberIds = (
    await Promise.all(groups.map((group) => membersToFreeze(deployment, group)))
  ).flat();

  const lostAtMs = Date.now();
  deployment.freeze();
  if (arms.some(({ flags }) => flags.includes('pinned') && flags.includes('live'))) {
    await sleepUntil(lostAtMs + PINNED_MS, signal);
    deployment.instances.resume(LOST_HOST);
    // Wait for a whole session timeout. If the pinned process is still in its group after that, its
    // heartbeats have reached Headgate again.
    await sleepUntil(lostAtMs + SESSION_TIMEOUT_MS, signal);
  }
  await becomesSteady(() => holdsForAll(isFlowing), lostAtMs + capMs, signal);
  const endMs = Date.now();

  const admin = deployment.instances.adminAddress(INSTANCE_HOSTS[1]);
  const results = groups.map(async ({ id, arm }) => {
    const journal = arm.mode === 'kafka' ? [] : await readJournal(admin, id);
    const removals = journal
      .flatMap(({ atMs, because }) => because.map((text) => ({ afterMs: atMs - lostAtMs, text })))
      .filter(({ text }) => /^\S+ was removed/.test(text))
      .map(({ afterMs, text }) => ({
        afterMs,
        text,
        wasLive: afterMs < 0 || !frozenMemberIds.some((memberId) => text.startsWith(memberId)),
      }));
    const tasks = measure(probe.outputsOf(id), lostAtMs, endMs);
    const deaths = [...victims.deathsOf(id), ...survivors.deathsOf(id)];
    return { id, arm, tasks, deaths, removals, journal };
  });
  const floor = measure(probe.outputsOf('input'), lostAtMs, endMs);
  return { lostAtMs, endMs, flaws, floor, results: await Promise.all(results) };
}

export function logProgress(text: string): void {
  console.error(`[${Math.round(process.uptime())} s] ${text}`);
}

/**
 * Returns a group's output topic. Each exactly-once group has its own topic, because the probe
 * reads with `read_committed`. In a shared topic, one group's open transaction would hide the later
 * output of the other groups.
 */
function outputTopicOf({ flags }: Arm, index: number): string {
  return `app-output${flags.includes('eos') ? index : ''}`;
}

async function startGroups(
  { probe, victims, survivors, instances, brokers, kafka }: Deployment,
  groups: readonly Group[],
): Promise<void> {
  const { bootstrap } = instances;
  const names = groups.filter(({ arm }) => arm.mode !== 'kafka').map(({ id }) => id);
  await probe.call('configureGroups', { bootstrap, names, config: GROUP_CONFIG });
  const creations = groups.flatMap(({ id, arm, output }) =>
    INSTANCES.map((instance) => {
      const config = {
        ...propertiesOf(arm, brokers, bootstrap),
        'application.id': id,
        'client.id': `${id}-${instance}`,
        'state.dir': join(kafka.directory, `state-${id}-${instance}`),
      };
      const jvm = instance === LOST_INSTANCE && !arm.flags.includes('live') ? victims : survivors;
      return jvm.call('create', {
        instance,
        output,
        config,
        isCached: arm.flags.includes('cached'),
      });
    }),
  );
  await Promise.all(creations);
  await Promise.all([victims.call('start'), survivors.call('start')]);
}

async function membersToFreeze(
  { instances }: Deployment,
  { id, arm }: Group,
): Promise<readonly string[]> {
  if (arm.mode === 'kafka' || arm.flags.includes('live')) return [];
  const { members } = await instances.get<GroupStateResponse>(`/groups/${id}/state`);
  return members
    .filter(({ clientId }) => clientId.startsWith(`${id}-${LOST_INSTANCE}-`))
    .map(({ memberId }) => memberId);
}

/** Returns true once the condition has held for {@link STEADY_MS}, or false at the deadline. */
async function becomesSteady(
  holds: () => boolean | Promise<boolean>,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  let sinceMs = Date.now();
  while (Date.now() < deadlineMs) {
    await sleep(POLL_MS, undefined, { signal });
    if (!(await holds())) sinceMs = Date.now();
    else if (Date.now() - sinceMs >= STEADY_MS) return true;
  }
  return false;
}

function sleepUntil(atMs: number, signal: AbortSignal): Promise<void> {
  return sleep(Math.max(0, atMs - Date.now()), undefined, { signal });
}

/** Returns a function that gives the share of all cores that was used since this call. */
function watchCpu(): () => number {
  const idleMs = (): number =>
    cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  const [startMs, idleBeforeMs] = [Date.now(), idleMs()];
  return () => 1 - (idleMs() - idleBeforeMs) / (Date.now() - startMs);
}
