import { forEachTask, subtractTasks, unionTasks } from '../../../machines/model/task-list.ts';
import type { TaskOffset, TasksByRole } from '../../../machines/model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { idleHeartbeat } from './idle-heartbeat.ts';
import { GROUP_ID } from './in-memory-coordinator.ts';

/** What a member says it owns in a heartbeat: nothing, what it was last told, or also what it has not closed yet. */
export type TaskReport = 'silent' | 'told' | 'all';

/** A client of the protocol in a test, honest and slow: it runs what it was told, and what it has not closed yet. */
export class SimulatedMember {
  readonly memberId: string;
  readonly processId: string;
  readonly topology: Topology;
  /** 0: it is to join. */
  epoch = 0;
  /** The lists of the last answer it read. */
  assigned: TasksByRole = NO_TASKS_BY_ROLE;
  /** What it really runs. */
  running: TasksByRole = NO_TASKS_BY_ROLE;

  constructor(memberId: string, processId: string, topology: Topology) {
    this.memberId = memberId;
    this.processId = processId;
    this.topology = topology;
  }

  /** Its next request; a join when it has no epoch, having dropped everything first. */
  request(report: TaskReport): HeartbeatRequest {
    if (this.epoch === 0) return this.join();
    if (report === 'told') this.running = this.assigned;
    const owned = report === 'silent' ? undefined : this.running;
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

  /** What it says of the copies it was told to have: all are this far behind; nothing without a lag. */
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

  /** Reads an answer to one of its requests. */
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
    // What is not in the lists any more takes time to close; until then it is what it was.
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
