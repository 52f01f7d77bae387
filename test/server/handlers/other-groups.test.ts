import { expect } from 'chai';
import type { ErrorName } from '../../../machines/model/errors.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import type { Handler } from '../../../src/server/dispatch.ts';
import {
  handleJoinGroup,
  handleOtherHeartbeat,
} from '../../../src/server/handlers/other-groups.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { createStandalone } from '../../../src/server/standalone.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { apis } from '../../../src/wire/apis.ts';
import { errorName } from '../../../src/wire/errors.ts';
import {
  decodeRequestHeader,
  decodeResponseFrame,
  encodeRequestFrame,
} from '../../../src/wire/headers.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

/** The state of the streams group `g`, or `absent` if there is none. */
type ExistingGroup = Extract<GroupState, 'Stable' | 'Empty'> | 'absent';

const LENGTH_BYTES = 4;
const DENY_GROUPS: Authorizer = { allows: (_, _operation, type) => type !== 'GROUP' };

/** Sends a request to a standalone coordinator whose group lookup returns `existing`. */
async function send<N extends ApiName>(
  existing: ExistingGroup | ErrorName,
  name: N,
  version: number,
  body: RequestInput<N>,
  change: { readonly authorizer?: Authorizer } = {},
): Promise<ResponseOf<N>> {
  const isState = existing === 'Stable' || existing === 'Empty';
  const dependencies = await standaloneDependencies({
    streamsGroup: async () => ({
      error: isState || existing === 'absent' ? 'NONE' : existing,
      state: isState ? existing : undefined,
    }),
  });
  const { handlers } = createStandalone({ ...dependencies, ...change });
  const handler = handlers.get(apis[name].key) as Handler;
  const header = { correlationId: 0, clientId: 'c' };
  const frame = encodeRequestFrame(name, version, header, body).subarray(LENGTH_BYTES);
  const { bodyOffset } = decodeRequestHeader(frame);
  const response = await handler({ ...incoming(version), frame, bodyOffset });
  return decodeResponseFrame(name, version, (response as Buffer).subarray(LENGTH_BYTES));
}

const consumers = { protocolType: 'consumer', protocolName: 'range' };
const consumerHeartbeat = {
  groupId: 'g',
  memberId: 'c',
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 1,
  subscribedTopicNames: [],
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: [],
};
const classicJoin = { groupId: 'g', memberId: '', protocolType: 'consumer' };

describe('other group types in standalone mode (S42)', () => {
  for (const [existing, memberId, errorCode, expectedMemberId] of [
    ['Stable', '', 23, ''],
    ['Stable', 'a', 23, ''],
    ['Empty', '', 35, ''],
    ['Empty', 'ghost', 25, 'ghost'],
    ['absent', '', 35, ''],
    ['absent', 'ghost', 25, 'ghost'],
    ['COORDINATOR_LOAD_IN_PROGRESS', '', 14, ''],
  ] as const) {
    it(`JoinGroup with member id "${memberId}" returns ${errorName(errorCode)} if the group is ${existing} (MEM-2, O-3)`, async () => {
      for (const version of [0, 6, 7, 9]) {
        const response = await send(existing, 'JoinGroup', version, { ...classicJoin, memberId });
        expect(response).to.deep.equal({
          throttleTimeMs: 0,
          errorCode,
          generationId: -1,
          protocolType: null,
          protocolName: version >= 7 ? null : '',
          leader: '',
          skipAssignment: false,
          memberId: expectedMemberId,
          members: [],
        });
      }
    });
  }

  for (const existing of ['Stable', 'Empty', 'absent'] as const) {
    it(`SyncGroup, Heartbeat and LeaveGroup return UNKNOWN_MEMBER_ID if the group is ${existing}`, async () => {
      const member = { groupId: 'g', memberId: 'a' };
      const sync = { ...member, generationId: 2, protocolType: 'consumer', protocolName: 'range' };
      expect((await send(existing, 'SyncGroup', 5, sync)).errorCode).to.equal(25);
      const unnamed = { ...sync, protocolName: null };
      expect((await send(existing, 'SyncGroup', 4, unnamed)).errorCode).to.equal(25);
      expect((await send(existing, 'SyncGroup', 5, unnamed)).errorCode).to.equal(23);
      const heartbeat = await send(existing, 'Heartbeat', 4, { ...member, generationId: 2 });
      expect(heartbeat.errorCode).to.equal(25);
      expect((await send(existing, 'LeaveGroup', 2, member)).errorCode).to.equal(25);
    });

    it(`a batched LeaveGroup returns UNKNOWN_MEMBER_ID per member if the group is ${existing}`, async () => {
      const members = [{ memberId: 'a' }, { memberId: '', groupInstanceId: 'i' }];
      expect(await send(existing, 'LeaveGroup', 5, { groupId: 'g', members })).to.deep.equal({
        throttleTimeMs: 0,
        errorCode: 0,
        members: [
          { memberId: 'a', groupInstanceId: null, errorCode: 25 },
          { memberId: '', groupInstanceId: 'i', errorCode: 25 },
        ],
      });
    });
  }

  for (const name of ['ConsumerGroupHeartbeat', 'ShareGroupHeartbeat'] as const) {
    for (const [existing, errorCode] of [
      ['Stable', 69],
      ['Empty', 69],
      ['absent', 35],
      ['NOT_COORDINATOR', 16],
    ] as const) {
      it(`${name} returns ${errorName(errorCode)} if the group is ${existing} (MEM-2)`, async () => {
        const response = await send(existing, name, 1, {
          groupId: 'g',
          memberId: 'c',
          memberEpoch: 0,
        });
        expect({ ...response, errorMessage: response.errorMessage !== null }).to.deep.equal({
          throttleTimeMs: 0,
          errorCode,
          errorMessage: errorCode === 69,
          memberId: null,
          memberEpoch: 0,
          heartbeatIntervalMs: 0,
          assignment: null,
        });
      });
    }
  }

  for (const name of ['ConsumerGroupDescribe', 'ShareGroupDescribe'] as const) {
    it(`${name} returns GROUP_ID_NOT_FOUND, or INVALID_GROUP_ID for an empty id`, async () => {
      const { groups } = await send('Stable', name, 1, { groupIds: ['g', 'h', ''] });
      expect(groups.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([
        ['g', 69],
        ['h', 69],
        ['', 24],
      ]);
    });
  }

  it('returns INVALID_GROUP_ID for an empty classic group id, and GROUP_AUTHORIZATION_FAILED without READ', async () => {
    const codes = async (
      existing: ExistingGroup,
      groupId: string,
      change: { readonly authorizer?: Authorizer } = {},
    ) => [
      (await send(existing, 'JoinGroup', 9, { ...classicJoin, groupId }, change)).errorCode,
      (await send(existing, 'SyncGroup', 5, { ...consumers, groupId }, change)).errorCode,
      (await send(existing, 'Heartbeat', 4, { groupId }, change)).errorCode,
      (await send(existing, 'LeaveGroup', 5, { groupId }, change)).errorCode,
      (await send(existing, 'ConsumerGroupHeartbeat', 1, { groupId }, change)).errorCode,
      (await send(existing, 'ShareGroupHeartbeat', 1, { groupId }, change)).errorCode,
    ];
    expect(await codes('absent', '')).to.deep.equal([24, 24, 24, 24, 35, 35]);
    const authorizer = DENY_GROUPS;
    expect(await codes('Stable', 'g', { authorizer })).to.deep.equal([30, 30, 30, 30, 30, 30]);
  });

  it('logs a rejection once per client, unless the id belongs to a streams group', async () => {
    let state: GroupState | undefined;
    const dependencies = await standaloneDependencies({
      streamsGroup: async () => ({ error: 'NONE', state }),
    });
    const join = handleJoinGroup(dependencies);
    const heartbeat = handleOtherHeartbeat(dependencies);
    const request = { ...classicJoin, sessionTimeoutMs: 1, rebalanceTimeoutMs: 1 };
    const send = async () => {
      const more = { groupInstanceId: null, protocols: [], reason: null };
      await join({ ...request, ...more }, incoming(9));
      await heartbeat({ ...consumerHeartbeat }, incoming(1));
    };
    state = 'Stable';
    await send();
    expect(dependencies.log.nonDebugLines).to.deep.equal([]);
    state = undefined;
    await send();
    await send();
    const fields = { clientId: 'client-A', groupId: 'g' };
    const text = 'Rejected a member: classic, consumer and share groups require --upstream';
    const line = { level: 'info', fields, text };
    expect(dependencies.log.nonDebugLines).to.deep.equal([line, line]);
  });
});
