import { expect } from 'chai';
import { KNOWN_TOPICS_MAX, REJOINS_ENDED } from '../../machines/model/known-topics.ts';
import { RECORD_BYTES_MAX } from '../../machines/topology/topology-size.ts';
import { decodeRecord, encodeRecord } from '../../src/wire/records/group-record.ts';

const bytes = (...parts: string[]) => Buffer.from(parts.join('').replaceAll(' ', ''), 'hex');

const SUBTOPOLOGY = {
  subtopologyId: '0',
  sourceTopics: ['a'],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
};
const TOPIC = { partitions: 4, replicationFactor: 3, topicConfigs: [] };
const WITH_EVERY_FIELD = {
  ...SUBTOPOLOGY,
  sourceTopicRegex: ['p'],
  stateChangelogTopics: [{ ...TOPIC, name: 'c', topicConfigs: [{ key: 'k', value: 'v' }] }],
  repartitionSinkTopics: ['s'],
  repartitionSourceTopics: [{ ...TOPIC, name: 'r' }],
  copartitionGroups: [{ sourceTopics: [0], sourceTopicRegex: [0], repartitionSourceTopics: [0] }],
};
const TOPOLOGY = {
  type: 'topology',
  groupId: 'g',
  value: { epoch: 1, subtopologies: [SUBTOPOLOGY] },
} as const;
const TOPOLOGY_KEY = bytes('0017 000167');
/** An array that holds `SUBTOPOLOGY`. */
const SUBTOPOLOGIES = '02 0230 020261 01 01 01 01 01 00';

const METADATA = {
  groupEpoch: 2,
  metadataHash: 3n,
  validatedTopologyEpoch: -1,
  lastAssignmentConfigs: [],
  storedDescriptionTopologyEpoch: -1,
  failedDescriptionTopologyEpoch: -1,
};
const METADATA_KEY = bytes('0011 000167');
const EPOCH_AND_HASH = '0000 00000002 0000000000000003';
const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw';
const TOPIC_ID_BYTES = '000102030405060708090a0b0c0d0e0f';

function rejoinedAt(rejoinedAtMs: number | null) {
  const knownTopics = { topics: [], offsetsAtStop: null, rejoinedAtMs };
  return { type: 'groupMetadata', groupId: 'g', value: { ...METADATA, knownTopics } } as const;
}

/** The recorded stores have only some values of these tagged fields. Never change the bytes, because stores hold them. */
const CASES = {
  "a topology without others, which is Kafka's record": {
    record: TOPOLOGY,
    key: TOPOLOGY_KEY,
    value: bytes('0000 00000001', SUBTOPOLOGIES, '00'),
  },
  'a topology with an earlier and a withdrawn one, as release 5cdea609 wrote it': {
    record: {
      ...TOPOLOGY,
      others: [
        { epoch: 0, subtopologies: [SUBTOPOLOGY] },
        { epoch: 2, subtopologies: [WITH_EVERY_FIELD] },
      ],
    },
    key: TOPOLOGY_KEY,
    value: bytes(
      `0000 00000001 ${SUBTOPOLOGIES}`,
      // One tagged field, with the tag 10000, 74 bytes and two topologies.
      '01 904e 4a 03',
      `00000000 ${SUBTOPOLOGIES} 00`,
      '00000002 02 0230 020261 020270',
      '02 0263 00000004 0003 02 026b 0276 00 00',
      '020273',
      '02 0272 00000004 0003 01 00',
      '02 020000 020000 020000 00',
      '00 00',
    ),
  },
  'a topology with the previous one': {
    record: { ...TOPOLOGY, previous: { epoch: 0, subtopologies: [SUBTOPOLOGY] } },
    key: TOPOLOGY_KEY,
    value: bytes(
      `0000 00000001 ${SUBTOPOLOGIES}`,
      // One tagged field, with the tag 10001, 18 bytes and a struct that is not null.
      '01 914e 12 01',
      `00000000 ${SUBTOPOLOGIES} 00`,
    ),
  },
  "a group without known topics, which is Kafka's record": {
    record: { type: 'groupMetadata', groupId: 'g', value: METADATA },
    key: METADATA_KEY,
    value: bytes(EPOCH_AND_HASH, '00'),
  },
  'a stopped group with a lost topic and an accepted loss': {
    record: {
      type: 'groupMetadata',
      groupId: 'g',
      value: {
        ...METADATA,
        knownTopics: {
          topics: [
            { name: 'c', topicId: TOPIC_ID, isLost: true, acceptedUntilMs: 0 },
            { name: 'r', topicId: TOPIC_ID, isLost: false, acceptedUntilMs: 258 },
          ],
          offsetsAtStop: [{ name: 'a', topicId: TOPIC_ID, digest: -2n }],
          rejoinedAtMs: null,
        },
      },
    },
    key: METADATA_KEY,
    value: bytes(
      EPOCH_AND_HASH,
      // One tagged field, with the tag 10000, 88 bytes and a struct that is not null.
      '01 904e 58 01',
      `03 0263 ${TOPIC_ID_BYTES} 01 0000000000000000 00`,
      `0272 ${TOPIC_ID_BYTES} 00 0000000000000102 00`,
      `02 0261 ${TOPIC_ID_BYTES} fffffffffffffffe 00`,
      '00 00',
    ),
  },
  'a stop with the number of committed partitions': {
    record: {
      type: 'groupMetadata',
      groupId: 'g',
      value: {
        ...METADATA,
        knownTopics: {
          topics: [],
          offsetsAtStop: [{ name: 'a', topicId: TOPIC_ID, digest: -2n, partitions: 3 }],
          rejoinedAtMs: null,
        },
      },
    },
    key: METADATA_KEY,
    value: bytes(
      EPOCH_AND_HASH,
      '01 904e 26 01 01',
      `02 0261 ${TOPIC_ID_BYTES} fffffffffffffffe 01 00 04 00000003`,
      '00 00',
    ),
  },
  'a group whose placeholder has rejoined': {
    record: rejoinedAt(258),
    key: METADATA_KEY,
    // The second tagged field has the tag 10003, 10 bytes and a struct that is not null.
    value: bytes(EPOCH_AND_HASH, '02 904e 05 01 01 00 00 00', '934e 0a 01 0000000000000102 00'),
  },
  'a group whose rejoins have ended': {
    record: rejoinedAt(REJOINS_ENDED),
    key: METADATA_KEY,
    value: bytes(EPOCH_AND_HASH, '02 904e 05 01 01 00 00 00', '934e 0a 01 ffffffffffffffff 00'),
  },
  'a group that knows the first added partition of an input': {
    record: {
      type: 'groupMetadata',
      groupId: 'g',
      value: {
        ...METADATA,
        knownTopics: {
          topics: [
            {
              name: 'a',
              topicId: TOPIC_ID,
              isLost: false,
              acceptedUntilMs: 0,
              firstAddedPartition: 4,
            },
          ],
          offsetsAtStop: null,
          rejoinedAtMs: null,
        },
      },
    },
    key: METADATA_KEY,
    value: bytes(
      EPOCH_AND_HASH,
      '01 904e 27 01',
      `02 0261 ${TOPIC_ID_BYTES} 00 0000000000000000 01 00 04 00000004`,
      '00 00 00',
    ),
  },
  "a group with its application's defaults": {
    record: {
      type: 'groupMetadata',
      groupId: 'g',
      value: {
        ...METADATA,
        applicationDefaults: { numStandbyReplicas: 1, rackAwareAssignmentTags: 'a,b' },
      },
    },
    key: METADATA_KEY,
    value: bytes(EPOCH_AND_HASH, '01 914e 0a 01', '00000001 04612c62 00'),
  },
  "a group's stores without a changelog": {
    record: {
      type: 'groupMetadata',
      groupId: 'g',
      value: { ...METADATA, unloggedStores: [{ names: ['a', 'b'], changelogs: 1 }] },
    },
    key: METADATA_KEY,
    value: bytes(EPOCH_AND_HASH, '01 924e 0d 01', '02 03 0261 0262 00000001 00 00'),
  },
  'a member that has borrowed an identity, as release 3a794f68 wrote it': {
    record: {
      type: 'memberMetadata',
      groupId: 'g',
      memberId: 'm',
      value: {
        instanceId: null,
        rackId: null,
        clientId: 'app',
        clientHost: '/h',
        rebalanceTimeoutMs: 1_000,
        topologyEpoch: 1,
        processId: 'p',
        userEndpoint: null,
        clientTags: [],
        hasBorrowed: true,
      },
    },
    key: bytes('001300016700016d'),
    value: bytes('0000000004617070032f68000003e8000000010270ff0101904e0101'),
  },
} as const;

for (const [title, { record, key, value }] of Object.entries(CASES)) {
  describe(`the record of ${title}`, () => {
    it('is read from the pinned bytes', () => {
      expect(decodeRecord(key, value)).to.deep.equal(record);
    });

    it('is written as the pinned bytes', () => {
      expect(encodeRecord(record)).to.deep.equal({ key, value });
    });
  });
}

describe('the record of a group that release 0.10.0 has marked as reset', () => {
  it('is read without that mark', () => {
    const value = bytes(EPOCH_AND_HASH, '01 904e 05 01', '01 00 01 00');
    expect(decodeRecord(METADATA_KEY, value)).to.deep.equal(rejoinedAt(null));
  });
});

describe('the record of a group with the most known topics', () => {
  it('fits with the longest names and every field', () => {
    const topic = { name: 'x'.repeat(249), topicId: TOPIC_ID };
    const most = <T>(entry: T): T[] => Array(KNOWN_TOPICS_MAX).fill(entry);
    const knownTopics = {
      topics: most({ ...topic, isLost: true, acceptedUntilMs: 1, firstAddedPartition: 1 }),
      offsetsAtStop: most({ ...topic, digest: 1n, partitions: 1 }),
      rejoinedAtMs: 1,
    };
    const value = { ...METADATA, knownTopics };
    const record = encodeRecord({ type: 'groupMetadata', groupId: 'g', value });
    expect(record.value?.length).to.be.below(RECORD_BYTES_MAX);
  });
});
