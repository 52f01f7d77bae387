import { byCodeUnits } from '../../machines/model/ids.ts';
import type {
  TopologyDescription,
  TopologyNode,
  TopologyVersion,
} from '../description/plugin-api.d.ts';
import { linkDescription } from './link-description.ts';

const FIELDS = ['subtopology', 'topics', 'stores', 'successors'] as const;
type Field = (typeof FIELDS)[number];

/** The response of `/groups/{id}/topology/diff`. The field names are public. */
export type TopologyDiff = {
  readonly from: Pick<TopologyVersion, 'version' | 'topologyEpoch'>;
  readonly to: Pick<TopologyVersion, 'version' | 'topologyEpoch'>;
  /** Store and topic changes come first, because renaming a store or topic abandons its data. */
  readonly changes: readonly TopologyChange[];
};

export type TopologyChange = {
  readonly change: 'added' | 'removed' | 'changed';
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
  readonly fields: readonly {
    readonly field: Field;
    readonly from: readonly string[];
    readonly to: readonly string[];
  }[];
};

const KINDS = ['store', 'topic', 'source', 'processor', 'sink'] as const;
/** Limits the size of a diff, in which a subtopology's id is repeated for each changed node. */
const SUBTOPOLOGY_ID_LENGTH_MAX = 100;

type Fields = Map<Field, Set<string>>;
type Elements = Record<TopologyChange['kind'], Map<string, Fields>>;

/** Compares two topology versions, matching stores, topics and nodes by name and ignoring order. */
export function diffVersions(from: TopologyVersion, to: TopologyVersion): TopologyDiff {
  const before = indexElements(from.description);
  const after = indexElements(to.description);
  const changes = KINDS.flatMap((kind) =>
    sorted(new Set([...before[kind].keys(), ...after[kind].keys()])).flatMap(
      (name): TopologyChange[] => {
        const fields = diffFields(before[kind].get(name), after[kind].get(name));
        if (!before[kind].has(name)) return [{ change: 'added', kind, name, fields }];
        if (!after[kind].has(name)) return [{ change: 'removed', kind, name, fields }];
        return fields.length === 0 ? [] : [{ change: 'changed', kind, name, fields }];
      },
    ),
  );
  return {
    from: { version: from.version, topologyEpoch: from.topologyEpoch },
    to: { version: to.version, topologyEpoch: to.topologyEpoch },
    changes,
  };
}

function diffFields(
  before: Fields | undefined,
  after: Fields | undefined,
): TopologyChange['fields'] {
  return FIELDS.map((field) => ({
    field,
    from: sorted(before?.get(field)),
    to: sorted(after?.get(field)),
  })).filter(
    ({ from, to }) => from.length !== to.length || from.some((value, index) => value !== to[index]),
  );
}

/** Indexes stores, topics and nodes by kind and name, merging any duplicates. */
function indexElements(description: TopologyDescription): Elements {
  const elements: Elements = {
    store: new Map(),
    topic: new Map(),
    source: new Map(),
    processor: new Map(),
    sink: new Map(),
  };
  const add = (
    kind: keyof Elements,
    name: string,
    values: Partial<Record<Field, readonly string[]>>,
  ) => {
    const fields = elements[kind].getOrInsertComputed(name, () => new Map());
    for (const field of FIELDS) {
      for (const value of values[field] ?? [])
        fields.getOrInsertComputed(field, () => new Set()).add(value);
    }
  };
  for (const { id, global, nodes } of linkDescription(description)) {
    const subtopology = [global ? 'global' : id.slice(0, SUBTOPOLOGY_ID_LENGTH_MAX)];
    for (const { node } of nodes) {
      const topics = topicsOf(node);
      const stores = node.type === 'processor' ? node.stores : [];
      add(node.type, node.name, { subtopology, topics, stores, successors: node.successors });
      for (const name of topics) add('topic', name, {});
      for (const name of stores) add('store', name, { subtopology });
    }
  }
  return elements;
}

function topicsOf(node: TopologyNode): readonly string[] {
  if (node.type === 'source') return node.topics;
  return node.type === 'sink' && node.topic !== null ? [node.topic] : [];
}

function sorted(names: Iterable<string> = []): readonly string[] {
  return [...names].sort(byCodeUnits);
}
