import type { AnyCommand } from './messages.ts';

/**
 * Keeps undecided heartbeats while their group waits for an assignor run. To the group, that is a
 * short network delay. A member has at most one, which the shard decides before anything else that
 * concerns the member.
 */
export class HeldHeartbeats {
  readonly #byGroup = new Map<string, Map<string, AnyCommand>>();

  get isEmpty(): boolean {
    return this.#byGroup.size === 0;
  }

  add(memberId: string, command: AnyCommand): void {
    this.#byGroup.getOrInsertComputed(command.groupId, () => new Map()).set(memberId, command);
  }

  /** Returns the members in the order of their heartbeats. */
  memberIds(groupId: string): readonly string[] {
    return [...(this.#byGroup.get(groupId)?.keys() ?? [])];
  }

  take(groupId: string, memberId: string): AnyCommand | undefined {
    const held = this.#byGroup.get(groupId);
    const command = held?.get(memberId);
    if (held?.delete(memberId) && held.size === 0) this.#byGroup.delete(groupId);
    return command;
  }

  takeAll(): readonly AnyCommand[] {
    const commands = [...this.#byGroup.values()].flatMap((held) => [...held.values()]);
    this.#byGroup.clear();
    return commands;
  }
}
