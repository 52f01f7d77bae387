import { fileURLToPath } from 'node:url';
import { decideHeartbeat } from '../machines/heartbeat/heartbeat.ts';
import { PersistentMap } from '../machines/lib/persistent-map.ts';
import {
  emptyGroupEntry,
  INITIAL_MEMBER_TRANSIENT,
  newTransientState,
} from '../machines/model/empty.ts';
import type { GroupEntry } from '../machines/model/group.ts';
import type { TaskList, TaskOffset, TasksByRole } from '../machines/model/tasks.ts';
import { apply } from '../machines/state/apply.ts';
import type { Client } from '../machines/state/commands.ts';
import type { DecisionContext } from '../machines/state/decision.ts';
import type { GroupRecord } from '../machines/state/records.ts';
import { idleContext, idleRequest, memberRecords } from './heartbeat-decision.ts';
import {
  flagOption,
  formatLegend,
  printResults,
  runBench,
  secondsOption,
} from './lib/command-line.ts';
import { type TimingLimits, timeRuns } from './lib/cpu-time.ts';

/** A settled group of ten subtopologies, each task with one standby, of whose tasks some are to go to another process. */
export type RefineCase = {
  readonly members: number;
  readonly tasks: number;
  /** One task in so many moves; 0 = none. */
  readonly oneMovesIn: number;
};

/** µs of processor time, medians. */
export type RefineResult = RefineCase & {
  readonly moving: number;
  /** A heartbeat for which nothing has to be found. */
  readonly idleUs: number;
  /** A heartbeat that finds the refinement although nothing of it is known yet: after a load. */
  readonly anewUs: number;
  /** A heartbeat that says how far the member's copies are, which are behind and not where their tasks go. */
  readonly reportUs: number;
  /** A heartbeat that finds it again after one report that counts. */
  readonly againUs: number;
  /** A heartbeat that finds it and gets the group one epoch further, with the words for it. */
  readonly stepUs: number;
  /** Every task of every member and its target read once and added up: what a look at everything costs at least. */
  readonly scanUs: number;
  readonly anewPerScan: number;
  /** Tasks that wait in the refinement found: the same in every run. */
  readonly check: number;
};

const GROUP_ID = 'bench';
/** So a member's tasks are in as many lists, as those of real applications are. */
const SUBTOPOLOGIES = 10;
const CLIENT: Client = { clientId: 'client', clientHost: '/127.0.0.1', apiVersion: 1 };

/** Measures heartbeats of one group in which the refinement has to be found. */
export async function benchRefine(
  benchCase: RefineCase,
  limits: TimingLimits,
): Promise<RefineResult> {
  const context = createContext(benchCase);
  const entry = createGroup(benchCase, context);
  const heartbeat = (state: GroupEntry, memberId: string) =>
    decideHeartbeat(state, idleRequest(memberId), CLIENT, context);
  // The first task goes from the first member to the third, which gets a warm-up; the last but two has nothing to do with it.
  const [destination, bystander] = [formatMemberId(2), formatMemberId(benchCase.members - 3)];
  const cached = { ...entry, transient: heartbeat(entry, bystander).transient };
  const uncached = { ...cached, transient: { ...cached.transient, cachedRefinement: undefined } };
  const stale = {
    ...cached,
    transient: {
      ...cached.transient,
      changedReporters: PersistentMap.from([[destination, true as const]]),
    },
  };
  const standbys = cached.group?.members.get(bystander)?.assigned.standby ?? [];
  const report = { ...idleRequest(bystander), taskOffsets: toTaskOffsets(standbys, 100_000n) };
  const medianUs = async (run: () => unknown): Promise<number> =>
    (await timeRuns(run, limits)).cpuUs.median;
  const idleUs = await medianUs(() => heartbeat(cached, bystander));
  const anewUs = await medianUs(() => heartbeat(uncached, bystander));
  const reportUs = await medianUs(() => decideHeartbeat(cached, report, CLIENT, context));
  const againUs = await medianUs(() => heartbeat(stale, bystander));
  const stepUs = await medianUs(() => heartbeat(stale, destination));
  const scanUs = await medianUs(() => scan(entry));
  const { cachedRefinement } = heartbeat(uncached, bystander).transient;
  const moves = cachedRefinement?.refinement.moves ?? [];
  return {
    ...benchCase,
    moving: benchCase.oneMovesIn === 0 ? 0 : Math.ceil(benchCase.tasks / benchCase.oneMovesIn),
    idleUs,
    anewUs,
    reportUs,
    againUs,
    stepUs,
    scanUs,
    anewPerScan: Number((anewUs / scanUs).toFixed(2)),
    check: moves.filter(({ kind }) => kind === 'staged').length,
  };
}

/** Every topic is there, the changelog too. */
function createContext({ tasks }: RefineCase): DecisionContext {
  const partitions = tasks / SUBTOPOLOGIES;
  const idle = idleContext(partitions);
  const racks = Array.from({ length: partitions }, () => []);
  const topic = (name: string) => ({
    name,
    topicId: name.slice(0, 22).padEnd(22, '_'),
    partitionCount: partitions,
    racks,
  });
  return { ...idle, topics: { topic } };
}

function formatMemberId(member: number): string {
  return `member-${String(member).padStart(6, '0')}`;
}

/** Member i runs every task whose number is i modulo the members, the next one has its standby; it moves one further. */
function createGroup(benchCase: RefineCase, context: DecisionContext): GroupEntry {
  const { tasks, members, oneMovesIn } = benchCase;
  const lists = Array.from({ length: members }, () => ({
    active: [] as number[],
    standby: [] as number[],
    wanted: [] as number[],
  }));
  for (let task = 0; task < tasks; task++) {
    const owner = task % members;
    const isMoving = oneMovesIn > 0 && task % oneMovesIn === 0;
    lists[owner]?.active.push(task);
    lists[(owner + 1) % members]?.standby.push(task);
    lists[(owner + (isMoving ? 2 : 0)) % members]?.wanted.push(task);
  }
  const subtopologies = Array.from({ length: SUBTOPOLOGIES }, (_, index) => ({
    subtopologyId: String(index),
    sourceTopics: [`in-${index}`],
    sourceTopicRegex: [],
    stateChangelogTopics: [
      { name: `store-${index}`, partitions: 0, replicationFactor: 0, topicConfigs: [] },
    ],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }));
  const records: GroupRecord[] = [
    { type: 'topology', groupId: GROUP_ID, value: { epoch: 0, subtopologies } },
  ];
  const toTaskList = taskListConverter(tasks / SUBTOPOLOGIES);
  const memberStates = new Map<string, typeof INITIAL_MEMBER_TRANSIENT>();
  lists.forEach(({ active, standby, wanted }, index) => {
    const standbys = toTaskList(standby);
    const assigned = { active: toTaskList(active), standby: standbys, warmup: [] };
    const target = { active: toTaskList(wanted), standby: standbys, warmup: [] };
    records.push(...memberRecords(formatMemberId(index), assigned, target));
    memberStates.set(formatMemberId(index), {
      ...INITIAL_MEMBER_TRANSIENT,
      heartbeatVersion: 1,
      acknowledged: true,
      taskOffsets: toTaskOffsets(standbys, 90_000n),
      taskEndOffsets: toTaskOffsets(standbys, 200_000n),
      reportedAtMs: context.nowMs,
    });
  });
  const transient = { ...newTransientState(1), members: PersistentMap.from(memberStates) };
  const joined = records.reduce(apply, emptyGroupEntry(GROUP_ID));
  // The first heartbeat raises the epoch, since the topics are news; the group is then put at its end.
  const first = decideHeartbeat(
    { ...joined, transient },
    idleRequest(formatMemberId(0)),
    CLIENT,
    context,
  );
  const bumped = first.records.filter(({ type }) => type === 'groupMetadata').reduce(apply, joined);
  const target: GroupRecord = {
    type: 'targetMetadata',
    groupId: GROUP_ID,
    value: { assignmentEpoch: 2, assignmentTimestampMs: 1 },
  };
  const { configured } = first.transient;
  return { ...apply(bumped, target), transient: { ...transient, configured, refreshDue: false } };
}

/** Tasks by their numbers; those of one subtopology follow on another. */
function taskListConverter(partitionCount: number): (tasks: readonly number[]) => TaskList {
  return (tasks) => {
    const partitionsBySubtopology = new Map<number, number[]>();
    for (const task of tasks) {
      const subtopology = Math.floor(task / partitionCount);
      const partitions = partitionsBySubtopology.get(subtopology) ?? [];
      partitions.push(task % partitionCount);
      partitionsBySubtopology.set(subtopology, partitions);
    }
    return [...partitionsBySubtopology]
      .sort(([a], [b]) => a - b)
      .map(([index, partitions]) => ({
        subtopologyId: String(index),
        partitions: partitions.sort((a, b) => a - b),
      }));
  };
}

function toTaskOffsets(standbys: TaskList, offset: bigint): readonly TaskOffset[] {
  return standbys.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => ({ subtopologyId, partition, offset })),
  );
}

function scan({ group }: GroupEntry): number {
  let sum = 0;
  const add = ({ active, standby, warmup }: TasksByRole): void => {
    for (const list of [active, standby, warmup]) {
      for (const { partitions } of list) for (const partition of partitions) sum += partition;
    }
  };
  group?.members.forEach((memberId, { assigned }) => {
    const target = group.targets.get(memberId);
    add(assigned);
    if (target !== undefined) add(target);
  });
  return sum;
}

const SIZES = [
  { members: 1_000, tasks: 10_000 },
  { members: 10_000, tasks: 100_000 },
];
const ONE_MOVES_IN = [0, 100, 1];

const OPTIONS = {
  seconds: secondsOption(1, 'processor time to warm up for, and to measure for'),
  json: flagOption('for programs'),
};

const NOTES = formatLegend('Figures of one group, µs of processor time a heartbeat, medians:', {
  oneMovesIn: 'one task in so many is to go to another process; 0: none',
  moving: 'tasks that are to go there',
  idleUs: 'there is nothing to find out',
  anewUs: 'finds out what waits for a warm-up, with nothing known: the first one after a load',
  reportUs: "takes in a member's report of how far its copies are",
  againUs: 'finds it out again after a report that counts',
  stepUs: 'finds it out and gets the group one epoch further',
  scanUs: 'no heartbeat: all tasks of all members and targets read once, for comparison',
  anewPerScan: 'anewUs by scanUs: how many such looks it costs',
  check: 'tasks found to wait: the same in every run, and as many as are moving',
} satisfies Record<Exclude<keyof RefineResult, 'members' | 'tasks'>, string>);

async function main(): Promise<void> {
  await runBench('refine', { options: OPTIONS, notes: NOTES }, async ({ seconds, json }) => {
    const limits = { warmSeconds: seconds, measureSeconds: seconds };
    const results: RefineResult[] = [];
    for (const size of SIZES) {
      for (const oneMovesIn of ONE_MOVES_IN) {
        results.push(await benchRefine({ ...size, oneMovesIn }, limits));
      }
    }
    printResults(results, json);
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main();
