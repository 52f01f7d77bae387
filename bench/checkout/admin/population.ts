/** Fills a server with the groups of the admin benchmark, through the Kafka protocol. */

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { JournalResponse } from '../../../src/admin/views.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, type MemberTopology, ScriptedMember } from '../../../src/client/member.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { showProgress } from '../../lib/output.ts';

/** The group with many members, tasks and journal entries. */
export const LARGE = 'large';
/** The group with the largest topology and descriptions that the default limits allow. */
export const WIDE = 'wide';
export const SMALL = 'group-0';

export const MEMBERS = 1_000;
const THREADS = 4;
const SUBTOPOLOGIES = 10;
const JOURNAL_ENTRIES = 10_000;
const REPLACED_PER_ROUND = 200;
const WIDE_SUBTOPOLOGIES = 2_000;
/** With these, a description has just under 1 MiB. */
const WIDE_PROCESSORS = 4;
const VERSIONS = 10;
const JOINS_IN_FLIGHT = 200;
const ATTEMPTS_MAX = 300;
const RETRY_MS = 200;
/** The set-up is not measured, so it must not fail on a busy machine. */
const PATIENT = { connectTimeoutMs: 300_000, requestTimeoutMs: 300_000 };
/** Each match of a pattern against this id is slow. */
const LONGEST_GROUP_ID = 'e0a'.repeat(10_000);

/** The source topics and their partition counts. */
export const TOPICS: readonly (readonly [string, number])[] = [
  ['in', 1],
  ...range(SUBTOPOLOGIES).map((index) => [`in-${index}`, MEMBERS] as const),
];

export type Population = {
  readonly processIds: readonly string[];
  readonly memberId: string;
  /** The oldest of the entries that the routes examine, from which rewinding takes longest. */
  readonly oldest: JournalResponse['entries'][number] & { readonly sequence: number };
  /** Sends a heartbeat from every member of the large group. */
  readonly heartbeat: () => Promise<void>;
};

export async function populate(
  address: HostPort,
  origin: string,
  groups: number,
): Promise<Population> {
  const connection = await ClientConnection.open(address, { clientId: 'bench', ...PATIENT });
  showProgress('Creating the large group');
  const population = await createLargeGroup(address, origin);
  await createWideGroup(connection);
  showProgress(`Creating ${groups} groups`);
  const ids = [LONGEST_GROUP_ID, ...range(groups - 3).map((index) => `group-${index}`)];
  const createGroups = async () => {
    for (let groupId = ids.pop(); groupId !== undefined; groupId = ids.pop())
      await join(new ScriptedMember(connection, { groupId, topics: ['in'] }));
  };
  await Promise.all(range(JOINS_IN_FLIGHT).map(createGroups));
  return population;
}

export async function createLargeGroup(address: HostPort, origin: string): Promise<Population> {
  const subtopologies = range(SUBTOPOLOGIES).map((index) => ({
    subtopologyId: String(index),
    sourceTopics: [`in-${index}`],
    stateChangelogTopics: [{ name: `${LARGE}-${index}-changelog` }],
  }));
  const members: ScriptedMember[] = [];
  for (const index of range(MEMBERS / THREADS)) {
    const connection = await ClientConnection.open(address, {
      clientId: `app-${index}`,
      ...PATIENT,
    });
    const options = {
      groupId: LARGE,
      processId: randomUUID(),
      topology: { epoch: 0, subtopologies },
    };
    members.push(...range(THREADS).map(() => new ScriptedMember(connection, options)));
  }
  const heartbeat = async () => void (await Promise.all(members.map(acknowledgeAndReport)));
  await Promise.all(members.map(join));
  const entries: Population['oldest'][] = [];
  let cursor = '0-0';
  // Members leave and join until the journal is long enough.
  for (let round = 0; entries.length < JOURNAL_ENTRIES; round++) {
    if (round === ATTEMPTS_MAX) throw new Error(`The journal has only ${entries.length} entries`);
    const start = (round * REPLACED_PER_ROUND) % MEMBERS;
    const replaced = members.slice(start, start + REPLACED_PER_ROUND);
    await Promise.all(replaced.map((member) => member.leave()));
    await Promise.all(replaced.map(join));
    for (const _ of range(3)) await sleep(RETRY_MS).then(heartbeat);
    for (let hasMore = true; hasMore;) {
      const response = await fetch(`${origin}/groups/${LARGE}/journal?limit=1000&after=${cursor}`);
      if (!response.ok) throw new Error(`Cannot read the journal: ${await response.text()}`);
      const page = (await response.json()) as JournalResponse;
      entries.push(...(page.entries as Population['oldest'][]));
      [cursor = '', hasMore = false] = [page.cursor, page.hasMore];
    }
  }
  return {
    processIds: [...new Set(members.map(({ processId }) => processId))],
    memberId: members[0]?.memberId ?? '',
    // The margin covers the entries that the POST requests add.
    oldest: entries.at(-0.6 * JOURNAL_ENTRIES) as Population['oldest'],
    heartbeat,
  };
}

/** Active tasks and standbys have caught up, and warm-ups never do. */
async function acknowledgeAndReport(member: ScriptedMember): Promise<void> {
  member.applyAssignment();
  const { activeTasks, standbyTasks, warmupTasks } = member.owned;
  const at = (tasks: typeof activeTasks, offset: bigint) =>
    tasks.flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => ({ subtopologyId, partition, offset })),
    );
  const caughtUp = at([...activeTasks, ...standbyTasks], 1_000_000n);
  const response = await member.heartbeat({
    taskOffsets: [...caughtUp, ...at(warmupTasks, 1n)],
    taskEndOffsets: [...caughtUp, ...at(warmupTasks, 1_000_000n)],
  });
  expectAccepted(response, 'send a heartbeat');
}

async function createWideGroup(connection: ClientConnection): Promise<void> {
  const topology: MemberTopology = {
    epoch: 0,
    subtopologies: range(WIDE_SUBTOPOLOGIES).map((index) => ({
      subtopologyId: String(index),
      sourceTopics: [`wide-${index}`],
    })),
  };
  const member = new ScriptedMember(connection, { groupId: WIDE, topology });
  await join(member);
  for (const version of range(VERSIONS)) {
    const response = await connection.request('StreamsGroupTopologyDescriptionUpdate', {
      groupId: WIDE,
      memberId: member.memberId,
      topologyEpoch: 0,
      topologyDescription: {
        subtopologies: range(WIDE_SUBTOPOLOGIES).map((index) => describe(index, version)),
      },
    });
    expectAccepted(response, 'push a topology description');
  }
}

/** Every name differs between versions, so that a diff lists every node. */
function describe(index: number, version: number) {
  const name = (node: number) => `${version}-${index}-${node}`;
  const processors = range(WIDE_PROCESSORS).map((node) => ({
    name: name(node),
    nodeType: 2,
    stores: [`s${name(node)}`, `t${name(node)}`],
    successors: node + 1 < WIDE_PROCESSORS ? [name(node + 1)] : [],
  }));
  const source = {
    name: name(-1),
    nodeType: 1,
    sourceTopics: [`wide-${index}`],
    successors: [name(0)],
  };
  return { subtopologyId: String(index), nodes: [source, ...processors] };
}

/** Through a gateway, a join must be repeated until the group's placeholder has joined. */
async function join(member: ScriptedMember): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const response = await member.join();
    if (response.errorCode === ERROR_CODES.NONE) return;
    if (attempt === ATTEMPTS_MAX) expectAccepted(response, 'join a group');
    await sleep(RETRY_MS);
  }
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
