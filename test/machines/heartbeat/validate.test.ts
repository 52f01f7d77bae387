import { expect } from 'chai';
import { validateHeartbeat } from '../../../machines/heartbeat/validate.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

const subtopology = {
  subtopologyId: '0',
  sourceTopics: ['in'],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
};

const join: HeartbeatRequest = {
  groupId: 'g',
  memberId: 'A',
  memberEpoch: 0,
  endpointInformationEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 60_000,
  topology: { epoch: 0, subtopologies: [subtopology] },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
  processId: null,
  userEndpoint: null,
  clientTags: null,
  taskOffsets: null,
  taskEndOffsets: null,
  shutdownApplication: false,
};
const heartbeat: HeartbeatRequest = {
  ...join,
  memberEpoch: 5,
  rebalanceTimeoutMs: -1,
  topology: null,
  activeTasks: null,
  standbyTasks: null,
  warmupTasks: null,
};

/** Returns the error code and message, or undefined if the request is valid. */
function validationError(request: HeartbeatRequest, behaviour = kip): string | undefined {
  try {
    validateHeartbeat(request, behaviour);
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return `${error.error}: ${error.text}`;
  }
}

describe('validateHeartbeat()', () => {
  it('accepts a join, a regular heartbeat and a minimal leave', () => {
    expect(validationError(join)).to.equal(undefined);
    expect(validationError(heartbeat)).to.equal(undefined);
    expect(validationError({ ...heartbeat, memberEpoch: -1 })).to.equal(undefined);
  });

  it('reports the first of several invalid fields (REQ-6 to REQ-10)', () => {
    const faults: readonly [string, Partial<HeartbeatRequest>][] = [
      ['MemberId', { memberId: ' ' }],
      ['GroupId', { groupId: '' }],
      ['InstanceId', { instanceId: '\t' }],
      ['RackId', { rackId: '' }],
      ['RebalanceTimeoutMs', { rebalanceTimeoutMs: -1 }],
      ['ActiveTasks', { activeTasks: null }],
      ['StandbyTasks', { standbyTasks: readTasks('0:[1]') }],
      ['WarmupTasks', { warmupTasks: readTasks('0:[1]') }],
      ['Topology', { topology: null }],
    ];
    for (const behaviour of [kip, kafka]) {
      for (let from = 0; from < faults.length; from++) {
        const request = Object.assign({ ...join }, ...faults.slice(from).map(([, fault]) => fault));
        const name = faults[from]?.[0];
        expect(validationError(request, behaviour)).to.match(
          new RegExp(`^INVALID_REQUEST: ${name} `),
        );
      }
    }
  });

  it('reports a temporary leave without an instance id before incomplete task lists (REQ-13, REQ-15)', () => {
    const request = { ...heartbeat, memberEpoch: -2, activeTasks: [] };
    expect(validationError(request)).to.match(/^INVALID_REQUEST: InstanceId /);
  });

  it('rejects epochs below -2 (REQ-14)', () => {
    expect(validationError({ ...heartbeat, memberEpoch: -3 })).to.match(
      /^INVALID_REQUEST: MemberEpoch /,
    );
  });

  it('rejects a request with only some of the three task lists (REQ-15)', () => {
    for (const memberEpoch of [5, -1]) {
      expect(validationError({ ...heartbeat, memberEpoch, warmupTasks: [] })).to.match(
        /^INVALID_REQUEST: Acti/,
      );
    }
  });

  it('rejects a topology outside a join (REQ-15)', () => {
    for (const memberEpoch of [5, -1]) {
      const request = { ...heartbeat, memberEpoch, topology: join.topology };
      expect(validationError(request)).to.match(/^INVALID_REQUEST: Topology /);
    }
  });

  it('rejects a task in two roles, except in the kafka profile (REQ-15, X8)', () => {
    const own = readTasks('0:[0]');
    const request = { ...heartbeat, activeTasks: own, standbyTasks: own, warmupTasks: [] };
    expect(validationError(request)).to.match(/^INVALID_REQUEST: A task /);
    expect(validationError(request, kafka)).to.equal(undefined);
  });

  it('rejects a rebalance timeout of 0, except in the kafka profile (REQ-10, X9)', () => {
    const request = { ...join, rebalanceTimeoutMs: 0 };
    expect(validationError(request)).to.match(/^INVALID_REQUEST: RebalanceTimeoutMs /);
    expect(validationError(request, kafka)).to.equal(undefined);
  });

  const withPattern = {
    epoch: 0,
    subtopologies: [{ ...subtopology, sourceTopicRegex: ['a.*'] }],
  };

  it('rejects unsupported patterns before any other check (REQ-12, X10, R-9)', () => {
    const text =
      'INVALID_REQUEST: Cannot use topology: subtopology "0" has a source topic pattern, but patterns are disabled';
    expect(validationError({ ...join, memberId: '', topology: withPattern }, kafka)).to.equal(text);
    const withoutPatterns = resolveBehaviour('kip', { resolveSourceTopicRegex: false });
    expect(
      validationError({ ...join, memberId: '', topology: withPattern }, withoutPatterns),
    ).to.equal(text);
    expect(validationError({ ...heartbeat, memberId: '' }, kafka)).to.match(
      /^INVALID_REQUEST: MemberId /,
    );
  });

  it('rejects a malformed pattern after all other checks (R-1)', () => {
    const patternSearch = {
      kind: 'refused',
      error: 'INVALID_REGULAR_EXPRESSION',
      reason: 'it is odd',
    } as const;
    const request = { ...join, topology: withPattern, patternSearch };
    expect(validationError(request)).to.equal(
      'INVALID_REGULAR_EXPRESSION: Cannot use topology: it is odd',
    );
    expect(validationError({ ...request, rackId: '' })).to.match(/^INVALID_REQUEST: RackId /);
    expect(validationError({ ...request, patternSearch: undefined })).to.equal(undefined);
  });

  it('validates the topology after the other fields (REQ-11)', () => {
    const changelog = { name: 'c', partitions: 3, replicationFactor: 0, topicConfigs: [] };
    const subtopologies = [{ ...subtopology, stateChangelogTopics: [changelog] }];
    const request = { ...join, topology: { epoch: 0, subtopologies } };
    expect(validationError(request)).to.match(/^STREAMS_INVALID_TOPOLOGY: /);
    expect(validationError({ ...request, rackId: '' })).to.match(/^INVALID_REQUEST: RackId /);
  });
});
