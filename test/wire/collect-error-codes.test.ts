import { expect } from 'chai';
import { collectErrorCodes } from '../../src/wire/collect-error-codes.ts';

describe('collectErrorCodes()', () => {
  it('collects distinct error codes at every depth', () => {
    expect([...collectErrorCodes('StreamsGroupHeartbeat', { errorCode: 25 })]).to.deep.equal([25]);
    const partitions = [
      { partitionIndex: 0, errorCode: 113 },
      { partitionIndex: 1, errorCode: 0 },
      { partitionIndex: 2, errorCode: 3 },
      { partitionIndex: 3, errorCode: 113 },
    ];
    const topics = [{ name: 'in', partitions }];
    expect([...collectErrorCodes('OffsetCommit', { topics })]).to.deep.equal([113, 3]);
    const groups = [
      { groupId: 'g', errorCode: -1 },
      { groupId: 'h', topics },
    ];
    expect([...collectErrorCodes('OffsetFetch', { groups })]).to.deep.equal([-1, 113, 3]);
  });

  it('returns an empty set for a response without errors', () => {
    expect(
      collectErrorCodes('StreamsGroupHeartbeat', { memberId: 'm', activeTasks: null }).size,
    ).to.equal(0);
    expect(collectErrorCodes('DescribeGroups', { groups: [{ groupId: 'g' }] }).size).to.equal(0);
    expect(collectErrorCodes('ShareGroupHeartbeat', { assignment: null }).size).to.equal(0);
  });
});
