import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AssignedRun } from '../../../actors/ports.ts';
import { type AssignmentProblem, toGroupProblem } from '../../../machines/model/assignment.ts';
import type { ModuleFaultName } from '../../../machines/model/assignors.ts';
import {
  AssignorModules,
  type AssignorModulesOptions,
} from '../../../workers/plugins/assignor-modules.ts';
import { AssignorPool } from '../../../workers/pool.ts';
import { assignmentMember, assignmentProblem } from './assignment.ts';

/** The deadline is generous for slow machines but still fails a test that hangs. */
const ASSIGN_OPTIONS = { deadlineMs: 15_000 };
const MEGABYTE = 1_024 * 1_024;
/** About twice the memory of an idle child process. */
const MEMORY_MAX_BYTES = 128 * MEGABYTE;

type Limits = Pick<
  AssignorModulesOptions,
  'timeoutMs' | 'queueTimeoutMs' | 'waitingMax' | 'signal'
> & {
  readonly queueMax?: number;
};

/** Two processes, two tasks with a standby each. */
export function customAssignorProblem(groupId: string): AssignmentProblem {
  return assignmentProblem({
    groupId,
    assignor: 'mine',
    numStandbyReplicas: 1,
    subtopologies: [{ subtopologyId: '0', taskCount: 2, stateful: true }],
    members: ['a', 'b'].map((memberId) => assignmentMember(memberId, { processId: memberId })),
  });
}

/** Starts assignor pools with custom assignors and records their logs. Call `close` afterwards. */
export class CustomAssignorFixture {
  /** The log entries as [message, fields]. */
  readonly logs: [string, object][] = [];
  /** The assignor and fault of each child process that exited while idle. */
  readonly idleEnds: (readonly [string, ModuleFaultName])[] = [];
  /** The time of the fake clock. */
  nowMs = 0;
  readonly #closers: (() => Promise<void>)[] = [];
  readonly #log = {
    warn: (fields: object, text: string) => void this.logs.push([text, fields]),
    info: (fields: object, text: string) => void this.logs.push([text, fields]),
  };

  /** Loads the modules. Rejects if one of them is unusable. */
  async open(
    files: Readonly<Record<string, string>>,
    limits: Omit<Limits, 'queueMax'>,
  ): Promise<AssignorModules> {
    const modules = await AssignorModules.open({
      modules: Object.entries(files).map(([name, file]) => ({ name, file })),
      ...limits,
      memoryMaxBytes: MEMORY_MAX_BYTES,
      log: this.#log,
      onIdleExit: (assignor, fault) => void this.idleEnds.push([assignor, fault]),
      monotonicMs: () => this.nowMs,
      wallMs: () => this.nowMs,
    });
    this.#closers.push(() => modules.close());
    return modules;
  }

  /**
   * Starts a pool with the given module source as the assignor `mine`. Returns a function that
   * assigns {@link customAssignorProblem}.
   */
  async start(
    folder: string,
    text: string,
    { queueMax = 100, ...limits }: Limits = { timeoutMs: 10_000 },
  ): Promise<(groupId: string, overrides?: Partial<AssignmentProblem>) => Promise<AssignedRun>> {
    const file = join(folder, 'mine.mjs');
    await writeFile(file, text);
    const modules = await this.open({ mine: file }, limits);
    const pool = new AssignorPool({ threads: 1, queueMax, log: this.#log, modules });
    this.#closers.push(() => pool.close());
    return (groupId, overrides) =>
      pool.assign(
        toGroupProblem({ ...customAssignorProblem(groupId), ...overrides }),
        ASSIGN_OPTIONS,
      );
  }

  async close(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close();
    this.logs.length = 0;
    this.idleEnds.length = 0;
    this.nowMs = 0;
  }
}
