import { decideDelete } from '../../../machines/admin/delete.ts';
import {
  describeGroup,
  describeMissing,
  listGroup,
  matchesFilter,
} from '../../../machines/admin/describe.ts';
import { decideExpiry } from '../../../machines/admin/offsets.ts';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { apply } from '../../../machines/state/apply.ts';
import { keepingAssignor } from '../assignors/keeping-assignor.ts';
import {
  GROUP_ID,
  InMemoryCoordinator,
  type Outcome,
  type TestAssignor,
} from '../machines/in-memory-coordinator.ts';
import { OwnershipChecker } from '../machines/ownership-checker.ts';
import { plainGroup } from '../machines/plain-group.ts';
import { readTasks } from '../machines/task-notation.ts';
import { commitOffsets, deleteOffsets, fetchCommitted, withoutReply } from './trace-offsets.ts';
import {
  type CommandArgs,
  parseCommand,
  readClient,
  readHeartbeat,
  readTopology,
} from './trace-request.ts';
import { showDescribed, showMembers, showOutcome, showProblem } from './trace-response.ts';
import { TRACE_SETTINGS } from './trace-settings.ts';

/**
 * Runs a trace and returns its text with the actual output in place of the expected output. The
 * trace passes if the text is unchanged. `README.md` in this folder describes the notation.
 *
 * @throws If a command violates an invariant of {@link OwnershipChecker}, leaves the group
 *   different from its replayed log, or returns UNKNOWN_SERVER_ERROR under the `kip` profile.
 */
export function playTrace(text: string): string {
  const player = new Player();
  return `${text
    .trim()
    .split(/\n{2,}/)
    .map((block) => player.play(block))
    .join('\n\n')}\n`;
}

class Player {
  readonly coordinator = new InMemoryCoordinator((problem) => this.assign(problem));
  assignor: TestAssignor = keepingAssignor;
  /** The input of the latest assignor run. */
  problem: AssignmentProblem | undefined;
  readonly topologies = new Map<number, Topology>();
  readonly ownership = new OwnershipChecker();
  /** The latest endpoint information epoch sent to each member. */
  readonly endpointEpochs = new Map<string, number>();
  topologyEpoch = 0;
  restore: () => void = () => {};
  last: Outcome = { response: undefined, records: [], because: [] };
  explanation: readonly string[] = [];

  assign(problem: AssignmentProblem): AssignmentResult {
    this.problem = problem;
    return this.assignor(problem);
  }

  play(block: string): string {
    const [input = ''] = block.split('\n----');
    const output: string[] = [];
    for (const line of input.split('\n')) {
      if (line.startsWith('#') || line === '') continue;
      output.push(...this.run(line));
      this.checkInvariants(line);
    }
    return output.length === 0 ? input : [input, '----', ...output].join('\n');
  }

  run(line: string): readonly string[] {
    const args = parseCommand(line);
    const command = COMMANDS[args.positional[0] ?? ''] ?? COMMANDS[args.positional[1] ?? ''];
    if (command === undefined) throw new Error(`Unknown command in a trace: ${line}`);
    return command(this, args);
  }

  /** Sends a heartbeat from the member named at the start of the line. */
  send(
    { positional, named }: CommandArgs,
    fields: Readonly<Record<string, string>> = {},
  ): readonly string[] {
    const name = positional[0] ?? '';
    const all = new Map([...Object.entries(fields), ...named]);
    const { topologies } = this;
    const endpointEpoch = this.endpointEpochs.get(name) ?? 0;
    const request = readHeartbeat(name, all, { topologies, endpointEpoch });
    const outcome = this.coordinator.heartbeat(request, readClient(name, all));
    if ((outcome.response?.error ?? 'NONE') === 'NONE') this.ownership.recordRequest(request);
    return this.show(name, outcome);
  }

  show(name: string, outcome: Outcome): readonly string[] {
    const { response, because } = outcome;
    this.last = outcome;
    if (because.length > 0) this.explanation = because;
    if (response?.error === 'NONE') {
      this.endpointEpochs.set(name, response.endpointInformationEpoch);
      this.ownership.recordResponse(response);
    }
    return showOutcome(name, outcome, this.coordinator.entry.group);
  }

  checkInvariants(line: string): void {
    const { entry, log, behaviour } = this.coordinator;
    const violations = [...this.ownership.violations(entry.group)];
    const { group } = log.reduce(apply, emptyGroupEntry(GROUP_ID));
    if (
      JSON.stringify(plainGroup(group), bigintReplacer) !==
      JSON.stringify(plainGroup(entry.group), bigintReplacer)
    ) {
      violations.push('The group differs from its replayed log');
    }
    if (this.last.response?.error === 'UNKNOWN_SERVER_ERROR' && behaviour.profile === 'kip') {
      violations.push('The response is UNKNOWN_SERVER_ERROR, which is fatal to the client');
    }
    if (violations.length > 0) throw new Error(`After "${line}": ${violations.join('; ')}`);
  }
}

function bigintReplacer(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}` : value;
}

type Command = (player: Player, args: CommandArgs) => readonly string[];

/** The trace commands. A command name starts the line or follows a member name. */
const COMMANDS: Readonly<Record<string, Command>> = {
  /** `topics in:4 other:2` sets partition counts. A count of 0 deletes the topic. */
  topics: ({ coordinator }, { positional }) => {
    for (const word of positional.slice(1)) {
      const [name = '', count] = word.split(':');
      coordinator.setTopic(name, Number(count));
    }
    return [];
  },
  /** `topology 0: in | in2 changelog=log` declares the default topology for later joins. */
  topology: (player, args) => {
    const topology = readTopology(args);
    player.topologyEpoch = topology.epoch;
    player.topologies.set(topology.epoch, topology);
    return [];
  },
  /** `set delay=3000 profile=kafka` changes {@link TRACE_SETTINGS}. */
  set: ({ coordinator }, { named }) => {
    for (const [name, value] of named) {
      const setting = TRACE_SETTINGS[name];
      if (setting === undefined) throw new Error(`Unknown setting in a trace: ${name}`);
      setting(coordinator, value);
    }
    return [];
  },
  /** `A heartbeat epoch=3 own=0:[0-1]` takes the arguments of {@link readHeartbeat}. */
  heartbeat: (player, args) => player.send(args),
  /** `A joins` sends epoch 0, the latest declared topology and three empty task lists. */
  joins: (player, args) =>
    player.send(args, { epoch: '0', own: '[]', topology: `${player.topologyEpoch}` }),
  /** `A leaves` sends epoch -1. */
  leaves: (player, args) => player.send(args, { epoch: '-1' }),
  /** `S1 leaves-temporarily instance=i1` sends epoch -2. */
  'leaves-temporarily': (player, args) => player.send(args, { epoch: '-2' }),
  /** `clock +1000` advances time by 1000 ms and fires the timers that are due. */
  clock: (player, { positional }) => {
    const outcome = player.coordinator.advance(Number((positional[1] ?? '').replace('+', '')));
    return outcome.records.length === 0 ? [] : player.show('', outcome);
  },
  /** `target A=0:[0]|0:[1] B=..` fixes the result of later runs. A bare `target` undoes that. */
  target: (player, { named }) => {
    player.assignor = named.size === 0 ? keepingAssignor : fixedAssignor(named);
    return [];
  },
  /** Prints the input of the latest assignor run. */
  problem: ({ problem }) => (problem === undefined ? ['problem: nothing'] : showProblem(problem)),
  /** Keeps later assignor runs pending until `release` or `fails`. */
  hold: ({ coordinator }) => {
    coordinator.holdRuns = true;
    return [];
  },
  /** `A release run=2` completes a pending run (default: the oldest) for which A is waiting. */
  release: (player, { positional, named }) =>
    player.show(memberName(positional), player.coordinator.release(runIndex(named))),
  /** `A fails run=2` is like `release`, but the run fails. */
  fails: (player, { positional, named }) =>
    player.show(
      memberName(positional),
      player.coordinator.fail('injected failure', runIndex(named)),
    ),
  /** `A deferral-expires` times out A's deferred heartbeat. */
  'deferral-expires': (player, { positional }) =>
    player.show(memberName(positional), player.coordinator.expireDeferrals()),
  /** Saves the state for any number of later `restore` commands. */
  snapshot: (player) => {
    const restorers = [player.coordinator.snapshot(), player.ownership.snapshot()];
    player.restore = () => {
      for (const restore of restorers) restore();
    };
    return [];
  },
  restore: (player) => {
    player.restore();
    return [];
  },
  /** Prints the names of the armed timers. */
  timers: ({ coordinator }) => [`timers: ${coordinator.timers.join(', ')}`],
  /** `fire session A` fires the named timer immediately. */
  fire: (player, { positional }) =>
    player.show('', player.coordinator.fire(positional.slice(1).join(' '))),
  /** Prints the most recent journal explanation. */
  why: (player) => player.explanation.map((line) => `  ${line}`),
  /** Prints the error message and status details of the latest response. */
  messages: ({ last: { response } }) => [
    ...(response?.errorMessage == null ? [] : [`  ${response.errorMessage}`]),
    ...(response?.statuses ?? []).map(({ detail }) => `  ${detail}`),
  ],
  /** Prints the stored state of each member. */
  members: ({ coordinator }) => showMembers(coordinator.entry.group),
  /** Prints the StreamsGroupDescribe result. */
  describe: ({ coordinator: { existingEntry, behaviour, settings } }) =>
    showDescribed(
      existingEntry?.group === undefined
        ? describeMissing(GROUP_ID)
        : describeGroup(existingEntry, { behaviour, settings }),
    ),
  /** `list states=stable,empty types=streams` prints the ListGroups result. */
  list: ({ coordinator: { existingEntry, behaviour } }, { named }) => {
    const filter = {
      states: (named.get('states') ?? '').split(',').filter((word) => word !== ''),
      types: (named.get('types') ?? '').split(',').filter((word) => word !== ''),
    };
    const listed = existingEntry && listGroup(existingEntry);
    if (listed === undefined || !matchesFilter(listed, filter, behaviour)) return ['listed: no'];
    return [`listed: ${listed.groupState}, ${listed.groupType}`];
  },
  /** Runs DeleteGroups. */
  delete: (player) => deleteGroup(player),
  /** `A commits in-0,in-1 epoch=3`; `admin commits in-0 epoch=-1` commits without a member. */
  commits: ({ coordinator }, args) => commitOffsets(coordinator, args),
  /** `A fetches in-0 epoch=3`; `admin fetches in-0 epoch=-1` without a member. */
  fetches: ({ coordinator }, args) => fetchCommitted(coordinator, args),
  /** `delete-offsets in-0,in-1` runs OffsetDelete. */
  'delete-offsets': ({ coordinator }, args) => deleteOffsets(coordinator, args),
  /** Runs the periodic sweep for expired offsets. */
  sweep: (player) => {
    const { coordinator } = player;
    const decision = decideExpiry(coordinator.entry, coordinator.context());
    if (decision === undefined) return ['swept: nothing'];
    return player.show('', coordinator.execute(withoutReply(decision)));
  },
  /** Discards the in-memory state and replays the log, as a new coordinator would. */
  failover: (player) => player.show('', player.coordinator.failOver()),
  /** Prints the topic creations requested since the previous `created`. */
  created: ({ coordinator }) => [
    `requested: ${[...new Set(coordinator.createdTopics.splice(0))].join(', ')}`,
  ],
};

/** Converts the 1-based `run` argument to an index into the pending runs. */
function runIndex(named: CommandArgs['named']): number {
  return Number(named.get('run') ?? '1') - 1;
}

/** Returns the member name before the command, or an empty string. */
function memberName(positional: readonly string[]): string {
  return positional.length > 1 ? (positional[0] ?? '') : '';
}

function deleteGroup(player: Player): readonly string[] {
  const { coordinator } = player;
  try {
    return player.show('', coordinator.execute(decideDelete(coordinator.existingEntry)));
  } catch (thrown) {
    if (!(thrown instanceof ApiError)) throw thrown;
    return [`deletion: ${thrown.error}`];
  }
}

function fixedAssignor(named: ReadonlyMap<string, string>): TestAssignor {
  return (problem) => ({
    members: problem.members.map(({ memberId }) => {
      const [active = '[]', standby = '[]'] = (named.get(memberId) ?? '[]').split('|');
      return { active: readTasks(active), standby: readTasks(standby) };
    }),
    unassigned: [],
  });
}
