/** Validates the options of `joinGroup`. Each error names the option by its path. */

import type * as api from '../client/client-api.js';
import {
  invalidArgument,
  rejectUnknownOptions,
  requireArray,
  requireInteger,
} from '../client/validate.ts';

const CALLBACKS = ['onAssigned', 'onRevoked', 'onLost'] as const;
const STATE_CALLBACKS = ['onReplicaAssigned', 'onReplicaRevoked', 'onReleased', 'offsets'] as const;
const TIMEOUTS = ['rebalanceTimeoutMs', 'sessionTimeoutMs'] as const;
const IDS = ['instanceId', 'processId', 'rackId'] as const;
const SUBTOPOLOGY_KEYS = [
  'subtopologyId',
  'sourceTopics',
  'sourcePatterns',
  'changelogTopics',
  'repartitionSourceTopics',
  'repartitionSinkTopics',
  'copartitioned',
];
const NODE_FIELDS = { source: 'topics', processor: 'stores', sink: 'topic' } as const;
const TIMEOUT_MIN_MS = 1_000;
const INT16_MAX = 32_767;
const PORT_MAX = 65_535;

export const MEMBER_OPTION_NAMES: readonly string[] = [
  'groupId',
  'subtopologies',
  'topologyEpoch',
  'description',
  ...IDS,
  'clientTags',
  'endpoint',
  ...TIMEOUTS,
  ...CALLBACKS,
  'state',
  'onWarning',
];

export function validateMemberOptions(options: api.MemberOptions): void {
  const { subtopologies, endpoint, description } = options;
  requireName('groupId', options.groupId);
  requireInteger('topologyEpoch', options.topologyEpoch ?? 0, 0);
  requireArray('subtopologies', subtopologies, 1);
  const ids = new Set<string>();
  each('subtopologies', subtopologies, (path, subtopology) => {
    validateSubtopology(path, subtopology);
    const id = subtopology.subtopologyId;
    if (ids.has(id)) throw invalidArgument(`${path}.subtopologyId`, id, 'a unique id');
    ids.add(id);
  });
  for (const name of IDS) if (options[name] !== undefined) requireName(name, options[name]);
  for (const name of TIMEOUTS)
    requireInteger(name, options[name] ?? TIMEOUT_MIN_MS, TIMEOUT_MIN_MS);
  for (const name of CALLBACKS) requireFunction(name, options[name]);
  if (options.onWarning !== undefined) requireFunction('onWarning', options.onWarning);
  validateState(options);
  validateStrings('clientTags', options.clientTags);
  if (endpoint !== undefined) {
    rejectUnknownOptions(endpoint, ['host', 'port'], 'endpoint');
    requireName('endpoint.host', endpoint.host);
    requireInteger('endpoint.port', endpoint.port, 1, PORT_MAX);
  }
  if (description !== undefined) validateDescription(description, ids);
}

function validateSubtopology(path: string, subtopology: api.MemberSubtopology): void {
  rejectUnknownOptions(subtopology, SUBTOPOLOGY_KEYS, path);
  const {
    sourceTopics,
    sourcePatterns = [],
    changelogTopics = [],
    repartitionSourceTopics = [],
    repartitionSinkTopics = [],
    copartitioned = false,
  } = subtopology;
  requireString(`${path}.subtopologyId`, subtopology.subtopologyId, 1);
  each(`${path}.sourcePatterns`, sourcePatterns, requireName);
  each(`${path}.changelogTopics`, changelogTopics, (at, topic) => validateTopic(at, topic, []));
  each(`${path}.repartitionSourceTopics`, repartitionSourceTopics, (at, topic) =>
    validateTopic(at, topic, ['partitions']),
  );
  each(`${path}.repartitionSinkTopics`, repartitionSinkTopics, requireTopicName);
  const hasOtherInput = sourcePatterns.length + repartitionSourceTopics.length > 0;
  requireArray(`${path}.sourceTopics`, sourceTopics, hasOtherInput ? 0 : 1);
  each(`${path}.sourceTopics`, sourceTopics, requireTopicName);
  if (typeof copartitioned !== 'boolean')
    throw invalidArgument(`${path}.copartitioned`, copartitioned, 'a boolean');
}

function validateTopic(path: string, topic: api.InternalTopic, otherKeys: readonly string[]): void {
  rejectUnknownOptions(topic, ['name', 'replicationFactor', 'configs', ...otherKeys], path);
  const { name, partitions = 1, replicationFactor = 1 } = topic;
  requireTopicName(`${path}.name`, name);
  requireInteger(`${path}.partitions`, partitions, 1);
  requireInteger(`${path}.replicationFactor`, replicationFactor, 1, INT16_MAX);
  validateStrings(`${path}.configs`, topic.configs);
}

function validateState({ subtopologies, state }: api.MemberOptions): void {
  if (!subtopologies.some(({ changelogTopics = [] }) => changelogTopics.length > 0)) {
    if (state === undefined) return;
    throw new TypeError('Invalid state: no subtopology has changelogTopics');
  }
  if (state === undefined)
    throw invalidArgument('state', state, 'callbacks, because a subtopology has changelogTopics');
  rejectUnknownOptions(state, STATE_CALLBACKS, 'state');
  for (const name of STATE_CALLBACKS) requireFunction(`state.${name}`, state[name]);
}

function validateDescription(description: api.TopologyDescription, ids: ReadonlySet<string>): void {
  rejectUnknownOptions(description, ['subtopologies', 'globalStores'], 'description');
  each('description.subtopologies', description.subtopologies, (path, subtopology) => {
    rejectUnknownOptions(subtopology, ['id', 'nodes'], path);
    if (!ids.has(subtopology.id))
      throw invalidArgument(`${path}.id`, subtopology.id, 'the id of one of the subtopologies');
    each(`${path}.nodes`, subtopology.nodes, (at, node) =>
      validateNode(at, node, Object.keys(NODE_FIELDS)),
    );
  });
  each('description.globalStores', description.globalStores, (path, store) => {
    rejectUnknownOptions(store, ['source', 'processor'], path);
    validateNode(`${path}.source`, store.source, ['source']);
    validateNode(`${path}.processor`, store.processor, ['processor']);
  });
}

function validateNode(path: string, node: api.TopologyNode, types: readonly string[]): void {
  if (!types.includes(node?.type))
    throw invalidArgument(`${path}.type`, node?.type, types.join(' or '));
  rejectUnknownOptions(node, ['type', 'name', 'successors', NODE_FIELDS[node.type]], path);
  requireName(`${path}.name`, node.name);
  each(`${path}.successors`, node.successors, requireName);
  if (node.type === 'source') each(`${path}.topics`, node.topics, requireName);
  else if (node.type === 'processor') each(`${path}.stores`, node.stores, requireName);
  else if (node.topic !== null) requireName(`${path}.topic`, node.topic);
}

/** The entries of a `Map` or an array would be dropped or misread, so only plain objects pass. */
function validateStrings(path: string, values: Readonly<Record<string, string>> = {}): void {
  if (Object.prototype.toString.call(values) !== '[object Object]')
    throw invalidArgument(path, values, 'an object of strings');
  for (const [key, value] of Object.entries(values)) {
    requireName(`key of ${path}`, key);
    requireString(`${path}.${key}`, value, 0);
  }
}

function each<T>(path: string, list: readonly T[], check: (path: string, item: T) => void): void {
  requireArray(path, list, 0);
  for (const [index, item] of list.entries()) check(`${path}[${index}]`, item);
}

function requireString(path: string, value: string, lengthMin: 0 | 1): void {
  if (typeof value !== 'string' || value.length < lengthMin)
    throw invalidArgument(path, value, lengthMin === 0 ? 'a string' : 'a non-empty string');
  if (Buffer.byteLength(value) > INT16_MAX)
    throw new TypeError(`Invalid ${path}: expected at most ${INT16_MAX} bytes`);
}

/** Coordinators reject names that consist of spaces and control characters. */
function requireName(path: string, value: string): void {
  requireString(path, value, 1);
  if (!/[^\0- ]/.test(value)) throw invalidArgument(path, value, 'a string that is not blank');
}

function requireTopicName(path: string, value: string): void {
  if (typeof value === 'string' && /^(?!\.\.?$)[\w.-]{1,249}$/.test(value)) return;
  throw invalidArgument(path, value, 'a topic name of 1 to 249 letters, digits, ".", "_" or "-"');
}

function requireFunction(path: string, value: unknown): void {
  if (typeof value !== 'function') throw invalidArgument(path, value, 'a function');
}
