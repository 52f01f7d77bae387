/** The types of a drain, which moves all tasks off a process so that it can stop without a pause. */

import type { Hold } from './handover.ts';
import type { WarmupStatus } from './refinement.ts';
import type { Role } from './tasks.ts';

/** The value of record type 30102. A process drains while any of its members has a mark. */
export type DrainMark = {
  /** Wall-clock time after which the member's next heartbeat removes the mark. */
  readonly expiresAtMs: number;
  /** Wall-clock time at which the member got the mark by its thread number alone, if it did. */
  readonly inheritedAtMs?: number;
  /** Whether the drain was refused for lack of a receiver. The mark then lasts for one session. */
  readonly isRefused?: true;
  /** Set once the member has gone. The mark then has no effect until another thread inherits it. */
  readonly departure?: DrainDeparture;
};

/** A marked stream thread that has left or was removed. */
export type DrainDeparture = {
  readonly processId: string;
  readonly clientId: string;
  readonly atMs: number;
  /** Whether it left while it had an active task. */
  readonly mayHaveFailed: boolean;
};

/** Identifies exactly one process of a group. */
export type ProcessSelector = {
  /**
   * `clientId` is the application's `client.id`, `instanceId` its `group.instance.id`, and `host`
   * the host of its `application.server`, with or without the port.
   */
  readonly kind: 'processId' | 'clientId' | 'instanceId' | 'host';
  readonly value: string;
};

export type DrainRequest = {
  readonly groupId: string;
  /** At least one. The request applies to all of them or to none. */
  readonly selectors: readonly ProcessSelector[];
  /** Whether a process is safe to stop while it still has standbys. It is not stored. */
  readonly activeOnly?: boolean | undefined;
  /** Whether the result is to include `isProtected`, which takes a measurement of changelogs. */
  readonly checksProtection?: boolean;
  /** Whether the process itself asks, and will stop whatever the result. */
  readonly isStopping?: boolean;
};

/** A request that was refused. It changed nothing, unless a stopping process was the last. */
export type DrainRefusal = {
  readonly kind: 'refused';
  /**
   * Only `unavailable` is temporary: the group's shard is not loaded, the write failed, or it is not
   * yet known which of the processes with a selected name are running.
   */
  readonly reason:
    | 'unavailable'
    | 'unknownGroup'
    | 'unknownProcess'
    | 'ambiguousProcess'
    | 'disabled'
    | 'lastProcess'
    | 'sharedProcessId'
    | 'migration'
    | 'lostTopic'
    | 'unmovableStore'
    | 'noWarmups'
    | 'noOffsets';
  /** Says what is wrong and what to do. It may quote a client's text. */
  readonly message: string;
};

export type DrainProgress = {
  readonly kind: 'progress';
  /** Whether every listed process is `safe` or has `left`, and the group has not lost a topic. */
  readonly isSafe: boolean;
  /** Set on request, if each remaining active task is stateless, small or has a caught-up replica. */
  readonly isProtected?: true;
  readonly processes: readonly ProcessProgress[];
  readonly warnings: readonly string[];
};

/** The progress of an accepted request is computed afterwards, so that it does not hold the shard. */
export type DrainDecision =
  | {
      readonly kind: 'accepted';
      readonly processIds: readonly string[];
      readonly isProtected?: true;
    }
  | DrainRefusal;

export type DrainOutcome = DrainProgress | DrainRefusal;

export type DrainState =
  | 'draining'
  /** The process has released its tasks to their new owners, and gets no others. */
  | 'safe'
  /** The process has no member in the group, apart from static members that have shut down. */
  | 'left'
  /** The process is marked, but no other connected process can take its tasks, or a topic is lost. */
  | 'suspended'
  /** The process has no mark. A drain ends with an undo, its expiry or a restart of the process. */
  | 'notDraining';

export type ProcessProgress = {
  readonly processId: string;
  /** Sorted. */
  readonly memberIds: readonly string[];
  readonly state: DrainState;
  /** Wall-clock time at which the drain expires. Undefined if the process has no mark. */
  readonly expiresAtMs: number | undefined;
  /** Whether the group's next target assignment has yet to be computed. */
  readonly awaitsAssignment: boolean;
  /** Set if the drain is suspended because the group has lost a topic. */
  readonly hasLostTopic?: true;
  /** What the drain waits for, ordered by role and task. Empty unless the state is `draining`. */
  readonly tasks: readonly DrainTask[];
};

export type DrainTask = {
  /** A task id, such as `0_3`. */
  readonly task: string;
  readonly role: Role;
  /** The member of the draining process that has the task. Undefined for `awaitingOwner`. */
  readonly memberId: string | undefined;
  /** The member that gets the task in this role, if there is one. */
  readonly destination: string | undefined;
  readonly status:
    | WarmupStatus
    /** The target assignment does not move the task yet. */
    | 'unplanned'
    /** The member has to release the task, or to confirm that it has. */
    | 'revoking'
    /** The standby is kept until its replacement has caught up. */
    | 'kept'
    /** The task stands still until its destination has received and acknowledged it. */
    | 'awaitingOwner';
  /** The lag of the destination's replica, if known. */
  readonly lag: bigint | undefined;
  /**
   * Why that replica cannot catch up at present: its member is `silent` or is `restoring` active tasks,
   * or the changelogs are `unmeasurable`.
   */
  readonly obstacle?: 'silent' | 'restoring' | 'unmeasurable';
  /** The hold that keeps the task with the member, if any. */
  readonly hold?: Hold | undefined;
};
