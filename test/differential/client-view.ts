import {
  type Fields,
  type HistoryHeader,
  NO_TASKS,
  type OwnedTasks,
  type Step,
} from './history.ts';

/** A member as its client sees it. */
export type MemberView = {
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
  readonly hasTemporarilyLeft: boolean;
};

const HEARTBEATS = new Set(['join', 'beat', 'ack', 'leave']);
/** UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID and FENCED_MEMBER_EPOCH. */
const FENCING_ERRORS = new Set([25, 82, 110]);

/**
 * The state of the group as inferred from the responses so far, used to generate plausible next
 * steps. It applies to both servers, because a history ends when they diverge.
 */
export class ClientView {
  readonly header: HistoryHeader;
  readonly topics: Map<string, number>;
  /** Whether a topic was deleted and recreated with fewer partitions. */
  hasShrunk = false;
  /** Whether the streams group exists, even if it is empty. */
  hasGroup = false;
  readonly #deleted = new Map<string, number>();
  readonly #members = new Map<string, MemberView>();
  /** The member ids and instance ids under which the coordinator may have stored a rack. */
  readonly #withRack = new Set<unknown>();
  /** The instance id that each member id was last accepted with. */
  readonly #instanceIds = new Map<unknown, unknown>();

  constructor(header: HistoryHeader) {
    this.header = header;
    this.topics = new Map(Object.entries(header.topics));
    for (const [alias, fields] of Object.entries(header.members)) {
      this.#members.set(alias, {
        alias,
        fields,
        epoch: 0,
        owned: NO_TASKS,
        joined: false,
        unacknowledged: false,
        mustJoin: false,
        hasTemporarilyLeft: false,
      });
    }
  }

  get members(): readonly MemberView[] {
    return [...this.#members.values()];
  }

  get joined(): readonly MemberView[] {
    return this.members.filter(({ joined }) => joined);
  }

  /** The number of members, including those that have temporarily left. */
  get groupSize(): number {
    return this.members.filter(({ joined, hasTemporarilyLeft }) => joined || hasTemporarilyLeft)
      .length;
  }

  /** The members whose instance id, if any, is not held by another member. */
  get eligible(): readonly MemberView[] {
    return this.members.filter((member) => {
      const holder = this.#holderOf(member);
      return holder === undefined || holder.alias === member.alias;
    });
  }

  /** Returns the members that share a static member's instance id, including that member. */
  incarnationsOf({ fields }: MemberView): readonly MemberView[] {
    return this.members.filter((member) => member.fields['instanceId'] === fields['instanceId']);
  }

  #holderOf({ fields: { instanceId } }: MemberView): MemberView | undefined {
    if (instanceId === undefined) return undefined;
    return this.members.find(
      (member) =>
        member.fields['instanceId'] === instanceId && (member.joined || member.hasTemporarilyLeft),
    );
  }

  /** Whether the step is a join without a rack, of a member or instance that has had one. */
  mayClearRack(step: Step): boolean {
    const { memberId, instanceId, rackId } = this.#sentIn(step);
    const ids = [memberId, instanceId];
    return step.do === 'join' && rackId === null && ids.some((id) => this.#withRack.has(id));
  }

  #sentIn(step: Step): Fields {
    const { instanceId = null, rackId = null } = this.#members.get(step.as ?? '')?.fields ?? {};
    const defaults = { memberId: step.as, instanceId, rackId: step.do === 'join' ? rackId : null };
    return { ...defaults, ...(step['send'] as Fields | undefined) };
  }

  #observeRack(step: Step, response: Fields): void {
    if ((response['errorCode'] ?? 0) !== 0) return;
    const { memberId, instanceId, rackId } = this.#sentIn(step);
    if (instanceId !== null) this.#instanceIds.set(memberId, instanceId);
    if (rackId !== null) this.#withRack.add(memberId);
    if (this.#withRack.has(memberId)) this.#withRack.add(this.#instanceIds.get(memberId));
  }

  /** Updates the view with the response to a step. */
  observe(step: Step, response: unknown): void {
    if (HEARTBEATS.has(step.do)) this.#observeHeartbeat(step, (response ?? {}) as Fields);
    if (step.do === 'settle') this.#observeSettle((response ?? {}) as Fields);
    if (step.do === 'deleteGroup') this.#observeDeletion((response ?? {}) as Fields);
    this.#observeTopics(step, (response ?? {}) as Fields);
  }

  #observeHeartbeat(step: Step, response: Fields): void {
    this.#observeRack(step, response);
    const known = this.#members.get(step.as ?? '');
    if (known === undefined || step['lose'] === true) return;
    const errorCode = Number(response['errorCode'] ?? 0);
    if (FENCING_ERRORS.has(errorCode)) this.#members.set(known.alias, { ...known, mustJoin: true });
    if (errorCode !== 0 || 'failure' in response) return;
    const epoch = Number(response['memberEpoch']);
    const joined = epoch >= 0;
    this.hasGroup = true;
    const hasTasks = response['activeTasks'] !== undefined;
    if (joined && known.fields['instanceId'] !== undefined) {
      for (const other of this.incarnationsOf(known)) {
        this.#members.set(other.alias, { ...other, joined: false, hasTemporarilyLeft: false });
      }
    }
    this.#members.set(known.alias, {
      ...known,
      epoch,
      joined,
      mustJoin: false,
      hasTemporarilyLeft: epoch === -2,
      owned: hasTasks ? tasksOf(response) : step.do === 'join' ? NO_TASKS : known.owned,
      unacknowledged: joined && (hasTasks || (known.unacknowledged && step.do !== 'ack')),
    });
  }

  #observeSettle(response: Fields): void {
    for (const [alias, member] of Object.entries((response['members'] ?? {}) as Fields)) {
      const known = this.#members.get(alias);
      const result = member as Fields;
      if (known === undefined || 'errorCode' in result) continue;
      const epoch = Number(result['memberEpoch']);
      this.#members.set(alias, { ...known, epoch, owned: tasksOf(result), unacknowledged: false });
    }
  }

  #observeDeletion(response: Fields): void {
    const results = (response['results'] ?? []) as readonly Fields[];
    const isDeleted = results.some(
      ({ groupId, errorCode }) => groupId === '{group}' && errorCode === 0,
    );
    if (isDeleted) this.hasGroup = false;
  }

  #observeTopics(step: Step, response: Fields): void {
    if (step.do === 'createTopics' || step.do === 'createPartitions') {
      for (const [name, count] of Object.entries(step['topics'] as Record<string, number>)) {
        if (response[name] !== 0) continue;
        this.topics.set(name, count);
        this.hasShrunk ||= count < (this.#deleted.get(name) ?? 0);
      }
    }
    if (step.do === 'deleteTopics') {
      for (const name of step['topics'] as readonly string[]) {
        if (response[name] !== 0) continue;
        this.#deleted.set(name, this.topics.get(name) ?? 0);
        this.topics.delete(name);
      }
    }
  }
}

function tasksOf(response: Fields): OwnedTasks {
  const { activeTasks = {}, standbyTasks = {}, warmupTasks = {} } = response as Partial<OwnedTasks>;
  return { activeTasks, standbyTasks, warmupTasks };
}
