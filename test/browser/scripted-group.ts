import type { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, type MemberTasks, ScriptedMember } from '../../src/client/member.ts';
import { waitFor } from '../support/wait-for.ts';

/** A group whose members act only when a test tells them to. Each member is its own process. */
export class ScriptedGroup {
  readonly members: ScriptedMember[] = [];
  readonly #connection: ClientConnection;
  readonly #options: ConstructorParameters<typeof ScriptedMember>[1];

  constructor(
    connection: ClientConnection,
    options: ConstructorParameters<typeof ScriptedMember>[1],
  ) {
    this.#connection = connection;
    this.#options = options;
  }

  async join(memberId: string): Promise<ScriptedMember> {
    const member = new ScriptedMember(this.#connection, {
      ...this.#options,
      memberId,
      processId: `process-${memberId}`,
    });
    this.members.push(member);
    expectAccepted(await member.join(), 'join');
    return member;
  }

  /** Acknowledges assignments until the group is stable. */
  async settle(): Promise<void> {
    await waitFor('a stable group', async () => {
      await Promise.all(this.members.map((member) => member.acknowledge()));
      const { groups } = await this.#connection.request('ListGroups', { statesFilter: ['Stable'] });
      return groups.find(({ groupId }) => groupId === this.#options.groupId);
    });
    await Promise.all(this.members.map((member) => member.acknowledge()));
  }

  /** Adds members, with one complete rebalance for each. */
  async grow(...memberIds: string[]): Promise<this> {
    for (const memberId of memberIds) {
      await this.join(memberId);
      await this.settle();
    }
    return this;
  }

  /** Reports the same changelog position for each of a member's warm-up tasks. */
  reportWarmups(member: ScriptedMember, position: bigint, end: bigint): Promise<void> {
    return this.report(member, member.owned.warmupTasks, position, end);
  }

  async report(
    member: ScriptedMember,
    tasks: MemberTasks['activeTasks'],
    position: bigint,
    end: bigint,
  ): Promise<void> {
    const offsets = (offset: bigint) =>
      tasks.flatMap(({ subtopologyId, partitions }) =>
        [...partitions].map((partition) => ({ subtopologyId, partition, offset })),
      );
    const response = await this.#connection.request('StreamsGroupHeartbeat', {
      groupId: this.#options.groupId,
      memberId: member.memberId,
      memberEpoch: member.memberEpoch,
      taskOffsets: offsets(position),
      taskEndOffsets: offsets(end),
    });
    expectAccepted(response, 'report offsets');
  }
}
