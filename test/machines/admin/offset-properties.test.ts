import { expect } from 'chai';
import { decideCommit, decideExpiry, validateCommit } from '../../../machines/admin/offsets.ts';
import { apply } from '../../../machines/state/apply.ts';
import { fc } from '../../support/fast-check.ts';
import { COORDINATOR, entryOf, offsetRecord } from '../group-samples.ts';
import { CONTEXT, commitOf, EMPTY, LIVE, SIMPLE, TOPICS, withOffsets } from './offset-samples.ts';

describe('offset properties', () => {
  const entries = fc.constantFrom(undefined, EMPTY, SIMPLE, LIVE, withOffsets(LIVE));
  const requests = fc
    .record({
      memberId: fc.constantFrom('', 'A', 'Z'),
      memberEpoch: fc.integer({ min: -2, max: 7 }),
      instanceId: fc.constantFrom(null, 'i'),
      transactional: fc.boolean(),
      apiVersion: fc.constantFrom(2, 5, 6, 8, 9, 10),
      in: fc.uniqueArray(fc.nat({ max: 5 })),
      other: fc.uniqueArray(fc.nat({ max: 1 })),
    })
    .map(({ in: ins, other, ...rest }) => commitOf({ in: ins, other }, rest));

  it('decideCommit() agrees with validateCommit() and stores every accepted offset', async () => {
    await fc.assert(
      fc.property(entries, requests, (entry, request) => {
        const decision = decideCommit(entry, request, CONTEXT);
        const response = validateCommit(entry, request, TOPICS, COORDINATOR);
        expect(decision.reply).to.deep.equal({ kind: 'response', value: response });
        const after = decision.records.reduce(apply, entry ?? entryOf([]));
        const accepted = response.topics.flatMap(({ name, partitions }) =>
          partitions.flatMap(({ partition, error }) =>
            error === 'NONE' ? [[name, partition] as const] : [],
          ),
        );
        expect(decision.records).to.have.length(accepted.length);
        for (const [topic, partition] of accepted) {
          expect(after.offsets.get(topic)?.get(String(partition))?.commitTimestampMs).to.equal(
            5_000,
          );
        }
      }),
      { numRuns: 500 },
    );
  });

  it('all existing partitions in a commit get the same member or epoch error', async () => {
    await fc.assert(
      fc.property(entries, requests, (entry, request) => {
        const errors = validateCommit(entry, request, TOPICS, COORDINATOR).topics.flatMap((topic) =>
          topic.partitions.map((partition) => partition.error),
        );
        const rest = errors.filter((error) => error !== 'UNKNOWN_TOPIC_OR_PARTITION');
        expect(new Set(rest).size).to.be.at.most(1);
      }),
    );
  });

  const offsets = fc.array(
    fc.record({
      topic: fc.constantFrom('in', 'other'),
      partition: fc.nat({ max: 3 }),
      commitTimestampMs: fc.nat({ max: 3_000 }),
      expireTimestampMs: fc.constantFrom(-1, -1, 1_500),
    }),
    { maxLength: 8 },
  );

  it('expiry is idempotent and keeps recent offsets and those of subscribed topics', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(EMPTY, LIVE, entryOf([])),
        offsets,
        fc.nat({ max: 5_000 }),
        (base, committed, nowMs) => {
          const before = committed
            .map(({ topic, partition, ...rest }) => offsetRecord(topic, partition, rest))
            .reduce(apply, base);
          const context = { nowMs, coordinator: COORDINATOR };
          const decision = decideExpiry(before, context);
          let after = before;
          for (const record of decision?.records ?? []) after = apply(after, record);
          expect(decideExpiry(after, context)).to.equal(undefined);
          for (const [topic, partitions] of before.offsets) {
            for (const [partition, { commitTimestampMs, expireTimestampMs }] of partitions) {
              const end = expireTimestampMs < 0 ? commitTimestampMs + 1_000 : expireTimestampMs;
              const isKept = nowMs < end || (base === LIVE && topic === 'in');
              expect(after.offsets.get(topic)?.has(partition) ?? false).to.equal(isKept);
            }
          }
          expect(after.group === undefined).to.equal(
            base !== LIVE && (base.group === undefined || after.offsets.size === 0),
          );
        },
      ),
      { numRuns: 300 },
    );
  });
});
