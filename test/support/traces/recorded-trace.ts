import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describeGroup, describeMissing } from '../../../machines/admin/describe.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { TaskIds } from '../../../machines/model/tasks.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { stickyAssignor } from '../assignors/sticky-assignor.ts';
import {
  GROUP_ID,
  GROUP_SETTINGS,
  InMemoryCoordinator,
} from '../machines/in-memory-coordinator.ts';
import { DEFAULTS, SETTINGS } from './recorded-settings.ts';
import { ERROR_CODES, parseOffsets, toJsonValue, toWireResponse } from './recorded-wire.ts';

/** A trace recorded from Apache Kafka. `test/recorded/README.md` describes the format. */
export type RecordedTrace = {
  readonly name: string;
  readonly title: string;
  readonly defect?: string;
  readonly upstream?: boolean;
  readonly broker?: Fields;
  readonly groupConfigs?: Fields;
  readonly topics?: Readonly<Record<string, number>>;
  readonly topologies?: Readonly<Record<string, Partial<Topology>>>;
  readonly members?: Readonly<Record<string, Fields>>;
  readonly steps: readonly Step[];
};

type Fields = Readonly<Record<string, unknown>>;
type Step = Fields & { readonly do: string; readonly answer?: unknown };
type Body = Record<string, unknown>;

/** The exports of `test/recorded/runner/answers.mjs`, which normalize and compare responses. */
type ResponseHelpers = {
  shortHeartbeat(body: Body, memberId: unknown, version: number): Body;
  shortDescribed(group: Body, version: number): Body;
  normalise(value: unknown, names: { hide(text: string): string }): Body;
  longTasks(tasks: unknown): readonly TaskIds[] | null;
  shortTasks(tasks: unknown): Body;
  correctedAnswer(step: Step): unknown;
  differences(expected: unknown, actual: unknown, options: object): readonly object[];
};

const PLAYABLE = new Set([
  ...['join', 'beat', 'ack', 'leave', 'settle', 'describe', 'sleep', 'close', 'restart', 'kill'],
  ...['createTopics', 'createPartitions', 'deleteTopics', 'alterConfig'],
]);

/** Traces that depend on validation outside `machines/`. */
const SKIP_REASONS: Readonly<Record<string, string>> = {
  'topology-illegal-names': 'topic names are validated by the request handler',
  'topology-internal-names': 'topic names are validated by the request handler',
};

/** Returns why the in-memory coordinator cannot replay a trace, or undefined if it can. */
export function reasonToSkip(trace: RecordedTrace): string | undefined {
  if (trace.defect !== undefined) return 'records a Kafka defect';
  if (trace.upstream === true) return 'needs an upstream cluster';
  if (SKIP_REASONS[trace.name] !== undefined) return SKIP_REASONS[trace.name];
  const other = trace.steps.find((step) => !PLAYABLE.has(step.do));
  if (other !== undefined) return `has the unsupported step ${other.do}`;
  if (trace.steps.some(({ group, groups }) => group !== undefined || groups !== undefined)) {
    return 'uses several groups';
  }
  return undefined;
}

/**
 * Replays a trace against the in-memory coordinator with the `kafka` profile.
 *
 * @returns The differences from the recorded responses, each labelled with its step.
 */
export async function playRecorded(trace: RecordedTrace): Promise<readonly string[]> {
  const path = join(process.cwd(), 'test', 'recorded', 'runner', 'answers.mjs');
  const helpers = (await import(pathToFileURL(path).href)) as ResponseHelpers;
  return new RecordedTracePlayer(trace, helpers).play();
}

type MemberState = {
  readonly alias: string;
  readonly fields: Fields;
  epoch: number;
  endpointEpoch: number;
  owned: Body;
  joined: boolean;
  unacknowledged: boolean;
};

const NO_LISTS = { activeTasks: {}, standbyTasks: {}, warmupTasks: {} };
const ROLES = ['activeTasks', 'standbyTasks', 'warmupTasks'] as const;

class RecordedTracePlayer {
  readonly #trace: RecordedTrace;
  readonly #helpers: ResponseHelpers;
  readonly #coordinator = new InMemoryCoordinator(stickyAssignor);
  readonly #members = new Map<string, MemberState>();
  readonly #names: { hide(text: string): string };

  constructor(trace: RecordedTrace, helpers: ResponseHelpers) {
    this.#trace = trace;
    this.#helpers = helpers;
    this.#names = { hide: (text) => (text === GROUP_ID ? '{group}' : text) };
    const coordinator = this.#coordinator;
    coordinator.behaviour = resolveBehaviour('kafka');
    coordinator.settings = {
      ...GROUP_SETTINGS,
      initialRebalanceDelayMs: 3000,
      assignmentIntervalMs: 1000,
    };
    this.#configure(trace.broker ?? {}, 'group.streams.');
    this.#configure(trace.groupConfigs ?? {}, 'streams.');
    this.#setTopics(trace.topics ?? {});
  }

  play(): readonly string[] {
    const differences: string[] = [];
    this.#trace.steps.forEach((step, index) => {
      const actual = this.#step(step);
      this.#createRequestedTopics();
      if (step.answer === undefined || actual === undefined) return;
      const countTasks = step['compareTasks'] === 'counts';
      const options = { countTasks, exactMessage: false };
      const expected = this.#helpers.correctedAnswer(step);
      for (const difference of this.#helpers.differences(expected, actual, options)) {
        differences.push(
          `${index + 1} ${step.do} ${step['as'] ?? ''}: ${JSON.stringify(difference)}`,
        );
      }
    });
    return differences;
  }

  #step(step: Step): unknown {
    switch (step.do) {
      case 'join':
      case 'beat':
      case 'ack':
      case 'leave':
        return this.#repeat(step, () => this.#heartbeat(step.do, step));
      case 'describe':
        return this.#repeat(step, () => this.#describe(step));
      case 'settle':
        return this.#settle(step);
      case 'sleep':
        this.#coordinator.advance(Number(step['ms']));
        return undefined;
      case 'restart':
      case 'kill':
        this.#coordinator.failOver();
        return undefined;
      case 'createTopics':
      case 'createPartitions':
        this.#setTopics(step['topics'] as Record<string, number>);
        return undefined;
      case 'deleteTopics':
        for (const name of step['topics'] as string[]) this.#coordinator.setTopic(`{${name}}`, 0);
        return undefined;
      case 'alterConfig':
        this.#alter(step);
        return undefined;
      default:
        return undefined;
    }
  }

  /** Repeats a step while advancing time, until its `until` condition holds or 8 s have passed. */
  #repeat(step: Step, attempt: () => { readonly short: Body; readonly full: Body }): Body {
    const until = step['until'] as Fields | undefined;
    for (let elapsedMs = 0; ; elapsedMs += 100) {
      const { short, full } = attempt();
      if (until === undefined || elapsedMs > 8000 || meetsCondition(until, full)) return short;
      this.#coordinator.advance(100);
    }
  }

  #member(alias: string): MemberState {
    const known = this.#members.get(alias);
    if (known !== undefined) return known;
    const fields = { ...this.#trace.members?.[alias] };
    const member: MemberState = {
      alias,
      fields,
      epoch: 0,
      endpointEpoch: fields['iq'] === true ? -1 : 0,
      owned: { ...NO_LISTS },
      joined: false,
      unacknowledged: false,
    };
    this.#members.set(alias, member);
    return member;
  }

  #heartbeat(kind: string, step: Fields): { readonly short: Body; readonly full: Body } {
    const member = this.#member(String(step['as']));
    if (kind === 'join') member.owned = { ...NO_LISTS };
    const version = Number(step['version'] ?? member.fields['version'] ?? 1);
    const body = this.#body(kind, member, step);
    const clientId = String(member.fields['clientId'] ?? `client-${member.alias}`);
    const client = { clientId, clientHost: '/127.0.0.1', apiVersion: version };
    const { response } = this.#coordinator.heartbeat(body, client);
    if (response === undefined) throw new Error('The response was unexpectedly deferred');
    const full = this.#helpers.normalise(toWireResponse(response, version), this.#names);
    if (step['lose'] !== true) this.#applyResponse(member, kind, full);
    return { short: this.#helpers.shortHeartbeat(full, body.memberId, version), full };
  }

  #body(kind: string, member: MemberState, step: Fields): HeartbeatRequest {
    const { fields } = member;
    const isJoin = kind === 'join';
    const body: Body = {
      groupId: GROUP_ID,
      memberId: fields['memberId'] ?? member.alias,
      memberEpoch: isJoin ? 0 : kind === 'leave' ? -1 : member.epoch,
      endpointInformationEpoch: member.endpointEpoch,
      instanceId: fields['instanceId'] ?? null,
      rackId: isJoin ? (fields['rackId'] ?? null) : null,
      rebalanceTimeoutMs: isJoin ? (fields['rebalanceTimeoutMs'] ?? 60_000) : -1,
      topology: isJoin ? (fields['topology'] ?? 'default') : null,
      activeTasks: isJoin ? {} : null,
      standbyTasks: isJoin ? {} : null,
      warmupTasks: isJoin ? {} : null,
      processId: isJoin ? (fields['processId'] ?? `p${member.alias}`) : null,
      userEndpoint: isJoin ? (fields['userEndpoint'] ?? null) : null,
      clientTags: isJoin ? (fields['clientTags'] ?? null) : null,
      taskOffsets: null,
      taskEndOffsets: null,
      shutdownApplication: false,
      ...(kind === 'ack' ? member.owned : {}),
      ...(step['send'] as Body | undefined),
    };
    for (const role of ROLES) body[role] = this.#helpers.longTasks(body[role]);
    for (const list of ['taskOffsets', 'taskEndOffsets']) body[list] = parseOffsets(body[list]);
    body['topology'] = this.#topology(body['topology']);
    return body as unknown as HeartbeatRequest;
  }

  #topology(source: unknown): Topology | null {
    if (source === null) return null;
    const named =
      typeof source === 'string' ? this.#trace.topologies?.[source] : (source as Topology);
    const { epoch = 0, subtopologies = [{ subtopologyId: '0', sourceTopics: ['{in}'] }] } =
      named ?? {};
    return { epoch, subtopologies: subtopologies.map((partial) => withDefaults(partial)) };
  }

  #applyResponse(member: MemberState, kind: string, response: Body): void {
    if (response['errorCode'] !== 0) return;
    member.epoch = Number(response['memberEpoch']);
    member.joined = member.epoch >= 0;
    if (!member.joined) return;
    if (member.fields['iq'] === true) {
      member.endpointEpoch = Number(response['endpointInformationEpoch']);
    }
    if (kind === 'ack') member.unacknowledged = false;
    if (response['activeTasks'] === null) return;
    for (const role of ROLES) member.owned[role] = this.#helpers.shortTasks(response[role] ?? []);
    member.unacknowledged = true;
  }

  #settle(step: Step): Body {
    const joined = [...this.#members.values()].filter((member) => member.joined);
    const aliases = (step['members'] as string[] | undefined) ?? joined.map(({ alias }) => alias);
    const errors = new Map<string, unknown>();
    for (let idleRounds = 0, round = 0; idleRounds < 2 && round < 200; round++) {
      let changed = false;
      for (const alias of aliases) {
        const member = this.#member(alias);
        const before = member.epoch;
        const kind = member.unacknowledged ? 'ack' : 'beat';
        const { full } = this.#heartbeat(kind, { as: alias });
        errors.set(alias, full['errorCode']);
        const delayed = JSON.stringify(full['status'] ?? []).includes('"statusCode":5');
        changed ||=
          full['errorCode'] === 0 && (member.epoch !== before || member.unacknowledged || delayed);
      }
      idleRounds = changed ? 0 : idleRounds + 1;
      this.#createRequestedTopics();
      this.#coordinator.advance(50);
    }
    const members: Body = {};
    for (const alias of aliases) {
      const { epoch, owned } = this.#member(alias);
      const errorCode = errors.get(alias);
      members[alias] = errorCode === 0 ? { memberEpoch: epoch, ...owned } : { errorCode };
    }
    return { members };
  }

  #describe(step: Step): { readonly short: Body; readonly full: Body } {
    const version = Number(step['version'] ?? 1);
    const { existingEntry, behaviour, settings } = this.#coordinator;
    const { error, ...described } =
      existingEntry?.group === undefined
        ? describeMissing(GROUP_ID)
        : describeGroup(existingEntry, { behaviour, settings });
    const body: Body = {
      errorCode: ERROR_CODES[error],
      ...described,
      authorizedOperations: -2_147_483_648,
      ...(version >= 1 ? { topologyDescription: null, topologyDescriptionStatus: 0 } : {}),
    };
    if (version < 1) delete body['assignorName'];
    const full = this.#helpers.normalise(toJsonValue(body), this.#names);
    return { short: this.#helpers.shortDescribed(full, version), full };
  }

  #alter(step: Step): void {
    const isBroker = step['broker'] === true;
    this.#configure((step['set'] ?? {}) as Fields, isBroker ? 'group.streams.' : 'streams.');
    for (const name of (step['unset'] ?? []) as string[]) {
      const broker = this.#trace.broker?.[`group.${name}`];
      this.#configure({ [name]: broker ?? DEFAULTS[name.replace('streams.', '')] }, 'streams.');
    }
  }

  #configure(configs: Fields, prefix: string): void {
    const coordinator = this.#coordinator;
    for (const [name, value] of Object.entries(configs)) {
      if (!name.startsWith(prefix)) continue;
      const short = name.slice(prefix.length);
      if (short === 'max.size') {
        coordinator.coordinatorSettings = {
          ...coordinator.coordinatorSettings,
          maxGroupSize: Number(value),
        };
      }
      const change = SETTINGS[short]?.(String(value));
      if (change !== undefined) coordinator.settings = { ...coordinator.settings, ...change };
    }
  }

  #setTopics(topics: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(topics)) {
      this.#coordinator.setTopic(`{${name}}`, count);
    }
  }

  /** Creates the internal topics that the coordinator requested, in time for the next step. */
  #createRequestedTopics(): void {
    for (const topic of this.#coordinator.createdTopics.splice(0)) {
      const index = topic.lastIndexOf(':');
      this.#coordinator.setTopic(topic.slice(0, index), Number(topic.slice(index + 1)));
    }
  }
}

function meetsCondition(until: Fields, full: Body): boolean {
  const statuses = ((full['status'] ?? []) as { statusCode: number }[]).map((s) => s.statusCode);
  return Object.entries(until).every(([key, value]) => {
    if (key === 'told') return (full['activeTasks'] !== null) === value;
    if (key === 'hasStatus') return statuses.includes(Number(value));
    if (key === 'noStatus') return !statuses.includes(Number(value));
    return full[key] === value;
  });
}

function withDefaults(partial: Partial<Subtopology>): Subtopology {
  const topics = (list: readonly Partial<Subtopology['stateChangelogTopics'][number]>[] = []) =>
    list.map(({ name = '', partitions = 0, replicationFactor = 0, topicConfigs = [] }) => ({
      name,
      partitions,
      replicationFactor,
      topicConfigs,
    }));
  return {
    subtopologyId: partial.subtopologyId ?? '',
    sourceTopics: partial.sourceTopics ?? [],
    sourceTopicRegex: partial.sourceTopicRegex ?? [],
    stateChangelogTopics: topics(partial.stateChangelogTopics),
    repartitionSinkTopics: partial.repartitionSinkTopics ?? [],
    repartitionSourceTopics: topics(partial.repartitionSourceTopics),
    copartitionGroups: (partial.copartitionGroups ?? []).map((group) => ({
      sourceTopics: group.sourceTopics ?? [],
      sourceTopicRegex: group.sourceTopicRegex ?? [],
      repartitionSourceTopics: group.repartitionSourceTopics ?? [],
    })),
  };
}
