/** Describes an application by its operators, and derives its topology as the Streams DSL would. */

import type { Topology } from '../../../machines/model/topology.ts';
import { subtopology, topicInfo } from '../machines/topology-samples.ts';

/** The partition count of each topic that exists before any application runs. */
export const INPUTS: Readonly<Record<string, number>> = { in: 2, a1: 2, a2: 2, b1: 2, b2: 3, c: 1 };
export const PATTERNS = ['a.', 'b.', '.1', 'c+'];

/** A store or a repartition topic. It keeps its id in every version, whatever its name is. */
export type Resource = {
  readonly id: number;
  /** `UNREAD` is a repartition topic without a reader. */
  readonly kind: 'AGGREGATE' | 'REDUCE' | 'REPARTITION' | 'UNREAD';
  /** Without a name, it is named after the position of its first operator. */
  name?: string | undefined;
  partitions?: number;
};

/** The code of one subtopology, whose id is its position. */
export type Stage = {
  topics: string[];
  patterns: string[];
  /** The ids of the repartition topics that it reads. */
  reads: number[];
  /** The id of the resource that each operator writes, or null for one such as a filter. */
  operators: (number | null)[];
};

export type Application = { stages: Stage[]; resources: Resource[] };

/** An application with its topology, and the internal topic of each of its resources by id. */
export type Version = {
  readonly application: Application;
  readonly topology: Topology;
  readonly topicOf: ReadonlyMap<number, string>;
};

export function isStore({ kind }: Resource): boolean {
  return kind === 'AGGREGATE' || kind === 'REDUCE';
}

export function deriveVersion(application: Application, epoch: number): Version {
  const { stages, resources } = application;
  const operators = stages.flatMap((stage) => stage.operators);
  const topicOf = new Map(
    resources.map((resource) => {
      const index = String(operators.indexOf(resource.id)).padStart(10, '0');
      const [infix, suffix] = isStore(resource)
        ? ['-STATE-STORE', 'changelog']
        : ['', 'repartition'];
      const name = resource.name ?? `KSTREAM-${resource.kind}${infix}-${index}`;
      return [resource.id, `app-${name}-${suffix}`];
    }),
  );
  const infoOf = ({ id, partitions = 0 }: Resource) =>
    topicInfo(topicOf.get(id) ?? '', { partitions });
  const subtopologies = stages.map(({ topics, patterns, reads, operators }, index) => {
    const written = resources.filter(({ id }) => operators.includes(id));
    return subtopology(String(index), {
      sourceTopics: topics,
      sourceTopicRegex: patterns,
      repartitionSourceTopics: resources.filter(({ id }) => reads.includes(id)).map(infoOf),
      repartitionSinkTopics: written
        .filter((resource) => !isStore(resource))
        .map((resource) => infoOf(resource).name),
      stateChangelogTopics: written.filter(isStore).map(infoOf),
    });
  });
  return { application, topology: { epoch, subtopologies }, topicOf };
}

export function describeVersion({ topology: { epoch, subtopologies } }: Version): string {
  const parts = subtopologies.map((part) =>
    [
      `${part.subtopologyId}:`,
      ...part.sourceTopics,
      ...part.sourceTopicRegex.map((pattern) => `/${pattern}/`),
      ...part.repartitionSourceTopics.map(({ name, partitions }) => `${name}:${partitions}`),
      ...part.stateChangelogTopics.map(({ name }) => `store=${name}`),
      ...part.repartitionSinkTopics.map((name) => `sink=${name}`),
    ].join(' '),
  );
  return `epoch ${epoch} is ${parts.join(' | ')}`;
}
