import { decideDelete } from '../../../machines/admin/delete.ts';
import type { ErrorName } from '../../../machines/model/errors.ts';
import type { Profile } from '../../../machines/model/profile.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { keepingAssignor } from '../assignors/keeping-assignor.ts';
import type { Outcome } from './in-memory-coordinator.ts';
import { InMemoryCoordinator } from './in-memory-coordinator.ts';
import { OwnershipChecker } from './ownership-checker.ts';
import type { TaskReport } from './simulated-member.ts';
import { SimulatedMember } from './simulated-member.ts';
import { writeTasks } from './task-notation.ts';
import { subtopology, topicInfo, topology } from './topology-samples.ts';

/** TOPO-S of the scenarios: subtopology `0` reads `in`, no state; TOPO-T with a changelog. */
export function topologyOf(kind: 'S' | 'T'): Topology {
  const stateChangelogTopics = kind === 'T' ? [topicInfo('app-store-changelog')] : [];
  return topology(subtopology('0', { sourceTopics: ['in'], stateChangelogTopics }));
}

/**
 * The fixtures of the scenarios: a lone coordinator, topics, and members by name in processes. Whatever a scenario is
 * about, S08 and S10 are held to in it.
 */
export class GroupFixture {
  readonly coordinator = new InMemoryCoordinator(keepingAssignor);
  readonly topology: Topology;
  readonly #members = new Map<string, SimulatedMember>();
  readonly #ownership = new OwnershipChecker();

  constructor(
    options: {
      readonly in?: number;
      readonly topology?: 'S' | 'T';
      readonly profile?: Profile;
    } = {},
  ) {
    const { in: partitions = 2, topology = 'S', profile = 'kip' } = options;
    this.topology = topologyOf(topology);
    this.coordinator.behaviour = resolveBehaviour(profile);
    this.coordinator.setTopic('in', partitions);
    if (topology === 'T') this.coordinator.setTopic('app-store-changelog', partitions);
  }

  member(name: string, processId = `p${name}`): SimulatedMember {
    const known = this.#members.get(name);
    if (known !== undefined) return known;
    const member = new SimulatedMember(name, processId, this.topology);
    this.#members.set(name, member);
    return member;
  }

  /** A full join; the member starts with nothing. */
  join(
    name: string,
    options: {
      readonly processId?: string;
      readonly with?: Partial<HeartbeatRequest>;
      readonly version?: number;
    } = {},
  ): HeartbeatResponse | undefined {
    const member = this.member(name, options.processId);
    return this.#send(member, { ...member.join(), ...options.with }, options);
  }

  /** A heartbeat with the last epoch it was given; `lost`: it never reads the answer. */
  heartbeat(
    name: string,
    report: TaskReport = 'silent',
    options: {
      readonly lost?: boolean;
      readonly with?: Partial<HeartbeatRequest>;
      readonly version?: number;
    } = {},
  ): HeartbeatResponse | undefined {
    const member = this.member(name);
    return this.#send(member, { ...member.request(report), ...options.with }, options);
  }

  leave(name: string, fields: Partial<HeartbeatRequest> = {}): HeartbeatResponse | undefined {
    const member = this.member(name);
    return this.#send(member, { ...member.leave(), ...fields }, { lost: true });
  }

  /** Everybody beats and reports what it was told, until three rounds change nothing. */
  settle(...names: readonly string[]): void {
    for (let idleRounds = 0, round = 0; idleRounds < 3; round++) {
      if (round > 100) throw new Error('The group does not settle');
      const { length } = this.coordinator.log;
      for (const name of names) this.heartbeat(name, 'told');
      idleRounds = this.coordinator.log.length === length ? idleRounds + 1 : 0;
    }
  }

  /** Group state and epochs, then each member with its epoch and assigned tasks: `A 3 0:[0]|[]`. */
  describe(): readonly string[] {
    const { group } = this.coordinator.entry;
    if (group === undefined) return ['no group'];
    const members = [...group.members.values()].sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
    return [
      `${group.state} ${group.groupEpoch}/${group.assignmentEpoch}`,
      ...members.map(({ memberId, memberEpoch, assigned }) => {
        const tasks = [assigned.active, assigned.standby].map(writeTasks).join('|');
        return `${memberId} ${memberEpoch} ${tasks}`;
      }),
    ];
  }

  /** Lets time pass in small steps, while the named members keep beating with what `said` says. */
  advance(ms: number, report: TaskReport, ...names: readonly string[]): void {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 1000) {
      this.deliver(this.coordinator.advance(Math.min(1000, ms - elapsedMs)));
      for (const name of names) this.heartbeat(name, report);
    }
  }

  /** Deletes the group, as DeleteGroups would. */
  deleteGroup(): void {
    this.coordinator.execute(decideDelete(this.coordinator.existingEntry));
  }

  /** The answer of a step that was nobody's request reaches the member it is for. */
  deliver(outcome: Outcome): void {
    const { response } = outcome;
    if (response === undefined) return;
    this.#ownership.recordResponse(response);
    this.#ownership.assertValid(this.coordinator.entry.group);
    this.#members.get(response.memberId)?.receive(response);
  }

  #send(
    member: SimulatedMember,
    request: HeartbeatRequest,
    { lost = false, version = 1 }: { readonly lost?: boolean; readonly version?: number },
  ): HeartbeatResponse | undefined {
    const client = {
      clientId: `client-${member.memberId}`,
      clientHost: '/127.0.0.1',
      apiVersion: version,
    };
    const { response } = this.coordinator.heartbeat(request, client);
    if ((response?.error ?? 'NONE') === 'NONE') this.#ownership.recordRequest(request);
    if (response !== undefined) this.#ownership.recordResponse(response);
    this.#ownership.assertValid(this.coordinator.entry.group);
    if (response !== undefined && !lost) member.receive(response);
    return response;
  }
}

/** The error of an answer. */
export function errorOf(response: HeartbeatResponse | undefined): ErrorName | undefined {
  return response?.error;
}

/** The active tasks of an answer as text; undefined where it carries no lists. */
export function activeOf(response: HeartbeatResponse | undefined): string | undefined {
  const tasks = response?.activeTasks ?? null;
  return tasks === null ? undefined : writeTasks(tasks);
}

/** The names of an answer's statuses. */
export function statusesOf(response: HeartbeatResponse | undefined): readonly string[] {
  return response?.statuses.map(({ status }) => status) ?? [];
}
