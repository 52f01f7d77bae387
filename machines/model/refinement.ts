/**
 * The results and cached state of the refiner, which adjusts a target assignment for warm-ups.
 * `machines/warmup/refine.ts` defines the terms used here, such as staged, slot and runner.
 */

import type { OpenTransaction } from './changelog-sizes.ts';
import type { MovementIndex, RefinerMember } from './movement-index.ts';
import type { TaskList, TasksByRole } from './tasks.ts';

/** How a staged task is being warmed up, or why it is not. The admin API exposes these values. */
export type WarmupStatus =
  /** The target owner gets or keeps a warm-up, which uses one slot. */
  | 'warmup'
  /** An existing standby on the target process serves as the warm-up and uses no slot. */
  | 'standby'
  /** No warm-up slot is free. */
  | 'noRoom'
  /** No new replica is built for now, because a process that has gone may return. */
  | 'deferred'
  /** The task's changelogs are being measured, because it may not need a warm-up. */
  | 'measuring'
  /**
   * The target owner has sent no heartbeat since the group was loaded, so it is not yet known
   * whether that member reports offsets.
   */
  | 'unheard'
  /** The target owner has left the group. */
  | 'ownerGone'
  /** The target owner has caught up, and the task moves as soon as it could continue at once. */
  | 'handover'
  /** The task was taken from a member that was restoring it, so the assignor will run again. */
  | 'replanning'
  /** The target owner is another thread of the holder's process, and the state may be in memory. */
  | 'sameThread';

/** Why replicas are deferred, as a clause that follows "because". */
export const DEFERRAL_CAUSE = 'a process that has gone may return with its state';

/** Why a member other than the holder runs a staged task. */
export type InterimReason =
  /** It has a caught-up replica, and no member is processing the task. */
  | 'replica'
  /** Its process has the most advanced state on disk, and no member is processing the task. */
  | 'onDisk'
  /** Its replica is behind but the most advanced, and no member is processing the task. */
  | 'mostAdvanced'
  /** It has a caught-up replica, and the holder is being drained. */
  | 'drain';

/** Why a task is handed to its target owner now. */
export type GrantReason =
  /** The target process has a caught-up replica. */
  | 'caughtUp'
  /** The target process has an idle replica with an unknown end offset, presumed caught up. */
  | 'atRest'
  /** The task's changelogs are within the acceptable lag, so even an empty replica is caught up. */
  | 'small'
  /** The task moves between members of one process, and its state is on their disk. */
  | 'sameProcess'
  /** No other process could run the task between two threads within `warmup.wait.max.ms`. */
  | 'noDetour'
  /** The target owner's heartbeat version has no offsets, so a warm-up would never finish. */
  | 'neverReports'
  /** The replica made no progress for `warmup.wait.max.ms`. */
  | 'waited'
  /** No member is processing the task, and the target process has state for it on disk. */
  | 'onDisk'
  /** No member is processing the task or has a better copy, so waiting gains nothing. */
  | 'cold';

/** The outcome of one movement, with member ids instead of indexes. */
export type TaskMove = {
  readonly subtopologyId: string;
  readonly partition: number;
  /** The member that currently has the active task, if any. */
  readonly holder: string | undefined;
  /** The target owner, or undefined if no current member has the task in its target. */
  readonly owner: string | undefined;
  /** The lag of the most advanced replica on the target process, if known. */
  readonly lag: bigint | undefined;
  /** Present if `owner` only runs the task on its way to this other thread of the holder's process. */
  readonly finalOwner?: string;
  /** Present if the task stays with its holder only because of this transaction. */
  readonly transaction?: OpenTransaction;
} & (
  | { readonly kind: 'granted'; readonly reason: GrantReason }
  /** `runner` runs the task until the target owner is ready. */
  | {
      readonly kind: 'staged';
      readonly runner: string;
      readonly warming: WarmupStatus;
      /** Undefined if the runner is the holder. */
      readonly interim?: InterimReason | undefined;
    }
);

/** A replica that the target drops, but that a member keeps as a standby for now. */
export type KeptStandby = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly memberId: string;
  /** The member whose replica has yet to catch up, or undefined if none has been started. */
  readonly replacement: string | undefined;
  /** The replacement's lag, if known. */
  readonly lag: bigint | undefined;
  /** True if the standby is released after all, because its replacement makes no progress. */
  readonly hasTimedOut: boolean;
};

/** Tracks the progress of a replica on the target process, to detect a stalled warm-up. */
export type WarmupWait = {
  /** The process that hosts the replica. */
  readonly processId: string;
  /** Present if the replica is still on another thread than the one that is to have it. */
  readonly siblingId?: string | undefined;
  /** Wall-clock time of the last progress, or of the start of the wait. */
  readonly sinceMs: number;
  /** The replica's lag at the last progress, or undefined if it has been unknown since then. */
  readonly minLag: bigint | undefined;
  /**
   * The target owner's lowest restoring lag so far. The value is updated only when that lag has
   * fallen by more than the acceptable recovery lag.
   */
  readonly restoringLag: bigint;
  /**
   * The point from which progress is measured while the end offset is unknown. `atMs` is undefined
   * while the target owner is restoring active tasks, which pauses the replica.
   */
  readonly baseline: { readonly offset: bigint; readonly atMs: number | undefined };
  /** Present while the lag is acceptable. */
  readonly approach?: Approach | undefined;
  /**
   * The approach of the standby that is to relieve this draining holder. If the task waits for
   * nothing else, `processId` is the holder's, so that no other rule continues the wait.
   */
  readonly relief?: { readonly holderId: string; readonly approach: Approach };
};

/** Tracks a replica from the time at which its lag became acceptable. */
export type Approach = {
  readonly sinceMs: number;
  /** The latest offset and the lag at that offset. */
  readonly offset: bigint;
  readonly lag: bigint;
  /** Whether the replica has applied records without reducing its lag. */
  readonly hasLevelledOff: boolean;
};

/** Tracks whether a replica keeps up with the measured ends, if its own end offset cannot tell. */
export type Trail = {
  /** The latest measurement, and the replica's latest offset. */
  readonly measuredAtMs: number;
  readonly end: bigint;
  readonly offset: bigint;
  /** The amount by which the offset has trailed the end, and at how many measurements. */
  readonly omission: bigint;
  readonly matches: number;
};

/** The trails of replicas, by member id and task key. */
export type Trails = ReadonlyMap<string, Trail>;

/** A sparse array of waits for each subtopology id, indexed by partition. */
export type WarmupWaits = ReadonlyMap<string, readonly (WarmupWait | undefined)[]>;

/** A replica's offset and the wall-clock time at which it was reported. */
export type OffsetSample = { readonly offset: bigint; readonly atMs: number };

/**
 * `unassigned` means that the task has no target owner, holder or usable copy. `stays` means that
 * the holder is the target owner and keeps the task.
 */
export type MovementOutcome = 'staged' | 'unassigned' | 'stays' | GrantReason;

/** A member other than the holder that runs a staged task. */
export type Interim = { readonly member: number; readonly reason: InterimReason };

/** The decision for one movement, before slots are allocated. Common plans are shared constants. */
export type MovementPlan = {
  readonly outcome: MovementOutcome;
  /** Undefined if the holder runs the staged task. */
  readonly interim: Interim | undefined;
  /** The lag of the most advanced replica on the target process, if known. */
  readonly lag: bigint | undefined;
  readonly wait: WarmupWait | undefined;
  /** Wall-clock time at which the plan changes even without new reports. Infinity if never. */
  readonly expiresAtMs: number;
  /** The status of a staged task if it gets no warm-up slot. */
  readonly warming: Exclude<WarmupStatus, 'warmup'>;
  /** The member that warms the task up with a standby if it gets no slot, or `NONE`. */
  readonly standbyHost: number;
  /**
   * The kind of warm-up for which the task needs a slot: a `new` one, an `existing` one that has
   * not begun restoring, or one that has `started` restoring.
   */
  readonly claim: 'none' | 'new' | 'existing' | 'started';
  readonly transaction: OpenTransaction | undefined;
};

/**
 * Maps member ids to their tasks in the intermediate assignment. Members whose tasks equal their
 * target are omitted. A `Map` satisfies this type.
 */
export type Slices = Iterable<[string, TasksByRole]> & {
  has(memberId: string): boolean;
  get(memberId: string): TasksByRole | undefined;
};

/** The refiner's output: an intermediate assignment and the decisions behind it. */
export type Refinement = {
  readonly slices: Slices;
  /** Sorted by task. */
  readonly moves: readonly TaskMove[];
  /** Sorted by task. */
  readonly keptStandbys: readonly KeptStandby[];
  /** The tasks of which a slice omits a standby, because a process that has gone may return. */
  readonly deferredStandbys?: TaskList | undefined;
  readonly waits: WarmupWaits;
  /** The progress of the replicas that kept standbys wait for, by task key. */
  readonly standbyWaits: ReadonlyMap<string, WarmupWait>;
  /** Absent if no replica is followed. */
  readonly trails?: Trails | undefined;
  /**
   * The ids of the members that get a slot as soon as the warm-up that occupies it has been
   * promoted or revoked.
   */
  readonly nextInLine: ReadonlySet<string>;
  /** Wall-clock time at which the first plan expires. Infinity if none does. */
  readonly expiresAtMs: number;
};

/** The settings and the current time for a refinement. */
export type RefinerLimits = {
  /** The number of warm-up slots in the group, and for a member's staged tasks (`num.warmup.replicas`). */
  readonly warmupsMax: number;
  /** The number of slots including those that only drains may fill. At least `warmupsMax`. */
  readonly drainWarmupsMax: number;
  readonly acceptableRecoveryLag: bigint;
  /** Wall-clock time. */
  readonly nowMs: number;
  /** Wall-clock time at which the target was installed. */
  readonly targetAtMs?: number;
  /** How long to wait for a replica that makes no progress. 0 means no limit. */
  readonly waitMaxMs: number;
  /** The longest that a member takes to report a changed offset. */
  readonly reportIntervalMs: number;
  /** The group's heartbeat interval, but at least the default one. */
  readonly flooredIntervalMs: number;
  readonly usesPlacementRules: boolean;
  /** The keys of the tasks whose restoration must not be interrupted for a better copy. */
  readonly pinnedTasks?: ReadonlySet<string>;
  /** Whether a task stays on its process even if another could run it sooner, because it would lose a store. */
  readonly keepsProcesses?: boolean;
  /** Whether a process gets no replica of a task of which it has no copy. */
  readonly defersReplicas?: boolean;
};

/** How often a task was taken from a member that was restoring it, and the last wall-clock time. */
export type Interruption = { readonly count: number; readonly atMs: number };

/** The targets that lead tasks through another process on their way between two threads. */
export type Detours = {
  /** All members, in the order of the index. */
  readonly members: readonly RefinerMember[];
  /** The members whose target was replaced. */
  readonly rerouted: ReadonlySet<number>;
  /** The id of the real target owner, by task key. */
  readonly finalOwners: ReadonlyMap<string, string>;
};

/** The working data of a refinement, from which slices are built on demand. */
export type RefinerState = {
  readonly index: MovementIndex;
  /** The plan for each movement. */
  readonly plans: readonly MovementPlan[];
  /** The movements that have a warm-up slot. */
  readonly allocated: ReadonlySet<number>;
  /** The runner of each movement, or `NONE` if the movement is not staged. */
  readonly runners: Int32Array;
  readonly detours: Detours | undefined;
  /** For each movement, whether the first standby that is new to its process must wait. */
  readonly postponesStandby: Uint8Array;
  /** The tasks that each member runs as an interim runner. */
  readonly interimTasks: ReadonlyMap<number, TaskList>;
  /** The standbys that each member has in addition to its target. */
  readonly extraStandbys: ReadonlyMap<number, TaskList>;
};

/** The refinement whose intermediate assignment equals the target. */
export const UNREFINED: Refinement = {
  slices: new Map(),
  moves: [],
  keptStandbys: [],
  waits: new Map(),
  standbyWaits: new Map(),
  nextInLine: new Set(),
  expiresAtMs: Number.POSITIVE_INFINITY,
};
