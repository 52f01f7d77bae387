// The cases of `bench assign --problem` and `bench assign --group`.

import { errorMessage } from '../../machines/lib/error-message.ts';
import { type CredentialFlags, withCredentials } from '../../src/cli/admin-credentials.ts';
import { readProblem } from '../../src/cli/assign/read-problem.ts';
import { formatProblemHeader, summarizeProblem } from '../../src/cli/assign/results.ts';
import type { CommandIo } from '../../src/cli/command-io.ts';
import type { AdminEndpoint } from '../../src/cli/fetch-admin.ts';
import { DEFAULT_ADMIN, parseAdminAddress } from '../../src/cli/flags.ts';
import { ADDRESS_VARIABLES } from '../../src/config/entries.ts';
import { editProblem } from '../../src/problem/edit-problem.ts';
import type { ProblemFile } from '../../src/problem/problem-file.ts';
import { UsageError } from '../lib/run-bench.ts';
import type { Workload } from './grids.ts';

export type SourceFlags = CredentialFlags & {
  readonly problem?: string;
  readonly group?: string;
  readonly admin?: AdminEndpoint;
};

/** Reads the problem file or the running group, if there is one, as `headgate assign` does. */
export async function readGivenProblem(
  flags: SourceFlags,
  io: Pick<CommandIo, 'input' | 'environment'>,
): Promise<ProblemFile | undefined> {
  const { problem: file, group } = flags;
  if (file !== undefined) return readProblem({ file }, io);
  if (group === undefined) return undefined;
  const admin = withCredentials(flags.admin ?? defaultAdmin(io.environment), flags, io.environment);
  return readProblem({ group, admin }, io);
}

/** Measures a problem as given and, if it has an assignment, after one more member has joined. */
export function problemWorkload(problem: ProblemFile, assignors: readonly string[]): Workload {
  const description = formatProblemHeader(problem).trimEnd();
  const { members, tasks } = summarizeProblem(problem);
  if (members === 0 || tasks === 0) {
    throw new Error(`${description}\nCannot run the benchmark: expected a member and a task`);
  }
  const isAssigned = problem.members.some(({ active = {} }) =>
    Object.values(active).some((partitions) => partitions.length > 0),
  );
  const scenarios = { given: problem, ...(isAssigned && { incremental: withNewMember(problem) }) };
  const cases = assignors.flatMap((assignor) =>
    Object.entries(scenarios).map(([scenario, input]) => ({
      ...input,
      assignor,
      cell: `${assignor}-${scenario}`,
    })),
  );
  return { name: 'problem', description, caseCount: cases.length, generateCases: () => cases };
}

function withNewMember({ departed: _, ...problem }: ProblemFile): ProblemFile {
  try {
    return editProblem(problem, { addMembers: [{ tags: problem.members.at(-1)?.tags }] });
  } catch (error) {
    throw new Error(`Cannot measure the join of another member: ${errorMessage(error)}`);
  }
}

function defaultAdmin(environment: CommandIo['environment']): AdminEndpoint {
  const text = environment[ADDRESS_VARIABLES.admin];
  try {
    return text ? parseAdminAddress(text) : DEFAULT_ADMIN;
  } catch (error) {
    throw new UsageError(`${ADDRESS_VARIABLES.admin} is invalid. ${errorMessage(error)}`);
  }
}
