/**
 * What each step does. A step that the application's present state rules out does the nearest thing,
 * which is often a plain stop. Both runs of a life take the same steps, apart from Headgate's commands.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { RoundApplication } from '../../interop/lost-state/round-application.ts';
import { resetApplication } from '../../interop/lost-state/ways-out.ts';
import type { ToolName } from '../../support/kafka/kafka-tools.ts';
import { changelogOf } from './history.ts';
import { TOMBSTONE_RETENTION_MS } from './instances.ts';
import { type Application, type Change, type Step, stopsAll } from './life.ts';
import type { LifeRun } from './life-run.ts';
import { STORES } from './model.ts';
import { OFFSETS_RETENTION_MS } from './servers.ts';

type StepOf<Kind> = Extract<Step, { kind: Kind }>;

/** Longer than a heartbeat interval, so that the other instance gets any task that moves. */
const ABSENCE_MS = 7_000;
/** The broker compacts a tombstone once to start its retention, and again to remove it. */
const EXPIRY_MS = TOMBSTONE_RETENTION_MS + 10_000;
const TOUCH_INTERVAL_MS = 3_000;
const OFFSETS_EXPIRY_MS = OFFSETS_RETENTION_MS + 30_000;
/** An operator takes at least this long for the next step, and a coordinator may look meanwhile. */
const OPERATOR_MS = 3_000;
const DELETION = { kind: 'delete', keyCount: 6 } as const;

export async function playStep(run: LifeRun, step: Step): Promise<void> {
  if (stopsAll(step)) await stop(run);
  run.keepsTasks = run.instances.areRunning && ['compact', 'restartServer'].includes(step.kind);
  switch (step.kind) {
    case 'restart':
      return restart(run, step);
    case 'scale':
      return scale(run, step);
    case 'compact':
      await run.writeRound(DELETION);
      return untilTombstonesExpire(() => run.writeRound('touch'));
    case 'restartServer':
      return restartServer(run, step);
    case 'migrate':
      return migrate(run, step);
    case 'stop':
      return replaceDisks(run, step);
    case 'longStop':
      return step.beyond === 'offsets' ? sleep(OFFSETS_EXPIRY_MS) : outlastTombstones(run);
    case 'reset':
      // A key's records are then in two partitions, so their order would be a matter of chance.
      return run.history.hasGrown ? undefined : reset(run, step.by);
    case 'skip':
      return skip(run, step);
    case 'deploy':
      return deploy(run, step);
    case 'addPartitions':
      return addPartitions(run);
    case 'deleteTopic':
      return deleteTopic(run, step);
  }
}

async function stop(run: LifeRun): Promise<void> {
  await run.stopAll();
  await sleep(OPERATOR_MS);
}

async function restart(run: LifeRun, { by, disk: kind }: StepOf<'restart'>): Promise<void> {
  const { instances, life, history } = run;
  const [disk = ''] = instances.disks;
  const isExactlyOnce = life.guarantee === 'exactly-once';
  // Kafka cannot open the global table of a killed exactly-once instance (KAFKA-21034).
  const isUnusable = by === 'kill' && isExactlyOnce && history.version.hasGlobal;
  const successor = kind === 'kept' ? disk : instances.takeDisk(kind);
  if (kind === 'kept') instances.disks.shift();
  else instances.putAside(disk);
  instances.disks.push(successor);
  run.keepsTasks = kind === 'kept' && by !== 'kill';
  const isSurge = by === 'drain' && kind !== 'kept';
  if (isSurge) {
    await run.start(successor);
    await instances.settle();
  }
  if (by === 'drain' && run.app.instances.length > 1) await drain(run, disk);
  if (by === 'kill') {
    await instances.kill(disk);
    run.copies.kill(disk, isExactlyOnce);
    history.returnWithCopy();
    if (!history.version.isLogged) history.openGap('count', 'unloggedStore');
    if (isUnusable) run.app.deleteLocalState(disk);
  } else await run.close(disk);
  await run.writeRound();
  if (isSurge) return;
  await sleep(ABSENCE_MS);
  await run.start(successor);
}

async function drain(run: LifeRun, disk: string): Promise<void> {
  const { app, history } = run;
  if (!app.isOnHeadgate || run.instances.failures().length > 0) return;
  const flags = ['--client-id', `${app.id}-${disk}`, '--timeout', '120s'];
  const { code, output } = await app.command('groups', 'drain', app.id, ...flags);
  if (code === 0) return;
  const { isLogged, store } = history.version;
  const isRefused = (!isLogged || store === 'wrapped') && output.includes('streams.movable.stores');
  const excuses = isRefused ? (['refusedDrain'] as const) : undefined;
  run.report({ kind: 'failedDrain', subject: `exit code ${code}`, text: output, excuses });
}

async function scale(run: LifeRun, step: StepOf<'scale'>): Promise<void> {
  const { instances } = run;
  const [, second] = instances.disks;
  if (second !== undefined) {
    instances.putAside(second);
    return run.close(second);
  }
  const disk = instances.takeDisk(step.disk);
  instances.disks.push(disk);
  await run.start(disk);
}

async function untilTombstonesExpire(touch: () => Promise<void>): Promise<void> {
  for (const endMs = Date.now() + EXPIRY_MS; Date.now() < endMs;) {
    await sleep(TOUCH_INTERVAL_MS);
    await touch();
  }
}

async function restartServer(run: LifeRun, { server }: StepOf<'restartServer'>): Promise<void> {
  const { servers, gateway } = run.stage;
  if (server === 'the broker') return servers.restartBroker();
  if (run.isClassic) return;
  const stoppedAtMs = Date.now();
  await gateway.kill();
  await gateway.start();
  const isLong = Date.now() - stoppedAtMs > OFFSETS_RETENTION_MS / 2;
  if (isLong && !run.instances.areRunning) run.history.openGap('all', 'expiredOffsets');
}

/** These are the steps of "A full stop" in docs/migration.md. */
async function migrate(run: LifeRun, { to: mode }: StepOf<'migrate'>): Promise<void> {
  const { history, instances } = run;
  history.mode = mode;
  if (run.isClassic) return;
  if (mode === 'classic') await instances.waitUntilEmpty(run.app.cluster.brokers);
  instances.switchTo(mode);
  await run.configureGroup(mode);
}

function replaceDisks({ instances }: LifeRun, { disk: kind }: StepOf<'stop'>): void {
  if (kind === 'kept') return;
  const successors = instances.disks.map(() => instances.takeDisk(kind));
  for (const disk of [...instances.disks]) instances.putAside(disk);
  instances.disks.push(...successors);
}

async function outlastTombstones(run: LifeRun): Promise<void> {
  const { topics, model, history } = run;
  model.changeTables(DELETION);
  await topics.writeRows(DELETION);
  await untilTombstonesExpire(() => topics.writeRows('touch'));
  run.copies.overwriteGlobal([]);
  history.outlastTombstones();
}

/** Runs one of Kafka's tools, on Headgate only if that coordinates the group. */
async function runTool(
  run: LifeRun,
  tool: ToolName,
  isOnBrokers: boolean,
  args: readonly string[],
) {
  const { cluster, coordinator } = run.stage.site;
  const isDirect = isOnBrokers || !run.app.isOnHeadgate;
  // The brokers refuse a tool until Headgate has released the group.
  if (isDirect) await run.instances.waitUntilEmpty(cluster.brokers);
  const { code, output } = await run.stage.servers.tools.run(tool, [
    ...['--bootstrap-server', isDirect ? cluster.brokers : coordinator.bootstrap],
    ...['--command-config', cluster.clientConfig ?? '', ...args],
  ]);
  if (code !== 0 || /^Error/im.test(output)) throw new Error(`${tool} has failed: ${output}`);
}

/** The classic groups of the other lives rebalance most of the time, so this follows the advice to skip them. */
async function tryReset(app: RoundApplication): Promise<boolean> {
  const groups = Object.keys((await app.cluster.client.call('groups', {})) as object);
  try {
    await resetApplication(app, ...groups.flatMap((id) => ['--skip-subscriptions', id]));
    return true;
  } catch (error) {
    if (errorMessage(error).includes('unknown while it rebalances. Try again')) return false;
    throw error;
  }
}

export async function reset(run: LifeRun, by: StepOf<'reset'>['by']): Promise<void> {
  const { app, topics } = run;
  if (by === 'commands' && app.isOnHeadgate) await app.waitFor('the reset', () => tryReset(app));
  else {
    const args = ['--application-id', app.id, '--input-topics', topics.inputs.join(',')];
    await runTool(run, 'kafka-streams-application-reset', by !== 'toolOnHeadgate', args);
  }
  run.instances.emptyDisks();
  run.copies.clear();
  run.history.reset();
  run.model.reset(await app.values());
}

async function skip(run: LifeRun, { what, isOnBrokers }: StepOf<'skip'>): Promise<void> {
  const { app, model, topics } = run;
  let flags = ['--topic', app.input, '--to-latest'];
  // The manual skips a record only once everything before it has been processed.
  if (what === 'record' && !model.hasBacklog)
    flags = ['--topic', `${app.input}:0`, '--to-offset', `${await topics.writeRecord('bad')}`];
  else {
    await run.writeRound();
    run.history.looksReset = true;
  }
  if (app.isOnHeadgate && !isOnBrokers)
    await app.headgate('groups', 'reset-offsets', app.id, ...flags, '--execute');
  else {
    const args = ['--group', app.id, '--reset-offsets', ...flags, '--execute'];
    await runTool(run, 'kafka-consumer-groups', true, args);
  }
  model.skipBacklog();
}

function changed(old: Application, change: Change, previous = old): Application {
  if (change === 'rollback') return previous;
  if (change === 'spare') return { ...old, hasSpare: !old.hasSpare };
  if (change === 'optimization') return { ...old, isOptimized: !old.isOptimized };
  if (change === 'name') return { ...old, storeName: `${old.storeName ?? 'count'}s` };
  return { ...old, hasFilter: !old.hasFilter };
}

async function deploy(run: LifeRun, { change, isRolling }: StepOf<'deploy'>): Promise<void> {
  const { history, instances } = run;
  const old = history.version;
  const next = changed(old, change, history.previous);
  const renamesRepartition = old.repartition === 'unnamed' && next.hasFilter !== old.hasFilter;
  const rollsOut = isRolling && history.mode === 'direct' && !renamesRepartition;
  if (!rollsOut) await stop(run);
  history.version = next;
  const keepsStores = STORES.every((store) => changelogOf(store, old) === changelogOf(store, next));
  const isSame =
    keepsStores && history.replacedStores.length === 0 && old.hasSpare === next.hasSpare;
  if (instances.areRunning) {
    instances.topologyEpoch++;
    run.keepsTasks = true;
    for (const disk of instances.disks) {
      if (instances.failures().length > 0) break;
      await run.close(disk);
      if (!isSame) run.copies.clear();
      await run.start(disk);
      await instances.settle();
    }
  }
  if (!isSame) run.copies.clear();
}

async function addPartitions(run: LifeRun): Promise<void> {
  const { history, model } = run;
  // A key's backlog and its next record would be in different partitions.
  if (history.hasGrown || model.hasBacklog) return;
  history.hasGrown = true;
  await run.topics.growInput();
  if (history.version.repartition === 'none' && !history.hasChangelog)
    for (const store of STORES) history.openGap(store, 'addedPartitions');
}

async function deleteTopic(run: LifeRun, { topic }: StepOf<'deleteTopic'>): Promise<void> {
  const { app, history, model } = run;
  if (topic === 'input') return model.hasBacklog ? undefined : run.topics.recreateInput();
  const store = topic === 'busy changelog' ? 'count' : 'marks';
  const part = topic === 'repartition topic' ? '-repartition' : changelogOf(store, history.working);
  const names = (await app.internalTopics()).filter((name) => part && name.includes(part));
  if (names.length === 0) return;
  await app.deleteTopics(...names);
  run.copies.clear();
  if (topic === 'repartition topic') history.hasLostRepartitionTopic = true;
  else history.deleteChangelog(store);
  if (run.instances.areRunning) {
    run.isInexact = true;
    history.start();
  }
}
