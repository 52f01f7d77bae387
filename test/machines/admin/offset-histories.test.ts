import { expect } from 'chai';
import { decideDelete } from '../../../machines/admin/delete.ts';
import {
  decideCommit,
  decideExpiry,
  decideOffsetDelete,
  decideTopicsDeleted,
} from '../../../machines/admin/offsets.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { GroupDecision } from '../../../machines/state/decision.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { fc } from '../../support/fast-check.ts';
import { topicIdOf, topicsOf } from '../../support/machines/topology-samples.ts';
import { compacted } from '../../support/store/group-records.ts';
import { COORDINATOR, entryOf, GROUP, groupRecords } from '../group-samples.ts';

const TOPICS = topicsOf({ in: 3, other: 2 });

type Step =
  | { readonly kind: 'commit'; readonly topic: string; readonly partition: number; offset: bigint }
  | { readonly kind: 'offsetDelete'; readonly topic: string; readonly partition: number }
  | { readonly kind: 'topicDeleted'; readonly topic: string }
  | { readonly kind: 'expire' | 'delete' | 'start' };

const topic = fc.constantFrom('in', 'other');
const partition = fc.nat({ max: 2 });
const steps = fc.array(
  fc.record({
    afterMs: fc.nat({ max: 400 }),
    step: fc.oneof<fc.Arbitrary<Step>[]>(
      fc.record({
        kind: fc.constant('commit'),
        topic,
        partition,
        offset: fc.bigInt(-1n, 2n ** 62n),
      }),
      fc.record({
        kind: fc.constant('commit'),
        topic,
        partition,
        offset: fc.bigInt(-1n, 2n ** 62n),
      }),
      fc.record({ kind: fc.constant('offsetDelete'), topic, partition }),
      fc.record({ kind: fc.constant('topicDeleted'), topic }),
      fc.record({ kind: fc.constantFrom('expire', 'delete', 'start') }),
    ),
  }),
  { maxLength: 25 },
);

function decide(
  entry: GroupEntry,
  step: Step,
  nowMs: number,
): Pick<GroupDecision<unknown>, 'records'> | undefined {
  switch (step.kind) {
    case 'commit': {
      const { offset } = step;
      const committed = { partition: step.partition, offset, leaderEpoch: -1, metadata: '' };
      const request = {
        groupId: GROUP,
        memberId: '',
        memberEpoch: -1,
        instanceId: null,
        transactional: false,
        apiVersion: 9,
        topics: [{ name: step.topic, topicId: UNKNOWN_TOPIC_ID, partitions: [committed] }],
      };
      return decideCommit(entry, request, { nowMs, topics: TOPICS, coordinator: COORDINATOR });
    }
    case 'offsetDelete': {
      const topics = [{ name: step.topic, partitions: [step.partition] }];
      return decideOffsetDelete(entry, { groupId: GROUP, topics }, { topics: TOPICS });
    }
    case 'topicDeleted':
      return decideTopicsDeleted(entry, new Map([[step.topic, topicIdOf(step.topic)]]));
    case 'expire':
      return decideExpiry(entry, { nowMs, coordinator: COORDINATOR });
    case 'delete':
      return decideDelete(entry);
    case 'start':
      return { records: groupRecords() };
  }
}

/** A simple reference model of a group. Offsets are keyed by `topic-partition`. */
class ReferenceGroup {
  hasGroup = false;
  readonly offsets = new Map<string, { readonly offset: bigint; readonly atMs: number }>();

  apply(step: Step, nowMs: number): void {
    if (step.kind === 'commit') {
      const exists = step.partition < (TOPICS.topic(step.topic)?.partitionCount ?? 0);
      if (exists) {
        const key = `${step.topic}-${step.partition}`;
        this.offsets.set(key, { offset: step.offset, atMs: nowMs });
      }
    } else if (step.kind === 'offsetDelete') {
      this.offsets.delete(`${step.topic}-${step.partition}`);
    } else if (step.kind === 'topicDeleted') {
      this.#drop((key) => key.startsWith(`${step.topic}-`));
    } else if (step.kind === 'expire') {
      this.#drop((_, atMs) => nowMs - atMs >= COORDINATOR.offsetsRetentionMs);
      if (this.offsets.size === 0) this.hasGroup = false;
    } else if (step.kind === 'delete') {
      this.#drop(() => true);
      this.hasGroup = false;
    } else {
      this.hasGroup = true;
    }
  }

  #drop(shouldDelete: (key: string, atMs: number) => boolean): void {
    for (const [key, { atMs }] of this.offsets)
      if (shouldDelete(key, atMs)) this.offsets.delete(key);
  }
}

/** Returns the observable state of an entry as plain data. */
function snapshot(entry: GroupEntry) {
  const offsets = [...entry.offsets].flatMap(([name, partitions]) =>
    [...partitions].map(([index, committed]) => [
      `${name}-${index}`,
      { offset: committed.offset, atMs: committed.commitTimestampMs },
    ]),
  );
  return {
    hasGroup: entry.group !== undefined,
    epochs: [entry.group?.groupEpoch, entry.group?.assignmentEpoch, entry.group?.topology?.epoch],
    offsets: Object.fromEntries(offsets),
  };
}

describe('random commits, deletions and expiry in an empty group', () => {
  it('match the reference model, and replay to the live state with or without compaction', async () => {
    await fc.assert(
      fc.property(steps, (history) => {
        const model = new ReferenceGroup();
        const log: GroupRecord[] = [];
        let entry = emptyGroupEntry(GROUP);
        let nowMs = 0;
        for (const { afterMs, step } of history) {
          nowMs += afterMs;
          let records: readonly GroupRecord[] = [];
          try {
            records = decide(entry, step, nowMs)?.records ?? [];
          } catch (error) {
            if (!(error instanceof ApiError)) throw error;
            expect(error.error).to.equal('GROUP_ID_NOT_FOUND');
          }
          entry = records.reduce(apply, entry);
          log.push(...records);
          model.apply(step, nowMs);

          const { hasGroup, offsets } = snapshot(entry);
          expect({ hasGroup, offsets }).to.deep.equal({
            hasGroup: model.hasGroup,
            offsets: Object.fromEntries(model.offsets),
          });
          expect(snapshot(entryOf(log))).to.deep.equal(snapshot(entry));
          expect(snapshot(entryOf(compacted(log)))).to.deep.equal(snapshot(entry));
        }
      }),
      { numRuns: 200 },
    );
  });
});
