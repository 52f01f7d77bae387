import { expect } from 'chai';
import { joinGroup } from '../../src/library/client.ts';
import { freePorts } from '../support/oracle.ts';
import { rejectionOf } from '../support/rejection-of.ts';

const noop = () => {};
const subtopology = { subtopologyId: '0', sourceTopics: ['in'] };
const state = {
  onReplicaAssigned: noop,
  onReplicaRevoked: noop,
  onReleased: noop,
  offsets: () => [],
};
const withFields = (fields: object) => ({ subtopologies: [{ ...subtopology, ...fields }] });
const stateful = withFields({ changelogTopics: [{ name: 'log' }] });
const source = { type: 'source', name: 'read', topics: ['in'], successors: [] };
const withNode = (node: unknown, id = '0') => ({
  description: { subtopologies: [{ id, nodes: [node] }], globalStores: [] },
});

/** Options, and the name that their error must contain. */
const INVALID: readonly (readonly [object, string])[] = [
  [{ instanceID: 'a' }, 'instanceID'],
  [{ instanceId: ' ' }, 'instanceId'],
  [{ processId: 7 }, 'processId'],
  [{ rackId: 'x'.repeat(40_000) }, 'rackId'],
  [{ clientTags: new Map([['zone', 'a']]) }, 'clientTags'],
  [{ clientTags: null }, 'clientTags'],
  [{ clientTags: { zone: 1 } }, 'clientTags.zone'],
  [{ endpoint: 'host:80' }, 'endpoint'],
  [{ endpoint: { hostname: 'a', port: 80 } }, 'endpoint.hostname'],
  [{ endpoint: { host: 'a', port: 65_536 } }, 'endpoint.port'],
  [{ subtopologies: [null] }, 'subtopologies[0]'],
  [{ subtopologies: [subtopology, subtopology] }, 'subtopologies[1].subtopologyId'],
  [withFields({ sourceTopics: [] }), 'subtopologies[0].sourceTopics'],
  [withFields({ sourceTopics: ['logs-.*'] }), 'sourceTopics[0]'],
  [withFields({ sourcePattern: ['a'] }), 'subtopologies[0].sourcePattern'],
  [withFields({ sourcePatterns: [/a/] }), 'sourcePatterns[0]'],
  [withFields({ changelogTopics: ['log'] }), 'changelogTopics[0]'],
  [
    withFields({ changelogTopics: [{ name: 'log', partitions: 2 }] }),
    'changelogTopics[0].partitions',
  ],
  [withFields({ changelogTopics: [{ name: 'log', configs: { a: 1 } }] }), 'configs.a'],
  [
    withFields({ repartitionSourceTopics: [{ name: 'r', replicationFactor: 0 }] }),
    'replicationFactor',
  ],
  [withFields({ repartitionSinkTopics: 'r' }), 'repartitionSinkTopics'],
  [withFields({ copartitioned: 'yes' }), 'copartitioned'],
  [{ state }, 'state'],
  [stateful, 'state'],
  [{ ...stateful, state: { ...state, offsets: [] } }, 'state.offsets'],
  [{ ...stateful, state: { ...state, onRelease: noop } }, 'state.onRelease'],
  [{ description: { subtopologies: [] } }, 'description.globalStores'],
  [
    { description: { subtopologies: [], globalStores: [{ source, processor: source }] } },
    'globalStores[0].processor.type',
  ],
  [withNode(source, '1'), 'description.subtopologies[0].id'],
  [withNode(null), 'nodes[0].type'],
  [withNode({ ...source, stores: [] }), 'nodes[0].stores'],
  [withNode({ type: 'sink', name: 'write', successors: [] }), 'nodes[0].topic'],
];

describe('the options of joinGroup', () => {
  it('are rejected before a connection is opened, with a TypeError that names the option', async () => {
    const bootstrap = `127.0.0.1:${await freePorts(1)}`;
    for (const [options, name] of INVALID) {
      const error = await rejectionOf(
        joinGroup({
          bootstrap,
          groupId: 'g',
          subtopologies: [subtopology],
          onAssigned: noop,
          onRevoked: noop,
          onLost: noop,
          ...options,
        }),
      );
      expect(String(error), name)
        .to.match(/^TypeError: Invalid /)
        .and.contain(name);
    }
  });
});
