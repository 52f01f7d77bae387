/** What the demo's sandbox and the console share. The console bundles this file, so it has no imports. */

export const SANDBOX_GROUP = 'sandbox';
/** How long a simulated process takes to restore a task of which it has no copy. */
export const RESTORATION_MS = 6_000;

export type ProcessStatus = 'running' | 'frozen' | 'stopped' | 'killed';

/** The statuses in which a process accepts each action. */
export const PROCESS_ACTIONS = {
  stop: ['running'],
  kill: ['running', 'frozen'],
  freeze: ['running'],
  resume: ['frozen'],
  drain: ['running'],
} as const satisfies Record<string, readonly ProcessStatus[]>;

export type ProcessAction = keyof typeof PROCESS_ACTIONS;

export function accepts(status: ProcessStatus, action: ProcessAction): boolean {
  return PROCESS_ACTIONS[action].some((accepted) => accepted === status);
}

export type SandboxProcess = {
  readonly name: string;
  readonly processId: string;
  readonly status: ProcessStatus;
  /** The coordinator's view of the process, or null if it is not in the group. */
  readonly member: SandboxMember | null;
};

export type SandboxMember = {
  readonly state: string;
  readonly isDraining?: boolean;
  readonly tasks: readonly {
    readonly task: string;
    readonly role: 'active' | 'standby' | 'warmup';
    readonly isRevoking: boolean;
  }[];
  /**
   * The time until the member's session expires, or null while its process runs. The coordinator may
   * remove the member earlier, but decides that only when the earlier deadline has come.
   */
  readonly removalInMs: number | null;
};

export type SandboxTask = {
  readonly task: string;
  /** Whether no process runs the task. */
  readonly isPaused: boolean;
  /** Whether the task is paused because a running process restores it. */
  readonly isRestoring: boolean;
  /** The task's state in the handover machine, and what it means. */
  readonly state: string;
  readonly text: string;
  /** The task's transitions since the last action, oldest first. */
  readonly steps: readonly HandoverStep[];
};

export type HandoverStep = SandboxChart['arrows'][number] & {
  readonly atMs: number;
  /** The holds that kept the task in the state `to`, each with its duration, as a clause. */
  readonly hold?: string;
};

/** A machine without the states that no action leads to, and with one arrow for each pair of states. */
export type SandboxChart = {
  readonly title: string;
  readonly states: readonly { readonly name: string; readonly label: string }[];
  readonly arrows: readonly {
    readonly from: string;
    readonly to: string;
    readonly cause: string;
  }[];
};

/** `GET /api/sandbox` */
export type SandboxResponse = {
  /** A process that has ended is listed until it has left the group and another one starts. */
  readonly processes: readonly SandboxProcess[];
  readonly tasks: readonly SandboxTask[];
  readonly lastAction: ActionResponse | null;
  readonly charts: Readonly<Record<'handover' | 'group' | 'member', SandboxChart>>;
};

/** `POST /api/sandbox/{action}` */
export type ActionResponse = {
  readonly atMs: number;
  readonly process: string;
  readonly title: string;
  /** What the coordinator does about it. */
  readonly explanation: string;
};
