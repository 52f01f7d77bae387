import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { toWireResponse } from '../../../src/server/handlers/heartbeat.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { IDLE_RESPONSE } from '../../support/server/fake-group-coordinator.ts';

const FULL: HeartbeatResponse = {
  ...IDLE_RESPONSE,
  statuses: [
    { status: 'STALE_TOPOLOGY', detail: 'a' },
    { status: 'MISSING_SOURCE_TOPICS', detail: 'b' },
    { status: 'INCORRECTLY_PARTITIONED_TOPICS', detail: 'c' },
    { status: 'MISSING_INTERNAL_TOPICS', detail: 'd' },
    { status: 'SHUTDOWN_APPLICATION', detail: 'e' },
    { status: 'ASSIGNMENT_DELAYED', detail: 'f' },
    { status: 'MISSING_CLIENT_TAGS', detail: 'g' },
  ],
  activeTasks: [{ subtopologyId: '0', partitions: [0, 1] }],
  standbyTasks: [],
  warmupTasks: [{ subtopologyId: '1', partitions: [2] }],
  endpointInformationEpoch: 4,
  partitionsByUserEndpoint: [
    {
      userEndpoint: { host: 'h', port: 65_535 },
      activePartitions: [{ topic: 'in', partitions: [0] }],
      standbyPartitions: [],
    },
  ],
  topologyDescriptionRequired: true,
};

function encode(response: HeartbeatResponse, version: number, profile: 'kip' | 'kafka' = 'kip') {
  const body = toWireResponse(response, version, resolveBehaviour(profile));
  return encodeResponseFrame('StreamsGroupHeartbeat', version, 1, body);
}

function roundTrip(response: HeartbeatResponse, version: number, profile: 'kip' | 'kafka' = 'kip') {
  const frame = encode(response, version, profile).subarray(4);
  return decodeResponseFrame('StreamsGroupHeartbeat', version, frame);
}

describe('toWireResponse()', () => {
  const { statuses: _statuses, acceptableRecoveryLag: _lag, error: _error, ...same } = FULL;
  const status = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((statusDetail, statusCode) => ({
    statusCode,
    statusDetail,
  }));

  it('encodes an int64 lag and the description flag in version 1', () => {
    expect(roundTrip(FULL, 1)).to.deep.equal({
      ...same,
      throttleTimeMs: 0,
      errorCode: 0,
      status,
      acceptableRecoveryLagLegacy: 0,
      acceptableRecoveryLag: 10_000n,
    });
  });

  it('encodes an int32 lag and no description flag in version 0 (X25)', () => {
    expect(roundTrip(FULL, 0)).to.deep.equal({
      ...same,
      throttleTimeMs: 0,
      errorCode: 0,
      status,
      acceptableRecoveryLagLegacy: 10_000,
      acceptableRecoveryLag: -1n,
      topologyDescriptionRequired: false,
    });
  });

  it('sets the version 0 lag to 0 in the kafka profile (X25)', () => {
    expect(roundTrip(FULL, 0, 'kafka').acceptableRecoveryLagLegacy).to.equal(0);
  });

  it('clamps the version 0 lag to a non-negative int32', () => {
    const lagOf = (acceptableRecoveryLag: bigint) =>
      roundTrip({ ...FULL, acceptableRecoveryLag }, 0).acceptableRecoveryLagLegacy;
    expect([2n ** 31n - 1n, 2n ** 31n, 2n ** 63n - 1n, -1n].map(lagOf)).to.deep.equal([
      2_147_483_647, 2_147_483_647, 2_147_483_647, 0,
    ]);
  });

  const assigned: HeartbeatResponse = {
    ...IDLE_RESPONSE,
    activeTasks: [{ subtopologyId: '0', partitions: [0, 1] }],
    standbyTasks: [],
    warmupTasks: [],
  };

  it('matches the golden bytes in both versions', () => {
    expect(encode(assigned, 0).toString('hex')).to.equal(
      '00000034000000010000000000000000026d0000000200001388000027100000ea6001' +
        '0202300300000000000000010001010000000000' +
        '00',
    );
    expect(encode(assigned, 1).toString('hex')).to.equal(
      '00000039000000010000000000000000026d00000002000013880000ea60000000000000271001' +
        '020230030000000000000001000101000000000000' +
        '00',
    );
  });
});
