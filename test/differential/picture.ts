import { type Fields, type HistoryHead, NO_TASKS, type OwnedTasks, type Step } from './history.ts';

/** A member as its client sees it. */
export type PicturedMember = {
  readonly alias: string;
  readonly fields: Fields;
  /** The latest member epoch received, or 0 before the first join. */
  readonly epoch: number;
  readonly owned: OwnedTasks;
  readonly joined: boolean;
  /** The member has an assignment that it has not acknowledged. */
  readonly unacknowledged: boolean;
  /** The member was fenced or is unknown to the coordinator. */
  readonly mustJoin: boolean;
  /** The member left with epoch -2. */
  readonly onBreak: boolean;
};

const HEARTBEATS = new Set(['join', 'beat', 'ack', 'leave']);
/** UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID and FENCED_MEMBER_EPOCH. */
const FENCING_ERRORS = new Set([25, 82, 110]);

/**
 * The state of the group as inferred from the responses so far, used to generate plausible next
 * steps. It applies to both servers, because a history ends when they diverge.
 */
export class Picture {
  readonly head: HistoryHead;
  readonly topics: Map<string, number>;
  /** Whether a topic was deleted and recreated with fewer partitions. */
  hasShrunk = false;
  /** Whether the streams group exists, even if it is empty. */
  hasGroup = false;
  readonly #deleted = new Map<string, number>();
  readonly #members = new Map<string, PicturedMember>();

  constructor(head: HistoryHead) {
    this.head = head;
    this.topics = new Map(Object.entries(head.topics));
    for (const [alias, fields] of Object.entries(head.members)) {
      this.#members.set(alias, {
        alias,
        fields,
        epoch: 0,
        owned: NO_TASKS,
        joined: false,
        unacknowledged: false,
        mustJoin: false,
        onBreak: false,
      });
    }
  }

  get members(): readonly PicturedMember[] {
    return [...this.#members.values()];
  }

  get joined(): readonly PicturedMember[] {
    return this.members.filter(({ joined }) => joined);
  }

  /** The number of members, including those that have temporarily left. */
  get places(): number {
    return this.members.filter(({ joined, onBreak }) => joined || onBreak).length;
  }

  /** The members whose instance id, if any, is not held by another member. */
  get rightful(): readonly PicturedMember[] {
    return this.members.filter((one) => {
      const holder = this.#holderOf(one);
      return holder === undefined || holder.alias === one.alias;
    });
  }

  /** Returns the members that share a static member's instance id, including that member. */
  livesOf({ fields }: PicturedMember): readonly PicturedMember[] {
    return this.members.filter((one) => one.fields['instanceId'] === fields['instanceId']);
  }

  #holderOf({ fields: { instanceId } }: PicturedMember): PicturedMember | undefined {
    if (instanceId === undefined) return undefined;
    return this.members.find(
      (one) => one.fields['instanceId'] === instanceId && (one.joined || one.onBreak),
    );
  }

  /** Updates the view with the response to a step. */
  learn(step: Step, answer: unknown): void {
    if (HEARTBEATS.has(step.do)) this.#learnHeartbeat(step, (answer ?? {}) as Fields);
    if (step.do === 'settle') this.#learnSettled((answer ?? {}) as Fields);
    if (step.do === 'deleteGroup') this.#learnDeleted((answer ?? {}) as Fields);
    this.#learnTopics(step, (answer ?? {}) as Fields);
  }

  #learnHeartbeat(step: Step, answer: Fields): void {
    const known = this.#members.get(step.as ?? '');
    if (known === undefined || step['lose'] === true) return;
    const errorCode = Number(answer['errorCode'] ?? 0);
    if (FENCING_ERRORS.has(errorCode)) this.#members.set(known.alias, { ...known, mustJoin: true });
    if (errorCode !== 0 || 'failure' in answer) return;
    const epoch = Number(answer['memberEpoch']);
    const joined = epoch >= 0;
    this.hasGroup = true;
    const told = answer['activeTasks'] !== undefined;
    if (joined && known.fields['instanceId'] !== undefined) {
      for (const other of this.livesOf(known)) {
        this.#members.set(other.alias, { ...other, joined: false, onBreak: false });
      }
    }
    this.#members.set(known.alias, {
      ...known,
      epoch,
      joined,
      mustJoin: false,
      onBreak: epoch === -2,
      owned: told ? tasksOf(answer) : step.do === 'join' ? NO_TASKS : known.owned,
      unacknowledged: joined && (told || (known.unacknowledged && step.do !== 'ack')),
    });
  }

  #learnSettled(answer: Fields): void {
    for (const [alias, member] of Object.entries((answer['members'] ?? {}) as Fields)) {
      const known = this.#members.get(alias);
      const told = member as Fields;
      if (known === undefined || 'errorCode' in told) continue;
      const epoch = Number(told['memberEpoch']);
      this.#members.set(alias, { ...known, epoch, owned: tasksOf(told), unacknowledged: false });
    }
  }

  #learnDeleted(answer: Fields): void {
    const results = (answer['results'] ?? []) as readonly Fields[];
    const isGone = results.some(
      ({ groupId, errorCode }) => groupId === '{group}' && errorCode === 0,
    );
    if (isGone) this.hasGroup = false;
  }

  #learnTopics(step: Step, answer: Fields): void {
    if (step.do === 'createTopics' || step.do === 'createPartitions') {
      for (const [name, count] of Object.entries(step['topics'] as Record<string, number>)) {
        if (answer[name] !== 0) continue;
        this.topics.set(name, count);
        this.hasShrunk ||= count < (this.#deleted.get(name) ?? 0);
      }
    }
    if (step.do === 'deleteTopics') {
      for (const name of step['topics'] as readonly string[]) {
        if (answer[name] !== 0) continue;
        this.#deleted.set(name, this.topics.get(name) ?? 0);
        this.topics.delete(name);
      }
    }
  }
}

function tasksOf(answer: Fields): OwnedTasks {
  const { activeTasks = {}, standbyTasks = {}, warmupTasks = {} } = answer as Partial<OwnedTasks>;
  return { activeTasks, standbyTasks, warmupTasks };
}
