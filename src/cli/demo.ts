import { setTimeout } from 'node:timers/promises';
import { taskKey } from '../../machines/model/task-list.ts';
import { AdminClient } from '../client/admin.ts';
import { ClientConnection } from '../client/connection.ts';
import { expectAccepted, ScriptedMember } from '../client/member.ts';
import { resolveConfig } from '../config/resolve.ts';
import { systemClock } from '../lib/clock.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { CommandError, type CommandIo } from './command-io.ts';
import { COMPARISON_GROUP, COMPARISON_MS, compareStops } from './demo/compared-stops.ts';
import { describeTopology } from './demo/descriptions.ts';
import { heartbeatOrRejoin } from './demo/heartbeat-or-rejoin.ts';
import { ReplayClock } from './demo/replay-clock.ts';
import { SANDBOX_BOUNDS, Sandbox } from './demo/sandbox.ts';
import { SANDBOX_GROUP } from './demo/sandbox-api.ts';
import { POLL_MS, type Sleep, TICK_MS } from './demo/simulated-instance.ts';
import { type Application, SimulatedRecords } from './demo/simulated-records.ts';
import {
  STATEFUL_APPLICATION,
  STATEFUL_GROUP,
  STATEFUL_GROUP_BOUNDS,
  StatefulGroup,
} from './demo/stateful-group.ts';
import { fetchRebalances, formatRebalances } from './groups/why-summary.ts';
import { formatTable } from './output/table.ts';
import { pause } from './pause.ts';
import { programCommand } from './shell-command.ts';
import { stopSignal } from './stop-signal.ts';

const CLIENT_ID = 'headgate-demo';
const GROUP = 'orders';
const SOURCE_TOPIC = 'clicks';
const PARTITIONS = 6;
const PIPELINES = [{ from: SOURCE_TOPIC, processors: { 'drop-bots': [], 'place-order': [] } }];
/** A round is one heartbeat from each member. A rebalance of this size takes four or five. */
const ROUNDS_MAX = 50;
const JOURNAL_POLL_MS = 50;
const JOURNAL_POLLS_MAX = 100;

const TICKS_PER_MINUTE = 60_000 / TICK_MS;
/** The simulated time before the demo starts, which fills the lag chart. */
const PAST_MINUTES = 30;
const STALLED_PARTITION = 3;

/** One task hangs for 4 minutes in every 12, and has hung for 2 when the demo starts. */
const APPLICATION: Application = {
  groupId: GROUP,
  partitions: PARTITIONS,
  topics: [SOURCE_TOPIC],
  isBlocked: (partition, tick) =>
    partition === STALLED_PARTITION && (tick / TICKS_PER_MINUTE + 8) % 12 < 4,
};

/** Uses free ports and disables the rebalance delays, so that the demo finishes quickly. */
const SETTINGS = {
  ...STATEFUL_GROUP_BOUNDS,
  ...SANDBOX_BOUNDS,
  store: 'memory',
  'journal.max.bytes': String(16 * 1_024 * 1_024),
  port: '0',
  'admin.port': '0',
  // The scripted groups do not reconnect, so their connections must outlast a suspension.
  'connection.idle.ms': String(2 ** 31 - 1),
  'lag.sample.interval.ms': '5000',
  'log.level': 'warn',
  'assignor.threads': '1',
  'assignor.answer.wait.ms': '10000',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
};

type Addresses = { readonly address: HostPort; readonly adminAddress: HostPort };

type Connect = (clientId: string) => Promise<ClientConnection>;

type Simulation = {
  /** Describes the topology of the stateless group on behalf of a member. */
  readonly describe: (memberId: string) => Promise<void>;
  readonly stateful: StatefulGroup;
  readonly sandboxes: readonly Sandbox[];
  readonly stops: ReturnType<typeof compareStops>;
  readonly records: SimulatedRecords;
};

export type DemoFlags = { readonly keep?: true };

/**
 * Runs `headgate demo`: starts a coordinator, lets three scripted members join and one leave, and
 * prints the rebalances. With `keep`, that group stays running until the process is stopped, beside a
 * group that compares a plain stop with a drain, a stateful group that keeps changing, and a sandbox
 * group that the user changes.
 *
 * @throws {ClientError} If a member receives a fatal error.
 */
export async function demo({ keep }: DemoFlags, io: CommandIo): Promise<void> {
  if (keep) io.tolerateLostOutput?.();
  const { config } = resolveConfig({ flags: SETTINGS });
  const { log, flush } = io.createLogger(config.log, io);
  const end = new AbortController();
  const sleep: Sleep = (delayMs) => pause(delayMs, end.signal, io);
  const sandbox = new Sandbox(SANDBOX_GROUP, 'readings', sleep);
  const comparison = new Sandbox(COMPARISON_GROUP, 'stock-levels', sleep);
  const sandboxes = [sandbox, comparison];
  const inputs = sandboxes.map(({ input }) => input);
  const records = new SimulatedRecords([APPLICATION, STATEFUL_APPLICATION, ...inputs]);
  const clock = new ReplayClock(PAST_MINUTES * 60_000);
  const lagSimulation = keep && { source: records, clock };
  // The routes depend on the admin server's code, which most commands do not load.
  const extraRoutes = keep && (await import('./demo/sandbox-routes.ts')).sandboxRoutes(sandbox);
  const coordinator = await io.startCoordinator(config, { log, lagSimulation, extraRoutes });
  try {
    const { address, adminAddress } = coordinator;
    if (adminAddress === undefined) throw new CommandError('The demo requires the admin server');
    // A process's client id is its name in the console, so each process has its own connection.
    const clients: { close(): void }[] = [];
    const connect: Connect = async (clientId) => {
      const connection = await ClientConnection.open(address, { clientId });
      clients.push(connection);
      return connection;
    };
    try {
      const scenario = await runScenario(connect, { address, adminAddress }, io);
      const program = programCommand(io.environment);
      if (keep !== true) {
        io.out(
          `\nTo watch drains and crashes in the console, and cause your own in its sandbox, run:\n  ${program} demo --keep\n`,
        );
        return;
      }
      const signal = stopSignal(io);
      const connection = await connect(CLIENT_ID);
      const describe = (memberId: string) =>
        describeTopology(connection, { groupId: GROUP, memberId }, PIPELINES);
      await describe('gamma');
      const stateful = await withAdmin(address, (admin) =>
        StatefulGroup.start(admin, { address, adminAddress }, sleep),
      );
      clients.push(stateful);
      for (const group of sandboxes)
        await withAdmin(address, (admin) => group.open(address, admin));
      const stops = compareStops(comparison, adminAddress);
      clock.replay((skippedMs) => records.replayUntil(skippedMs / TICK_MS));
      io.out(formatSuggestions({ address, adminAddress }, scenario.movedTask, program));
      await keepAlive(
        scenario.members,
        { describe, stateful, sandboxes, stops, records },
        signal,
        io,
      );
    } finally {
      end.abort();
      for (const group of sandboxes) await group.close();
      for (const client of clients) client.close();
    }
  } finally {
    await coordinator.stop();
    flush();
  }
}

/** Runs and prints the scenario. Returns the remaining members and a task that moved. */
async function runScenario(
  connect: Connect,
  { address, adminAddress }: Addresses,
  io: CommandIo,
): Promise<{ readonly members: readonly ScriptedMember[]; readonly movedTask: string }> {
  io.out(`Started an in-memory coordinator on ${formatHostPort(address)}.\n`);
  await withAdmin(address, (admin) => admin.createTopic(SOURCE_TOPIC, PARTITIONS));
  io.out(
    `Topic "${SOURCE_TOPIC}" has ${PARTITIONS} partitions. Group "${GROUP}" reads it with a stateless topology.\n`,
  );
  const members: ScriptedMember[] = [];
  for (const memberId of ['alpha', 'beta', 'gamma']) {
    const member = newMember(await connect(memberId), memberId);
    expectAccepted(await member.join(), `join the group as ${memberId}`);
    members.push(member);
    await reconcile(members);
    io.out(`\n${memberId} joined:\n${tasksTable(members)}`);
  }
  const [movedTask = ''] = activeTaskIds(members.at(-1));
  const [first, ...others] = members;
  if (first !== undefined) expectAccepted(await first.leave(), 'leave the group');
  await reconcile(others);
  io.out(`\nalpha left:\n${tasksTable(others)}`);
  const rebalances = await listRebalances(adminAddress, members.length + 1);
  io.out(`\nRebalances (as "groups why" lists them):\n\n${rebalances}`);
  return { members: others, movedTask };
}

/** Formats the rebalances once the journal has them all. Its entries can wait for the analysis of an assignment. */
async function listRebalances(adminAddress: HostPort, count: number): Promise<string> {
  for (let poll = 1; ; poll++) {
    const rebalances = (await fetchRebalances(adminAddress, GROUP)) ?? [];
    const completed = rebalances.filter(({ outcome }) => outcome === 'completed');
    if (completed.length >= count || poll === JOURNAL_POLLS_MAX)
      return formatRebalances(rebalances);
    await setTimeout(JOURNAL_POLL_MS);
  }
}

/** Runs the groups until the signal aborts. */
async function keepAlive(
  members: readonly ScriptedMember[],
  { describe, stateful, sandboxes, stops, records }: Simulation,
  signal: AbortSignal,
  io: CommandIo,
): Promise<void> {
  while (!signal.aborted) {
    for (const member of members) {
      const response = await heartbeatOrRejoin(member);
      if (response.topologyDescriptionRequired) await describe(member.memberId);
      if (member.assigned !== member.owned) member.applyAssignment();
    }
    const steps = [await stateful.tick(), (await stops.next()).value];
    for (const group of sandboxes) group.tick();
    records.tick({
      [GROUP]: members.flatMap(activeTaskIds),
      [STATEFUL_GROUP]: stateful.runningTasks,
      ...Object.fromEntries(sandboxes.map(({ groupId, runningTasks }) => [groupId, runningTasks])),
    });
    for (const step of steps) if (step !== undefined) io.out(`${step}\n`);
    let isTickDue = false;
    void pause(TICK_MS, signal, io).then(() => {
      isTickDue = true;
    });
    while (!isTickDue) {
      for (const group of [stateful, ...sandboxes]) await group.poll();
      await pause(POLL_MS, signal, io);
    }
  }
}

/** @param task A task that moved between members, so that its journal is worth reading. */
function formatSuggestions(
  { address, adminAddress }: Addresses,
  task: string,
  program: string,
): string {
  const admin = `--admin ${formatHostPort(adminAddress)}`;
  const bootstrap = `--bootstrap ${formatHostPort(address)}`;
  const consoleUrl = `http://${formatHostPort(adminAddress)}/console/`;
  const view = (name: string) => `${consoleUrl}#/groups/${STATEFUL_GROUP}/${name}`;
  const lines = [
    '',
    `See what a drain saves. In the next 25 s, "${COMPARISON_GROUP}" stops one process, and then drains and stops another:`,
    `  ${consoleUrl}#/groups/${COMPARISON_GROUP}/timeline?to=${systemClock.nowMs() + COMPARISON_MS}`,
    '',
    'The groups keep running until you press Ctrl-C. Try these in another terminal:',
    `  ${program} groups members ${GROUP} ${bootstrap} ${admin}`,
    `  ${program} groups why ${GROUP} --task ${task} ${admin}`,
    `  ${program} assign --group ${GROUP} --add-member ${admin}`,
    `  ${program} groups lag ${GROUP} ${admin}`,
    '',
    `Records are simulated, starting ${PAST_MINUTES} minutes ago. Task 0_${STALLED_PARTITION} is stalled, and resumes in 2 minutes:`,
    `  ${consoleUrl}#/groups/${GROUP}/lag`,
    '',
    `A stateful group, "${STATEFUL_GROUP}", now keeps scaling, warming up, draining and crashing.`,
    `Watch it in the console: ${consoleUrl}`,
    `  Overview, for the progress of a drain:  ${view('overview')}`,
    `  Tasks, for why a task moved:            ${view('tasks')}`,
    `  Lag, for the effect of a crash:         ${view('lag')}`,
    `  State machines, to replay a rebalance:  ${view('machines')}`,
    '',
    'In the sandbox, you start, stop, kill, freeze and drain processes, and the state machines follow:',
    `  ${consoleUrl}#/sandbox`,
    'The sandbox has no standbys. To see what they change, run:',
    `  ${program} groups config ${SANDBOX_GROUP} --set streams.num.standby.replicas=1 ${bootstrap}`,
    '',
  ];
  return lines.map((line) => `${line}\n`).join('');
}

async function withAdmin<T>(
  address: HostPort,
  work: (admin: AdminClient) => Promise<T>,
): Promise<T> {
  const admin = await AdminClient.connect([address], { clientId: CLIENT_ID });
  try {
    return await work(admin);
  } finally {
    admin.close();
  }
}

function newMember(connection: ClientConnection, memberId: string): ScriptedMember {
  return new ScriptedMember(connection, {
    groupId: GROUP,
    memberId,
    processId: `${memberId}-app`,
    topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [SOURCE_TOPIC] }] },
  });
}

/** Sends heartbeats and applies the responses until no assignment or member epoch changes. */
async function reconcile(members: readonly ScriptedMember[]): Promise<void> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    let isStable = true;
    for (const member of members) {
      const previousEpoch = member.memberEpoch;
      expectAccepted(await member.heartbeat(), `send a heartbeat for ${member.memberId}`);
      if (member.assigned !== member.owned || member.memberEpoch !== previousEpoch)
        isStable = false;
      if (member.assigned !== member.owned) member.applyAssignment();
    }
    if (isStable) return;
  }
  throw new CommandError(`The group did not stabilize within ${ROUNDS_MAX} heartbeat rounds`);
}

function tasksTable(members: readonly ScriptedMember[]): string {
  const rows = members.map((member) => [
    `  ${member.memberId}`,
    String(member.memberEpoch),
    activeTaskIds(member).join(' ') || '-',
  ]);
  return formatTable(['  MEMBER', 'EPOCH', 'TASKS'], rows);
}

/** Returns the ids of a member's active tasks, such as `0_3`. */
function activeTaskIds(member: ScriptedMember | undefined): readonly string[] {
  return (member?.owned.activeTasks ?? []).flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => taskKey(subtopologyId, partition)),
  );
}
