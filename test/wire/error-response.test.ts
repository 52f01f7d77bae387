import { expect } from 'chai';
import { responseBody, withBody } from '../../src/gateway/proxy/local-response.ts';
import { GROUP_APIS, type GroupApi } from '../../src/server/api-traits.ts';
import { replyWithError } from '../../src/server/reply-with-error.ts';
import { apis, type RequestInput } from '../../src/wire/apis.ts';
import { collectErrorCodes } from '../../src/wire/collect-error-codes.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { OFFSET_FETCH_GROUPS_SINCE } from '../../src/wire/messages/offset-fetch.ts';
import { incoming } from '../support/server/incoming.ts';

const ERROR = ERROR_CODES.NOT_COORDINATOR;
const commit = { topics: [{ name: 'in', partitions: [{}] }] };
const configs = { resources: [{}] };
/** The requests whose entries the response repeats. */
const REQUESTS: { readonly [N in GroupApi]?: RequestInput<N> } = {
  StreamsGroupDescribe: { groupIds: ['g'] },
  ConsumerGroupDescribe: { groupIds: ['g'] },
  DescribeGroups: { groups: ['g'] },
  DeleteGroups: { groupsNames: ['g'] },
  OffsetCommit: commit,
  TxnOffsetCommit: commit,
  DescribeConfigs: configs,
  AlterConfigs: configs,
  IncrementalAlterConfigs: configs,
};

function rejected<N extends GroupApi>(api: N, version: number, body: RequestInput<N>) {
  const request = withBody(api, incoming(version), body);
  return responseBody(api, request, replyWithError(api, request, ERROR, 'Why'));
}

function offsetFetch(version: number): RequestInput<'OffsetFetch'> {
  const group = { groupId: 'g', topics: [{ name: 'in', partitionIndexes: [3] }] };
  return version >= OFFSET_FETCH_GROUPS_SINCE ? { groups: [group] } : group;
}

describe('errorResponse()', () => {
  it('carries the error in every version of every group API', () => {
    for (const api of GROUP_APIS) {
      for (let version = apis[api].minVersion; version <= apis[api].maxVersion; version++) {
        const body = api === 'OffsetFetch' ? offsetFetch(version) : (REQUESTS[api] ?? {});
        const codes = collectErrorCodes(api, rejected(api, version, body));
        expect([...codes], `${api} version ${version}`).to.deep.equal([ERROR]);
      }
    }
  });

  it('lists the partitions of an OffsetFetch only if the version has no group error', () => {
    const topics = (version: number) =>
      rejected('OffsetFetch', version, offsetFetch(version)).topics;
    const partition = { partitionIndex: 3, committedOffset: -1n, committedLeaderEpoch: -1 };
    expect(topics(1)).to.deep.equal([
      { name: 'in', partitions: [{ ...partition, metadata: '', errorCode: ERROR }] },
    ]);
    expect(topics(2)).to.deep.equal([]);
  });

  it('gives JoinGroup a null protocol name as Kafka does, or an empty one if its version has no null', () => {
    const names = [6, 7].map((version) => rejected('JoinGroup', version, {}).protocolName);
    expect(names).to.deep.equal(['', null]);
  });
});
