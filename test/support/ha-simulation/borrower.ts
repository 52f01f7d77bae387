import { isDeepStrictEqual } from 'node:util';
import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import type { LentIdentity } from '../../../src/wire/direct-mode.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { KafkaLink } from './kafka-link.ts';
import { MEMBER_HEARTBEAT_MS } from './parameters.ts';
import type { StreamThread } from './stream-thread.ts';
import type { World } from './world.ts';

type CommitApi = 'OffsetCommit' | 'TxnOffsetCommit';

const REJECTIONS: readonly (number | undefined)[] = [
  ERROR_CODES.FENCED_INSTANCE_ID,
  ERROR_CODES.UNKNOWN_MEMBER_ID,
  ERROR_CODES.ILLEGAL_GENERATION,
  ERROR_CODES.REBALANCE_IN_PROGRESS,
  ERROR_CODES.GROUP_ID_NOT_FOUND,
];
/** The library's 3 s, scaled like the heartbeat interval. */
const CHECK_INTERVAL_MS = 0.6 * MEMBER_HEARTBEAT_MS;

/**
 * The part of the Java library that uses a lent identity: `Member`, `Loan` and `Router.commit`. It
 * neither holds writes back nor fences itself, so the broker and Headgate alone must keep it safe.
 */
export class Borrower {
  readonly link: KafkaLink;
  readonly #world: World;
  readonly #thread: StreamThread;
  readonly #sendHeartbeat: () => void;
  #state: 'borrowing' | 'rejected' | 'dependent' = 'dependent';
  #identity: LentIdentity | undefined;
  #rejection: 'none' | 'unreported' | 'reported' = 'none';
  #floorEpoch = 0;
  #hasReleased = false;
  #reported: readonly number[] = [];

  constructor(world: World, thread: StreamThread, sendHeartbeat: () => void) {
    this.#world = world;
    this.#thread = thread;
    this.#sendHeartbeat = sendHeartbeat;
    this.link = new KafkaLink(world, thread.process);
    void this.#checkPeriodically();
  }

  get hasIdentity(): boolean {
    return this.#state === 'borrowing';
  }

  /** Whether the library tells the client to retry a request that only Headgate could answer. */
  get awaitsHeartbeat(): boolean {
    return this.#state === 'rejected';
  }

  /** Notes a heartbeat, with the active tasks that it reports. */
  sending(memberEpoch: number, partitions: readonly number[] | undefined): void {
    if (this.#rejection === 'unreported') this.#rejection = 'reported';
    if (memberEpoch <= 0) {
      this.endMembership();
      this.#identity = undefined;
      this.#hasReleased = true;
      this.#reported = [];
    } else if (partitions !== undefined) {
      this.#hasReleased ||= this.#reported.some((partition) => !partitions.includes(partition));
      this.#reported = partitions;
    }
  }

  endMembership(): void {
    this.#state = 'dependent';
  }

  /** Notes the tagged field of a successful response. */
  accepted(lent: LentIdentity | 'keep' | undefined, memberEpoch: number): void {
    if (typeof lent === 'object' && !isDeepStrictEqual(lent, this.#identity)) {
      this.#identity = lent;
      this.#rejection = 'none';
      if (this.#hasReleased && !this.#world.ignoresCommitEpochs) this.#floorEpoch = memberEpoch;
      this.#hasReleased = false;
    }
    if (this.#rejection === 'unreported') this.#state = 'rejected';
    else if (typeof lent === 'object') this.#state = 'borrowing';
    else if (lent === 'keep' && this.hasIdentity) this.#world.reached('identity kept');
    else this.#state = 'dependent';
  }

  fetch(request: RequestInput<'OffsetFetch'>): Promise<ResponseOf<'OffsetFetch'> | undefined> {
    return this.link.request('OffsetFetch', request).catch(() => undefined);
  }

  /** Returns the error code, undefined after a timeout, or `headgate` if the commit must go there. */
  async commit(
    api: CommitApi,
    request: RequestInput<CommitApi>,
    onAccepted: () => void,
  ): Promise<number | undefined | 'headgate'> {
    const identity = this.#identity;
    const commitEpoch = request.generationIdOrMemberEpoch ?? 0;
    if (this.awaitsHeartbeat) return ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS;
    if (identity === undefined || !this.hasIdentity || commitEpoch < this.#floorEpoch)
      return 'headgate';
    const { generationId, memberId, instanceId: groupInstanceId } = identity;
    const body = { ...request, generationIdOrMemberEpoch: generationId, memberId, groupInstanceId };
    const execute = async () => {
      const { topics } = await this.#world.kafka.execute(api, body);
      const code = topics[0]?.partitions[0]?.errorCode;
      if (code === ERROR_CODES.NONE) onAccepted();
      this.#world.reached(`direct ${api} ${code === ERROR_CODES.NONE ? 'accepted' : 'rejected'}`);
      return code;
    };
    const code = await this.link.exchange(api, body, execute).catch(() => undefined);
    if (!REJECTIONS.includes(code)) return code;
    this.#rejected(identity);
    return ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS;
  }

  #rejected(identity: LentIdentity): void {
    if (!this.hasIdentity || identity !== this.#identity) return;
    if (this.#rejection !== 'none') {
      this.#state = 'dependent';
      return;
    }
    this.#state = 'rejected';
    this.#rejection = 'unreported';
    this.#sendHeartbeat();
  }

  async #checkPeriodically(): Promise<never> {
    const { groupId, process } = this.#thread;
    for (;;) {
      await process.sleep(CHECK_INTERVAL_MS);
      const identity = this.#identity;
      if (identity === undefined || !this.hasIdentity) continue;
      const { instanceId: groupInstanceId, ...member } = identity;
      const check = this.link.request('Heartbeat', { groupId, groupInstanceId, ...member });
      const response = await check.catch(() => undefined);
      if (REJECTIONS.includes(response?.errorCode)) this.#rejected(identity);
    }
  }
}
