import type { Chance } from './chance.ts';
import type { ClientView, MemberView } from './client-view.ts';
import { type Fields, NO_TASKS, type OwnedTasks, type ShortTasks, type Step } from './history.ts';
import { randomEndpoint, randomTags } from './random-header.ts';

/** A weighted step generator. It returns undefined if it does not apply in the current state. */
export type StepKind = {
  readonly name: string;
  readonly weight: number;
  generate(chance: Chance, view: ClientView): Step | undefined;
};

const NO_LISTS = { activeTasks: null, standbyTasks: null, warmupTasks: null };

/** Valid and invalid joins, heartbeats and leaves. */
export const HEARTBEAT_KINDS: readonly StepKind[] = [
  kind('join', 10, (chance, view) => {
    const waiting = view.eligible.filter(({ joined, mustJoin }) => !joined || mustJoin);
    return waiting.length === 0 ? undefined : join(chance.pick(waiting));
  }),
  kind('join with other fields', 5, (chance, view) => {
    const member = pickMember(chance, view);
    return join(member, randomJoinFields(chance, view, member));
  }),
  kind('join again', 2, (chance, view) => withJoinedMember(chance, view, (member) => join(member))),
  kind('invalid join', 3, (chance, view) =>
    join(pickMember(chance, view), randomJoinFault(chance)),
  ),
  kind('heartbeat', 12, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => heartbeat(alias)),
  ),
  kind('ack', 12, (chance, view) => {
    const pending = view.joined.filter(({ unacknowledged }) => unacknowledged);
    return pending.length === 0 ? undefined : { do: 'ack', as: chance.pick(pending).alias };
  }),
  kind('repeated ack', 3, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => ({ do: 'ack', as: alias })),
  ),
  kind('lost response', 3, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => ({
      do: chance.pick(['beat', 'ack']),
      as: alias,
      lose: true,
    })),
  ),
  kind('other owned tasks', 5, (chance, view) =>
    withJoinedMember(chance, view, ({ alias, owned }) =>
      heartbeat(alias, randomOwned(chance, owned, view)),
    ),
  ),
  kind('other epoch', 5, (chance, view) =>
    withJoinedMember(chance, view, (member) =>
      heartbeat(member.alias, randomEpoch(chance, member)),
    ),
  ),
  kind('heartbeat with other fields', 3, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => heartbeat(alias, randomHeartbeatFields(chance))),
  ),
  kind('invalid heartbeat', 3, (chance, view) =>
    heartbeat(pickMember(chance, view).alias, randomHeartbeatFault(chance)),
  ),
  kind('unknown member or group', 1, (chance, view) =>
    heartbeat(pickMember(chance, view).alias, {
      memberEpoch: chance.between(1, 3),
      ...chance.pick<Fields>([{ memberId: 'Z' }, { groupId: '{group-none}' }]),
    }),
  ),
  kind('task offsets', 3, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => heartbeat(alias, randomOffsets(chance))),
  ),
  kind('shutdown', 1, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => heartbeat(alias, { shutdownApplication: true })),
  ),
  kind('leave', 4, (chance, view) =>
    withJoinedMember(chance, view, ({ alias }) => ({ do: 'leave', as: alias })),
  ),
  kind('temporary leave', 4, (chance, view) => {
    const staticMembers = view.joined.filter(({ fields }) => fields['instanceId'] !== undefined);
    if (staticMembers.length === 0) return undefined;
    return { do: 'leave', as: chance.pick(staticMembers).alias, send: { memberEpoch: -2 } };
  }),
  kind('static rejoin', 25, (chance, view) => {
    const departed = view.members.filter(({ hasTemporarilyLeft }) => hasTemporarilyLeft);
    if (departed.length === 0) return undefined;
    return join(chance.pick(view.incarnationsOf(chance.pick(departed))));
  }),
  kind('unusual leave', 2, (chance, view) => ({
    do: 'leave',
    as: pickMember(chance, view).alias,
    send: randomLeave(chance),
  })),
  kind('settle', 6, (_, view) =>
    view.joined.length === 0 ? undefined : { do: 'settle', forMs: settleMs(view) },
  ),
  kind('close', 1, (chance, view) => ({
    do: 'close',
    as: pickMember(chance, view).alias,
  })),
];

/** A group in its initial delay never converges, so a few rounds are enough. */
function settleMs({ header }: ClientView): number {
  return 'streams.initial.rebalance.delay.ms' in header.groupConfigs ? 300 : 10_000;
}

function kind(name: string, weight: number, generate: StepKind['generate']): StepKind {
  return { name, weight, generate };
}

function withJoinedMember(
  chance: Chance,
  view: ClientView,
  generate: (member: MemberView) => Step,
): Step | undefined {
  return view.joined.length === 0 ? undefined : generate(chance.pick(view.joined));
}

/** Prefers eligible members, because an instance id conflict usually ends the history. */
function pickMember(chance: Chance, view: ClientView): MemberView {
  return chance.pick(chance.percent(95) ? view.eligible : view.members);
}

function join({ alias }: MemberView, send?: Fields): Step {
  return { do: 'join', as: alias, ...(send === undefined ? {} : { send }) };
}

function heartbeat(alias: string, send?: Fields): Step {
  return { do: 'beat', as: alias, ...(send === undefined ? {} : { send }) };
}

/**
 * Avoids two `EXCLUDED_CASES`: an existing member replacing a static member, and offsets or a
 * shutdown request in the join that creates the group.
 */
function randomJoinFields(chance: Chance, view: ClientView, { fields }: MemberView): Fields {
  const variants = Object.keys(view.header.topologies);
  const departed = view.members
    .filter((member) => member.hasTemporarilyLeft)
    .map(({ fields }) => fields['instanceId']);
  const instanceIds = [null, 'iA', 'i2', 'i3'].filter(
    (instanceId) => !departed.includes(instanceId),
  );
  return chance.pick<() => Fields>([
    () => ({ topology: chance.pick(variants) }),
    () => ({ topology: chance.pick(variants) }),
    () => ({ topology: chance.pick(['newer', 'older', 'reordered']) }),
    () => ({ processId: chance.pick(['p1', 'p4', null]) }),
    () => ({ userEndpoint: chance.pick([null, randomEndpoint(chance)]) }),
    () => ({ rackId: chance.pick([null, 'r2']) }),
    () => ({ rebalanceTimeoutMs: chance.pick([45000, 90000]) }),
    () => ({ clientTags: chance.pick([null, [], randomTags(chance)]) }),
    () => ({ instanceId: chance.pick(instanceIds) }),
    () => (fields['instanceId'] === undefined ? { memberId: chance.pick(['A', 'B', 'K']) } : {}),
    () => (view.hasGroup ? randomOffsets(chance) : {}),
    () => (view.hasGroup ? { shutdownApplication: true } : {}),
    () => ({ endpointInformationEpoch: chance.pick([-1, 0, 1, 9]) }),
  ])();
}

function randomJoinFault(chance: Chance): Fields {
  const faults: readonly Fields[] = [
    { memberId: '' },
    { groupId: '' },
    { instanceId: '' },
    { instanceId: ' ' },
    { rackId: '' },
    { rebalanceTimeoutMs: -1 },
    { activeTasks: null },
    { activeTasks: { '0': [0] } },
    { standbyTasks: null },
    { standbyTasks: { '0': [] } },
    { warmupTasks: null },
    { topology: null },
    { memberEpoch: -3 },
    { topology: 'pattern' },
    { taskOffsets: repeatedOffsets() },
  ];
  const first = chance.pick(faults);
  return chance.percent(25) ? { ...first, ...chance.pick(faults) } : first;
}

function randomHeartbeatFault(chance: Chance): Fields {
  return chance.pick<Fields>([
    { activeTasks: {} },
    { standbyTasks: {}, warmupTasks: {} },
    { topology: 'default' },
    { memberId: '' },
    { groupId: ' ' },
    { instanceId: '' },
    { rackId: ' ' },
    { memberEpoch: -3 },
    { memberEpoch: -2, instanceId: null },
    { taskOffsets: repeatedOffsets() },
    { taskEndOffsets: repeatedOffsets(), ...NO_TASKS },
    { instanceId: 'iA' },
    { instanceId: 'i9' },
    { instanceId: 'i9' },
    { instanceId: null },
  ]);
}

function randomHeartbeatFields(chance: Chance): Fields {
  return chance.pick<() => Fields>([
    () => ({ processId: chance.pick(['p1', 'p2', 'p5']) }),
    () => ({ rackId: chance.pick(['r1', 'r3']) }),
    () => ({ rebalanceTimeoutMs: chance.pick([45000, 90000]) }),
    () => ({ userEndpoint: randomEndpoint(chance) }),
    () => ({ clientTags: randomTags(chance) }),
    () => ({ endpointInformationEpoch: chance.pick([-1, 0, 1, 9]) }),
    () => ({ ...NO_LISTS }),
  ])();
}

/** Generates a member epoch near the current one, with or without owned tasks. */
function randomEpoch(chance: Chance, { epoch, owned }: MemberView): Fields {
  const memberEpoch = Math.max(1, epoch + chance.pick([-1, -1, -1, -2, 1, 2]));
  return { memberEpoch, ...chance.pick<Fields>([{}, owned, NO_TASKS]) };
}

function randomOwned(chance: Chance, owned: OwnedTasks, view: ClientView): OwnedTasks {
  const others = pickMember(chance, view).owned;
  return chance.pick<() => OwnedTasks>([
    () => NO_TASKS,
    () => ({ ...owned, activeTasks: withoutOne(chance, owned.activeTasks) }),
    () => ({ ...owned, standbyTasks: withoutOne(chance, owned.standbyTasks) }),
    () => ({ ...owned, activeTasks: { ...owned.activeTasks, '0': [0, 1] } }),
    () => ({ ...owned, activeTasks: owned.standbyTasks, standbyTasks: owned.activeTasks }),
    () => ({ ...owned, standbyTasks: owned.activeTasks }),
    () => ({ ...owned, warmupTasks: { '0': [0] } }),
    () => ({ ...owned, activeTasks: { ...owned.activeTasks, '9': [0] } }),
    () => ({ ...owned, standbyTasks: { '0': [chance.pick([-1, 4, 99])] } }),
    () => ({ ...owned, activeTasks: { '0': [0, 0] } }),
    () => others,
  ])();
}

function withoutOne(chance: Chance, tasks: ShortTasks): ShortTasks {
  const left = Object.entries(tasks).map(([subtopology, partitions]) => {
    const removed = partitions.length === 0 ? undefined : chance.pick(partitions);
    return [subtopology, partitions.filter((partition) => partition !== removed)] as const;
  });
  return Object.fromEntries(left.filter(([, partitions]) => partitions.length > 0));
}

function randomOffsets(chance: Chance): Fields {
  const list = () =>
    chance.some([0, 1, 2], 60).map((partition) => ({
      subtopologyId: chance.pick(['0', '1']),
      partition,
      offset: chance.pick([0, 77, 12345]),
    }));
  const distinct = () => [...new Map(list().map((entry) => [entry.partition, entry])).values()];
  return { taskOffsets: distinct(), taskEndOffsets: chance.pick([null, distinct()]) };
}

function repeatedOffsets(): readonly Fields[] {
  const entry = { subtopologyId: '0', partition: 0, offset: 5 };
  return [entry, { ...entry, offset: 6 }];
}

function randomLeave(chance: Chance): Fields {
  return chance.pick<Fields>([
    { memberEpoch: -2 },
    { memberEpoch: -2, instanceId: 'iA' },
    { instanceId: 'iA' },
    { instanceId: null },
    { memberId: 'Z' },
    { groupId: '{group-none}' },
    { shutdownApplication: true },
    { ...NO_TASKS },
    { activeTasks: {} },
    { topology: 'default' },
    { memberEpoch: -3 },
    { memberId: '' },
    { taskOffsets: [] },
  ]);
}
