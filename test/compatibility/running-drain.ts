import { expect } from 'chai';
import type { DrainResponse } from '../../src/admin/api/types.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import type { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import {
  PARTITIONS,
  StreamsMember,
  streamsJoin,
  TOPIC,
  VERSIONS,
} from '../support/migration/scripted-members.ts';
import type { WireClient } from '../support/server/wire-client.ts';

export const CHANGELOG = 'changelog';
const CHANGELOG_END = 90_000n;
const INTERVAL_MS = 100;

/** Creates the topics of the application in a fake cluster, with too much state to move at once. */
export function createStatefulTopics(cluster: FakeCluster): void {
  const { kafka } = cluster;
  for (const topic of [TOPIC, CHANGELOG]) cluster.setTopic(topic, PARTITIONS.length);
  Object.assign(kafka.topics.get(CHANGELOG)?.configs ?? {}, { 'cleanup.policy': 'compact' });
  for (const index of PARTITIONS) kafka.partition(CHANGELOG, index).endOffset = CHANGELOG_END;
}

export function post(admin: string, path: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' };
  return fetch(`http://${admin}${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
}

/** Returns the state of the drain of the process `leaving`, or the status and text of an error. */
export async function drainState(admin: string, groupId: string): Promise<string> {
  const body = { processIds: ['leaving'], checkOnly: true };
  const response = await post(admin, `/groups/${groupId}/drain`, body);
  const { processes, error } = (await response.json()) as Partial<DrainResponse>;
  return processes?.[0]?.state ?? `${response.status} ${error}`;
}

/** A stateful member whose warm-up tasks restore one record per heartbeat until it may catch up. */
class RestoringMember extends StreamsMember {
  warmups: readonly number[] = [];
  restored = 0n;
  protected override readonly versions = { ...VERSIONS, StreamsGroupHeartbeat: 1 };

  protected override async step(): Promise<void> {
    if (this.restored < CHANGELOG_END) this.restored += 1n;
    const tasks = (partitions: readonly number[]) =>
      partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }];
    const offsets = (offset: bigint) =>
      this.warmups.map((partition) => ({ subtopologyId: '0', partition, offset }));
    const subtopologies = [
      { subtopologyId: '0', sourceTopics: [TOPIC], stateChangelogTopics: [{ name: CHANGELOG }] },
    ];
    const response = await this.call(
      'StreamsGroupHeartbeat',
      this.epoch === 0
        ? { ...streamsJoin(this.options), topology: { subtopologies } }
        : {
            memberEpoch: this.epoch,
            activeTasks: tasks(this.owned),
            standbyTasks: [],
            warmupTasks: tasks(this.warmups),
            taskOffsets: offsets(this.restored),
            taskEndOffsets: offsets(CHANGELOG_END),
          },
    );
    if (response?.errorCode !== ERROR_CODES.NONE) return;
    this.epoch = response.memberEpoch;
    this.owned = response.activeTasks?.flatMap(({ partitions }) => partitions) ?? this.owned;
    this.warmups = response.warmupTasks?.flatMap(({ partitions }) => partitions) ?? this.warmups;
  }
}

/** A stateful group in which the process `leaving` has every task, and `staying` restores slowly. */
export class RunningDrain {
  readonly group: ScriptedGroup;
  readonly #leaving: RestoringMember;
  readonly #staying: readonly RestoringMember[];
  #command: HeadgateProcess | undefined;

  /** @param threads Those of `staying`. Each gets two warm-ups at a time. */
  constructor(groupId: string, connect: () => Promise<WireClient>, threads = 1) {
    this.group = new ScriptedGroup({ port: 0, adminPort: 0 }, groupId, INTERVAL_MS);
    const options = { groupId, connect, audit: this.group.audit, intervalMs: INTERVAL_MS };
    const member = (processId: string, thread = 0) =>
      new RestoringMember({ ...options, clientId: `${processId}${thread || ''}`, processId });
    this.#leaving = member('leaving');
    this.#staying = Array.from({ length: threads }, (_, thread) => member('staying', thread));
  }

  get #warmupCount(): number {
    return this.#staying.flatMap(({ warmups }) => warmups).length;
  }

  /** Starts the members, and then `groups drain` from the entry point `main`, which keeps waiting. */
  async start(admin: string, main: string): Promise<void> {
    const { group } = this;
    await group.sharing(this.#leaving.start());
    for (const member of this.#staying) member.start();
    await group.until('the second process', () => this.#staying.every(({ epoch }) => epoch > 0));
    const args = ['groups', 'drain', group.groupId, '--client-id=leaving', `--admin=${admin}`];
    this.#command = new HeadgateProcess([...args, '--json'], [], main);
    await group.until('the drain', async () => (await this.#state(admin)) === 'draining');
    await this.expectRunning(admin);
  }

  /** Checks that the drain still waits for warm-ups, and that no task has moved without one. */
  async expectRunning(admin: string): Promise<void> {
    await this.group.until('a state', async () => !(await this.#state(admin)).startsWith('503'));
    const restored = () => this.#staying[0]?.restored ?? 0n;
    const before = restored();
    await this.group.until(
      'several heartbeats with warm-up tasks',
      () => restored() > before + 3n && this.#warmupCount > 0,
    );
    expect(await this.#state(admin)).to.equal('draining');
    expect(this.#leaving.owned.toSorted()).to.deep.equal(PARTITIONS);
    await this.group.expectUnharmed();
  }

  /** Waits until all four tasks warm up at once. */
  expectAllWarmups(): Promise<void> {
    const hasAll = () => this.#warmupCount === PARTITIONS.length;
    return this.group.until('a warm-up of every task', hasAll);
  }

  /** Lets the warm-ups catch up, and returns what the waiting command has printed. */
  async finish(): Promise<DrainResponse> {
    const command = this.#command ?? expect.fail('The drain has not started');
    for (const member of this.#staying) member.restored = CHANGELOG_END;
    await this.group.sharing(...this.#staying);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
    expect(this.#leaving.owned).to.deep.equal([]);
    await this.group.expectUnharmed();
    return JSON.parse(command.out.join('\n'));
  }

  async stop(): Promise<void> {
    for (const member of [this.#leaving, ...this.#staying]) member.kill();
    await this.#command?.kill('SIGKILL');
  }

  #state(admin: string): Promise<string> {
    return drainState(admin, this.group.groupId);
  }
}
