import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import {
  mentionedTopics,
  requiredTopics,
  validateTopicNames,
  validateTopology,
} from '../../../machines/topology/topology.ts';
import { apiErrorOf } from '../../support/machines/api-error-of.ts';
import {
  copartition,
  REPARTITIONED,
  STATEFUL,
  sourceSubtopology,
  subtopology,
  topicInfo,
  topology,
} from '../../support/machines/topology-samples.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

function invalidTopology(text: string) {
  return { error: 'STREAMS_INVALID_TOPOLOGY', text: `Cannot use topology: ${text}` };
}

const validationError = (behaviour: typeof kip, input: Topology) =>
  apiErrorOf(() => validateTopology(input, behaviour));

describe('validateTopicNames()', () => {
  const source = (name: string) => topology(sourceSubtopology('0', { sourceTopics: [name] }));

  it('rejects Kafka internal topics in every role (A-3)', () => {
    const roles: Partial<Subtopology>[] = [
      { sourceTopics: ['__consumer_offsets'] },
      { repartitionSinkTopics: ['__consumer_offsets'] },
      { repartitionSourceTopics: [topicInfo('__consumer_offsets')] },
      { stateChangelogTopics: [topicInfo('__consumer_offsets')] },
    ];
    for (const role of roles) {
      expect(
        apiErrorOf(() => validateTopicNames(topology(sourceSubtopology('0', role)))),
      ).to.deep.equal(invalidTopology('it uses Kafka internal topics: __consumer_offsets'));
    }
    expect(apiErrorOf(() => validateTopicNames(source('__transaction_state')))?.error).to.equal(
      'STREAMS_INVALID_TOPOLOGY',
    );
    expect(apiErrorOf(() => validateTopicNames(source('__share_group_state')))?.error).to.equal(
      'STREAMS_INVALID_TOPOLOGY',
    );
  });

  it('accepts other names that start with two underscores (A-3)', () => {
    expect(apiErrorOf(() => validateTopicNames(source('__cluster_metadata')))).to.equal(undefined);
    expect(apiErrorOf(() => validateTopicNames(source('__my_topic')))).to.equal(undefined);
  });

  it('rejects illegal topic names (A-4)', () => {
    for (const name of ['', '.', '..', 'a/b', 'a b', 'ä', 'n'.repeat(250)]) {
      expect(
        apiErrorOf(() => validateTopicNames(source(name))),
        JSON.stringify(name),
      ).to.deep.equal(
        invalidTopology(
          `invalid topic names: ${JSON.stringify(name)}; ` +
            'expected 1 to 249 letters, digits, ".", "_" or "-"',
        ),
      );
    }
    expect(apiErrorOf(() => validateTopicNames(source('n'.repeat(249))))).to.equal(undefined);
    expect(apiErrorOf(() => validateTopicNames(source('a.B_0-')))).to.equal(undefined);
  });

  it('S68 checks every field that contains a topic name', () => {
    const roles: Partial<Subtopology>[] = [
      { sourceTopics: ['a/b'] },
      { repartitionSinkTopics: ['a/b'] },
      { repartitionSourceTopics: [topicInfo('a/b')] },
      { stateChangelogTopics: [topicInfo('a/b')] },
    ];
    for (const role of roles) {
      expect(
        apiErrorOf(() => validateTopicNames(topology(sourceSubtopology('0', role))))?.error,
      ).to.equal('STREAMS_INVALID_TOPOLOGY');
    }
  });
});

describe('requiredTopics() and mentionedTopics()', () => {
  it('S66 sort and deduplicate topics, and do not require a topic that is only a sink (H-1)', () => {
    const input = topology(
      sourceSubtopology('0', {
        sourceTopics: ['in', 'in'],
        repartitionSinkTopics: ['r', 'only-written'],
      }),
      sourceSubtopology('1', {
        repartitionSourceTopics: [topicInfo('r')],
        stateChangelogTopics: [topicInfo('c'), topicInfo('in')],
      }),
    );
    expect(requiredTopics(input)).to.deep.equal(['c', 'in', 'r']);
    expect(mentionedTopics(input)).to.deep.equal(['c', 'in', 'only-written', 'r']);
  });
});

describe('validateTopology() in profile kip', () => {
  it('accepts replication factor -1, which released clients send for the default (V-12)', () => {
    const input = topology(
      sourceSubtopology('0', { stateChangelogTopics: [topicInfo('c', { replicationFactor: -1 })] }),
    );
    expect(() => validateTopology(input, resolveBehaviour('kip'))).to.not.throw();
  });

  const invalidCases: [string, Topology, string][] = [
    [
      'a changelog with a partition count (V-1)',
      topology(
        sourceSubtopology('0', { stateChangelogTopics: [topicInfo('c', { partitions: 2 })] }),
      ),
      'changelog topic "c" specifies a partition count of 2, expected 0',
    ],
    [
      'a repartition source that is a source (V-2)',
      topology(
        sourceSubtopology('0', { repartitionSinkTopics: ['r'] }),
        sourceSubtopology('1', { repartitionSourceTopics: [topicInfo('r')] }),
        sourceSubtopology('2', { sourceTopics: ['r'] }),
      ),
      'a topic cannot be a repartition source and a source: r',
    ],
    [
      'a repartition source that is a changelog (V-3)',
      topology(
        sourceSubtopology('0', { repartitionSinkTopics: ['r'] }),
        sourceSubtopology('1', {
          repartitionSourceTopics: [topicInfo('r')],
          stateChangelogTopics: [topicInfo('r')],
        }),
      ),
      'a topic cannot be a repartition source and a changelog: r',
    ],
    [
      'a changelog that is a repartition sink (V-4)',
      topology(
        sourceSubtopology('0', {
          repartitionSinkTopics: ['c'],
          stateChangelogTopics: [topicInfo('c')],
        }),
      ),
      'a topic cannot be a changelog and a repartition sink: c',
    ],
    [
      'a copartition index past its list (V-5)',
      topology(
        sourceSubtopology('0', { copartitionGroups: [copartition({ sourceTopics: [0, 5] })] }),
      ),
      'a copartition group of subtopology "0" has index 5, which is out of range for its source topics (length 1)',
    ],
    [
      'a negative copartition index (V-5)',
      topology(
        sourceSubtopology('0', {
          copartitionGroups: [copartition({ repartitionSourceTopics: [-1] })],
        }),
      ),
      'a copartition group of subtopology "0" has index -1, ' +
        'which is out of range for its repartition source topics (length 0)',
    ],
    [
      'an out-of-range pattern index (V-5)',
      topology(
        sourceSubtopology('0', { copartitionGroups: [copartition({ sourceTopicRegex: [0] })] }),
      ),
      'a copartition group of subtopology "0" has index 0, ' +
        'which is out of range for its source topic patterns (length 0)',
    ],
    [
      'a repartition source without a writer, even with a fixed count (V-6)',
      topology(
        sourceSubtopology('0'),
        sourceSubtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: 3 })] }),
      ),
      'no subtopology writes these repartition topics: r',
    ],
    [
      'a subtopology without input topics (V-7)',
      topology(sourceSubtopology('0'), subtopology('1')),
      'subtopology "1" has no input topics',
    ],
    [
      'a cycle of repartition topics without a partition count (V-8)',
      topology(
        subtopology('0', {
          repartitionSourceTopics: [topicInfo('r1')],
          repartitionSinkTopics: ['r2'],
        }),
        subtopology('1', {
          repartitionSourceTopics: [topicInfo('r2')],
          repartitionSinkTopics: ['r1'],
        }),
      ),
      'the partition count of these repartition topics cannot be determined: r1, r2',
    ],
    [
      'an empty subtopology id (V-10)',
      topology(sourceSubtopology('')),
      'a subtopology has an empty id',
    ],
    [
      'a duplicate subtopology id (V-10)',
      topology(sourceSubtopology('0'), sourceSubtopology('0')),
      'two subtopologies have the id "0"',
    ],
    [
      'a negative epoch (V-11)',
      { epoch: -1, subtopologies: [sourceSubtopology('0')] },
      'its epoch is -1, expected 0 or more',
    ],
    [
      'a negative replication factor (V-12)',
      topology(
        sourceSubtopology('0', {
          stateChangelogTopics: [topicInfo('c', { replicationFactor: -2 })],
        }),
      ),
      'topic "c" specifies 0 partitions and -2 replicas, expected 0 or more (or -1 replicas for the default)',
    ],
    [
      'a negative partition count (V-12)',
      topology(
        sourceSubtopology('0', {
          repartitionSinkTopics: ['r'],
          repartitionSourceTopics: [topicInfo('r', { partitions: -3 })],
        }),
      ),
      'topic "r" specifies -3 partitions and 0 replicas, expected 0 or more (or -1 replicas for the default)',
    ],
    [
      'conflicting partition counts for a repartition topic (V-13)',
      topology(
        sourceSubtopology('0', { repartitionSinkTopics: ['r'] }),
        sourceSubtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: 3 })] }),
        sourceSubtopology('2', { repartitionSourceTopics: [topicInfo('r', { partitions: 5 })] }),
      ),
      'repartition topic "r" has conflicting partition counts: 3 and 5',
    ],
  ];

  for (const [title, input, text] of invalidCases) {
    it(`rejects ${title}`, () => {
      expect(validationError(kip, input)).to.deep.equal(invalidTopology(text));
    });
  }

  it('reports only the first check that fails (rule 3.2)', () => {
    const everything = topology(
      sourceSubtopology('0', { stateChangelogTopics: [topicInfo('c', { partitions: -1 })] }),
      subtopology('0'),
    );
    expect(validationError(kip, everything)?.text).to.equal(
      'Cannot use topology: changelog topic "c" specifies a partition count of -1, expected 0',
    );
  });

  it('accepts a source that is also a changelog (V-4)', () => {
    expect(
      validationError(
        kip,
        topology(sourceSubtopology('0', { stateChangelogTopics: [topicInfo('in')] })),
      ),
    ).to.equal(undefined);
  });

  it('accepts a cycle that has an external input or a fixed count (V-8)', () => {
    const cycle = (overrides: Partial<Subtopology>, partitions: number) =>
      topology(
        subtopology('0', {
          ...overrides,
          repartitionSourceTopics: [topicInfo('r1', { partitions })],
          repartitionSinkTopics: ['r2'],
        }),
        subtopology('1', {
          repartitionSourceTopics: [topicInfo('r2')],
          repartitionSinkTopics: ['r1'],
        }),
      );
    expect(validationError(kip, cycle({ sourceTopics: ['in'] }, 0))).to.equal(undefined);
    expect(validationError(kip, cycle({}, 4))).to.equal(undefined);
  });

  it('accepts what real clients send, and a topology without subtopologies', () => {
    expect(validationError(kip, STATEFUL)).to.equal(undefined);
    expect(validationError(kip, REPARTITIONED)).to.equal(undefined);
    expect(validationError(kip, topology())).to.equal(undefined);
  });
});

describe('validateTopology() in profile kafka', () => {
  it('rejects a changelog with any partition count (V-1)', () => {
    for (const partitions of [2, -1]) {
      const input = topology(
        sourceSubtopology('0', { stateChangelogTopics: [topicInfo('c', { partitions })] }),
      );
      expect(validationError(kafka, input)).to.deep.equal(
        invalidTopology(
          `changelog topic "c" specifies a partition count of ${partitions}, expected 0`,
        ),
      );
    }
  });

  it('rejects topologies on which Kafka fails or depends on list order (V-5, V-10, V-11, V-13)', () => {
    const contradictions = [
      topology(sourceSubtopology('0', { copartitionGroups: [copartition({ sourceTopics: [7] })] })),
      topology(sourceSubtopology('0'), sourceSubtopology('0')),
      { epoch: -1, subtopologies: [sourceSubtopology('0')] },
      topology(
        sourceSubtopology('0', { repartitionSinkTopics: ['r'] }),
        sourceSubtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: 3 })] }),
        sourceSubtopology('2', { repartitionSourceTopics: [topicInfo('r', { partitions: 5 })] }),
      ),
    ];
    for (const input of contradictions) {
      expect(validationError(kafka, input)).to.deep.equal(validationError(kip, input));
      expect(validationError(kafka, input)).to.include({ error: 'STREAMS_INVALID_TOPOLOGY' });
    }
  });

  it('checks no other rule up front (V-2 to V-13)', () => {
    const accepted = [
      topology(
        sourceSubtopology('0', { repartitionSinkTopics: ['r'] }),
        sourceSubtopology('1', {
          repartitionSourceTopics: [topicInfo('r', { partitions: 3 })],
          stateChangelogTopics: [topicInfo('r')],
        }),
        sourceSubtopology('2', { sourceTopics: ['r'], repartitionSourceTopics: [topicInfo('r')] }),
      ),
      topology(
        sourceSubtopology('0', {
          repartitionSinkTopics: ['c'],
          stateChangelogTopics: [topicInfo('c')],
        }),
      ),
      topology(subtopology('0', { repartitionSourceTopics: [topicInfo('r')] })),
      topology(subtopology('0')),
      topology(
        sourceSubtopology('0', {
          stateChangelogTopics: [topicInfo('c', { replicationFactor: -2 })],
        }),
      ),
      topology(
        sourceSubtopology('0', { copartitionGroups: [copartition({ sourceTopicRegex: [7] })] }),
      ),
      topology(sourceSubtopology('')),
    ];
    for (const input of accepted) expect(validationError(kafka, input)).to.equal(undefined);
  });
});
