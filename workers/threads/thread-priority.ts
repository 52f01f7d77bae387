import { constants, getPriority, setPriority } from 'node:os';
import { isMainThread } from 'node:worker_threads';

const NICENESS_MAX = constants.priority.PRIORITY_LOW;

/**
 * The amount added to a worker's nice value. When they compete for a CPU, the worker gets about a
 * third as much time as the main thread.
 */
export const THREAD_NICENESS = 5;

/**
 * Lowers the calling worker thread's priority, so that the event loop stays responsive while
 * assignments are computed. This applies only on Linux; elsewhere it would affect the whole
 * process.
 */
export function lowerThreadPriority(): void {
  if (!isMainThread && process.platform === 'linux') lowerPriority();
}

/** Lowers the caller's priority. To cover a whole process, call this before it starts threads. */
export function lowerPriority(): void {
  try {
    // Pid 0 means the caller, which on Linux is the calling thread.
    setPriority(0, Math.min(NICENESS_MAX, getPriority(0) + THREAD_NICENESS));
  } catch {
    // The priority is only an optimization, so continue without it.
  }
}
