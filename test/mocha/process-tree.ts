import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Linux reports CPU time in hundredths of a second. */
const TICKS_PER_SECOND = 100;
/** Without `/proc`, as on macOS, only a job's process group is killed, and no CPU time is known. */
const HAS_PROC = existsSync('/proc/self/stat');

type ProcessStatus = {
  readonly pid: number;
  readonly parentPid: number;
  /** Unlike the pid, this is never reused. */
  readonly id: string;
  readonly ownCpuSeconds: number;
  /** The CPU time of the descendants that the process has waited for. */
  readonly reapedCpuSeconds: number;
};

/** Returns the fields of `/proc/PID/stat`, or undefined if the process has exited. */
export function readProcess(pid: number): ProcessStatus | undefined {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch {
    return undefined;
  }
  // proc(5) numbers the fields from 1. The second is the name, which may contain spaces.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const field = (number: number) => Number(fields[number - 3]);
  return {
    pid,
    parentPid: field(4),
    id: `${pid}@${field(22)}`,
    ownCpuSeconds: (field(14) + field(15)) / TICKS_PER_SECOND,
    reapedCpuSeconds: (field(16) + field(17)) / TICKS_PER_SECOND,
  };
}

/**
 * Follows the descendants of a process by sampling. A broker outlives the script that starts it,
 * so neither a process group nor the parent's accounting would include it.
 */
export class ProcessTree {
  readonly #ids = new Set<string>();
  readonly #orphanCpuSeconds = new Map<string, number>();
  readonly #rootPid: number;

  constructor(rootPid: number) {
    this.#rootPid = rootPid;
    const root = readProcess(rootPid);
    if (root !== undefined) this.#ids.add(root.id);
  }

  /** The CPU time of the descendants that lost their parent, as of their last sample. */
  get orphanCpuSeconds(): number {
    return [...this.#orphanCpuSeconds.values()].reduce((sum, seconds) => sum + seconds, 0);
  }

  /** Looks for new descendants, and returns the pids of all that are running. */
  sample(): ReadonlySet<number> {
    const processes = (HAS_PROC ? readdirSync('/proc') : [])
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => readProcess(Number(name)) ?? []);
    const members = new Set(processes.filter(({ id }) => this.#ids.has(id)));
    // Iteration also visits the members that it adds.
    for (const { pid, id } of members) {
      this.#ids.add(id);
      for (const child of processes) if (child.parentPid === pid) members.add(child);
    }
    const pids = new Set([...members].map(({ pid }) => pid));
    for (const { pid, parentPid, id, ownCpuSeconds, reapedCpuSeconds } of members) {
      if (pid === this.#rootPid || pids.has(parentPid)) continue;
      this.#orphanCpuSeconds.set(id, ownCpuSeconds + reapedCpuSeconds);
    }
    return pids;
  }

  kill(): void {
    for (const pid of HAS_PROC ? this.sample() : [-this.#rootPid]) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has exited since the sample.
      }
    }
  }
}
