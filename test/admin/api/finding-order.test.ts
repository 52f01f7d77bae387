import { expect } from 'chai';
import { causesFirst, worstSeverity } from '../../../src/admin/api/diagnosis/finding-order.ts';

describe('the order of findings', () => {
  const ORDERED = [
    { kind: 'brokersUnreachable', severity: 'warning' },
    { kind: 'missingInternalTopics', severity: 'error' },
    { kind: 'shutdown', severity: 'error' },
    { kind: 'loginRejected', severity: 'warning' },
    { kind: 'failingInstance', severity: 'warning' },
    { kind: 'stalledTask', severity: 'warning', sortAs: 'restartLoop' },
    { kind: 'failingInstance', severity: 'warning', sortAs: 'failingApplication' },
    { kind: 'disconnectedProcess', severity: 'warning' },
    { kind: 'deletedRecords', severity: 'warning' },
    { kind: 'stalledTask', severity: 'warning' },
    { kind: 'emptyGroup', severity: 'warning' },
    { kind: 'brokersUnreachable', severity: 'info' },
    { kind: 'assigning', severity: 'info' },
  ] as const;

  it('puts causes before their effects, and no info before a warning', () => {
    expect(ORDERED.toReversed().sort(causesFirst)).to.deep.equal(ORDERED);
  });

  it('keeps the severity of an error that follows an outage', () => {
    expect(worstSeverity(ORDERED)).to.equal('error');
  });
});
