import { forEachTask, subtractTasks, unionTasks } from '../../../machines/model/task-list.ts';
import {
  NO_TASKS_BY_ROLE,
  type TaskOffset,
  type TasksByRole,
} from '../../../machines/model/tasks.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { idleHeartbeat } from './idle-heartbeat.ts';
import { GROUP_ID } from './in-memory-coordinator.ts';

/**
 * Selects the owned tasks that a heartbeat reports: no lists, the latest assignment (which
 * completes any revocation), all running tasks, including those not yet revoked, or the lists that
 * it sent last, as a blocked thread's client does after an error.
 */
export type TaskReport = 'silent' | 'told' | 'all' | 'repeated';

/** A well-behaved client that keeps running revoked tasks until the test has it acknowledge. */
export class SimulatedMember {
  readonly memberId: string;
  readonly processId: string;
  readonly topology: Topology;
  /** The member epoch. At 0, the next request is a join. */
  epoch = 0;
  /** The latest assignment received. */
  assigned: TasksByRole = NO_TASKS_BY_ROLE;
  /** The assigned tasks, plus those that the member has not yet closed. */
  running: TasksByRole = NO_TASKS_BY_ROLE;
  #reported: TasksByRole = NO_TASKS_BY_ROLE;

  constructor(memberId: string, processId: string, topology: Topology) {
    this.memberId = memberId;
    this.processId = processId;
    this.topology = topology;
  }

  /** Builds the next heartbeat, or a join if the member epoch is 0. */
  request(report: TaskReport): HeartbeatRequest {
    if (this.epoch === 0) return this.join();
    if (report === 'told') this.running = this.assigned;
    if (report === 'told' || report === 'all') this.#reported = this.running;
    const owned = report === 'silent' ? undefined : this.#reported;
    return {
      ...idleHeartbeat(GROUP_ID, this.memberId, this.epoch),
      activeTasks: owned?.active ?? null,
      standbyTasks: owned?.standby ?? null,
      warmupTasks: owned?.warmup ?? null,
    };
  }

  join(): HeartbeatRequest {
    this.assigned = NO_TASKS_BY_ROLE;
    this.running = NO_TASKS_BY_ROLE;
    this.#reported = NO_TASKS_BY_ROLE;
    return {
      ...idleHeartbeat(GROUP_ID, this.memberId, 0),
      rebalanceTimeoutMs: 60_000,
      topology: this.topology,
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
      processId: this.processId,
    };
  }

  leave(): HeartbeatRequest {
    this.#reset();
    return idleHeartbeat(GROUP_ID, this.memberId, -1);
  }

  /** Builds offsets that put every standby and warm-up task `lag` behind, if a lag is given. */
  offsetReport(lag: number | undefined): Partial<HeartbeatRequest> {
    if (lag === undefined) return {};
    const ends: TaskOffset[] = [];
    forEachTask(
      unionTasks(this.assigned.standby, this.assigned.warmup),
      (subtopologyId, partition) => {
        ends.push({ subtopologyId, partition, offset: 20_000n });
      },
    );
    const behind = ends.map((end) => ({ ...end, offset: end.offset - BigInt(lag) }));
    return { taskOffsets: behind, taskEndOffsets: ends };
  }

  /** Applies a response. After any error the member drops its tasks and must rejoin. */
  receive(response: HeartbeatResponse): void {
    if (response.error !== 'NONE') {
      this.#reset();
      return;
    }
    if (response.memberEpoch < 0) return;
    this.epoch = response.memberEpoch;
    const { activeTasks, standbyTasks, warmupTasks } = response;
    if (activeTasks === null || standbyTasks === null || warmupTasks === null) return;
    this.assigned = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
    // Revoked tasks take time to close and keep their role until then.
    const active = unionTasks(activeTasks, this.running.active);
    const standby = subtractTasks(unionTasks(standbyTasks, this.running.standby), active);
    this.running = { active, standby, warmup: warmupTasks };
  }

  #reset(): void {
    this.epoch = 0;
    this.assigned = NO_TASKS_BY_ROLE;
    this.running = NO_TASKS_BY_ROLE;
  }
}
