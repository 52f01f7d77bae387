import { createWorkspace, openWorkspace } from '../../../workers/buffer/layout.ts';
import runAssignment, {
  type AssignmentJob,
  type AssignmentOutcome,
} from '../../../workers/thread.ts';

/** The task count that triggers each fault. Other problems are assigned normally. */
export const FAULT = { hang: 101, throw: 102, exit: 103, exitOnce: 104, break: 105 } as const;

/** A worker thread entry point that injects faults. */
// biome-ignore lint/style/noDefaultExport: it stands in for the real thread file
export default function run(job: AssignmentJob): AssignmentOutcome {
  const { size, stats } = openWorkspace(job.buffer);
  if (size.tasks === FAULT.hang) for (;;);
  if (size.tasks === FAULT.throw) throw new Error('Thrown on purpose');
  if (size.tasks === FAULT.exit) process.exit(7);
  if (size.tasks === FAULT.exitOnce && size.members === 1) {
    // Tell the replacement thread not to exit by setting an unused word of the buffer header.
    const mark = new Int32Array(job.buffer, 60, 1);
    if (mark[0] !== 1) {
      mark[0] = 1;
      process.exit(7);
    }
    createWorkspace(job.buffer, size, stats);
  }
  if (size.tasks === FAULT.break) return { status: 'broken', violation: 'H1: on purpose' };
  return runAssignment(job);
}
