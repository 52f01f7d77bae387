// Code that must keep compiling against the types of `headgate/client`. The build fails if it does not.
import type {
  GroupMember,
  MemberOptions,
  MemberTask,
  ReplicaTask,
  Task,
  TaskCallback,
} from 'headgate/client';

const onAssigned: TaskCallback = (tasks: readonly Task[], member) => {
  tasks.filter((task) => member.tasks.some(({ id }) => id === task.id));
};

export const callbacks: Pick<MemberOptions, 'onAssigned' | 'onRevoked' | 'onLost'> = {
  onAssigned,
  onRevoked: onAssigned,
  onLost: onAssigned,
};

export const start = (member: GroupMember) =>
  onAssigned([{ id: '0_0', subtopologyId: '0', partition: 0 }], member);

const onReplica = (tasks: readonly ReplicaTask[]) => {
  tasks.map(({ role, topics }): ['standby' | 'warmup', readonly string[]] => [role, topics]);
};

export const stateful: Omit<MemberOptions, 'bootstrap' | 'groupId' | keyof typeof callbacks> = {
  subtopologies: [
    { subtopologyId: '0', sourceTopics: [], sourcePatterns: ['in-.*'], copartitioned: true },
    { subtopologyId: '1', sourceTopics: ['in'], changelogTopics: [{ name: 'changelog' }] },
  ],
  instanceId: 'a',
  clientTags: { zone: 'east' },
  endpoint: { host: 'a.example', port: 8080 },
  state: {
    onReplicaAssigned: onReplica,
    onReplicaRevoked: onReplica,
    onReleased: async (_: readonly MemberTask[], member) => onReplica(member.replicas),
    offsets: () => [{ subtopologyId: '1', partition: 0, offset: 1n, endOffset: 2n }],
  },
};

export const copy = (task: MemberTask): MemberTask => ({ ...task, topics: task.topics });

export const topicsOfSpread = (task: MemberTask): readonly string[] => ({ ...task }).topics;
