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
import type { Outcome } from '../machines/in-memory-coordinator.ts';
import {
  GROUP_ID,
  InMemoryCoordinator,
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
 * Plays a trace and writes it again with the answers that came: equal texts, and the trace holds.
 *
 * A trace is blocks with blank lines between them; comments start with `#`. A block is commands, and after `----`
 * what they answered. Tasks are `0:[0-2,5];1:[3]`, roles `active|standby|warmup`; `[]` is an empty list, `-` is
 * "not sent". Verbs are the functions of {@link COMMANDS}.
 *
 * Three laws are held to after every command, whatever the trace is about: one owner, one copy per process
 * ({@link OwnershipChecker}), and a group that is what its log folds to. Every answer's error is one that a client can act upon.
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
  /** What every run of the assignor gives. */
  assignor: TestAssignor = keepingAssignor;
  /** What the last run was shown. */
  problem: AssignmentProblem | undefined;
  readonly topologies = new Map<number, Topology>();
  readonly ownership = new OwnershipChecker();
  /** The endpoint epoch each member was last told. */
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

  /** Sends a heartbeat of the member that the line starts with. */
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
      violations.push('The group is not what its log folds to');
    }
    if (this.last.response?.error === 'UNKNOWN_SERVER_ERROR' && behaviour.profile === 'kip') {
      violations.push('UNKNOWN_SERVER_ERROR ends the client');
    }
    if (violations.length > 0) throw new Error(`After "${line}": ${violations.join('; ')}`);
  }
}

function bigintReplacer(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}` : value;
}

/** One function per verb; the word may stand first, or second after a member's name. */
const COMMANDS: Readonly<Record<string, (player: Player, args: CommandArgs) => readonly string[]>> =
  {
    /** `topics in:4 other:2`; 0 deletes. */
    topics: ({ coordinator }, { positional }) => {
      for (const word of positional.slice(1)) {
        const [name = '', count] = word.split(':');
        coordinator.setTopic(name, Number(count));
      }
      return [];
    },
    /** `topology 0: in | in2 changelog=app-changelog`: what joins bring from now on, unless they name another epoch. */
    topology: (player, args) => {
      const topology = readTopology(args);
      player.topologyEpoch = topology.epoch;
      player.topologies.set(topology.epoch, topology);
      return [];
    },
    /** `set delay=3000 interval=1000 standbys=1 wait=0 handover=300 profile=kafka`. */
    set: ({ coordinator }, { named }) => {
      for (const [name, value] of named) {
        const setting = TRACE_SETTINGS[name];
        if (setting === undefined) throw new Error(`Unknown setting in a trace: ${name}`);
        setting(coordinator, value);
      }
      return [];
    },
    /** `A heartbeat epoch=3 own=0:[0-1] ..`; the words are those of {@link readHeartbeat}. */
    heartbeat: (player, args) => player.send(args),
    /** `A joins`: epoch 0 with the topology declared last and three empty lists. */
    joins: (player, args) =>
      player.send(args, { epoch: '0', own: '[]', topology: `${player.topologyEpoch}` }),
    /** `A leaves`. */
    leaves: (player, args) => player.send(args, { epoch: '-1' }),
    /** `S1 pauses instance=i1`: a static member's leave for a while. */
    pauses: (player, args) => player.send(args, { epoch: '-2' }),
    /** `clock +1000`: ms pass, timers fire. */
    clock: (player, { positional }) => {
      const outcome = player.coordinator.advance(Number((positional[1] ?? '').replace('+', '')));
      return outcome.records.length === 0 ? [] : player.show('', outcome);
    },
    /** `target A=0:[0]|0:[1] B=..`: every run from now on gives this; without members, what it finds best. */
    target: (player, { named }) => {
      player.assignor = named.size === 0 ? keepingAssignor : fixedAssignor(named);
      return [];
    },
    /** What the last run was shown: what there is to share out, and each member. */
    problem: ({ problem }) => (problem === undefined ? ['shown: nothing'] : showProblem(problem)),
    /** Runs of the assignor stay out until they are released. */
    hold: ({ coordinator }) => {
      coordinator.holdRuns = true;
      return [];
    },
    /** `A release run=2`: the oldest run out ends, or the one named; the answer that waited for it is A's. */
    release: (player, { positional, named }) =>
      player.show(memberName(positional), player.coordinator.release(runIndex(named))),
    /** `A fails run=2`: the oldest run out, or the one named, fails. */
    fails: (player, { positional, named }) =>
      player.show(memberName(positional), player.coordinator.fail('it broke', runIndex(named))),
    /** `A waited`: the answer of A waited long enough. */
    waited: (player, { positional }) =>
      player.show(memberName(positional), player.coordinator.expireDeferrals()),
    /** What follows `back` starts from what was when `keep` was said. */
    keep: (player) => {
      const restorers = [player.coordinator.snapshot(), player.ownership.snapshot()];
      player.restore = () => {
        for (const restore of restorers) restore();
      };
      return [];
    },
    back: (player) => {
      player.restore();
      return [];
    },
    /** The timers that run. */
    timers: ({ coordinator }) => [`timers: ${coordinator.timers.join(', ')}`],
    /** `fire session A`: a timer, by the name that `timers` gives it, fires now. */
    fire: (player, { positional }) =>
      player.show('', player.coordinator.fire(positional.slice(1).join(' '))),
    /** The words of the last decision that had any. */
    why: (player) => player.explanation.map((line) => `  ${line}`),
    /** The words of the last answer: its error's, or those of its statuses. */
    words: ({ last: { response } }) => [
      ...(response?.errorMessage == null ? [] : [`  ${response.errorMessage}`]),
      ...(response?.statuses ?? []).map(({ detail }) => `  ${detail}`),
    ],
    /** Every member as it is stored. */
    members: ({ coordinator }) => showMembers(coordinator.entry.group),
    /** The group as StreamsGroupDescribe shows it. */
    describe: ({ coordinator: { existingEntry, behaviour, settings } }) =>
      showDescribed(
        existingEntry?.group === undefined
          ? describeMissing(GROUP_ID)
          : describeGroup(existingEntry, { behaviour, settings }),
      ),
    /** `list states=stable,empty types=streams`: the group as ListGroups shows it, if it passes the filters. */
    list: ({ coordinator: { existingEntry, behaviour } }, { named }) => {
      const filter = {
        states: (named.get('states') ?? '').split(',').filter((word) => word !== ''),
        types: (named.get('types') ?? '').split(',').filter((word) => word !== ''),
      };
      const listed = existingEntry && listGroup(existingEntry);
      if (listed === undefined || !matchesFilter(listed, filter, behaviour)) return ['listed: no'];
      return [`listed: ${listed.groupState}, ${listed.groupType}`];
    },
    /** DeleteGroups. */
    delete: (player) => deleteGroup(player),
    /** `A commits in-0,in-1 epoch=3`; `admin commits in-0 epoch=-1` commits without a member. */
    commits: ({ coordinator }, args) => commitOffsets(coordinator, args),
    /** `A fetches in-0 epoch=3`; `admin fetches in-0 epoch=-1` without a member. */
    fetches: ({ coordinator }, args) => fetchCommitted(coordinator, args),
    /** `forget in-0,in-1`: OffsetDelete. */
    forget: ({ coordinator }, args) => deleteOffsets(coordinator, args),
    /** The sweep for offsets that expired. */
    sweep: (player) => {
      const { coordinator } = player;
      const decision = decideExpiry(coordinator.entry, coordinator.context());
      if (decision === undefined) return ['swept: nothing'];
      return player.show('', coordinator.execute(withoutReply(decision)));
    },
    /** Another coordinator takes over, with nothing but the log. */
    failover: (player) => player.show('', player.coordinator.failOver()),
    /** Topics the coordinator asked for since the last look. */
    created: ({ coordinator }) => [
      `asked for: ${[...new Set(coordinator.createdTopics.splice(0))].join(', ')}`,
    ],
  };

/** The place of a run among those that are out, the oldest first. */
function runIndex(named: CommandArgs['named']): number {
  return Number(named.get('run') ?? '1') - 1;
}

/** The member named before the verb, if one is. */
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
