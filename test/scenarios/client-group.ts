import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import type { Topology } from '../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';
import { Harness, type HarnessOptions, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { topologyOf } from '../support/machines/group-fixture.ts';
import { OwnershipChecker } from '../support/machines/ownership-checker.ts';
import { SimulatedMember, type TaskReport } from '../support/machines/simulated-member.ts';

const SETTLED_ROUNDS = 3;
const ROUNDS_MAX = 30;

type RequestOptions = { readonly groupId?: string; readonly with?: Partial<HeartbeatRequest> };

/**
 * Drives named simulated members against the real actors, in group `g` by default. After every
 * response it checks that no active task has two owners and that no process has two replicas of a
 * stateful task.
 */
export class ClientGroup {
  harness: Harness;
  readonly topology: Topology;
  readonly #members = new Map<string, SimulatedMember>();
  readonly #checkers = new Map<string, OwnershipChecker>();

  constructor(harness: Harness, topology: Topology = topologyOf('S')) {
    this.harness = harness;
    this.topology = topology;
  }

  /**
   * Starts a coordinator and creates the topic `in`, plus a changelog for stateful topology `T`.
   */
  static async open(
    options: Omit<HarnessOptions, 'compute'> & {
      readonly partitions?: number;
      readonly topology?: 'S' | 'T';
    },
  ): Promise<ClientGroup> {
    const { partitions = 2, topology = 'S', ...harnessOptions } = options;
    const harness = await new Harness({ compute: assignDirectly, ...harnessOptions }).start();
    harness.topics.set('in', partitions);
    if (topology === 'T') harness.topics.set('app-store-changelog', partitions);
    return new ClientGroup(harness, topologyOf(topology));
  }

  member(name: string, processId = `p${name}`): SimulatedMember {
    const existing = this.#members.get(name);
    if (existing !== undefined) return existing;
    const created = new SimulatedMember(name, processId, this.topology);
    this.#members.set(name, created);
    return created;
  }

  join(name: string, options: RequestOptions & { readonly processId?: string } = {}) {
    return this.harness.settle(this.startJoin(name, options));
  }

  /** Sends a join without waiting for the actors to settle, so its response can stay deferred. */
  startJoin(
    name: string,
    options: RequestOptions & { readonly processId?: string } = {},
  ): Promise<HeartbeatResponse> {
    return this.#send(name, this.member(name, options.processId).join(), options);
  }

  heartbeat(
    name: string,
    report: TaskReport = 'silent',
    options: RequestOptions = {},
  ): Promise<HeartbeatResponse> {
    return this.harness.settle(this.#send(name, this.member(name).request(report), options));
  }

  leave(name: string, options: RequestOptions = {}): Promise<HeartbeatResponse> {
    return this.harness.settle(this.#send(name, this.member(name).leave(), options));
  }

  /**
   * Sends heartbeats that acknowledge each assignment until three rounds in a row change nothing.
   * Calls `onResponse` after every heartbeat.
   */
  async settle(
    names: readonly string[],
    onResponse: (name: string) => void = () => {},
    options: RequestOptions = {},
  ): Promise<void> {
    let unchangedRounds = 0;
    for (let round = 0; unchangedRounds < SETTLED_ROUNDS; round++) {
      if (round === ROUNDS_MAX) throw new Error(`Not settled after ${ROUNDS_MAX} rounds`);
      const before = names.map((name) => this.#snapshot(name)).join();
      for (const name of names) {
        await this.heartbeat(name, 'told', options);
        onResponse(name);
      }
      unchangedRounds =
        names.map((name) => this.#snapshot(name)).join() === before ? unchangedRounds + 1 : 0;
    }
  }

  /** Returns the member's assigned active tasks as `subtopology_partition` strings. */
  activeOf(name: string): readonly string[] {
    const keys: string[] = [];
    forEachTask(this.member(name).assigned.active, (id, partition) =>
      keys.push(taskKey(id, partition)),
    );
    return keys;
  }

  #snapshot(name: string): string {
    const { epoch, assigned } = this.member(name);
    return `${epoch} ${JSON.stringify(assigned)}`;
  }

  #send(
    name: string,
    request: HeartbeatRequest,
    options: RequestOptions,
  ): Promise<HeartbeatResponse> {
    const { groupId = 'g' } = options;
    const sent = { ...request, groupId, ...options.with };
    const checker = this.#checkers.get(groupId) ?? new OwnershipChecker();
    this.#checkers.set(groupId, checker);
    return this.harness.router.heartbeat(sent, someClient).then((response) => {
      if (response.error === 'NONE') {
        checker.recordRequest(sent);
        checker.recordResponse(response);
      }
      checker.assertValid(this.harness.router.view(groupId)?.group);
      this.member(name).receive(response);
      return response;
    });
  }
}
