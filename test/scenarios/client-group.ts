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

type Extra = { readonly groupId?: string; readonly with?: Partial<HeartbeatRequest> };

/**
 * Drives named simulated members against the real actors, in group `g` by default. After every
 * response it checks that no active task has two owners and that no process has two replicas of a
 * stateful task.
 */
export class ClientGroup {
  harness: Harness;
  readonly topology: Topology;
  readonly #members = new Map<string, SimulatedMember>();
  readonly #told = new Map<string, OwnershipChecker>();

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
    const { partitions = 2, topology = 'S', ...given } = options;
    const harness = await new Harness({ compute: assignDirectly, ...given }).start();
    harness.topics.set('in', partitions);
    if (topology === 'T') harness.topics.set('app-store-changelog', partitions);
    return new ClientGroup(harness, topologyOf(topology));
  }

  member(name: string, processId = `p${name}`): SimulatedMember {
    const known = this.#members.get(name);
    if (known !== undefined) return known;
    const made = new SimulatedMember(name, processId, this.topology);
    this.#members.set(name, made);
    return made;
  }

  join(name: string, extra: Extra & { readonly processId?: string } = {}) {
    return this.harness.settle(this.joining(name, extra));
  }

  /** Sends a join without waiting for the actors to settle, so its response can stay deferred. */
  joining(
    name: string,
    extra: Extra & { readonly processId?: string } = {},
  ): Promise<HeartbeatResponse> {
    return this.#send(name, this.member(name, extra.processId).join(), extra);
  }

  beat(name: string, said: TaskReport = 'silent', extra: Extra = {}): Promise<HeartbeatResponse> {
    return this.harness.settle(this.#send(name, this.member(name).request(said), extra));
  }

  leave(name: string, extra: Extra = {}): Promise<HeartbeatResponse> {
    return this.harness.settle(this.#send(name, this.member(name).leave(), extra));
  }

  /**
   * Sends heartbeats that acknowledge each assignment until three rounds in a row change nothing.
   * Calls `onResponse` after every heartbeat.
   */
  async settle(
    names: readonly string[],
    each: (name: string) => void = () => {},
    extra: Extra = {},
  ): Promise<void> {
    let calm = 0;
    for (let round = 0; calm < SETTLED_ROUNDS; round++) {
      if (round === ROUNDS_MAX) throw new Error(`Not settled after ${ROUNDS_MAX} rounds`);
      const before = names.map((name) => this.#standing(name)).join();
      for (const name of names) {
        await this.beat(name, 'told', extra);
        each(name);
      }
      calm = names.map((name) => this.#standing(name)).join() === before ? calm + 1 : 0;
    }
  }

  /** Returns the member's assigned active tasks as `subtopology_partition` strings. */
  activeOf(name: string): readonly string[] {
    const keys: string[] = [];
    forEachTask(this.member(name).assigned.active, (id, at) => keys.push(taskKey(id, at)));
    return keys;
  }

  #standing(name: string): string {
    const { epoch, assigned: told } = this.member(name);
    return `${epoch} ${JSON.stringify(told)}`;
  }

  #send(name: string, request: HeartbeatRequest, extra: Extra): Promise<HeartbeatResponse> {
    const { groupId = 'g' } = extra;
    const sent = { ...request, groupId, ...extra.with };
    const told = this.#told.get(groupId) ?? new OwnershipChecker();
    this.#told.set(groupId, told);
    return this.harness.router.heartbeat(sent, someClient).then((answer) => {
      if (answer.error === 'NONE') {
        told.recordRequest(sent);
        told.recordResponse(answer);
      }
      told.assertValid(this.harness.router.view(groupId)?.group);
      this.member(name).receive(answer);
      return answer;
    });
  }
}
