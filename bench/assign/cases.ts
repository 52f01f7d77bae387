// Generates benchmark cases with the same shapes as Apache Kafka's assignor benchmark.

import { byCodeUnits } from '../../machines/model/ids.ts';
import type { Partitions, ProblemFile, ProblemMember } from '../../src/problem/problem-file.ts';

/** The parameters from which a case is generated. */
export type CaseShape = {
  readonly assignor: string;
  readonly memberCount: number;
  readonly membersPerProcess: number;
  readonly subtopologies: number;
  /** Partitions, and therefore tasks, per subtopology. */
  readonly partitions: number;
  /** The number of subtopologies that have one more partition. */
  readonly extraTasks?: number;
  readonly standbys: number;
  /** In a `full` case no member has tasks. In an `incremental` case one member has just joined. */
  readonly scenario: 'full' | 'incremental';
  /** Whether members report on-disk state. */
  readonly offsets: boolean;
  /** Whether replicas are spread across rack-aware tags. */
  readonly tags: boolean;
};

/** Tasks by member id and role. */
export type Assignment = Readonly<
  Record<string, { readonly [Role in 'active' | 'standby' | 'warmup']?: Partitions }>
>;

/** An assignor's output for one case: an assignment or an error. */
export type AssignorOutput = {
  readonly assignment?: Assignment;
  readonly unassigned?: readonly string[];
  readonly error?: string;
};

/** Computes the assignment that a case starts from. */
export type Assign = (problem: ProblemFile) => Promise<AssignorOutput>;

export type MutableOffsets = Record<string, Record<string, number>>;

type Topology = ProblemFile['topology'];

/** `given` is a problem file or a running group, unchanged. */
export const SCENARIO_LABELS = {
  full: 'new group',
  incremental: 'member joins',
  given: 'as given',
};

type Scenario = keyof typeof SCENARIO_LABELS;

const CASE_NAME =
  /^(.+?)-((?:m\d+-k\d+-s\d+-p[\d+]+-r\d+-)?(full|incremental|given)(?:-offsets|-none)?(?:-tags)?)$/;

/** Generates a case. An incremental case starts from the result of `assign` for the old members. */
export async function createCase(shape: CaseShape, assign: Assign): Promise<ProblemFile> {
  const isIncremental = shape.scenario === 'incremental';
  const existingCount = isIncremental ? shape.memberCount - 1 : shape.memberCount;
  let problem: ProblemFile = {
    cell: formatCaseName(shape),
    assignor: shape.assignor,
    configs: {
      numStandbyReplicas: shape.standbys,
      rackAwareAssignmentTags: shape.tags ? ['cluster', 'zone'] : [],
    },
    topology: createTopology(shape.subtopologies, shape.partitions, shape.extraTasks),
    members: Array.from({ length: existingCount }, (_, index) => createMember(shape, index)),
  };
  if (isIncremental) problem = await withInitialAssignment(problem, assign);
  if (shape.offsets) problem = withOffsets(problem);
  if (!isIncremental) return problem;
  const newMember = {
    ...createMember(shape, existingCount),
    id: 'newMember',
    process: 'process-newMember',
  };
  return { ...problem, members: [...problem.members, newMember] };
}

/** Creates subtopologies of which every second one, in creation order, is stateful. */
export function createTopology(
  subtopologies: number,
  partitions: number,
  extraTasks = 0,
): Topology {
  return Array.from({ length: subtopologies }, (_, index) => ({
    id: `topic-${index}_subtopology`,
    tasks: index < extraTasks ? partitions + 1 : partitions,
    stateful: index % 2 === 0,
  })).sort((a, b) => byCodeUnits(a.id, b.id));
}

/** Returns the problem with `assignment` as its members' current tasks. */
export function withAssignment(problem: ProblemFile, assignment: Assignment): ProblemFile {
  const members = problem.members.map((member) => {
    const { active = {}, standby = {} } = assignment[member.id] ?? {};
    return { ...member, active, standby, warmup: {} };
  });
  return { ...problem, members };
}

/** Whether the implementation lacks the requested assignor. Kafka 4.4.0 has only `sticky`. */
export function isAssignorAbsent({ error }: AssignorOutput): boolean {
  return error?.startsWith('ABSENT') ?? false;
}

export function requireAssignment(
  problem: ProblemFile,
  { assignment, error }: AssignorOutput,
): Assignment {
  if (assignment === undefined) throw new Error(`Cannot assign ${problem.cell}: ${error}`);
  return assignment;
}

export function setOffset(
  offsets: MutableOffsets,
  subtopologyId: string,
  partition: number,
  offset: number,
): void {
  offsets[subtopologyId] ??= {};
  offsets[subtopologyId][partition] = offset;
}

/** `input` is the name without the assignor. A custom assignor's name may contain hyphens. */
export function parseCaseName(name: string): {
  assignor: string;
  input: string;
  scenario: Scenario;
} {
  const [, assignor = name, input = '', scenario = 'full'] = CASE_NAME.exec(name) ?? [];
  return { assignor, input, scenario: scenario as Scenario };
}

function formatCaseName(shape: CaseShape): string {
  return [
    shape.assignor,
    `m${shape.memberCount}`,
    `k${shape.membersPerProcess}`,
    `s${shape.subtopologies}`,
    `p${shape.partitions}${shape.extraTasks ? `+${shape.extraTasks}` : ''}`,
    `r${shape.standbys}`,
    shape.scenario,
    shape.offsets ? 'offsets' : 'none',
    ...(shape.tags ? ['tags'] : []),
  ].join('-');
}

function createMember(shape: CaseShape, index: number): ProblemMember {
  const process = Math.floor(index / shape.membersPerProcess);
  const tags = { cluster: `cluster-${process % 2}`, zone: `zone-${process % 3}` };
  return { id: `member-${index}`, process: `process-${process}`, ...(shape.tags && { tags }) };
}

async function withInitialAssignment(problem: ProblemFile, assign: Assign): Promise<ProblemFile> {
  const initial = { ...problem, cell: `${problem.cell} (before)` };
  const output = await assign(initial);
  if (!isAssignorAbsent(output)) return withAssignment(problem, requireAssignment(initial, output));
  const fallback = await assign({ ...initial, assignor: 'sticky' });
  return { ...withAssignment(problem, requireAssignment(initial, fallback)), previousBy: 'sticky' };
}

/**
 * Adds offset reports. Each stateful task is reported by two members that are adjacent in id order,
 * one of which is a million records behind the other.
 */
function withOffsets(problem: ProblemFile): ProblemFile {
  const memberIds = problem.members.map(({ id }) => id).sort(byCodeUnits);
  const offsetsByMember = new Map<string, MutableOffsets>();
  let taskIndex = 0;
  for (const { id, tasks } of problem.topology.filter(({ stateful }) => stateful)) {
    for (let partition = 0; partition < tasks; partition++, taskIndex++) {
      for (const [rank, baseOffset] of [2_000_000, 1_000_000].entries()) {
        const memberId = memberIds[(taskIndex + rank) % memberIds.length] as string;
        const offsets = offsetsByMember.get(memberId) ?? {};
        setOffset(offsets, id, partition, baseOffset + taskIndex);
        offsetsByMember.set(memberId, offsets);
      }
    }
  }
  const members = problem.members.map((member) => {
    const offsets = offsetsByMember.get(member.id);
    return { ...member, ...(offsets && { offsets }) };
  });
  return { ...problem, members };
}
