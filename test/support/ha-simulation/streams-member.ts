import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { streamsJoin } from '../migration/scripted-members.ts';
import { StreamThread } from './stream-thread.ts';

/** A thread that uses the streams protocol. */
export class StreamsMember extends StreamThread {
  readonly protocol = 'streams';

  override leave(): void {
    if (this.memberId !== '') void this.call('StreamsGroupHeartbeat', { memberEpoch: -1 });
    super.leave();
  }

  protected async step(): Promise<void> {
    this.memberId ||= this.world.nextId('streams-member');
    const partitions = [...this.tasks.keys()];
    const activeTasks = partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }];
    const response = await this.call(
      'StreamsGroupHeartbeat',
      this.memberEpoch === 0
        ? streamsJoin({ processId: this.processId })
        : { memberEpoch: this.memberEpoch, activeTasks, standbyTasks: [], warmupTasks: [] },
    );
    const code = response?.errorCode;
    if (code === ERROR_CODES.UNKNOWN_MEMBER_ID || code === ERROR_CODES.FENCED_MEMBER_EPOCH)
      return this.dropMembership();
    if (response === undefined || code !== ERROR_CODES.NONE)
      return this.handleOtherError('StreamsGroupHeartbeat', code);
    if (response.memberEpoch !== this.memberEpoch)
      this.world.invariants.acknowledged(this.groupId, this.memberId, response.memberEpoch);
    this.memberEpoch = response.memberEpoch;
    this.assign(response.activeTasks?.flatMap((tasks) => tasks.partitions) ?? partitions);
  }
}
