/**
 * A watchdog thread inside a module's process. It kills the process group if the memory limit is
 * exceeded or the coordinator has exited. The main thread cannot do this, because the module may be
 * blocking it.
 */

import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { encodeFrame } from './frames.ts';
import { encodeModuleResponse } from './module-response.ts';
import { killProcessGroup } from './process-group.ts';

export type GuardOptions = {
  /** The coordinator's process id. */
  readonly parentPid: number;
  /** The limit on the process's resident set size. */
  readonly memoryMaxBytes: number;
  /** The pipe on which to report the fault to the coordinator. */
  readonly responseFd: number;
};

const POLL_INTERVAL_MS = 50;
/** In a clone, Node.js strips the types of our own code. That memory is not the module's. */
const TYPE_STRIPPING_BYTES = import.meta.url.endsWith('.ts') ? 40 * 2 ** 20 : 0;

const { parentPid, memoryMaxBytes, responseFd } = workerData as GuardOptions;

setInterval(() => {
  const rssBytes = process.memoryUsage.rss() - TYPE_STRIPPING_BYTES;
  if (rssBytes <= memoryMaxBytes && process.ppid === parentPid) return;
  try {
    const text = `The module used ${rssBytes} bytes of memory, exceeding the limit of ${memoryMaxBytes}`;
    writeSync(
      responseFd,
      encodeFrame(...encodeModuleResponse({ kind: 'fault', fault: 'memory', text })),
    );
  } catch {
    // The pipe is closed or full. Kill the process group regardless.
  }
  killProcessGroup(process.pid);
}, POLL_INTERVAL_MS);
