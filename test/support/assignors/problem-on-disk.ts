import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ProblemFile } from '../../../src/problem/problem-file.ts';

/** Three members with one standby each. Member a has one active task too many. */
export const SAMPLE_PROBLEM: ProblemFile = {
  cell: 'orders',
  assignor: 'sticky',
  group: { id: 'orders', epoch: 7 },
  configs: { numStandbyReplicas: 1, rackAwareAssignmentTags: ['zone'] },
  topology: [{ id: '0', tasks: 3, stateful: true }],
  members: [
    { id: 'a', process: 'pa', tags: { zone: 'x' }, active: { '0': [0, 1] }, standby: { '0': [2] } },
    { id: 'b', process: 'pb', tags: { zone: 'y' }, active: { '0': [2] }, standby: { '0': [0] } },
    { id: 'c', process: 'pc', tags: { zone: 'y' }, standby: { '0': [1] } },
  ],
};

/** A problem file in a temporary directory. */
export class ProblemOnDisk {
  readonly folder: string;
  readonly file: string;

  private constructor(folder: string) {
    this.folder = folder;
    this.file = join(folder, 'problem.json');
  }

  /** Creates the file with {@link SAMPLE_PROBLEM} as its contents. */
  static async open(): Promise<ProblemOnDisk> {
    const problem = new ProblemOnDisk(await mkdtemp(join(tmpdir(), 'headgate-')));
    problem.write(SAMPLE_PROBLEM);
    return problem;
  }

  write(problemFile: unknown): void {
    writeFileSync(this.file, JSON.stringify(problemFile));
  }

  close(): Promise<void> {
    return rm(this.folder, { recursive: true });
  }
}
