// The released `headgate/assignor` types. The build fails if the current ones are incompatible.
import type * as Current from 'headgate/assignor';

type Assignor = (problem: Problem) => Assignment | Promise<Assignment>;
type TaskId = string;
type Assignment = ReadonlyMap<string, MemberTasks> | Readonly<Record<string, MemberTasks>>;
type MemberTasks = {
  readonly active?: readonly TaskId[];
  readonly standby?: readonly TaskId[];
};
type Problem = {
  readonly groupId: string;
  readonly tasks: readonly Task[];
  readonly members: readonly Member[];
  readonly processes: readonly Process[];
  readonly standbysPerTask: number;
  readonly rackAwareAssignmentTags: readonly string[];
};
type Task = {
  readonly taskId: TaskId;
  readonly subtopologyId: string;
  readonly partition: number;
  readonly stateful: boolean;
  readonly activeOn: string | null;
  readonly copies: readonly Copy[];
};
type Copy = {
  readonly memberId: string;
  readonly processId: string;
  readonly role: 'standby' | 'warmup' | 'disk' | 'active';
  readonly caughtUp: boolean;
  readonly offset: number | null;
};
type Member = {
  readonly memberId: string;
  readonly processId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientTags: Readonly<Record<string, string>>;
  readonly takesNewTasks: boolean;
  readonly active: readonly TaskId[];
  readonly standby: readonly TaskId[];
};
type Process = {
  readonly processId: string;
  readonly memberIds: readonly string[];
};

type Assignable<From extends To, To> = From;

/** Inputs may gain properties. Everything that an assignor could return must remain valid. */
export type Checks = [
  Assignable<Current.Problem, Problem>,
  Assignable<Current.Task, Task>,
  Assignable<Current.Copy, Copy>,
  Assignable<Current.Member, Member>,
  Assignable<Current.Process, Process>,
  Assignable<Copy['role'], Current.Copy['role']>,
  Assignable<TaskId, Current.TaskId>,
  Assignable<Assignor, Current.Assignor>,
  Assignable<Assignment, Current.Assignment>,
  Assignable<keyof MemberTasks, keyof Current.MemberTasks>,
];
