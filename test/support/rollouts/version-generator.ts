import type { Topology } from '../../../machines/model/topology.ts';
import type { SeededRandom } from '../seeded-random.ts';
import {
  type Application,
  deriveVersion,
  INPUTS,
  isStore,
  PATTERNS,
  type Resource,
  type Stage,
  type Version,
} from './application.ts';
import { inputsOf, internalCounts, taskCountOf } from './harms.ts';

/** The group model encodes the tasks of at most this many subtopologies. */
const STAGES_MAX = 4;

type Edit = (application: Application) => unknown;

/** Generates the versions of one application, each by a few edits of an earlier one. */
export class VersionGenerator {
  readonly #random: SeededRandom;
  readonly #versions: Version[] = [];
  readonly #swapsLogic: boolean;
  #lastId = 0;

  /** @param options.swapsLogic Whether operators may exchange their generated names. */
  constructor(random: SeededRandom, { swapsLogic = false } = {}) {
    this.#swapsLogic = swapsLogic;
    this.#random = random;
  }

  /** Returns a version with epoch 0. */
  first(): Version {
    const seed = { stages: [newStage({ topics: ['in'] })], resources: [] };
    return this.#edit(seed, 0, this.#additions, 1 + this.#random.below(6));
  }

  next({ application }: Version, epoch: number): Version {
    const edits = [...this.#additions, ...this.#changes, ...(this.#swapsLogic ? this.#swaps : [])];
    return this.#edit(application, epoch, edits, 1 + this.#random.below(2));
  }

  /** Gives an explicitly named store another name. Returns undefined if there is none. */
  renameStore(version: Version, epoch: number): Version | undefined {
    const application = structuredClone(version.application);
    const store = this.#pick(application.resources.filter((one) => isStore(one) && one.name));
    if (store === undefined) return undefined;
    store.name = `name${++this.#lastId}`;
    return deriveVersion(application, epoch);
  }

  #edit(start: Application, epoch: number, edits: readonly Edit[], count: number): Version {
    let version = deriveVersion(start, epoch);
    for (let remaining = count; remaining > 0;) {
      const before = JSON.stringify(version.application);
      const application: Application = JSON.parse(before);
      this.#pick(edits)?.(application);
      removeUnused(application);
      if (JSON.stringify(application) === before) continue;
      const edited = deriveVersion(application, epoch);
      const isSwap = !this.#swapsLogic && this.#versions.some((other) => swapsLogic(other, edited));
      if (isSwap || !isValid(edited)) continue;
      version = edited;
      remaining--;
    }
    this.#versions.push(version);
    return version;
  }

  readonly #additions: readonly Edit[] = [
    ({ stages }) => this.#insert(this.#pick(stages)?.operators, null),
    ({ stages }) => this.#pick(stages)?.topics.push(this.#input()),
    ({ stages }) => this.#pick(stages)?.patterns.push(this.#pick(PATTERNS) ?? ''),
    ({ stages }) => stages.push(newStage({ topics: [this.#input()] })),
    (application) => this.#addOperator(application, 'AGGREGATE'),
    (application) => this.#addOperator(application, this.#random.below(2) ? 'AGGREGATE' : 'REDUCE'),
    (application) => this.#addRepartition(application, application.stages.length),
    (application) => this.#addRepartition(application, this.#random.below(STAGES_MAX)),
  ];

  readonly #changes: readonly Edit[] = [
    ({ stages }) => this.#insert(stages, newStage({ topics: [this.#input()] })),
    ({ stages }) => stages.pop(),
    ({ stages }) => this.#take(stages),
    ...(['topics', 'patterns', 'reads', 'operators'] as const).flatMap((list): Edit[] => [
      ({ stages }) => this.#take<unknown>(this.#pick(stages)?.[list]),
      ({ stages }) => {
        for (const item of this.#take<unknown>(this.#pick(stages)?.[list]))
          this.#insert<unknown>(this.#pick(stages)?.[list], item);
      },
    ]),
    ({ stages }) =>
      this.#take(this.#pick(stages.filter(({ topics }) => topics.length > 1))?.topics),
    // Another subtopology gets a pattern, which may match a topic that the first one gives up.
    ({ stages }) => {
      const [topic = ''] = this.#take(this.#pick(stages)?.topics);
      const pattern = this.#pick(PATTERNS.filter((one) => new RegExp(`^${one}$`).test(topic)));
      if (pattern !== undefined) stages.push(newStage({ patterns: [pattern] }));
    },
    // An operator without a name is inserted right before one of its kind, and takes its name.
    ({ stages, resources }) => {
      const next = this.#pick(resources.filter((one) => isStore(one) && one.name === undefined));
      if (next === undefined) return;
      resources.push({ id: ++this.#lastId, kind: next.kind });
      const stage = stages.find(({ operators }) => operators.includes(next.id));
      stage?.operators.splice(stage.operators.indexOf(next.id), 0, this.#lastId);
    },
    // An input that an earlier version had comes back, perhaps in another subtopology.
    ({ stages }) => {
      const topicsOf = (list: readonly Stage[]) => list.flatMap(({ topics }) => topics);
      const former = this.#versions.flatMap(({ application }) => topicsOf(application.stages));
      const topic = this.#pick(former.filter((name) => !topicsOf(stages).includes(name)));
      if (topic === undefined) return;
      const stage = stages[this.#random.below(stages.length + 1)];
      if (stage === undefined) stages.push(newStage({ topics: [topic] }));
      else stage.topics.push(topic);
    },
    // An existing subtopology reads a new repartition topic.
    (application) =>
      this.#pick(application.stages)?.reads.push(this.#addOperator(application, 'REPARTITION')),
    // The DSL never leaves a repartition topic without a reader, but another client can.
    (application) => this.#addOperator(application, 'UNREAD'),
    // A repartition topic gets another writer.
    ({ stages }) => {
      const id = this.#pick(stages.flatMap(({ reads }) => reads));
      if (id !== undefined) this.#pick(stages)?.operators.push(id);
    },
    ({ resources }) => {
      const resource = this.#pick(resources);
      if (resource !== undefined && resource.kind !== 'UNREAD') resource.name = this.#name();
    },
    ({ resources }) => {
      const resource = this.#pick(resources.filter(({ kind }) => kind === 'REPARTITION'));
      if (resource !== undefined) resource.partitions = this.#random.below(4);
    },
  ];

  readonly #swaps: readonly Edit[] = [
    ({ stages }) => stages.reverse(),
    // Another count is declared before or after the others.
    ({ stages, resources }) => {
      resources.push({ id: ++this.#lastId, kind: 'AGGREGATE' });
      const stage = newStage({ topics: [this.#input()], operators: [this.#lastId] });
      stages.splice(this.#random.below(2) * stages.length, 0, stage);
    },
  ];

  #addOperator({ stages, resources }: Application, kind: Resource['kind']): number {
    const id = ++this.#lastId;
    resources.push({ id, kind, name: kind === 'UNREAD' ? `unread${id}` : this.#name() });
    this.#insert(this.#pick(stages)?.operators, id);
    return id;
  }

  #addRepartition(application: Application, position: number): void {
    const reads = [this.#addOperator(application, 'REPARTITION')];
    application.stages.splice(position, 0, newStage({ reads }));
  }

  #name(): string | undefined {
    return this.#random.below(2) === 0 ? undefined : `name${++this.#lastId}`;
  }

  #input(): string {
    return this.#pick(Object.keys(INPUTS)) ?? '';
  }

  #pick<T>(list: readonly T[]): T | undefined {
    return list.length === 0 ? undefined : list[this.#random.below(list.length)];
  }

  #take<T>(list: T[] = []): T[] {
    return list.length === 0 ? [] : list.splice(this.#random.below(list.length), 1);
  }

  #insert<T>(list: T[] | undefined, item: T): void {
    list?.splice(this.#random.below(list.length + 1), 0, item);
  }
}

function newStage(fields: Partial<Stage>): Stage {
  return { topics: [], patterns: [], reads: [], operators: [], ...fields };
}

/** Removes each repartition topic that has lost its reader or its writers, and what depends on it. */
function removeUnused(application: Application): void {
  for (let round = 0; round < STAGES_MAX; round++) {
    const { stages, resources } = application;
    application.resources = resources.filter(
      (resource) =>
        stages.some(({ operators }) => operators.includes(resource.id)) &&
        (resource.kind !== 'REPARTITION' ||
          stages.some(({ reads }) => reads.includes(resource.id))),
    );
    const exists = (id: number | null) =>
      id === null || application.resources.some((resource) => resource.id === id);
    for (const stage of stages) {
      stage.reads = stage.reads.filter(exists);
      stage.operators = stage.operators.filter(exists);
    }
    application.stages = stages.filter(
      ({ topics, patterns, reads }) => topics.length + patterns.length + reads.length > 0,
    );
  }
}

/** Whether the version can run alone: one reader per topic, a match per pattern, and no cycle. */
function isValid({ topology, application: { stages } }: Version): boolean {
  if (stages.length === 0 || stages.length > STAGES_MAX) return false;
  const inputs = topology.subtopologies.flatMap((part) => inputsOf(topology, part));
  if (new Set(inputs).size < inputs.length) return false;
  const hasMatches = topology.subtopologies.every((part) =>
    part.sourceTopicRegex.every((pattern) => {
      const alone = { sourceTopics: [], repartitionSourceTopics: [], sourceTopicRegex: [pattern] };
      return inputsOf(topology, alone).length > 0;
    }),
  );
  const hasDepthBelow = (limit: number, { reads }: Stage): boolean =>
    limit > 0 &&
    stages
      .filter(({ operators }) => reads.some((id) => operators.includes(id)))
      .every((writer) => hasDepthBelow(limit - 1, writer));
  const isAcyclic = stages.every((stage) => hasDepthBelow(STAGES_MAX, stage));
  return hasMatches && isAcyclic && hasCertainCounts(topology);
}

/**
 * Kafka may size a repartition topic by any of its writers, and before it knows the sizes of those
 * that the writer reads. The oracle predicts only the counts that no such order changes.
 */
function hasCertainCounts(topology: Topology): boolean {
  const counts = internalCounts(topology, INPUTS);
  return topology.subtopologies.every((part) => {
    const width = taskCountOf(topology, part, INPUTS);
    const sinks = topology.subtopologies
      .flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics)
      .filter(
        ({ name, partitions }) => partitions === 0 && part.repartitionSinkTopics.includes(name),
      );
    const ownWidth = taskCountOf(topology, { ...part, repartitionSourceTopics: [] }, INPUTS);
    const isCertain =
      ownWidth === width ||
      (ownWidth <= 0 && part.repartitionSourceTopics.every(({ name }) => counts[name] === width));
    return sinks.every(({ name }) => isCertain && counts[name] === width);
  });
}

/**
 * Whether both versions generate the same names for one kind of operator, but for other operators.
 * That is a change of logic, which no heartbeat shows.
 */
function swapsLogic(first: Version, second: Version): boolean {
  return ['AGGREGATE', 'REDUCE', 'REPARTITION'].some((kind) => {
    const list = ({ topicOf }: Version, hasIds: boolean) =>
      [...topicOf]
        .filter(([, topic]) => topic.includes(kind))
        .map(([id, topic]) => (hasIds ? `${topic} ${id}` : topic))
        .sort()
        .join();
    return list(first, false) === list(second, false) && list(first, true) !== list(second, true);
  });
}
