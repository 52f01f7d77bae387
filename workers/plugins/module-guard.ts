import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { encodeModuleResponse } from './module-frames.ts';
import { encodeFrame } from './frames.ts';
import { killProcessGroup } from './process-group.ts';

/** What the guard is told. */
export type GuardOptions = {
  /** The process that the module's belongs to. */
  readonly parentPid: number;
  /** The module's process may take so much. */
  readonly memoryMaxBytes: number;
  /** Where the parent listens. */
  readonly responseFd: number;
};

const POLL_INTERVAL_MS = 50;

/**
 * A thread beside an assignor module that ends their process, with all it has started, when it takes too much memory, or when
 * nobody is left to answer: the module's own thread may be in a loop then, and see nothing.
 */
const { parentPid, memoryMaxBytes, responseFd } = workerData as GuardOptions;

setInterval(() => {
  const rssBytes = process.memoryUsage.rss();
  if (rssBytes <= memoryMaxBytes && process.ppid === parentPid) return;
  try {
    const text = `It took ${rssBytes} bytes of memory, allowed are ${memoryMaxBytes}`;
    writeSync(
      responseFd,
      encodeFrame(...encodeModuleResponse({ kind: 'fault', fault: 'memory', text })),
    );
  } catch {
    // Whoever listened is gone, or full.
  }
  killProcessGroup(process.pid);
}, POLL_INTERVAL_MS);
