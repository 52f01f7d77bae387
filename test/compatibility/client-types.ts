// Code that compiled against the released `headgate/client` types. The build fails if it no longer does.
import type { GroupMember, MemberOptions, Task, TaskCallback } from 'headgate/client';

const onAssigned: TaskCallback = (tasks: readonly Task[], member) => {
  tasks.filter((task) => member.tasks.includes(task));
};

export const callbacks: Pick<MemberOptions, 'onAssigned' | 'onRevoked' | 'onLost'> = {
  onAssigned,
  onRevoked: onAssigned,
  onLost: onAssigned,
};

export const start = (member: GroupMember) =>
  onAssigned([{ id: '0_0', subtopologyId: '0', partition: 0 }], member);
